/** The stack of an acceptance run: its name and its settings. Pure. */

import { defaultEtcdVersion } from "../../components/contract/limits/etcdVersions.ts";

/** Identifies a process, so that a later run can check whether the process is still alive. */
export interface ProcessIdentity {
  /** The process's host or container; the pid means nothing anywhere else. */
  readonly host: string;
  readonly pid: number;
  /** The process's start time, needed because the system reuses pids. */
  readonly started: string;
}

/** The inputs from which a run's initial stack config is built. */
export interface AcceptanceStackOptions {
  readonly cluster: string;
  readonly region: string;
  readonly account: string;
  readonly owner: ProcessIdentity;
  readonly zones: readonly string[];
  readonly adminCidrs: readonly string[];
}

/** Pulumi config values by their full keys, as in a stack file. */
export type StackConfigValues = Readonly<Record<string, unknown>>;

/** The cheapest instance types on which etcd runs well. */
export const acceptanceInstanceTypes = { member: "t3.small", bastion: "t3.micro" } as const;

/** Number of members at the start, and after the cluster has grown. */
export const acceptanceClusterSizes = { first: 3, last: 5 } as const;

/** The etcd versions before and after the upgrade step: one minor release apart. */
export const acceptanceEtcdVersions = { first: "3.6.17", next: defaultEtcdVersion } as const;

const runNamePrefix = "accept-";

/**
 * Builds the name of a run's stack and cluster from four random bytes, so that it cannot collide
 * with another cluster in the account.
 */
export function buildRunName(bytes: Uint8Array): string {
  return `${runNamePrefix}${Buffer.from(bytes).toString("hex")}`;
}

/** Extracts the run's name from a stack file's name; undefined for any other file. */
export function parseRunName(file: string): string | undefined {
  return /^Pulumi\.(accept-[0-9a-f]{8})\.yaml$/.exec(file)?.[1];
}

/** Returns the name of the alarm that a run creates to see whether AWS accepts `MAX([m1])`. */
export function getProbeAlarmName(cluster: string): string {
  return `${cluster}-list-of-one`;
}

export function getStackFileName(cluster: string): string {
  return `Pulumi.${cluster}.yaml`;
}

/** A small cluster with every cheap feature, and nothing that outlives the acceptance run. */
export function buildInitialStackConfig(request: AcceptanceStackOptions): StackConfigValues {
  const { cluster, region, account, owner, zones, adminCidrs } = request;
  return {
    "aws:region": region,
    // With another account's credentials everything would seem to be gone, so Pulumi refuses them.
    "aws:allowedAccountIds": [account],
    // `--clean` reads the two `accept:` keys after a run was killed.
    "accept:owner": owner,
    "accept:stack": "empty",
    "etcd-cluster:clusterName": cluster,
    "etcd-cluster:adminCidrs": adminCidrs,
    "etcd-cluster:zones": zones,
    "etcd-cluster:size": acceptanceClusterSizes.first,
    "etcd-cluster:etcdVersion": acceptanceEtcdVersions.first,
    "etcd-cluster:instanceType": acceptanceInstanceTypes.member,
    "etcd-cluster:bastionInstanceType": acceptanceInstanceTypes.bastion,
    "etcd-cluster:volumeSizeGiB": 10,
    "etcd-cluster:backendQuotaGiB": 1,
    "etcd-cluster:deletionProtection": false,
    // Replace a lost volume after half a minute instead of the default ten minutes.
    "etcd-cluster:recovery": { volumeLossSeconds: 30 },
  };
}

/** The config change that each update step applies with `pulumi up`. */
export const configChangesByStep = {
  // Only new machines get the larger root volume, so the steps that follow launch from it.
  template: { "etcd-cluster:rootVolumeSizeGiB": 9 },
  grow: { "etcd-cluster:size": acceptanceClusterSizes.last },
  version: { "etcd-cluster:etcdVersion": acceptanceEtcdVersions.next },
  // With a renewal window of a year, the next `pulumi up` renews all certificates.
  certificates: { "etcd-cluster:certificateRenewalDays": 365 },
} as const satisfies Readonly<Record<string, StackConfigValues>>;
