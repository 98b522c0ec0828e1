/**
 * Keeps compactions away from a revision that deletes a key and puts it again. A compaction at
 * exactly that revision keeps the tombstone and drops the put, on every member (etcd#22376). The
 * check reads this member's file, because etcd would load every value to answer the same question.
 */

import { join } from "node:path";

import { withRetries, isOperationalError } from "../../../components/contract/util/retry.ts";
import { BboltReader } from "../adapters/datadir/bbolt.ts";
import { parseRevisionKey, readHighestRevision } from "../adapters/datadir/database.ts";
import { inspectRevision, type RevisionInspection } from "../adapters/datadir/revisions.ts";
import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { withLiveSnapshot } from "../adapters/etcd/pinnedDatabase.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { withWorkFolder } from "../adapters/volume/scratch.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { listCompactionCandidates } from "../decisions/space/safeRevision.ts";

const etcdCallTimeoutMs = 5000;

/** etcd saves a revision within 100 ms of applying it, but this member may lag behind. */
const unsavedRevisionPolicy = { timeoutSeconds: 10, pauseMs: 50, isTransient: isOperationalError };

/** Counts attempts, not seconds, because on a busy machine the snapshot that follows is slow too. */
const overtakenReadPolicy = {
  pausesMs: Array<number>(12).fill(10),
  isPending: (result: unknown): boolean => result === "overtaken",
};

/** The snapshot is not given up near the quota, because that is when a compaction is needed most. */
async function readInSnapshot<T>(
  address: string,
  read: (bolt: BboltReader) => Promise<T>,
): Promise<T> {
  const readWithFolder = (folder: string): Promise<T> => {
    const copyFile = join(folder, "snapshot.db");
    return withEtcdClient(address, etcdCallTimeoutMs, (etcd) =>
      withLiveSnapshot(etcd, { address, hasQuorum: true, copyFile, maxDbBytes: Infinity }, read),
    );
  };
  return withLock(() => withWorkFolder("compaction", readWithFolder), 5, paths.compactionLock);
}

async function isSafeToCompact(address: string, revision: bigint): Promise<boolean> {
  const inspect = async (bolt: BboltReader): Promise<RevisionInspection> => {
    const inspection = await inspectRevision(bolt, revision);
    const saved = inspection.isProven ? revision : ((await readHighestRevision(bolt)) ?? 1n);
    if (saved < revision) throw new Error(`etcd has saved ${saved} of ${revision} revisions`);
    return inspection;
  };
  const readLive = (): Promise<RevisionInspection | "overtaken"> =>
    withRetries(overtakenReadPolicy, () => BboltReader.withLive(paths.database, inspect));
  let found = await readLive();
  // The page with this revision's last changes may have been reused for the next revision's first.
  // That cannot happen twice, because bbolt then no longer appends to that page.
  if (found !== "overtaken" && !found.hasRecreatedKey) found = await readLive();
  if (found === "overtaken") found = await readInSnapshot(address, inspect);
  return !found.hasRecreatedKey;
}

/**
 * The revision to compact at instead of `wanted`; undefined if none in the range is safe.
 *
 * @param address this machine's
 */
export async function findSafeRevision(
  address: string,
  wanted: bigint,
  range = { after: 0n, upTo: wanted },
): Promise<bigint | undefined> {
  for (const revision of listCompactionCandidates(wanted, range)) {
    if (await withRetries(unsavedRevisionPolicy, () => isSafeToCompact(address, revision)))
      return revision;
  }
  return undefined;
}

/** Nothing that is read proves a revision to be the newest. */
async function inspectNewestRevision(
  bolt: BboltReader,
): Promise<RevisionInspection & { readonly saved: bigint }> {
  const key = await (await bolt.bucket("key"))?.lastKey();
  const saved = key === undefined ? 0n : parseRevisionKey(key);
  return { ...(await inspectRevision(bolt, saved)), isProven: false, saved };
}

/**
 * Does not let an unsafe revision stay the newest. The agent could never compact past it, and a
 * client that compacts at the current revision would choose it.
 */
export class PeriodicCompactionGuard {
  #checkedRevision: bigint | undefined;
  #seenRevision: bigint | undefined;

  async round(etcd: EtcdEndpoint, status: MemberStatus, address: string): Promise<void> {
    const { id, leader, errors, revision } = status;
    if (leader !== id || errors.length > 0 || revision === this.#checkedRevision) return;
    const isAdvancing = revision !== this.#seenRevision;
    this.#seenRevision = revision;
    const found = await BboltReader.withLive(paths.database, inspectNewestRevision);
    // While clients write, no revision stays the newest, so none is worth a snapshot.
    if (found === "overtaken" && isAdvancing) return;
    const { saved, hasRecreatedKey } =
      found === "overtaken" ? await readInSnapshot(address, inspectNewestRevision) : found;
    if (hasRecreatedKey) {
      await etcd.writeProbe("etcd-cluster/probe/compaction", String(saved));
      logLine(`added a revision, because a compaction at revision ${saved} would lose keys`);
    }
    this.#checkedRevision = saved;
  }
}
