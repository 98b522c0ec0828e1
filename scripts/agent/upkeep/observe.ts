/** Gathers the facts for an upkeep run. */

import { stat } from "node:fs/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { dayMs } from "../../../components/contract/util/dayMs.ts";
import { readClusterRecord } from "../adapters/aws/recordStore.ts";
import {
  collectMemberAnswers,
  withEtcdClient,
  type ClientTls,
  type EtcdEndpoint,
  readAgentTls,
} from "../adapters/etcd/client.ts";
import { findConnectionsAtLimit } from "../adapters/etcd/connectionLimit.ts";
import { readEtcdCounters, type EtcdCounters } from "../adapters/etcd/metrics.ts";
import { readAgentState, type AgentState } from "../adapters/machine/agentState.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { areClientsBlocked } from "../adapters/machine/clientBlock.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { readSuccessorProblem } from "../adapters/machine/successorProblem.ts";
import { readEarliestCertificateExpiry } from "../adapters/machine/tlsFiles.ts";
import { describeError } from "../adapters/os/log.ts";
import { readMemoryPeak } from "../adapters/machine/memory.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { findNewestBackup } from "../backup/store.ts";
import type { ClusterRecord, RosterMember } from "../cluster/record.ts";
import type { VolumeMarker } from "../cluster/volumeMarker.ts";
import type { ObservedMember, UpkeepFacts } from "../decisions/upkeep/upkeepPlan.ts";
import { readClientCertificateExpiry } from "./clientCertificates.ts";
import { isRootDiskFull } from "../adapters/os/rootDisk.ts";

const etcdCallTimeoutMs = 3000;

/** Everything that one upkeep run decides on. What could not be found out is undefined. */
export interface UpkeepObservation extends UpkeepFacts {
  readonly machine: Machine;
  /** Undefined if the cluster record cannot be read. */
  readonly record: ClusterRecord | undefined;
  /** The size of etcd's member list; undefined if etcd does not answer. */
  readonly memberCount: number | undefined;
  /** Counters from etcd's metrics endpoint; undefined if it does not answer. */
  readonly counters: EtcdCounters | undefined;
  /** Members whose prefix has backups that no agent would write. */
  readonly distrusted: ReadonlySet<string>;
  /** Why this member's etcd or volume gave no answer. No backup or drill is due without one. */
  readonly lookProblem: string | undefined;
  readonly agent: AgentState | undefined;
  readonly certificateDaysLeft: number | undefined;
  readonly memoryUsedPercent: number | undefined;
  readonly isRootDiskFull?: boolean;
  readonly hasNoSuccessor?: boolean;
  readonly areClientsBlocked?: boolean;
  /** The number of connections, if this machine's etcd accepts no new one. */
  readonly connectionsAtLimit?: number | undefined;
}

/** Gathers the facts for an upkeep run. A member or service that does not answer is no error. */
export async function observeForUpkeep(
  machine: Machine,
  config: MemberConfig,
  tls: ClientTls | undefined,
  seen: Record<string, string>,
  ownTimeoutMs: number = etcdCallTimeoutMs,
): Promise<UpkeepObservation> {
  const [markerResult] = await Promise.allSettled([readVolumeMarker()]);
  const marker = getFulfilledValue(markerResult);
  const self = { name: machine.member, address: config.address };
  const { own, alarms, memberCount, lookProblem } = await queryLocalEtcd(self, tls, ownTimeoutMs);
  const record = await readTrustedRecord(machine, own.healthy ? marker : undefined);
  const roster = record?.roster ?? config.initialMembers;
  const names = roster.map(({ name }) => name);
  // A member without data uses the cluster record's generation.
  const generation = marker?.generation ?? record?.generation ?? 0;
  const distrusted = new Set<string>();
  const [others, counters, backups, agent, atLimit] = await Promise.all([
    queryMemberStatuses(
      roster.filter(({ name }) => name !== machine.member),
      tls,
    ),
    readEtcdCounters(config.address).catch(() => undefined),
    findNewestBackup(machine.bucket, names, seen, generation, distrusted).then(
      (newest) => ({ newest, bucketProblem: undefined }),
      (error: unknown) => ({ newest: undefined, bucketProblem: describeError(error) }),
    ),
    readAgentState().catch(() => undefined),
    // `status` reports a failure of this check.
    own.healthy ? findConnectionsAtLimit(config.address).catch(() => undefined) : undefined,
  ]);
  const gapFile = await stat(paths.archiveGap).catch(() => undefined);
  return {
    machine,
    config,
    record,
    marker,
    own,
    agent,
    counters,
    ...backups,
    distrusted,
    members: [own, ...others],
    alarms,
    memberCount,
    lookProblem: lookProblem ?? describeFailure("the volume's marker cannot be read", markerResult),
    certificateDaysLeft: await certificateDaysLeft(machine, Date.now()),
    memoryUsedPercent: await readMemoryPeak().catch(() => undefined),
    isRootDiskFull: await isRootDiskFull(),
    hasNoSuccessor: (await readSuccessorProblem().catch(() => undefined)) !== undefined,
    areClientsBlocked: areClientsBlocked(),
    connectionsAtLimit: atLimit?.count,
    archivedAt: (await stat(paths.journal).catch(() => undefined))?.mtimeMs,
    archiveGapSince: gapFile?.mtimeMs,
    hasLogGap: gapFile !== undefined && gapFile.size > 0,
    now: Date.now(),
  };
}

