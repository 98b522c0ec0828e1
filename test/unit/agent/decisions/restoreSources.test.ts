/** Tests which copy a generation begins with, in manual and automatic recovery. */

import { copies } from "../../../../scripts/agent/decisions/restoreSources.ts";
import { attestation, holding, record, roll } from "../facts.ts";

it("of copies with the same log, a sound one comes before a damaged one, and a voter's before a learner's", () => {
  const attestations = [
    attestation("m1", holding("m1", { damage: "etcd's CORRUPT alarm names this member" })),
    attestation("m2", holding("m2", { votersAtLast: ["a1", "a3"] })),
    attestation("m3", holding("m3")),
  ];
  const found = copies(record(), { ...roll, attestations });
  expect(found.map(({ name }) => name)).toEqual(["m3", "m2", "m1"]);
});
