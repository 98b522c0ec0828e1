/**
 * A lock in etcd that lets only one member at a time leave the quorum. Pulumi updates members in
 * order, but a machine that AWS is about to terminate acts by itself, so two members could both
 * find all others healthy. The lock is a key with a lease.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { describeError } from "../adapters/os/log.ts";

type LocalMember = Pick<MemberConfig, "address" | "member">;

const updateLockKey = "etcd-cluster/turn";

/** Seconds until the lock expires without a renewal: longer than a machine takes to shut down. */
const updateLockTtlSeconds = 45;

const lockRenewIntervalMs = 10_000;

const etcdCallTimeoutMs = 3000;

/** Takes or renews the lock. Throws while another member holds it, or when etcd does not answer. */
export async function acquireUpdateLock({ address, member }: LocalMember): Promise<void> {
  const claim = withEtcdClient(address, etcdCallTimeoutMs, (etcd) =>
    etcd.claim(updateLockKey, member, updateLockTtlSeconds),
  );
  const holder = await claim.catch((error: unknown) => {
    // Under a NOSPACE alarm etcd grants no lease, but the larger quota that clears the alarm must
    // still be rolled out.
    if (describeError(error).includes("database space exceeded")) {
      return member;
    }
    throw new Error(
      `cannot read from etcd which member is being changed: ${describeError(error)}`,
      {
        cause: error,
      },
    );
  });
  if (holder !== member) {
    throw new UpdateLockHeldError(holder);
  }
}

/** Whether any member holds the lock, this one included. */
export async function isUpdateLockHeld(address: string): Promise<boolean> {
  const holder = withEtcdClient(address, etcdCallTimeoutMs, (etcd) => etcd.read(updateLockKey));
  return (await holder) !== undefined;
}

/** Another member holds the lock, or some other client of etcd has written its key. */
class UpdateLockHeldError extends Error {
  constructor(holder: string) {
    super(
      allMemberNames.includes(holder)
        ? `${holder} is being changed`
        : `the key ${updateLockKey}, the agents' lock, was written by another client of etcd: find out which, and delete the key (\`etcd-cluster etcdctl -- del ${updateLockKey}\`)`,
    );
  }
}

/** Releases the lock if this member holds it. If that fails, the lock expires. */
export async function releaseUpdateLock({ address, member }: LocalMember): Promise<void> {
  await withEtcdClient(address, etcdCallTimeoutMs, (etcd) =>
    etcd.giveBack(updateLockKey, member),
  ).catch(() => undefined);
}

/** Says that an update cannot start yet, and what it waits for. */
export interface UpdateBlocked {
  readonly kind: "wait";
  readonly needs: string;
  /** Set if another member holds the lock; that wait has no time limit. */
  readonly others?: true;
}

/**
 * Runs an action that takes this member out of the quorum under the cluster-wide lock, or returns
 * what it waits for. A machine that shuts down keeps the lock until it has stopped etcd, which the
 * other members notice.
 */
export async function withUpdateLock<T extends { readonly kind: string }>(
  config: LocalMember,
  action: () => Promise<T>,
): Promise<T | UpdateBlocked> {
  try {
    await acquireUpdateLock(config);
  } catch (error) {
    const needs = `its turn: ${describeError(error)}`;
    return {
      kind: "wait",
      needs,
      ...(error instanceof UpdateLockHeldError ? { others: true } : {}),
    };
  }
  let renewed: Promise<unknown> = Promise.resolve();
  const renewal = setInterval(() => {
    // Renewing the lock fails while etcd restarts, so errors are ignored.
    renewed = renewed.then(() => acquireUpdateLock(config)).catch(() => undefined);
  }, lockRenewIntervalMs);
  let leaves = false;
  try {
    const outcome = await action();
    leaves = outcome.kind === "leaves";
    return outcome;
  } finally {
    clearInterval(renewal);
    if (!leaves) {
      await renewed;
      await releaseUpdateLock(config);
    }
  }
}
