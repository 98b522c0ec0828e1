/**
 * A lock in etcd that lets only one agent at a time hash large databases. A member applies nothing
 * while it hashes, so several agents together could stop all writes.
 */

import { randomUUID } from "node:crypto";

import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";
import { smallDatabaseBytes } from "../adapters/datadir/preload.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { EtcdLock } from "../adapters/etcd/lock.ts";

const hashLockKey = "etcd-cluster/hashing";
const hashLockTtlSeconds = 30;
const etcdCallTimeoutMs = 5000;

/** Long enough to hash page by page from gp3. Giving up sooner would not stop etcd's hashing. */
export const computeHashTimeoutMs = (dbBytes: number): number =>
  1000 * scaleTimeoutSeconds(60, dbBytes, 1);

/**
 * Runs an action that hashes. It runs without the lock if etcd takes no writes anyway, or after a
 * long wait: any client could write the lock's key, and must not prevent checks with it.
 */
export async function withHashLock<T>(
  addresses: readonly string[],
  dbBytes: number,
  tls: ClientTls,
  action: () => Promise<T>,
): Promise<T> {
  if (dbBytes <= smallDatabaseBytes) return action();
  const lock = new EtcdLock({
    key: hashLockKey,
    value: randomUUID(),
    ttlSeconds: hashLockTtlSeconds,
    connect: (calls) => callFirstAnswering(addresses, tls, calls),
  });
  const timeoutSeconds = (addresses.length * computeHashTimeoutMs(dbBytes)) / 1000;
  await withRetries({ timeoutSeconds, isPending: (holder) => holder !== undefined }, () =>
    lock.tryAcquire().catch(() => undefined),
  );
  return lock.keepDuring(action).finally(() => lock.release());
}

async function callFirstAnswering<T>(
  [address, ...others]: readonly string[],
  tls: ClientTls,
  call: (etcd: EtcdEndpoint) => Promise<T>,
): Promise<T> {
  if (address === undefined) throw new Error("no member answers");
  return withEtcdClient(address, etcdCallTimeoutMs, call, tls).catch(() =>
    callFirstAnswering(others, tls, call),
  );
}
