/** Tests in which of etcd's states an agent compacts, and what a restart or a reboot changes. */

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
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
  const root = mkdtempSync(`${tmpdir()}/samples-`);
  return { paths: { revisionSamples: `${root}/samples.json`, bootId: `${root}/boot_id` } };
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
  findSafeRevision: (_address: string, wanted: bigint) => Promise.resolve(wanted),
}));

beforeEach(() => {
  rmSync(paths.revisionSamples, { force: true, recursive: true });
});
afterAll(() => {
  rmSync(dirname(paths.revisionSamples), { recursive: true });
});

/** Returns a function that runs one round, and lists the compactions that it has asked for. */
function startAgent(bootId = "first") {
  writeFileSync(paths.bootId, bootId);
  const compactor = new PeriodicCompactor({} as Machine);
  return async (minute: number, status: Partial<MemberStatus> = {}) => {
    jest.spyOn(os, "uptime").mockReturnValue(60 * minute);
    const startCompaction = jest.fn();
    await compactor.round(
      { startCompaction } as unknown as EtcdEndpoint,
      { id: "a", leader: "a", clusterId: "c", revision: 7n, errors: [], ...status } as MemberStatus,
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

it.each([
  ["a reboot", 1],
  ["a move to a machine that has been up for longer", 5000],
])("adds up the time before and after %s", async (_, minute) => {
  const runRound = startAgent();
  await runRound(100);
  await runRound(140, { revision: 8n });
  const runLaterRound = startAgent("second");
  expect(await runLaterRound(minute, { revision: 9n })).toEqual([]);
  expect(await runLaterRound(minute + 19, { revision: 9n })).toEqual([]);
  expect(await runLaterRound(minute + 20, { revision: 9n })).toEqual([7n]);
});

it("begins anew on restored data, where the same revisions are other writes", async () => {
  const runRound = startAgent();
  await runRound(0);
  expect(await runRound(59, { clusterId: "d", revision: 3n })).toEqual([]);
  expect(await runRound(60, { clusterId: "d", revision: 9n })).toEqual([]);
  expect(await runRound(119, { clusterId: "d", revision: 9n })).toEqual([3n]);
});

it("compacts on time although the volume takes no samples", async () => {
  mkdirSync(paths.revisionSamples);
  const runRound = startAgent();
  await runRound(0);
  expect(await runRound(60)).toEqual([7n]);
});

it("takes no notice of the wall clock", async () => {
  const now = jest.spyOn(Date, "now").mockReturnValue(0);
  await startAgent()(0);
  now.mockReturnValue(Date.UTC(2100, 0));
  const runRound = startAgent("second");
  expect(await runRound(0)).toEqual([]);
  now.mockReturnValue(0);
  expect(await runRound(60)).toEqual([7n]);
  now.mockRestore();
});
