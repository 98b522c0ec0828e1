/** Tests what follows from the members' hashes of their keys. */

import { compareKeyHashes } from "../../../../../scripts/agent/decisions/consistency/keyHashes.ts";

const hashes = (
  ...rows: (readonly [id: string, hash: string, revision?: number, compacted?: number])[]
) =>
  rows.map(([id, hash, revision = 9, compacted = 1]) => ({
    id,
    name: id,
    hash,
    revision,
    compacted,
  }));

it("keys are wrong against a majority's", () => {
  expect(compareKeyHashes(3, hashes(["m1", "7"], ["m2", "7"], ["m3", "8"]))).toEqual({
    alike: ["m1", "m2"],
    different: ["m3"],
    mismatch: "the hashes of the keys differ at revision 9 (m1 7, m2 7, m3 8)",
    isUndecided: false,
  });
  expect(compareKeyHashes(3, hashes(["m1", "7"], ["m2", "7"]))).toEqual({
    alike: ["m1", "m2"],
    different: [],
    isUndecided: false,
  });
});

it.each([
  ["one against one", 3, hashes(["m1", "7"], ["m2", "8"])],
  ["three different hashes", 3, hashes(["m1", "7"], ["m2", "8"], ["m3", "9"])],
  ["two against one of five", 5, hashes(["m1", "7"], ["m2", "7"], ["m3", "8"])],
  ["one member that reports twice", 3, hashes(["m1", "7"], ["m1", "7"], ["m2", "8"])],
])("%s convicts no member", (_, voters, all) => {
  expect(compareKeyHashes(voters, all)).toMatchObject({
    alike: [],
    different: [],
    isUndecided: true,
  });
});

it("hashes at another revision, or after another compaction, say nothing", () => {
  for (const other of hashes(["m3", "8", 10], ["m3", "8", 9, 2])) {
    expect(compareKeyHashes(3, [...hashes(["m1", "7"], ["m2", "7"]), other])).toEqual({
      alike: ["m1", "m2"],
      different: [],
      isUndecided: false,
    });
  }
});

it("a majority at an old revision does not settle a mismatch at a newer one", () => {
  const old = hashes(["m1", "5", 4], ["m2", "5", 4], ["m3", "5", 4]);
  expect(compareKeyHashes(3, [...old, ...hashes(["m1", "7"], ["m2", "8"])])).toMatchObject({
    different: [],
    isUndecided: true,
    mismatch: "the hashes of the keys differ at revision 9 (m1 7, m2 8)",
  });
});
