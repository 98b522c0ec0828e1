/** The stack of an acceptance run: its name and its settings. Pure. */

/** A process, identified so that another one can check later whether it still runs. */
export interface Process {
  /** Its machine or container; from another one it cannot be seen. */
  readonly host: string;
  readonly pid: number;
  /** When it started, because the system reuses process numbers. */
  readonly started: string;
}

/** What a run decides about its cluster. */
export interface RunOptions {
  readonly cluster: string;
  readonly region: string;
  readonly account: string;
  readonly owner: Process;
  readonly zones: readonly string[];
  readonly adminCidrs: readonly string[];
}

/** Settings by their full keys, as a stack's file has them. */
export type Settings = Readonly<Record<string, unknown>>;

/** Machines of the run: the cheapest ones on which etcd runs well. */
export const types = { member: "t3.small", bastion: "t3.micro" } as const;

/** Number of members at the start, and after the cluster has grown. */
export const sizes = { first: 3, last: 5 } as const;

/** Versions of etcd at the start, and after the upgrade: from one minor to the next. */
export const versions = { first: "3.5.36", next: "3.6.17" } as const;

/** Prefix of the names of all runs' stacks and clusters. */
const prefix = "accept-";

/**
 * The name of a run's stack and cluster. It is random, so that it never collides with another cluster in the account.
 *
 * @param bytes four random ones
 */
export function nameOf(bytes: Uint8Array): string {
  return `${prefix}${Buffer.from(bytes).toString("hex")}`;
}

/** The run whose stack's settings are in a file of this name; undefined when it is another file. */
export function runOf(file: string): string | undefined {
  return /^Pulumi\.(accept-[0-9a-f]{8})\.yaml$/.exec(file)?.[1];
}

/** Name of the alarm that a run creates itself, to see whether AWS accepts it. */
export function trialAlarmOf(cluster: string): string {
  return `${cluster}-list-of-one`;
}

/** Name of the file with a run's settings, beside the program. */
export function fileOf(cluster: string): string {
  return `Pulumi.${cluster}.yaml`;
}

/** The first settings: small, with every part that costs little, and nothing that outlives the run. */
export function firstSettings(request: RunOptions): Settings {
  const { cluster, region, account, owner, zones, adminCidrs } = request;
  return {
    "aws:region": region,
    // With another account's credentials everything would seem to be gone, so Pulumi refuses them.
    "aws:allowedAccountIds": [account],
    // These two are for the clean-up after a run that was killed.
    "accept:owner": owner,
    "accept:stack": "empty",
    "etcd-cluster:clusterName": cluster,
    "etcd-cluster:adminCidrs": adminCidrs,
    "etcd-cluster:zones": zones,
    "etcd-cluster:size": sizes.first,
    "etcd-cluster:etcdVersion": versions.first,
    "etcd-cluster:instanceType": types.member,
    "etcd-cluster:bastionInstanceType": types.bastion,
    "etcd-cluster:volumeSizeGiB": 10,
    "etcd-cluster:deletionProtection": false,
    // A lost volume is replaced after half a minute instead of ten.
    "etcd-cluster:recovery": { volumeLossSeconds: 30 },
  };
}

/** The changed settings of the steps that are a `pulumi up`. */
export const changes = {
  grow: { "etcd-cluster:size": sizes.last },
  version: { "etcd-cluster:etcdVersion": versions.next },
  // All certificates then expire within the time in which an `up` renews them.
  certificates: { "etcd-cluster:certificateRenewalDays": 365 },
} as const satisfies Readonly<Record<string, Settings>>;
