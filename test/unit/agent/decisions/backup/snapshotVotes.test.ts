/** Tests when the other members' hashes keep a snapshot from being stored. */

import {
  findUnanimousHash,
  judgeSnapshot,
} from "../../../../../scripts/agent/decisions/backup/snapshotVotes.ts";

const keys = (hash: string, compactRevision = "5") => ({ keys: 3, hash, compactRevision });
const votes = (...hashes: string[]) =>
  hashes.map((hash, at) => ({ name: `m${at + 2}`, keys: keys(hash) }));

it.each([
  [3, ["1", "1"], false, []],
  [3, ["1"], false, []],
  [3, ["2", "1"], false, ["m2"]],
  [3, ["2", "2"], true, ["m2", "m3"]],
  [3, ["2", "3"], true, ["m2", "m3"]],
  [3, ["2"], true, ["m2"]],
  [5, ["1"], false, []],
  [5, ["1", "2"], true, ["m3"]],
  [5, ["1", "2", "1", "2"], false, ["m3", "m5"]],
])("of %i voters with the hashes %j, refuses hash 1: %s", (size, hashes, isRefused, dissenters) => {
  expect(judgeSnapshot(size, [keys("1")], votes(...hashes))).toEqual({
    isRefused,
    dissenters,
    confirmed: hashes.includes("1") ? keys("1") : undefined,
  });
});

it("compares each vote with the hash after its own compaction, and no other", () => {
  const later = { name: "m3", keys: keys("7", "9") };
  expect(judgeSnapshot(3, [keys("1"), keys("7", "9")], [...votes("1"), later])).toEqual({
    isRefused: false,
    dissenters: [],
    confirmed: keys("1"),
  });
  expect(judgeSnapshot(3, [keys("1")], [later])).toEqual({
    isRefused: false,
    dissenters: [],
    confirmed: undefined,
  });
});

it("leaves a drill only a hash that no member contradicts", () => {
  expect([votes("1", "1"), votes("1", "2"), votes()].map(findUnanimousHash)).toEqual([
    keys("1"),
    undefined,
    undefined,
  ]);
});
