/** Tests every change of the cluster record. */

import {
  clusterRecordSchema,
  maxRecordEpoch,
  quorumSize,
} from "../../../../scripts/agent/cluster/record.ts";
import {
  firstRecord,
  nextGeneration,
  withRecordCorrected,
  withMemberJoined,
  withRollCallOpened,
  withRollCallClosed,
} from "../../../../scripts/agent/cluster/recordChanges.ts";
import { isFirstStart } from "../../../../scripts/agent/decisions/member/nextAction.ts";
import { judgeRollCall } from "../../../../scripts/agent/decisions/recovery/quorumLoss.ts";
import { config } from "../config.ts";
import { attestation, record, roll, volumes } from "../facts.ts";

const nonce = record().nonce;
const named = {
  key: `control/sources/${"5".repeat(64)}`,
  sha256: "5".repeat(64),
  rank: { generation: 1, term: 2, index: 50 },
};
const source = { ...named, bump: 7 };

it.each([
  [1, 1],
  [2, 2],
  [3, 2],
  [4, 3],
  [5, 3],
])("of %i members %i are a quorum", (members, quorum) => {
  expect(quorumSize(members)).toBe(quorum);
});

it("the first record lists no started member, and has a token of its own", () => {
  const first = firstRecord(config());
  expect(first).toMatchObject({
    generation: 1,
    epoch: 1,
    phase: "open",
    joined: [],
    formed: false,
  });
  expect(first.token).toContain(first.clusterUid);
  expect(() => clusterRecordSchema.parse({ ...first, nonce })).not.toThrow();
});

it("joining is noted once, with the volume, and forms with a quorum of initial", () => {
  const empty = record({ joined: [], formed: false });
  const one = withMemberJoined(empty, { name: "m2", volumeId: "vol-0000000f" });
  expect([one.joined, one.formed]).toEqual([["m2"], false]);
  expect(one.roster.map(({ volumeId }) => volumeId)).toEqual([
    volumes.m1,
    "vol-0000000f",
    volumes.m3,
  ]);
  const again = withMemberJoined({ ...one, nonce }, { name: "m2", volumeId: "vol-0000000f" });
  expect(again).toEqual({ ...one, nonce });
  expect(withMemberJoined({ ...one, nonce }, { name: "m1", volumeId: volumes.m1 }).formed).toBe(
    true,
  );
});

it("members added later do not count for formed, and formed never becomes false again", () => {
  const grown = record({ joined: ["m1"], initial: ["m1", "m2"], formed: false });
  expect(withMemberJoined(grown, { name: "m3", volumeId: volumes.m3 }).formed).toBe(false);
  const formed = record({ joined: [], formed: true });
  expect(withMemberJoined(formed, { name: "m3", volumeId: volumes.m3 }).formed).toBe(true);
});

it("a roll call is one epoch, closing it another, and nothing else changes", () => {
  const called = withRollCallOpened(record());
  expect(called).toEqual({ ...record(), phase: "rollCall", epoch: 2 });
  expect(withRollCallClosed({ ...called, nonce })).toEqual({ ...record(), epoch: 3 });
});

describe("the next generation", () => {
  const called = record({ phase: "rollCall", epoch: 4 });
  it("begins without started members, from its source, with another token", () => {
    const next = nextGeneration(called, [], source);
    expect(next).toMatchObject({
      generation: 2,
      epoch: 5,
      phase: "open",
      initial: ["m1", "m2", "m3"],
      joined: [],
      formed: false,
      source: { kind: "snapshot", ...named, bump: 7 },
      earlierSources: [],
    });
    expect(next.token).not.toBe(called.token);
    expect(() => clusterRecordSchema.parse({ ...next, nonce })).not.toThrow();
    expect(nextGeneration(called, [], "new").source).toEqual({ kind: "new" });
  });

  it("excludes leaving members, and has the attested volumes", () => {
    const roster = called.roster.map((entry) =>
      entry.name === "m3" ? { ...entry, leaving: true } : entry,
    );
    const attested = attestation("m2", undefined, { volumeId: "vol-0000000f" });
    const next = nextGeneration({ ...called, roster }, [attested], source);
    expect(next.initial).toEqual(["m1", "m2"]);
    expect(next.roster.map(({ name, volumeId }) => [name, volumeId])).toEqual([
      ["m1", volumes.m1],
      ["m2", "vol-0000000f"],
    ]);
  });

  it("remembers every source that was named", () => {
    const second = { ...nextGeneration(called, [], source), nonce };
    const other = { ...source, sha256: "6".repeat(64) };
    const third = nextGeneration(second, [], other);
    expect(third.earlierSources).toEqual([named]);
    expect(nextGeneration({ ...third, nonce }, [], "new").earlierSources).toEqual([
      named,
      { ...named, sha256: other.sha256 },
    ]);
  });
});

it("a corrected record keeps every member that started since, and that writes may have been acknowledged", () => {
  const kept = record({ joined: ["m1"], formed: false });
  const corrected = { ...withRecordCorrected(kept, record({ generation: 9, epoch: 3 })), nonce };
  expect(corrected).toEqual(record({ epoch: 4 }));
  // m2, which has voted, has lost its volume: it must not begin anew under the same id.
  const self = { member: "m2", volumeId: volumes.m2 };
  const blank = { kind: "blank", formatted: true, setAside: [] } as const;
  expect(isFirstStart(self, blank, corrected, [])).toBe(false);
  // And after all volumes are lost, the next generation does not begin empty.
  const attestations = (["m1", "m2", "m3"] as const).map((name) => attestation(name));
  expect(judgeRollCall(corrected, { ...roll, attestations }).kind).toBe("nothing");
});

it("a record that cannot be read is corrected to a later epoch each time, also by a member that has not seen the time before", () => {
  const kept = record();
  const first = { ...withRecordCorrected(kept, undefined, 1_765_000_000_000), nonce };
  const rolled = withRollCallOpened(first).epoch;
  expect(rolled).toBeGreaterThan(kept.epoch);
  expect(withRecordCorrected(kept, undefined, 1_765_000_001_000).epoch).toBeGreaterThan(rolled);
});

it("the next generation leaves out a member that is leaving, and only that one", () => {
  const roster = record().roster.map((entry) => ({ ...entry, leaving: entry.name === "m2" }));
  expect(nextGeneration(record({ roster }), [], source).initial).toEqual(["m1", "m3"]);
});

it("a correction passes the highest possible epoch, and ignores a higher one", () => {
  expect(withRecordCorrected(record({ epoch: 7 }), { epoch: maxRecordEpoch }).epoch).toBe(
    maxRecordEpoch + 1,
  );
  expect(withRecordCorrected(record({ epoch: 7 }), { epoch: maxRecordEpoch + 1 }).epoch).toBe(8);
});

it("in the next generation, a volume stays in use only if it was, and is still the member's", () => {
  const roster = record().roster.map((entry) => ({ ...entry, used: entry.name !== "m3" }));
  const replaced = [{ member: "m2", volumeId: "vol-0000000f" }];
  const next = nextGeneration(record({ roster }), replaced, source);
  expect(next.roster.map(({ used }) => used)).toEqual([true, undefined, undefined]);
});
