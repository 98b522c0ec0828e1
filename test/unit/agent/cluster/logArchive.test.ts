/** Tests finding the longest unbroken log in the log archive. */

import {
  findLastIndexWithinLimits,
  sumArchivedLogBytes,
  findGaplessLog,
  findSearchOrigin,
  listMissingRanges,
  selectLeaderUploads,
} from "../../../../scripts/agent/cluster/logArchive.ts";
import {
  buildLeaderReportKey,
  findMajorityLeaders,
  parseLeaderReportKey,
} from "../../../../scripts/agent/cluster/leaderReports.ts";
import {
  buildArchiveKey,
  buildArchiveStartKey,
  parseArchiveKey,
  type LogArchiveObject,
} from "../../../../scripts/agent/cluster/archiveKey.ts";

/** Entries from one to another, of a term. */
function piece(first: number, last: number, changes: { term?: number; member?: string } = {}) {
  const { term = 2, member = "m1" } = changes;
  const parts = {
    member,
    first,
    rank: { generation: 1, term, index: last },
    committedAt: Date.UTC(2026, 0, 2, 12, 0, 0, 7),
    sha256: "a".repeat(64),
  };
  return { key: buildArchiveKey(parts), ...parts };
}

const good = `journal/m1/g000001-t0000000002-i0000000000000057-n00000016-20260102T120000007Z-${"a".repeat(64)}.log`;

describe("the key of a piece of the log", () => {
  it("contains every field, and is parsed back exactly", () => {
    expect(piece(42, 57).key).toBe(good);
    expect(parseArchiveKey(good)).toEqual(piece(42, 57));
    const recent = { ...piece(42, 57), isRecent: true };
    const key = buildArchiveKey(recent);
    expect(key).toBe(good.replace("m1/", "m1/recent/"));
    expect(parseArchiveKey(key)).toEqual({ ...recent, key });
  });

  it.each([
    ["another prefix", good.replace("journal/", "backups/")],
    ["a line behind it", `${good}\n`],
    ["a member that cannot be", good.replace("m1", "m0")],
    ["generation 0", good.replace("g000001", "g000000")],
    ["term 0", good.replace("t0000000002", "t0000000000")],
    ["no entries", good.replace("n00000016", "n00000000")],
    ["more entries than there were", good.replace("n00000016", "n00000058")],
    ["a day that does not exist", good.replace("20260102", "20260231")],
    ["a number that is not exact", good.replace("i0000000000000057", "i9999999999999999")],
    ["half a hash", good.replace("a".repeat(64), "a".repeat(32))],
  ])("with %s is none", (_, key) => {
    expect(parseArchiveKey(key)).toBeUndefined();
  });

  it("sorts behind a position exactly when it reaches beyond it", () => {
    const position = buildArchiveStartKey("m1", { generation: 1, term: 2, index: 50 });
    const beyond = [piece(1, 51), piece(51, 60), piece(60, 61, { term: 10 })];
    const before = [piece(1, 49), piece(48, 49, { term: 1 })];
    expect(beyond.filter(({ key }) => key > position)).toEqual(beyond);
    expect(before.filter(({ key }) => key > position)).toEqual([]);
  });
});

describe("the longest unbroken log", () => {
  const after = { generation: 1, term: 2, index: 10 };
  const ranges = (objects: readonly LogArchiveObject[]) =>
    objects.map(({ first, rank }) => [first, rank.index]);

  it.each<[string, LogArchiveObject[], number[][], number]>([
    ["nothing", [], [], 10],
    ["what lies before the position", [piece(1, 10)], [], 10],
    ["one behind the other", [piece(16, 20), piece(11, 15)], [[11, 15], [16, 20]], 20], // prettier-ignore
    ["one that begins before the position", [piece(5, 15)], [[5, 15]], 15],
    ["overlaps, of which the longest counts", [piece(11, 12), piece(11, 18), piece(13, 14), piece(15, 20)], [[11, 18], [15, 20]], 20], // prettier-ignore
    ["a new leader", [piece(11, 15), piece(16, 16, { term: 3, member: "m2" })], [[11, 15], [16, 16]], 16], // prettier-ignore
    ["two leaders, of which the later one counts", [{ ...piece(11, 30), ledIn: 2 }, { ...piece(11, 12), ledIn: 4 }, { ...piece(13, 20), ledIn: 4 }], [[11, 12], [13, 20], [11, 30]], 30], // prettier-ignore
    ["what a former leader claims to have of a later term", [piece(11, 15), piece(11, 90, { member: "m2" }), piece(16, 20, { term: 3 })], [[11, 15], [16, 20]], 20], // prettier-ignore
    ["a former leader's claim of only the first entry of a later term", [piece(11, 15), piece(11, 16, { member: "m2" }), piece(16, 20, { term: 3 })], [[11, 15], [16, 20]], 20], // prettier-ignore
    ["a term that falls", [piece(11, 15), piece(16, 20, { term: 1 })], [[11, 15]], 15],
  ])("of %s", (_, objects, expected, end) => {
    const found = findGaplessLog(after, objects);
    expect(ranges(found.objects)).toEqual(expected);
    expect(found.end.index).toBe(end);
    expect(found.gap).toBeUndefined();
  });

  it("ends before a gap, and names it", () => {
    const beyond = piece(17, 20);
    const found = findGaplessLog(after, [piece(21, 30), beyond, piece(11, 14)]);
    expect(found).toMatchObject({
      end: { generation: 1, term: 2, index: 14 },
      gap: { first: 15, last: 16, before: beyond.key },
    });
    expect(ranges(found.objects)).toEqual([[11, 14]]);
  });

  it("ends before a gap of a single entry", () => {
    const [first, beyond] = [piece(11, 14), piece(16, 20)];
    expect(findGaplessLog(after, [first, beyond])).toEqual({
      objects: [first],
      end: first.rank,
      gap: { first: 15, last: 15, before: beyond.key },
    });
  });

  it("takes the same of two equal objects, in whatever order they are listed", () => {
    const [m1, m2] = [piece(11, 15), piece(11, 15, { member: "m2" })];
    expect(findGaplessLog(after, [m1, m2]).objects).toEqual([m1]);
    expect(findGaplessLog(after, [m2, m1]).objects).toEqual([m1]);
  });

  it("does not go on in another generation", () => {
    expect(findGaplessLog({ ...after, generation: 2 }, [piece(11, 15)]).objects).toEqual([]);
  });
});

