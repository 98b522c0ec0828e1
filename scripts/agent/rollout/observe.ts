/** Gathers the facts for decisions/rollout/rollingUpdate.ts. */

import { stat } from "node:fs/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import {
  readAgentTls,
  collectMemberAnswers,
  withEtcdClient,
  type ClientTls,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { queryClusterVersion } from "../adapters/etcd/etcdctl.ts";
import { createDedupingLogger, describeError } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { nameMemberEntries } from "../cluster/memberList.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { DatabaseSize } from "../decisions/space/noSpace.ts";
import type {
  MemberChange,
  MemberUpdateFacts,
  PeerStatus,
} from "../decisions/rollout/rollingUpdate.ts";

const etcdCallTimeoutMs = 3000;

const logVersionFailure = createDedupingLogger();

/** Gathers the facts for a member's turn, from all members in the roster at once. */
export async function gatherUpdateFacts(
  config: MemberConfig,
  record: ClusterRecord,
  change: MemberChange,
  running: boolean,
): Promise<MemberUpdateFacts> {
  const tls = await readAgentTls();
  const [list, voices, marker, cluster] = await Promise.all([
    running ? queryNamedMembers(config, record, tls) : { failure: "etcd does not run here" },
    collectMemberAnswers(
      record.roster.map(({ name, address }) => [
        name,
        withEtcdClient(address, etcdCallTimeoutMs, queryPeerStatus, tls),
      ]),
    ),
    readVolumeMarker(),
    running && change.version.from !== change.version.to
      ? tryReadClusterVersion(config.address)
      : undefined,
  ]);
  const sizes = [...voices].flatMap(([name, answer]) =>
    "failure" in answer ? [] : [{ name, dbBytes: answer.dbBytes, inUseBytes: answer.inUseBytes }],
  );
  return {
    sizes: running ? sizes : [...sizes, ...(await readDatabaseFileSize(config.member))],
    member: config.member,
    change,
    running,
    record,
    list,
    voices,
    cluster,
    generation: marker?.generation,
  };
}

/** The size of this member's database file, if there is one. */
async function readDatabaseFileSize(name: string): Promise<DatabaseSize[]> {
  const file = await stat(paths.database).catch(() => undefined);
  return file === undefined ? [] : [{ name, dbBytes: file.size, inUseBytes: undefined }];
}

/** Undefined during an election, when etcd reports no version and no update may start anyway. */
async function tryReadClusterVersion(address: string): Promise<MemberUpdateFacts["cluster"]> {
  try {
    return await queryClusterVersion(address);
  } catch (error) {
    logVersionFailure(`cannot read the cluster's version: ${describeError(error)}`);
    return undefined;
  }
}

async function queryNamedMembers(
  config: MemberConfig,
  record: ClusterRecord,
  tls: ClientTls,
): Promise<MemberUpdateFacts["list"]> {
  try {
    const members = await withEtcdClient(
      config.address,
      etcdCallTimeoutMs,
      (own) => own.members(),
      tls,
    );
    return nameMemberEntries(members, record.roster);
  } catch (error) {
    return { failure: describeError(error) };
  }
}

async function queryPeerStatus(
  endpoint: EtcdEndpoint,
): Promise<PeerStatus & Omit<DatabaseSize, "name">> {
  await endpoint.linearizableRead();
  const [status, alarms] = await Promise.all([endpoint.status(), endpoint.alarms()]);
  const { id, clusterId, version, leader, isLearner } = status;
  return {
    id,
    clusterId,
    version,
    leader,
    isLearner,
    alarms,
    dbBytes: status.dbSizeBytes,
    inUseBytes: status.dbInUseBytes,
    committed: status.raftIndex,
    applied: status.raftAppliedIndex,
  };
}
