/**
 * Keeps compactions away from a revision that deletes a key and puts it again. A compaction at
 * exactly that revision keeps the tombstone and drops the put, on every member (etcd#22376).
 */

import { withRetries, isOperationalError } from "../../../components/contract/util/retry.ts";
import { readDatabase, readLastKeyRevision } from "../adapters/datadir/database.ts";
import { hasRecreatedKey } from "../adapters/datadir/revisions.ts";
import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { listCompactionCandidates } from "../decisions/space/safeRevision.ts";

/** etcd saves a revision within 100 ms, and a read fails if etcd reuses a page under it. */
const liveReadPolicy = { timeoutSeconds: 10, pauseMs: 50, isTransient: isOperationalError };

/** Reads this member's file, because etcd would load every value to answer the same question. */
async function isSafeToCompact(revision: bigint): Promise<boolean> {
  const isSafe = async (): Promise<boolean> => {
    const { revision: saved = 1n } = await readDatabase(paths.database);
    if (saved < revision) throw new Error(`etcd has saved ${saved} of ${revision} revisions`);
    return !(await hasRecreatedKey(paths.database, revision));
  };
  // A reused page may also look valid and hide a change, so two reads have to agree.
  return (await withRetries(liveReadPolicy, isSafe)) && withRetries(liveReadPolicy, isSafe);
}

/** The revision to compact at instead of `wanted`; undefined if none in the range is safe. */
export async function findSafeRevision(
  wanted: bigint,
  range = { after: 0n, upTo: wanted },
): Promise<bigint | undefined> {
  for (const revision of listCompactionCandidates(wanted, range)) {
    if (await isSafeToCompact(revision)) return revision;
  }
  return undefined;
}

/**
 * Does not let an unsafe revision stay the newest. The agent could never compact past it, and a
 * client that compacts at the current revision would choose it.
 */
export class PeriodicCompactionGuard {
  #checkedRevision: bigint | undefined;

  async round(etcd: EtcdEndpoint, { id, leader, errors, revision }: MemberStatus): Promise<void> {
    if (leader !== id || errors.length > 0 || revision === this.#checkedRevision) return;
    const saved = await withRetries(liveReadPolicy, () => readLastKeyRevision(paths.database));
    if (!(await isSafeToCompact(saved))) {
      await etcd.writeProbe("etcd-cluster/probe/compaction", String(saved));
      logLine(`added a revision, because a compaction at revision ${saved} would lose keys`);
    }
    this.#checkedRevision = saved;
  }
}
