/** Asks every member how full its database is. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readBackendQuota } from "../adapters/etcd/metrics.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import type { RosterMember } from "../cluster/record.ts";
import { shouldClearNoSpace, type MemberQuotaUsage } from "../decisions/space/noSpace.ts";
import { readTrustedRecord } from "./observe.ts";

const etcdCallTimeoutMs = 3000;

export interface NoSpaceMember extends MemberQuotaUsage {
  readonly address: string;
  readonly id: string;
  /** Whether this member's agent is responsible for clearing NOSPACE. */
  readonly clears: boolean;
}

export async function readRoster(
  machine: Machine,
  { initialMembers }: MemberConfig,
): Promise<readonly RosterMember[]> {
  return (await readTrustedRecord(machine, await readVolumeMarker()))?.roster ?? initialMembers;
}

/** Finds the voters that answer and have a quorum, and the members that are defragmenting. */
export async function queryQuotaUsage(
  roster: readonly RosterMember[],
  tls: ClientTls,
): Promise<{ members: NoSpaceMember[]; defragmenting: string[] }> {
  const defragmenting: string[] = [];
  const queryMember = async ({ name, address }: RosterMember): Promise<NoSpaceMember[]> => {
    const quotaBytes = await readBackendQuota(address, tls);
    if (quotaBytes === "defragmenting") {
      defragmenting.push(name);
      return [];
    }
    const query = (etcd: EtcdEndpoint) => Promise.all([etcd.status(), etcd.members()]);
    const [status] = await withEtcdClient(address, etcdCallTimeoutMs, query, tls);
    const { id, leader, dbSizeBytes: dbBytes } = status;
    const clears = shouldClearNoSpace(status);
    return [{ name, address, id, isLeader: leader === id, clears, dbBytes, quotaBytes }];
  };
  const answers = await Promise.all(roster.map((member) => queryMember(member).catch(() => [])));
  return { members: answers.flat(), defragmenting };
}
