/** Tests that only a database in memory is compacted early: from disk, that stops all members. */

import { ensureDatabaseCached } from "../../../../scripts/agent/adapters/datadir/preload.ts";
import { withEtcdClient } from "../../../../scripts/agent/adapters/etcd/client.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import type { MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import { NoSpacePreventer } from "../../../../scripts/agent/upkeep/nearQuota.ts";

jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/etcd/client.ts");
jest.mock("../../../../scripts/agent/adapters/datadir/preload.ts", () => ({
  preloadDatabase: () => Promise.resolve(true),
  ensureDatabaseCached: jest.fn(),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadCachedApprovedState: () => {
    const environment = {
      ETCD_QUOTA_BACKEND_BYTES: String(2 ** 30),
      ETCD_AGENT_RETENTION_MINUTES: "60",
    };
    return Promise.resolve({ config: { etcd: { environment } } });
  },
}));

afterEach(() => {
  jest.useRealTimers();
  jest.clearAllMocks();
});

it.each([
  { isCached: true, reads: 7, compactions: 7 },
  { isCached: false, reads: 2, compactions: 0 },
])("70 s close to the quota: %j", async ({ isCached, reads, compactions }) => {
  jest.useFakeTimers();
  jest.mocked(ensureDatabaseCached).mockResolvedValue(isCached);
  const preventer = new NoSpacePreventer({} as Machine);
  for (let round = 0; round <= 7; round++) {
    const bytes = (1000 + 2 * round) * 2 ** 20;
    const status: Partial<MemberStatus> = {
      errors: [],
      revision: BigInt(round),
      dbSizeBytes: bytes,
      dbInUseBytes: bytes,
    };
    await preventer.round(status as MemberStatus);
    jest.advanceTimersByTime(10_000);
  }
  expect(ensureDatabaseCached).toHaveBeenCalledTimes(reads);
  expect(withEtcdClient).toHaveBeenCalledTimes(compactions);
});