async function queryMemberStatuses(
  roster: readonly RosterMember[],
  tls: ClientTls | undefined,
): Promise<ObservedMember[]> {
  const answers = await collectMemberAnswers(
    tls === undefined
      ? []
      : roster.map(({ name, address }) => [
          name,
          withEtcdClient(address, etcdCallTimeoutMs, queryMemberStatus, tls),
        ]),
  );
  return roster.map(({ name, address }) => {
    const answer = answers.get(name);
    return answer === undefined || "failure" in answer
      ? { name, address, status: undefined, healthy: false }
      : { name, address, ...answer };
  });
}

async function queryMemberStatus(
  etcd: EtcdEndpoint,
): Promise<Pick<ObservedMember, "status" | "healthy">> {
  const [status, list] = await Promise.allSettled([etcd.status(), etcd.memberList()]);
  if (status.status === "rejected") {
    throw status.reason;
  }
  return { status: status.value, healthy: list.status === "fulfilled" };
}

/** Queries this machine's etcd for its status, the alarms and the member count. */
async function queryLocalEtcd(
  { name, address }: Pick<RosterMember, "name" | "address">,
  tls: ClientTls | undefined,
  timeoutMs: number,
): Promise<Pick<UpkeepObservation, "own" | "alarms" | "memberCount" | "lookProblem">> {
  const [status, list, alarms] =
    tls === undefined
      ? []
      : await withEtcdClient(
          address,
          timeoutMs,
          (etcd) => Promise.allSettled([etcd.status(), etcd.members(), etcd.alarms()]),
          tls,
        );
  const own = getFulfilledValue(status);
  const members = getFulfilledValue(list);
  return {
    own: { name, address, status: own, healthy: own !== undefined && members !== undefined },
    alarms: getFulfilledValue(alarms),
    memberCount: members?.length,
    lookProblem:
      describeFailure("etcd gives no status", status) ??
      describeFailure("etcd confirms no quorum", list),
  };
}

function describeFailure(
  what: string,
  result: PromiseSettledResult<unknown> | undefined,
): string | undefined {
  if (result?.status !== "rejected") return undefined;
  return `${what}, so no backup or drill can start: ${describeError(result.reason)}`.slice(0, 2000);
}

const getFulfilledValue = <T>(result: PromiseSettledResult<T> | undefined): T | undefined =>
  result?.status === "fulfilled" ? result.value : undefined;

/**
 * Prefers the last good cluster record on the volume while a quorum confirms this member's data,
 * because any member can overwrite the record in the bucket.
 */
export async function readTrustedRecord(
  { bucket }: Machine,
  confirmed: VolumeMarker | undefined,
): Promise<ClusterRecord | undefined> {
  const last = confirmed && (await readLastGoodRecord(confirmed));
  if (last !== undefined) {
    return last;
  }
  const view = await readClusterRecord(bucket);
  return view.kind === "present" ? view.record : undefined;
}

/** Days until the first certificate expires: this machine's, a CA's or a client's. */
async function certificateDaysLeft({ bucket }: Machine, now: number): Promise<number | undefined> {
  const [own, clients = Infinity] = await Promise.all([
    readEarliestCertificateExpiry(),
    readClientCertificateExpiry(bucket, now),
  ]);
  return own === undefined ? undefined : Math.floor((Math.min(own, clients) - now) / dayMs);
}

/**
 * Undefined before the first start: the machine has no TLS keys yet, but must still send metrics.
 */
export async function readTlsIfInstalled(): Promise<ClientTls | undefined> {
  return readAgentTls().catch(() => undefined);
}
