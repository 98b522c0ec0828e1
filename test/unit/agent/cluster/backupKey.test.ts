/** Tests the names and order of backups. */

import { isBackupTakenBefore } from "../../../../components/contract/stored/backupKey.ts";
import {
  compareBackupsNewestFirst,
  parseBackupKey,
} from "../../../../scripts/agent/cluster/backupKey.ts";
import { backup, minute, noon } from "../backups.ts";

describe("the key of a backup", () => {
  const good = `backups/m1/g000001-t0000000002-i0000000000000042-r0000000000000017-20260102T120000Z-${"a".repeat(64)}.db`;

  it("contains every field, and is parsed back exactly", () => {
    expect(backup().key).toBe(good);
    expect(parseBackupKey(good)).toEqual(backup());
  });

  it.each([
    ["another prefix", good.replace("backups/", "backup/")],
    ["something before it", `x${good}`],
    ["something behind it", `${good}x`],
    ["a line behind it", `${good}\n`],
    ["a member that cannot be", good.replace("m1", "m0")],
    ["a folder of another", good.replace("m1/", "m1/../m2/")],
    ["generation 0", good.replace("g000001", "g000000")],
    ["a day that does not exist", good.replace("20260102", "20260231")],
    ["a month that does not exist", good.replace("20260102", "20261302")],
    ["an hour that does not exist", good.replace("T120000", "T250000")],
    ["a number that is not exact", good.replace("i0000000000000042", "i9999999999999999")],
    ["too few digits", good.replace("g000001", "g1")],
    ["a hash in capitals", good.replace("a".repeat(64), "A".repeat(64))],
    ["half a hash", good.replace("a".repeat(64), "a".repeat(32))],
    ["another kind of file", good.replace(".db", ".gz")],
    ["nothing", ""],
  ])("with %s is none", (_, key) => {
    expect(parseBackupKey(key)).toBeUndefined();
  });

  it.each([
    ["a generation of seven digits", { rank: { generation: 1_000_000, term: 1, index: 1 } }],
    ["a negative index", { rank: { generation: 1, term: 1, index: -1 } }],
    ["half a revision", { revision: 0.5 }],
  ])("is not made of %s", (_, changes) => {
    expect(() => backup(changes)).toThrow(/does not fit/);
  });

  it("sorts as text in the order of what a member's backups hold", () => {
    const ranks = [
      { generation: 1, term: 2, index: 9 },
      { generation: 1, term: 2, index: 10 },
      { generation: 1, term: 10, index: 1 },
      { generation: 2, term: 1, index: 1 },
    ];
    const keys = ranks.map((rank) => backup({ rank }).key);
    expect([...keys].sort()).toEqual(keys);
  });
});

describe("the order of backups", () => {
  it("is that of generation, term and index, whatever the clocks and revisions say", () => {
    const inOrder = [
      backup({ rank: { generation: 2, term: 1, index: 1 }, takenAt: 0, revision: 1 }),
      backup({ rank: { generation: 1, term: 3, index: 5 }, takenAt: noon, revision: 2 }),
      backup({ rank: { generation: 1, term: 2, index: 900 }, takenAt: noon + minute, revision: 3 }),
      backup({ rank: { generation: 1, term: 2, index: 7 }, takenAt: noon + 9, revision: 900 }),
    ];
    expect([...inOrder].reverse().sort(compareBackupsNewestFirst)).toEqual(inOrder);
  });

  it("is by time among equals", () => {
    const early = backup();
    const late = backup({ takenAt: noon + minute });
    expect([early, late].sort(compareBackupsNewestFirst)).toEqual([late, early]);
  });
});

it.each([
  [0, false],
  [999, false],
  [1000, true],
])("a key has whole seconds: %i ms after its time, all of the backup is past: %s", (ms, is) => {
  expect(isBackupTakenBefore(backup({ takenAt: noon }), noon + ms)).toBe(is);
});

it("of two members' backups of one entry and one second, every agent takes the same", () => {
  const [m1, m2] = [backup(), backup({ member: "m2" })];
  expect([m1, m2].sort(compareBackupsNewestFirst)).toEqual([m1, m2]);
  expect([m2, m1].sort(compareBackupsNewestFirst)).toEqual([m1, m2]);
});
