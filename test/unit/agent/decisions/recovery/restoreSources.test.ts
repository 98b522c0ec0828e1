/** Tests which copy a generation begins with, in manual and automatic recovery. */

import { rankRestoreCandidates } from "../../../../../scripts/agent/decisions/recovery/restoreSources.ts";
import { attestation, holding, record, roll, snapshot } from "../../facts.ts";

it("of copies with the same log, a sound one comes before a damaged one, and a voter's before a learner's", () => {
  const attestations = [
    attestation("m1", holding("m1", { damage: "etcd's CORRUPT alarm names this member" })),
    attestation("m2", holding("m2", { votersAtLast: ["a1", "a3"] })),
    attestation("m3", holding("m3")),
  ];
  const found = rankRestoreCandidates(record(), { ...roll, attestations });
  expect(found.map(({ name }) => name)).toEqual(["m3", "m2", "m1"]);
});

it("only a damaged copy has the field `damage`", () => {
  const attestations = [
    attestation("m1", holding("m1", { damage: "torn" })),
    attestation("m2", holding("m2")),
  ];
  const [sound, damaged] = rankRestoreCandidates(record(), { ...roll, attestations });
  expect(sound).not.toHaveProperty("damage");
  expect(damaged).toMatchObject({ name: "m1", damage: "torn" });
});

it("a generation's source comes after its first entry, and is as easy to restore as a backup", () => {
  const backup = (key: string, generation: number, index: number) => ({
    key,
    sha256: key,
    rank: { generation, term: 1, index },
  });
  const backups = [backup("older", 1, 900), backup("newer", 2, 1)];
  const found = rankRestoreCandidates(record({ generation: 2, source: snapshot }), {
    ...roll,
    backups,
  });
  expect(found.map(({ name }) => name)).toEqual(["newer", snapshot.key, "older"]);
  expect(new Set(found.map(({ handicap }) => handicap)).size).toBe(1);
});

it("a copy that was set aside is named with its folder", () => {
  const setAside = [holding("m1", { setAside: "set-aside-1-a" })];
  const attestations = [attestation("m1", undefined, { setAside })];
  expect(rankRestoreCandidates(record(), { ...roll, attestations })).toMatchObject([
    { name: "m1/set-aside-1-a", source: { kind: "own", folder: "set-aside-1-a" } },
  ]);
});
