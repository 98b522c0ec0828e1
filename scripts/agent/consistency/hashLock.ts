/**
 * A lock in etcd that lets only one agent at a time hash large databases. A member applies nothing
 * while it hashes, so several agents together could stop all writes.
 */

import { randomUUID } from "node:crypto";

import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";
import { smallDatabaseBytes } from "../adapters/datadir/preload.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";

const hashLockKey = "etcd-cluster/hashing";
const hashLockTtlSeconds = 30;
const renewIntervalMs = 10_000;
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
  const token = randomUUID();
  const claimLock = (): Promise<string | undefined> =>
    callFirstAnswering(addresses, tls, (etcd) =>
      etcd.claim(hashLockKey, token, hashLockTtlSeconds),
    );
  const timeoutSeconds = (addresses.length * computeHashTimeoutMs(dbBytes)) / 1000;
  await withRetries({ timeoutSeconds, isPending: (holder = token) => holder !== token }, claimLock);
  let renewed: Promise<unknown> = Promise.resolve();
  const renewal = setInterval(() => {
    renewed = renewed.then(claimLock);
  }, renewIntervalMs);
  try {
    return await action();
  } finally {
    clearInterval(renewal);
    await renewed;
    await callFirstAnswering(addresses, tls, (etcd) => etcd.giveBack(hashLockKey, token));
  }
}

async function callFirstAnswering<T>(
  [address, ...others]: readonly string[],
  tls: ClientTls,
  call: (etcd: EtcdEndpoint) => Promise<T>,
): Promise<T | undefined> {
  if (address === undefined) return undefined;
  return withEtcdClient(address, etcdCallTimeoutMs, call, tls).catch(() =>
    callFirstAnswering(others, tls, call),
  );
}
