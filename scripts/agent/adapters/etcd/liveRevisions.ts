/**
 * Gets a range of revisions from this machine's etcd. A watch is no way to do that: for every 1,000
 * revisions that it sends, etcd loads all later ones into memory, and applies no write meanwhile.
 */

import type { BboltReader } from "../datadir/bbolt.ts";
import { readConsistentIndex, readHighestRevision } from "../datadir/database.ts";
import { copyRevisions, type RevisionRange } from "../datadir/revisions.ts";
import { withEtcdClient, type EtcdEndpoint } from "./client.ts";
import { withLiveSnapshot } from "./pinnedDatabase.ts";

/** The last entry that a database has applied, and its revision. */
interface DatabaseEnd {
  readonly index: number;
  readonly revision: number;
}

export interface LiveRevisions {
  /** Whether etcd answers, and has compacted no revision after this one. Needs a quorum. */
  readonly hasRevision: (revision: number) => Promise<boolean>;
  /** Saves revisions as a database, and returns where etcd's own ends. Needs a quorum. */
  readonly save: (range: RevisionRange, file: string) => Promise<DatabaseEnd>;
  /** The leases that keys had at `upTo`, for those that were last put within the range. */
  readonly readLeases: (
    keys: Iterable<string>,
    range: RevisionRange,
  ) => Promise<Map<string, bigint>>;
}

const etcdCallTimeoutMs = 5000;

/** @param checkRoom throws unless the volume has room for a copy of the database */
export function createLiveRevisions(
  address: string,
  checkRoom: (dbBytes: number) => Promise<void>,
): LiveRevisions {
  const callEtcd = <T>(action: (etcd: EtcdEndpoint) => Promise<T>): Promise<T> =>
    withEtcdClient(address, etcdCallTimeoutMs, action);
  return {
    hasRevision: (revision) =>
      callEtcd(async (etcd) => {
        await etcd.linearizableRead();
        return etcd.canReadAt(BigInt(revision));
      }).catch(() => false),
    // The revisions are copied, because matching them takes far longer than etcd should be pinned.
    save: (range, file) =>
      callEtcd(async (etcd) => {
        const copy = async (bolt: BboltReader): Promise<DatabaseEnd> => {
          await copyRevisions(bolt, range, file);
          const revision = (await readHighestRevision(bolt)) ?? 1n;
          return { index: Number(await readConsistentIndex(bolt)), revision: Number(revision) };
        };
        await checkRoom((await etcd.status()).dbSizeBytes);
        await etcd.linearizableRead();
        const copyFile = `${file}.snapshot`;
        return withLiveSnapshot(etcd, { address, hasQuorum: true, copyFile }, copy);
      }),
    readLeases: (keys, { after, upTo }) =>
      callEtcd(async (etcd) => {
        const leases = new Map<string, bigint>();
        for (const key of keys) {
          const found = await etcd.readAt(Buffer.from(key, "latin1"), BigInt(upTo));
          if (found !== undefined && Number(found.mod_revision) > after)
            leases.set(key, BigInt.asUintN(64, BigInt(found.lease)));
        }
        return leases;
      }),
  };
}
