/**
 * Checks from outside that a member is healthy: what a client would see at its address, and whether
 * the members agree.
 */

import { randomUUID } from "node:crypto";

import {
  progressLinePrefix,
  type AgentResponse,
} from "../../../components/contract/api/agentApi.ts";
import { moveAlarmMemberId } from "../../../components/contract/api/moveAlarm.ts";
import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import { readClusterRecord } from "../adapters/aws/recordStore.ts";
import {
  readAgentTls,
  collectMemberAnswers,
  EtcdEndpoint,
  type ClientTls,
} from "../adapters/etcd/client.ts";
import {
  loadApprovedState,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { tryFetchWantedState } from "../adapters/machine/wantedState.ts";
import { logLine, describeError } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { getRoster, type RecordReadResult, type RosterMember } from "../cluster/record.ts";
import {
  findHashProblems,
  findHealthProblems,
  type HealthObservation,
} from "../decisions/consistency/health.ts";
import { smallDatabaseBytes } from "../adapters/datadir/preload.ts";
import { doHashesDiffer, type MemberKeyHash } from "../decisions/consistency/keyHashes.ts";
import { requestKeyComparison } from "../consistency/comparisonRequests.ts";
import { hashVoters } from "../consistency/hashVoters.ts";
import { discardSharedHashes } from "../consistency/sharedHashes.ts";
import { createTransientCheck } from "../adapters/aws/throttling.ts";

export interface VerifyTarget {
  readonly member: string;
  readonly roster: readonly RosterMember[];
  readonly tls: ClientTls;
  /** Throws unless the clients have exactly the configured access. */
  readonly requireAccess: () => Promise<void>;
  /** The caller has another member compare the keys. */
  readonly skipsHashes: boolean;
}

type VerifyResult = AgentResponse<"verify">;

/** Timeout for one etcd call; long enough to outlast a leader election. */
const etcdCallTimeoutMs = 4000;

/** One round of all checks. Throws the first problem, as `member: reason`. */
async function verifyMemberOnce(target: VerifyTarget): Promise<VerifyResult> {
  const endpoints = new Map(
    target.roster.map(({ name, address }) => [
      name,
      new EtcdEndpoint(address, target.tls, etcdCallTimeoutMs, address),
    ]),
  );
  try {
    return await runHealthChecks(target, endpoints);
  } finally {
    for (const endpoint of endpoints.values()) {
      endpoint.close();
    }
  }
}

async function runHealthChecks(
  { member, roster, requireAccess, tls, skipsHashes }: VerifyTarget,
  endpoints: ReadonlyMap<string, EtcdEndpoint>,
): Promise<VerifyResult> {
  const own = endpoints.get(member);
  if (own === undefined) {
    throw new Error(`${member}: is not in the roster of the cluster record`);
  }
  const statuses = await queryAllMembers(endpoints, (endpoint) => endpoint.status());
  const ownStatus = statuses.get(member);
  if (ownStatus === undefined || "failure" in ownStatus) {
    throw new Error(`${member}: etcd does not answer: ${ownStatus?.failure ?? "no result"}`);
  }
  const members = await runCheck(member, "cannot read the member list", () => own.members());
  const alarms = await runCheck(member, "cannot read the alarms", () => own.alarms());
  if (alarms.some(({ memberId }) => memberId === moveAlarmMemberId)) {
    // No agent disarms this alarm, so waiting would not help.
    throw new NonRetryableError(
      `${member}: \`migrate out\` has made this cluster read-only. To let clients write here again: \`etcd-cluster etcdctl -- alarm disarm\``,
    );
  }
  await runCheck(member, "a linearizable read fails", () => own.linearizableRead());
  await runCheck(member, "a write fails", () =>
    own.writeProbe(`etcd-cluster/probe/${member}`, randomUUID()),
  );
  await runCheck(member, "the clients' access is not as configured", requireAccess);
  const status = await runCheck(member, "etcd does not answer", () => own.status());
  const observation: HealthObservation = { member, roster, members, alarms, statuses };
  // Hash only a cluster that is otherwise healthy: this round is repeated every second.
  const [healthProblem] = findHealthProblems(observation);
  if (healthProblem !== undefined) throw new Error(healthProblem);
  if (skipsHashes) return buildVerifyResult(member, status);
  const hashes = await hashMembers(observation, ownStatus, tls);
  if (doHashesDiffer(hashes)) await requestKeyComparison(own);
  const [hashProblem] = findHashProblems(member, roster, hashes);
  if (hashProblem !== undefined) throw new Error(hashProblem);
  return buildVerifyResult(member, status);
}

function buildVerifyResult(name: string, status: MemberStatus): VerifyResult {
  return {
    name,
    id: status.id,
    clusterId: status.clusterId,
    role: status.leader === status.id ? "leader" : "follower",
    version: status.version,
    revision: Number(status.revision),
    dbSizeBytes: status.dbSizeBytes,
    checkedAt: new Date().toISOString(),
  };
}

async function hashMembers(
  { roster, members }: HealthObservation,
  own: MemberStatus,
  tls: ClientTls,
): Promise<MemberKeyHash[]> {
  if (own.dbSizeBytes > smallDatabaseBytes)
    logLine(`${progressLinePrefix}hashing the members' keys, one member at a time`);
  const voters = members.flatMap(({ id, name }) =>
    roster.filter((each) => each.name === name).map(({ address }) => ({ id, name, address })),
  );
  const size = voters.length;
  const areComparable = (hashes: readonly MemberKeyHash[]): boolean =>
    hashes.filter(({ compacted }) => compacted === hashes[0]?.compacted).length === size;
  // A compaction may fall between two members' turns, when the caller's time is up already.
  return withRetries<MemberKeyHash[]>(
    { pausesMs: [0, 1000], isPending: (hashes) => !areComparable(hashes) },
    () => hashVoters({ voters, size, tls, ownId: own.id, acceptsShared: areComparable }),
  );
}

async function queryAllMembers<T>(
  endpoints: ReadonlyMap<string, EtcdEndpoint>,
  query: (endpoint: EtcdEndpoint) => Promise<T>,
): Promise<Map<string, T | { failure: string }>> {
  return collectMemberAnswers([...endpoints].map(([name, endpoint]) => [name, query(endpoint)]));
}

async function runCheck<T>(member: string, failure: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw new Error(`${member}: ${failure}: ${describeError(error)}`, { cause: error });
  }
}

/**
 * Verifies this machine's member, and repeats that until it is healthy or the time is up.
 *
 * @param hashes `no` compares no keys, and `fresh` reuses no hashes from before this call
 */
export async function verifyMember(
  timeoutSeconds: number,
  requireAccess: (machine: Machine) => Promise<void>,
  hashes: string | undefined,
): Promise<VerifyResult> {
  const machine = await loadMachineIdentity();
  const { config } = await loadApprovedState(machine);
  if (hashes === "fresh") await discardSharedHashes();
  let view: RecordReadResult | undefined;
  const attempt = async (): Promise<VerifyResult> => {
    // Health does not depend on the bucket: until the record can be read, the configured members
    // are expected.
    if (view?.kind !== "present") {
      view = await readClusterRecord(machine.bucket);
      if (view.kind === "present") await tryFetchWantedState(machine);
    }
    return verifyMemberOnce({
      member: config.member,
      roster: getRoster(config, view),
      tls: await readAgentTls(),
      requireAccess: () => requireAccess(machine),
      skipsHashes: hashes === "no",
    });
  };
  return withRetries(
    { timeoutSeconds, pauseMs: 1000, isTransient: createTransientCheck() },
    attempt,
  );
}
