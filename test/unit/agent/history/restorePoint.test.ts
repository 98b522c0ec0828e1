/** Tests finding the log entry for a point in time. */

import type { BackupInfo } from "../../../../scripts/agent/cluster/backupKey.ts";
import type { LogArchiveObject } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { findLastEntryAtTime } from "../../../../scripts/agent/history/pointSearch.ts";

const at = (term: number, index: number) => ({ generation: 1, term, index });

function piece(term: number, first: number, last: number, committedAt: number): LogArchiveObject {
  const key = `${term}-${first}-${last}`;
  return { key, member: `m${term}`, rank: at(term, last), first, committedAt, sha256: "" };
}

const backup = (
  journal: readonly LogArchiveObject[],
): BackupInfo & { journal: typeof journal } => ({
  key: "backup",
  rank: at(1, 10),
  revision: 5,
  takenAt: 0,
  member: "m1",
  sha256: "",
  journal,
});

describe("the last entry at a time", () => {
  const log = [
    piece(1, 11, 12, 100),
    piece(1, 13, 14, 205),
    piece(2, 15, 16, 203),
    piece(2, 17, 18, 300),
  ];

  it.each([
    [99, 10],
    [100, 12],
    [202, 12],
    [299, 16],
    [300, 18],
  ])("at %i it is %i", (time, entry) => {
    expect(findLastEntryAtTime(backup(log), time, [])).toBe(entry);
  });

  it("is the new leader's, although the one before it told later of older entries", () => {
    expect(findLastEntryAtTime(backup(log), 203, [])).toBe(16);
  });

  describe("when the new leader has uploaded the old leader's last entries again", () => {
    const again = { ...piece(1, 13, 16, 250), key: "again", member: "m2", ledIn: 2 };
    const both = [piece(1, 11, 12, 100), piece(1, 13, 14, 200), again, piece(2, 17, 18, 300)];

    it.each([
      [199, 12],
      [200, 14],
      [250, 16],
    ])("at %i it is %i", (time, entry) => {
      expect(findLastEntryAtTime(backup(both), time, [])).toBe(entry);
    });

    it("ignores a time that the old leader claims for entries of the new one", () => {
      expect(findLastEntryAtTime(backup([...both, piece(1, 13, 18, 150)]), 199, [])).toBe(12);
    });
  });

  it.each([
    [1099, 12],
    [1100, 13],
  ])("at %i it is %i, if a backup had that entry before its upload", (time, entry) => {
    const late = backup([piece(1, 11, 12, 100), piece(1, 13, 14, 30_000)]);
    const next = { ...backup([]), rank: at(1, 13), takenAt: 100 };
    expect(findLastEntryAtTime(late, time, [next])).toBe(entry);
  });

  it("ignores an imported backup, whose last entry is not in the log", () => {
    const late = backup([piece(1, 11, 12, 100), piece(1, 13, 14, 30_000)]);
    const imported = [at(7, 13), at(1, 500)].map((rank) => ({ ...backup([]), rank }));
    expect(findLastEntryAtTime(late, 2000, imported)).toBe(12);
  });

  it("ignores the times of objects after a gap", () => {
    expect(findLastEntryAtTime(backup([piece(1, 11, 12, 100), piece(1, 15, 16, 50)]), 99, [])).toBe(
      10,
    );
  });

  it("is refused at the end of a listing that was truncated", () => {
    expect(findLastEntryAtTime(backup(log), 299, [], true)).toBe(16);
    expect(() => findLastEntryAtTime(backup(log), 300, [], true)).toThrow(
      "lacks the log from entry 19 on",
    );
  });

  it("is refused when the log has a gap before that time", () => {
    const [first, , ...others] = log;
    if (first === undefined) throw new Error("no piece");
    expect(findLastEntryAtTime(backup([first, ...others]), 99, [])).toBe(10);
    expect(() => findLastEntryAtTime(backup([first, ...others]), 100, [])).toThrow(
      "lacks the log from entry 13 on",
    );
  });
});
