/** The turn: the lock in etcd that agents and `etcdctl defrag` take to stop a member serving. */

export const updateLockKey = "etcd-cluster/turn";

/** Seconds until the lock expires without a renewal: longer than a machine takes to shut down. */
export const updateLockTtlSeconds = 45;

/** The key, on a lock's lease, that names the job which holds the lock. */
export const buildLockOwnerKey = (lockKey: string): string => `${lockKey}/owner`;
