/** The enumerations among the settings. */

/** How machines in private subnets reach the AWS API. */
export const Egress = {
  /**
   * One NAT gateway for all zones: cheap, but if its zone fails, the others cannot reach AWS
   * either.
   */
  nat: "nat",
  /** One NAT gateway per zone. */
  natPerZone: "natPerZone",
  /** No access to the internet: endpoints inside the VPC for the few APIs that are called. */
  vpcEndpoints: "vpcEndpoints",
} as const;
/** How machines in private subnets reach the AWS API. */
export type Egress = (typeof Egress)[keyof typeof Egress];

/** What happens when a quorum is lost for good. */
export const RecoveryMode = {
  /** The members hold a roll call, and begin a new generation from the best surviving copy. */
  automatic: "automatic",
  /** The members hold a roll call, and then wait for the operator's `etcd-cluster restore`. */
  manual: "manual",
} as const;
/** What happens when a quorum is lost for good. */
export type RecoveryMode = (typeof RecoveryMode)[keyof typeof RecoveryMode];

/** Which old revisions are compacted. */
export const CompactionMode = {
  /** Revisions older than `retentionMinutes` are compacted. */
  periodic: "periodic",
  /** Every five minutes, all but the newest `retentionRevisions` revisions are compacted. */
  revision: "revision",
  /** A client has to compact, as kube-apiserver does. */
  off: "off",
} as const;
/** Which old revisions are compacted. */
export type CompactionMode = (typeof CompactionMode)[keyof typeof CompactionMode];

/** How much etcd logs. */
export const LogLevel = { debug: "debug", info: "info", warn: "warn", error: "error" } as const;
/** How much etcd logs. */
export type LogLevel = (typeof LogLevel)[keyof typeof LogLevel];
