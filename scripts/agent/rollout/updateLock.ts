/**
 * A lock in etcd that lets only one member at a time leave the quorum. Pulumi updates members in
 * order, but a machine that AWS is about to terminate acts by itself, so two members could both
 * find all others healthy. The key's value is the member's name.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import {
  updateLockKey,
  updateLockTtlSeconds,
} from "../../../components/contract/names/updateLock.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { describeError } from "../adapters/os/log.ts";
import { EtcdLock } from "../adapters/etcd/lock.ts";

type LocalMember = Pick<MemberConfig, "address" | "member">;

const etcdCallTimeoutMs = 3000;

function createUpdateLock({ address, member }: LocalMember, inherits: boolean): EtcdLock {
  return new EtcdLock({
    key: updateLockKey,
    value: member,
    ttlSeconds: updateLockTtlSeconds,
    inherits,
    connect: (calls) => withEtcdClient(address, etcdCallTimeoutMs, calls),
  });
}

/**
 * Takes or renews the lock for a machine that is about to end, whichever job has it in this member's
 * name. The lock then has no owner: no job frees it, and the member's next machine inherits it.
 */
export async function takeLockForNextMachine({ address, member }: LocalMember): Promise<void> {
  const claim = withEtcdClient(address, etcdCallTimeoutMs, (etcd) =>
    etcd.claim(updateLockKey, member, updateLockTtlSeconds),
  );
  await requireLock(claim.then((holder) => (holder === member ? undefined : holder)));
}

/** Throws if an attempt to take the lock names another holder, or etcd does not answer. */
async function requireLock(attempt: Promise<string | undefined>): Promise<void> {
  const holder = await attempt.catch((error: unknown) => {
    // Under a NOSPACE alarm etcd grants no lease, but the larger quota that clears the alarm must
    // still be rolled out.
    if (describeError(error).includes("database space exceeded")) {
      return undefined;
    }
    throw new Error(
      `cannot read from etcd which member is being changed: ${describeError(error)}`,
      {
        cause: error,
      },
    );
  });
  if (holder !== undefined) {
    throw new UpdateLockHeldError(holder);
  }
}

/** Whether any member holds the lock, this one included. */
export async function isUpdateLockHeld(address: string): Promise<boolean> {
  return (await readUpdateLockHolder(address)) !== undefined;
}

/** The member in whose name the lock is held, if any. */
export async function readUpdateLockHolder(address: string): Promise<string | undefined> {
  return withEtcdClient(address, etcdCallTimeoutMs, (etcd) => etcd.read(updateLockKey));
}

/** Another job holds the lock, or some other client of etcd has written its key. */
class UpdateLockHeldError extends Error {
  constructor(holder: string) {
    super(
      allMemberNames.includes(holder)
        ? `${holder} is being changed`
        : `the key ${updateLockKey}, the agents' lock, was written by another client of etcd: find out which, and delete the key (\`etcd-cluster etcdctl -- del ${updateLockKey}\`)`,
    );
  }
}

/** Releases the lock that the member's previous machine has left, if it is still there. */
export async function releaseInheritedLock(config: LocalMember): Promise<void> {
  await createUpdateLock(config, true).release();
}

/** Says that an update cannot start yet, and what it waits for. */
export interface UpdateBlocked {
  readonly kind: "wait";
  readonly needs: string;
  /** Set if another job holds the lock; that wait has no time limit. */
  readonly others?: true;
}

/**
 * Runs an action that takes this member out of the quorum under the cluster-wide lock, or returns
 * what it waits for. A machine that shuts down keeps the lock until it has stopped etcd, which the
 * other members notice. `inherits`: the action may continue under the previous machine's lock.
 */
export async function withUpdateLock<T extends { readonly kind: string }>(
  config: LocalMember,
  action: (renewLock: () => Promise<void>) => Promise<T>,
  { inherits = false } = {},
): Promise<T | UpdateBlocked> {
  const lock = createUpdateLock(config, inherits);
  const acquire = (): Promise<void> => requireLock(lock.tryAcquire());
  try {
    await acquire();
  } catch (error) {
    const needs = `its turn: ${describeError(error)}`;
    return {
      kind: "wait",
      needs,
      ...(error instanceof UpdateLockHeldError ? { others: true } : {}),
    };
  }
  let outcome: T | undefined;
  try {
    outcome = await lock.keepDuring(() => action(acquire));
    return outcome;
  } finally {
    if (outcome?.kind !== "leaves") await lock.release();
  }
}
