/**
 * Prepares the other members for this one's start. etcd's initial corruption check has each of them
 * hash, and goes on to the next after 7 s: uncached, all would stop applying at the same time.
 */

import { preloadDatabase } from "../adapters/datadir/preload.ts";
import { readAgentTls, withEtcdClient } from "../adapters/etcd/client.ts";
import { requestPreload } from "../adapters/etcd/preloadRequests.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";

const etcdCallTimeoutMs = 2000;

/** Preloads this member's database, and those of the others if they have a quorum. Needs no AWS. */
export async function preloadMembers(): Promise<object> {
  const { config } = await loadCachedApprovedState(await loadMachineIdentity());
  const marker = await readVolumeMarker();
  const roster = (marker && (await readLastGoodRecord(marker)))?.roster ?? config.initialMembers;
  const tls = await readAgentTls();
  await Promise.allSettled(
    roster.map(async (member) => {
      if (member.name === config.member) return preloadDatabase();
      const status = await withEtcdClient(
        member.address,
        etcdCallTimeoutMs,
        (etcd) => etcd.status(),
        tls,
      );
      return status.leader !== undefined && requestPreload(member, status.dbSizeBytes, tls);
    }),
  );
  return {};
}
