/** Counts and hashes this member's live keys, for a restored backup to be compared with. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { readAgentTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { computeHashTimeoutMs, withHashLock } from "./hashLock.ts";
import { requestPreload } from "../adapters/etcd/preloadRequests.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";

/** Throws if the revision is compacted, or if hashing might let clients' leases expire. */
export async function hashLiveKeys(
  etcd: EtcdEndpoint,
  { member, address }: MemberConfig,
  revision: bigint,
): Promise<KeyCountAndHash> {
  const keys = await etcd.keyCount(revision);
  const tls = await readAgentTls();
  const { dbSizeBytes } = await etcd.status();
  const isCached = await requestPreload({ name: member, address }, dbSizeBytes, tls);
  return withHashLock([address], dbSizeBytes, tls, async () => {
    const { id, leader } = await etcd.status();
    if (!isCached && leader === id) {
      throw new Error(
        `${member} is the leader, and would renew no lease while it hashes from disk`,
      );
    }
    return { keys, ...(await etcd.hashKv(revision, computeHashTimeoutMs(dbSizeBytes))) };
  });
}
