/** Tests under which of etcd's alarms the leader's agent compacts. */

import type { EtcdEndpoint } from "../../../../scripts/agent/adapters/etcd/client.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import type { MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import { PeriodicCompactor } from "../../../../scripts/agent/upkeep/periodicCompaction.ts";

jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/etcd/metrics.ts", () => ({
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

it("asks for no compaction under CORRUPT, and catches up afterwards, even under NOSPACE", async () => {
  const clock = jest.spyOn(performance, "now").mockReturnValue(0);
  const startCompaction = jest.fn();
  const compactor = new PeriodicCompactor({} as Machine);
  const runRound = (alarm: string) =>
    compactor.round(
      { startCompaction } as unknown as EtcdEndpoint,
      { id: "a", leader: "a", revision: 7n, errors: [`alarm:${alarm}`] } as unknown as MemberStatus,
    );
  await runRound("CORRUPT");
  clock.mockReturnValue(3_600_000);
  await runRound("CORRUPT");
  expect(startCompaction).not.toHaveBeenCalled();
  await runRound("NOSPACE");
  expect(startCompaction.mock.calls).toEqual([[7n]]);
});
