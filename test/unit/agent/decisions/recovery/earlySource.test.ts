/** Tests the decisions about work that precedes a roll call. */

import type { AgentFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import {
  isChosenCopy,
  planEarlyWork,
  selectSourcesToPrefetch,
} from "../../../../../scripts/agent/decisions/recovery/earlySource.ts";
import { isMajorityLost } from "../../../../../scripts/agent/decisions/recovery/quorumLoss.ts";
import {
  attestation,
  clusterUid,
  facts,
  holding,
  live,
  marker,
  present,
  record,
  report,
  roll,
  unreachable,
  volumes,
} from "../../facts.ts";

const { self } = facts();
const damaged = { kind: "data", marker: marker(), damage: "a wrong checksum" } as const;
const awaited = { kind: "notAttachable", reason: "EC2 reports it as lost" } as const;
const inRollCall = present({ phase: "rollCall", epoch: 2 });

it.each<[string, Partial<AgentFacts>, string]>([
  ["a survivor without a quorum", {}, "prepare"],
  ["a survivor in a roll call", { record: inRollCall }, "none"],
  [
    "a survivor with damaged data",
    { disk: damaged, roll: { ...roll, reports: [report("m1", "damaged")] } },
    "none",
  ],
  ["a survivor without the record", { record: unreachable }, "none"],
  ["a survivor whose quorum is back", { live: { ...live, quorum: true } }, "discard"],
  ["a survivor in the next generation", { record: present({ generation: 2 }) }, "discard"],
  ["a member of a cluster that is forming", { record: present({ formed: false }) }, "none"],
  ["a member with manual recovery", { self: { ...self, recovery: "manual" } }, "none"],
  [
    "a member during an operator's restore",
    { self: { ...self, restoreRequest: { generation: 1, isAbandoned: false } } },
    "none",
  ],
  ["a member that waits for its volume", { disk: awaited }, "prefetch"],
  [
    "a blank member in a roll call",
    { disk: { kind: "blank", formatted: false, setAside: [] }, record: inRollCall },
    "prefetch",
  ],
  [
    "a member with another cluster's data",
    { disk: { kind: "data", marker: marker({ clusterUid: "x" }) } },
    "none",
  ],
  ["a member with a foreign volume", { disk: { kind: "unknown", reason: "xfs" } }, "none"],
])("plans for %s", (_, changes, work) => {
  const found = facts({ live: { ...live, running: true }, ...changes });
  expect(planEarlyWork(found, nextAction(found))).toBe(work);
});

it("counts a majority as lost from two of three volumes", () => {
  const lost = [[], ["m2"], ["m2", "m3"], ["m1", "m2", "m3"]];
  expect(lost.map((each) => isMajorityLost(record(), each))).toEqual([false, false, true, true]);
});

describe("an early source", () => {
  const rank = { generation: 1, term: 3, index: 100 };
  const origin = { clusterUid, volumeId: volumes.m1, rank };
  const attested = (data = holding("m1")) => ({
    roll: { ...roll, attestations: [attestation("m2", holding("m2")), attestation("m1", data)] },
  });
  const isChosen = (early: object = {}, chosen: object = {}, changes: Partial<AgentFacts> = {}) =>
    isChosenCopy(
      { ...origin, ...early },
      { kind: "own", rank, ...chosen },
      record(),
      facts({ ...attested(), ...changes }),
    );

  it("is the chosen copy if it ends at the same entry", () => {
    expect(isChosen()).toBe(true);
  });

  it.each<[string, Parameters<typeof isChosen>]>([
    ["is shorter", [{ rank: { ...rank, index: 99 } }]],
    ["is longer", [{ rank: { ...rank, index: 101 } }]],
    ["ends in another term", [{ rank: { ...rank, term: 2 } }]],
    ["is of another generation", [{ rank: { ...rank, generation: 2 } }]],
    ["is of another cluster", [{ clusterUid: "another" }]],
    ["is from another volume", [{ volumeId: volumes.m2 }]],
    ["competes with data that was set aside", [{}, { folder: "set-aside-1-x" }]],
    ["comes from data that is now marked as damaged", [{}, {}, { disk: damaged }]],
    ["was attested as damaged", [{}, {}, attested(holding("m1", { damage: "torn" }))]],
    ["was not attested", [{}, {}, { roll }]],
  ])("is not, if it %s", (_, args) => {
    expect(isChosen(...args)).toBe(false);
  });
});

it.each([
  ["in the last hour", 90, ["third", "second", "first"]],
  ["after the current generation's", 5, ["third", "second"]],
])("prefetches the sources that were stored %s, the newest first", (_, current, keys) => {
  const rank = { generation: 1, term: 3, index: 100 };
  const named = record({ source: { kind: "snapshot", key: "current", sha256: "", rank, bump: 1 } });
  const minutesAgo = { old: 60, first: 59, current, second: 4, third: 1 };
  const sources = Object.entries(minutesAgo).map(([key, ago]) => ({
    key,
    storedAt: 1e9 - ago * 60_000,
  }));
  expect(selectSourcesToPrefetch(sources, named, 1e9).map(({ key }) => key)).toEqual(keys);
});
