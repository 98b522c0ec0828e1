/**
 * A lock in etcd that belongs to one job: a key with a lease. Jobs may share the key's value, so a
 * second key on the same lease names the owner. Older agents do not write that key, and neither does
 * `EtcdEndpoint.claim`: their lock has no owner.
 */

import { randomUUID } from "node:crypto";

import { buildLockOwnerKey } from "../../../../components/contract/names/updateLock.ts";
import type { EtcdEndpoint } from "./client.ts";

const renewIntervalMs = 10_000;

export interface EtcdLockOptions {
  readonly key: string;
  readonly value: string;
  readonly ttlSeconds: number;
  /** Whether to take over a lock that has this value and no owner. */
  readonly inherits?: boolean;
  /** Runs calls through one of the members. */
  readonly connect: <T>(calls: (etcd: EtcdEndpoint) => Promise<T>) => Promise<T>;
}

export class EtcdLock {
  readonly #options: EtcdLockOptions;
  readonly #ownerKey: string;
  readonly #owner = randomUUID();
  /** Attempts run one after another: each moves the lock to a new lease. */
  #lastAttempt: Promise<unknown> = Promise.resolve();

  constructor(options: EtcdLockOptions) {
    this.#options = options;
    this.#ownerKey = buildLockOwnerKey(options.key);
  }

  /** Takes or renews the lock. If another job holds it, returns the key's value instead. */
  async tryAcquire(): Promise<string | undefined> {
    const { key, value, ttlSeconds, connect } = this.#options;
    const acquire = async (etcd: EtcdEndpoint): Promise<string | undefined> => {
      const lease = await etcd.grantLease(ttlSeconds);
      const held = await this.#readHolder(etcd);
      // A key without a lease was written by another client of etcd, and would never expire.
      if (held.lease !== "0" && !held.isOwn) return held.value;
      const values = { [key]: value, [this.#ownerKey]: this.#owner };
      if (await etcd.putIfOnLease(key, held.lease, values, lease)) return undefined;
      return (await etcd.read(key)) ?? value;
    };
    const attempt = this.#lastAttempt.then(() => connect(acquire));
    this.#lastAttempt = attempt.catch(() => undefined);
    return attempt;
  }

  /** Renews the lock while an action runs. Failures are ignored, because etcd may be restarting. */
  async keepDuring<T>(action: () => Promise<T>): Promise<T> {
    const renew = (): void => void this.tryAcquire().catch(() => undefined);
    const renewal = setInterval(renew, renewIntervalMs);
    try {
      return await action();
    } finally {
      clearInterval(renewal);
      await this.#lastAttempt;
    }
  }

  /** Releases the lock if it is this job's. If that fails, the lock expires. */
  async release(): Promise<void> {
    const { key, connect } = this.#options;
    await connect(async (etcd) => {
      const { lease, isOwn } = await this.#readHolder(etcd);
      if (isOwn) await etcd.deleteIfOnLease(key, lease, [key, this.#ownerKey]);
    }).catch(() => undefined);
  }

  async #readHolder(etcd: EtcdEndpoint): Promise<{ lease: string; value: string; isOwn: boolean }> {
    const { key, value, inherits = false } = this.#options;
    const [lock, owner] = await etcd.readWithLeases([key, this.#ownerKey]);
    if (lock === undefined) return { lease: "0", value: "", isOwn: false };
    const isOwn =
      owner?.lease === lock.lease ? owner.value === this.#owner : inherits && lock.value === value;
    return { ...lock, isOwn };
  }
}