describe("a term's leader", () => {
  const roster = ["m1", "m2", "m3"];
  const word = (member: string, leader: string) => ({ member, generation: 1, term: 5, leader });

  it("says it in a key that is read back", () => {
    const key = buildLeaderReportKey(word("m3", "m1"));
    expect(key).toBe("journal/m3/leaders/g000001-t0000000005-m1");
    expect(parseLeaderReportKey(key)).toEqual(word("m3", "m1"));
    expect(parseLeaderReportKey(`${key}/`)).toBeUndefined();
  });

  it.each([
    ["two of three name it", [word("m1", "m1"), word("m3", "m1")], [[5, "m1"]]],
    ["one names itself", [word("m2", "m2")], []],
    ["one says it twice", [word("m2", "m2"), word("m2", "m2")], []],
    ["one is no member", [word("m2", "m2"), word("m9", "m2")], []],
  ])("is known when %s: %#", (_, words, leaders) => {
    expect([...findMajorityLeaders(words, roster)]).toEqual(leaders);
  });

  it("is known from m1 alone while the cluster grows from one member, but never from the new member alone", () => {
    const growing = ["m1", "m2"];
    expect([...findMajorityLeaders([word("m1", "m1")], growing)]).toEqual([[5, "m1"]]);
    expect([...findMajorityLeaders([word("m2", "m2")], growing)]).toEqual([]);
    expect([...findMajorityLeaders([word("m1", "m1")], roster)]).toEqual([]);
  });
});

it("only what a member wrote of terms up to its last as leader counts", () => {
  const leaders = new Map([
    [3, "m1"],
    [1, "m1"],
  ]);
  const [earlier, last] = [piece(1, 5, { term: 2 }), piece(6, 9, { term: 3 })];
  const others = [piece(10, 12, { term: 4 }), piece(1, 5, { term: 1, member: "m2" })];
  expect(selectLeaderUploads([earlier, last, ...others], leaders)).toEqual([
    { ...earlier, ledIn: 3 },
    { ...last, ledIn: 3 },
  ]);
});

describe("a log of three objects", () => {
  const log = [
    { ...piece(11, 20), bytes: 100 },
    { ...piece(21, 30), bytes: 20 },
    { ...piece(31, 40), bytes: 3 },
  ];

  it.each([
    [undefined, 123],
    [21, 120],
    [20, 100],
    [10, 0],
  ])("up to entry %s has %i bytes", (upTo, bytes) => {
    expect(sumArchivedLogBytes({ generation: 1, term: 2, index: 10 }, log, upTo)).toBe(bytes);
  });

  it.each([
    [10, 9, 999, 40],
    [10, 2, 999, 30],
    [10, 9, 100, 20],
    [10, 9, 101, 30],
    [10, 9, 120, 30],
    [20, 1, 999, 30],
    [40, 9, 999, 40],
  ])("after entry %i, within %i objects and %i bytes, ends at %i", (index, objects, bytes, end) => {
    expect(findLastIndexWithinLimits(log, index, { objects, bytes })).toBe(end);
  });
});

describe("the entries that an upload has skipped", () => {
  const at = (index: number, term = 2) => ({ generation: 1, term, index });

  it("are every range up to the backup that no object has", () => {
    const objects = [piece(1, 10), piece(21, 30, { term: 3 }), piece(45, 50, { term: 3 })];
    expect(listMissingRanges(at(0), objects, 40)).toEqual([
      { after: at(10), last: 20 },
      { after: at(30, 3), last: 40 },
    ]);
    expect(listMissingRanges(at(0), objects, 10)).toEqual([]);
    expect(listMissingRanges(at(50, 3), objects, 60)).toEqual([{ after: at(50, 3), last: 60 }]);
  });

  it("are searched from the newest backup that is over twelve hours old", () => {
    const backups = [3, 2, 1].map((hour) => ({ rank: at(hour), takenAt: hour * 3_600_000 }));
    expect(findSearchOrigin(backups, 1, 15 * 3_600_000)).toEqual(at(2));
    expect(findSearchOrigin(backups, 2, 15 * 3_600_000)).toEqual({ ...at(0, 0), generation: 2 });
  });
});
