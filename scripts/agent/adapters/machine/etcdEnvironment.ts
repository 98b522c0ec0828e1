/** Writes the file with etcd's settings. */

import {
  retentionVariables,
  type MemberConfig,
} from "../../../../components/contract/stored/memberConfig.ts";
import { deriveEtcdMemorySettings } from "../../../../components/contract/limits/memory.ts";
import {
  findMemberByPeerUrl,
  buildPeerUrl,
  type MemberListEntry,
} from "../../cluster/memberList.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import { readMachineMemoryMiB } from "./memory.ts";

/** etcd's default, which the desired state leaves out. */
const defaultMaxRequestBytes = 1.5 * 2 ** 20;

/** How etcd is started. */
export type EtcdStartMode =
  /** As one of a generation's first members. */
  | "new"
  /** On existing data. */
  | "existing"
  /** On an empty volume, as one of the members in etcd's present member list. */
  | { readonly among: readonly MemberListEntry[] };

/**
 * Renders /etc/etcd/etcd.env: the desired state's settings, and three variables from the cluster
 * record, which etcd reads only when its data directory is empty. Only the record's `initial`
 * members form a cluster.
 */
export function renderEtcdEnvironment(
  config: MemberConfig,
  record: ClusterRecord,
  startAs: EtcdStartMode,
  machineMiB: number = readMachineMemoryMiB(config),
): string {
  const variables: Record<string, string> = {
    ...config.etcd.environment,
    ...buildMemoryEnvironment(config, machineMiB),
    ETCD_INITIAL_CLUSTER: formatPeersForStart(record, startAs),
    ETCD_INITIAL_CLUSTER_STATE: startAs === "new" ? "new" : "existing",
    ETCD_INITIAL_CLUSTER_TOKEN: record.token,
  };
  const agentVariables: readonly string[] = Object.values(retentionVariables);
  const lines = Object.entries(variables)
    .filter(([name]) => !agentVariables.includes(name))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${name}=${value}\n`);
  return ["# Written by etcd-agent; changes here are lost.\n", ...lines].join("");
}

/** Whether two files differ only in what means nothing once etcd has data. */
export function areSettingsEqualWithData(one: string, other: string): boolean {
  const normalize = (text: string): string =>
    text
      .replace(/^ETCD_INITIAL_CLUSTER_STATE=.*$/m, "")
      .replace(/(?<=^ETCD_INITIAL_CLUSTER=).*$/m, (peers) => peers.split(",").sort().join());
  return normalize(one) === normalize(other);
}

/**
 * The derived values are not part of the desired state, so a release that changes them restarts
 * nothing. They apply at etcd's next start, whether the agent or systemd makes it.
 */
export function buildMemoryEnvironment(
  { etcd: { environment, memory }, artifacts }: MemberConfig,
  machineMiB: number,
): Record<string, string> {
  const isEtcd35 = artifacts.etcd.version.startsWith("3.5.");
  const requestBytes = Number(environment["ETCD_MAX_REQUEST_BYTES"] ?? defaultMaxRequestBytes);
  const { snapshotCount, snapshotCatchupEntries, limitMiB } = {
    ...deriveEtcdMemorySettings(machineMiB, requestBytes / 2 ** 20, isEtcd35),
    ...memory,
  };
  const experimental = isEtcd35 ? "EXPERIMENTAL_" : "";
  return {
    ETCD_SNAPSHOT_COUNT: String(snapshotCount),
    [`ETCD_${experimental}SNAPSHOT_CATCHUP_ENTRIES`]: String(snapshotCatchupEntries),
    GOMEMLIMIT: limitMiB === 0 ? "off" : `${limitMiB}MiB`,
  };
}

/**
 * A joining etcd does not start if its peers differ from the member list. The roster may contain
 * members that were removed from that list in order to rejoin.
 */
function formatPeersForStart(record: ClusterRecord, startAs: EtcdStartMode): string {
  if (typeof startAs === "string") {
    return formatInitialCluster(
      record,
      startAs === "new" ? record.initial : record.roster.map(({ name }) => name),
    );
  }
  return startAs.among
    .flatMap((listed) => {
      const name = findMemberByPeerUrl(listed, record.roster)?.name ?? listed.id;
      return listed.peerUrls.map((url) => `${name}=${url}`);
    })
    .join(",");
}

/** Members of the roster in the format of `--initial-cluster`. */
export function formatInitialCluster(
  record: Pick<ClusterRecord, "roster">,
  names: readonly string[],
): string {
  return names
    .map((name) => {
      const entry = record.roster.find((each) => each.name === name);
      if (entry === undefined) {
        throw new Error(`the cluster record has ${name} among the first, but not in the roster`);
      }
      return `${name}=${buildPeerUrl(entry.address)}`;
    })
    .join(",");
}

export function getQuotaBytes(config: MemberConfig): number {
  return Number(config.etcd.environment["ETCD_QUOTA_BACKEND_BYTES"] ?? 0);
}
