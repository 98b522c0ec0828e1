/** Tests in which of etcd's states an agent compacts, and what its restart changes. */

import { rmSync } from "node:fs";
import os from "node:os";
import { dirname } from "node:path";
import type { EtcdEndpoint } from "../../../../scripts/agent/adapters/etcd/client.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import type { MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import { PeriodicCompactor } from "../../../../scripts/agent/upkeep/periodicCompaction.ts";

jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/os/paths.ts", () => {
  const { mkdtempSync } = jest.requireActual<typeof import("node:fs")>("node:fs");
  const { tmpdir } = jest.requireActual<typeof os>("node:os");
  return { paths: { revisionSamples: `${mkdtempSync(`${tmpdir()}/samples-`)}/samples.json` } };
});
jest.mock("../../../../scripts/agent/adapters/etcd/metrics.ts", () => ({
  ...jest.requireActual<object>("../../../../scripts/agent/adapters/etcd/metrics.ts"),
  readCompactionState: () => Promise.resolve({ compactRevision: 0n }),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadCachedApprovedState: () =>
    Promise.resolve({
      config: { etcd: { environment: { ETCD_AGENT_RETENTION_MINUTES: "60" } } },
    }),
}));
jest.mock("../../../../scripts/agent/upkeep/safeCompaction.ts", () => ({
  findSafeRevision: (wanted: bigint) => Promise.resolve(wanted),
}));

beforeEach(() => {
  rmSync(paths.revisionSamples, { force: true });
});
afterAll(() => {
  rmSync(dirname(paths.revisionSamples), { recursive: true });
});

/** Returns a function that runs one round, and lists the compactions that it has asked for. */
function startAgent() {
  const compactor = new PeriodicCompactor({} as Machine);
  return async (minute: number, status: Partial<MemberStatus> = {}) => {
    jest.spyOn(os, "uptime").mockReturnValue(60 * minute);
    const startCompaction = jest.fn();
    await compactor.round(
      { startCompaction } as unknown as EtcdEndpoint,
      { id: "a", leader: "a", revision: 7n, errors: [], ...status } as MemberStatus,
    );
    return startCompaction.mock.calls.flat() as bigint[];
  };
}

it("asks for no compaction under CORRUPT, and catches up afterwards, even under NOSPACE", async () => {
  const runRound = startAgent();
  await runRound(0);
  expect(await runRound(60, { errors: ["alarm:CORRUPT"] })).toEqual([]);
  expect(await runRound(60, { errors: ["alarm:NOSPACE"] })).toEqual([7n]);
});

it("stands in for the leader's agent only as a voter that has a leader", async () => {
  const runRound = startAgent();
  await runRound(0);
  expect(await runRound(179, { leader: "b" })).toEqual([]);
  expect(await runRound(180, { leader: undefined })).toEqual([]);
  expect(await runRound(180, { leader: "b", isLearner: true })).toEqual([]);
  expect(await runRound(180, { leader: "b" })).toEqual([7n]);
});

it("keeps the retention's clock through a restart of the agent", async () => {
  const revision = 2n ** 60n + 1n;
  await startAgent()(0, { revision });
  const runRound = startAgent();
  expect(await runRound(59, { revision: revision + 1n })).toEqual([]);
  expect(await runRound(60, { revision: revision + 2n })).toEqual([revision]);
});
