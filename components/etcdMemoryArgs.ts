/** The argument `etcdMemory` of `EtcdCluster`. */

/**
 * Overrides what each member derives from its memory and `maxRequestMiB`. With higher values, large
 * writes can exhaust the memory of all members at once.
 */
export interface EtcdMemoryArgs {
  /**
   * Log entries between two snapshots on disk, 10 to 10000. A starting etcd loads up to this many.
   * By default it is derived; etcd's own value is 10000.
   */
  snapshotCount?: number | undefined;
  /**
   * Log entries that stay in memory, 10 to 100000. A follower that is further behind receives the
   * whole database. By default it is derived; etcd's own value is 5000.
   */
  snapshotCatchupEntries?: number | undefined;
  /**
   * etcd's `GOMEMLIMIT` in MiB, or 0 for none. An etcd that needs more still gets it, but spends up
   * to half of the CPU on garbage collection. By default it is derived; etcd's own value is 0.
   */
  limitMiB?: number | undefined;
}
