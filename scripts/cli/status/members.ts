/** Queries the members' agents for their status, and formats it. */

import type { Activity, AutoScalingGroup } from "@aws-sdk/client-auto-scaling";
import { statusResponseSchema } from "../../../components/contract/api/agentResponses.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { dataVolumeMountPoint } from "../../../components/contract/names/machinePaths.ts";
import { sshFailureExitCode, SshSession, type RemoteCommandResult } from "../remote/sshSession.ts";
import { parseAgentAnswer, sendAgentCommand } from "../remote/agentCalls.ts";
import type { StackMember } from "../stack/outputs.ts";
import { formatTimeAgo } from "../terminal/table.ts";
import { getAwsClientConfig, formatAwsCommand } from "../aws/credentials.ts";
import type { DeletedResource } from "../aws/deletedResources.ts";
import { listRootDiskWatchNotes } from "./rootDiskWatch.ts";

type AgentStatusAnswer = AgentResponse<"status">;

/** One member's status, as in `status --json`. Unknown values are null. */
export interface MemberStatusRow {
  readonly name: string;
  readonly zone: string;
  readonly address: string;
  readonly instanceId: string | null;
  /** The volume that the agent reports; without its answer, the stack's. */
  readonly volumeId: string;
  /** The stack's volume, if the agent reports another. */
  readonly stackVolumeId?: string | undefined;
  readonly memberId: string | null;
  readonly clusterId: string | null;
  /** `leader`, `follower`, `learner`, or null. */
  readonly role: string | null;
  readonly version: string | null;
  readonly revision: number | null;
  readonly dbSizeBytes: number | null;
  readonly quotaBytes: number | null;
  /** Free space on the data volume. */
  readonly freeBytes: number | null;
  /** Whether the agent has answered, or what has failed; without SSH, whether it sends metrics. */
  readonly contact: "answers" | "noSsh" | "agentSlow" | "agentFails" | "metrics" | "noMetrics";
  /** Why the SSH login was refused, with the remedy. */
  readonly loginProblem?: string;
  /** For facts from metrics: the start of the minute in which they were sent, in epoch ms. */
  readonly reportedAt?: number;
  /** For facts from metrics: the length of etcd's member list. */
  readonly memberCount?: number | undefined;
  /** For facts from metrics, which report an alarm with or without a quorum. */
  readonly isWithoutQuorum?: boolean;
  /** Age of the facts, if the agent was too busy to collect new ones. */
  readonly ageMs?: number | undefined;
  /** The facts that could not be read, each with the reason. */
  readonly unknown?: AgentStatusAnswer["unknown"];
  readonly etcdMembers?: AgentStatusAnswer["etcdMembers"];
  /** Why etcd's program cannot be executed. */
  readonly etcdFailure?: string | undefined;
  readonly crashLoop?: AgentStatusAnswer["crashLoop"];
  /** Present if etcd accepts no new connection, and is healthy otherwise. Metrics have no addresses. */
  readonly connectionLimit?: AgentStatusAnswer["connectionLimit"];
  /**
   * Present if etcd is healthy, but its agent keeps clients away until it enforces access control.
   */
  readonly areClientsBlocked?: boolean | undefined;
  /** etcd may or may not serve, and `health` says why that is not known. */
  readonly isHealthUnknown?: boolean | undefined;
  /** systemd's state of etcd.service. */
  readonly service: string | null;
  readonly isDefragmenting: boolean;
  readonly isCertificateExpired: boolean;
  /** Memory was nearly used up within the last minute, or since etcd was last up. */
  readonly isMemoryLow?: boolean;
  readonly isRootDiskFull?: boolean;
  /** Its agent knows that the next machine would not start; `notice` says why. */
  readonly hasNoSuccessor?: boolean;
  readonly rootDiskWatch?: AgentStatusAnswer["rootDiskWatch"];
  readonly isAgentStopped?: boolean;
  /** `healthy`, or the reason why the member is not. */
  readonly health: string;
  /** The agent's last report of what it is doing, with the name of what it waits for. */
  readonly agent: NonNullable<AgentStatusAnswer["agent"]> | null;
  /** A notice about the member's instance, such as a retirement or a failed boot script. */
  readonly notice: string | null;
  /** Folders on the volume whose keys differed from a majority's; absent if none is known. */
  readonly divergedCopies?: NonNullable<AgentStatusAnswer["divergedCopies"]>;
  /** Results of the last upkeep: the newest backup, the last drill, and failures. */
  readonly upkeep: NonNullable<AgentStatusAnswer["upkeep"]> | null;
}

/** What AWS says about a member whose machine does not answer. */
export interface MemberInstanceStatus {
  readonly isFenced?: boolean | undefined;
  readonly hasNoMachine?: boolean | undefined;
  readonly isLaunchSuspended?: boolean | undefined;
  /** What was deleted in AWS, so that the member can get no machine. */
  readonly deletedResource?: DeletedResource | undefined;
  readonly machineState?: string | undefined;
  /** What the instance's boot script is waiting for. */
  readonly boot?: string | undefined;
}

/** Older facts say nothing about a member's present health. */
const maxFactAgeMs = 30_000;

/** Removes the facts by which a verdict or a plan would count on the member. */
function withdrawOutdatedFacts(row: MemberStatusRow): MemberStatusRow {
  return {
    ...row,
    contact: "agentSlow",
    health: `its health is not known${row.role === null ? "" : `; its last role: ${row.role}`}`,
    clusterId: null,
    role: null,
    revision: null,
    service: null,
    agent: null,
    etcdMembers: undefined,
    etcdFailure: undefined,
    crashLoop: undefined,
    connectionLimit: undefined,
    areClientsBlocked: undefined,
  };
}

/** The fields for a member that is healthy except, perhaps, for its connection limit. */
export function flagConnectionLimit(
  connectionLimit: MemberStatusRow["connectionLimit"],
): Partial<MemberStatusRow> {
  return connectionLimit ? { connectionLimit, health: "it accepts no new connection" } : {};
}

/** Combines a member's stack outputs with the output of its agent's `status` command. */
export function buildMemberStatusRow(
  member: StackMember,
  outcome: RemoteCommandResult,
): MemberStatusRow {
  const facts = parseAgentAnswer(outcome, statusResponseSchema);
  const known: AgentStatusAnswer = typeof facts === "string" ? {} : facts;
  const isSilent = outcome.code === sshFailureExitCode || outcome.timedOut;
  const silent = isSilent ? "unreachable: " : "";
  const failure = isSilent ? "noSsh" : "agentFails";
  const { volumeId = member.volumeId } = known;
  const row: MemberStatusRow = {
    name: member.name,
    zone: member.zone,
    address: member.address,
    instanceId: known.instanceId ?? null,
    volumeId,
    stackVolumeId: volumeId === member.volumeId ? undefined : member.volumeId,
    memberId: known.memberId ?? null,
    clusterId: known.clusterId ?? null,
    role: known.role ?? null,
    version: known.version ?? null,
    revision: known.revision ?? null,
    dbSizeBytes: known.dbSizeBytes ?? null,
    quotaBytes: known.quotaBytes ?? null,
    freeBytes: known.freeBytes ?? null,
    contact: typeof facts === "string" ? failure : "answers",
    ...(outcome.loginProblem !== undefined && { loginProblem: outcome.loginProblem }),
    service: known.service ?? null,
    isDefragmenting: known.isDefragmenting ?? false,
    isCertificateExpired: known.isCertificateExpired ?? false,
    ...(known.isMemoryLow === true && { isMemoryLow: true }),
    ...(known.isRootDiskFull === true && { isRootDiskFull: true }),
    ...(known.hasNoSuccessor === true && { hasNoSuccessor: true }),
    ...(known.rootDiskWatch && { rootDiskWatch: known.rootDiskWatch }),
    ...(known.isAgentStopped === true && { isAgentStopped: true }),
    health: typeof facts === "string" ? `${silent}${facts}` : (facts.health ?? "unknown"),
    agent: known.agent ?? null,
    notice: known.notice ?? null,
    ...(known.divergedCopies && { divergedCopies: known.divergedCopies }),
    upkeep: known.upkeep ?? null,
    ageMs: known.ageMs,
    unknown: known.unknown,
    etcdMembers: known.etcdMembers,
    etcdFailure: known.etcdFailure,
    crashLoop: known.crashLoop,
    isHealthUnknown: known.isHealthUnknown,
    ...(known.health === "healthy" && flagConnectionLimit(known.connectionLimit)),
    ...(known.health === "healthy" &&
      known.areClientsBlocked === true && {
        areClientsBlocked: true,
        health: "it blocks clients until etcd enforces access control",
      }),
  };
  const { ageMs, health } = known;
  const isOutdated = ageMs !== undefined && (ageMs > maxFactAgeMs || typeof health !== "string");
  return isOutdated ? withdrawOutdatedFacts(row) : row;
}

/** Formats an agent's state, such as `waiting (volume): …`. */
export function formatAgentState({
  state,
  wait,
  reason,
}: NonNullable<AgentStatusAnswer["agent"]>): string {
  const name = wait === undefined ? "" : ` (${wait})`;
  return `${state}${name}${reason === undefined ? "" : `: ${reason}`}`;
}

/** Returns the newest of the values as a list of one; an empty list if all are undefined. */
export function pickNewest<T>(
  values: readonly (T | undefined)[],
  getTime: (value: T) => number,
): T[] {
  const known = values.filter((value) => value !== undefined);
  return known.sort((a, b) => getTime(b) - getTime(a)).slice(0, 1);
}

function formatUpkeepNotes(rows: readonly MemberStatusRow[], now: number): string[] {
  const all = rows.map(({ upkeep }) => upkeep ?? undefined);
  const backup = pickNewest(
    all.map((each) => each?.newest),
    ({ takenAt }) => takenAt,
  );
  const drill = pickNewest(
    all.map((each) => each?.drill),
    ({ at }) => at,
  );
  return [
    ...backup.map(({ key, takenAt }) => `last backup ${formatTimeAgo(takenAt, now)}: ${key}`),
    ...drill.map(
      ({ at, ok, said }) =>
        `last restore drill ${formatTimeAgo(at, now)}: ${ok ? "" : "FAILED: "}${said}`,
    ),
    ...rows.flatMap(({ name, upkeep }) => [
      ...(upkeep?.defragmentation === undefined
        ? []
        : [
            `${name}, ${formatTimeAgo(upkeep.defragmentation.at, now)}: ${upkeep.defragmentation.said}`,
          ]),
      ...Object.entries(upkeep?.problems ?? {}).map(
        ([part, reason]) => `${name}: ${part} failed: ${reason}`,
      ),
    ]),
  ];
}

/** Names the copies that members gave up for the majority's, until someone removes them. */
export function listDivergedCopyNotes(rows: readonly MemberStatusRow[]): string[] {
  return rows.flatMap(({ name, divergedCopies = [] }) =>
    divergedCopies.map(
      ({ folder }) =>
        `${name}: ${dataVolumeMountPoint}/${folder} differed from the majority's data, and may hold acknowledged writes: \`etcd-cluster runbook find-the-writes-that-a-diverged-member-had\``,
    ),
  );
}

/** Names the facts that are old or unknown, and the volumes that are not the stack's. */
export function listFactNotes(rows: readonly MemberStatusRow[]): string[] {
  return rows.flatMap(({ name, ageMs, unknown = {}, volumeId, stackVolumeId }) => [
    ...(ageMs === undefined
      ? []
      : [`${name}: its agent is busy, and its facts are ${Math.ceil(ageMs / 1000)} s old`]),
    ...Object.entries(unknown).map(([fact, why]) => `${name}: not known (${fact}): ${why}`),
    ...(stackVolumeId === undefined
      ? []
      : [
          `${name} has the volume ${volumeId}, not the stack's ${stackVolumeId}: \`etcd-cluster runbook after-a-volume-was-lost\``,
        ]),
  ]);
}

/**
 * Lists the notes below the status table: what agents wait for, AWS's notices, the last backup and
 * restore drill, and failed upkeep tasks.
 */
export function listStatusNotes(rows: readonly MemberStatusRow[], now: number): string[] {
  const waits = rows.flatMap(({ name, agent, role, etcdFailure }) => {
    if (etcdFailure !== undefined) return [`${name}: etcd cannot be executed: ${etcdFailure}`];
    // A single member lacks a quorum only because its etcd does not answer.
    if (rows.length === 1 && role === null && agent?.wait === "quorum") return [];
    if (agent === null || agent.state === "running") return [];
    return agent.state === "refused"
      ? [`${name} refuses to continue: ${agent.reason ?? "no reason given"}`]
      : [`${name} is ${formatAgentState(agent)}`];
  });
  const notices = rows.flatMap(({ name, notice }) =>
    notice === null ? [] : [`${name}: ${notice}`],
  );
  return [
    ...listFactNotes(rows),
    ...rows.flatMap(({ name, crashLoop }) =>
      crashLoop ? `${name}: etcd has crashed ${crashLoop.count} times: ${crashLoop.cause}` : [],
    ),
    ...waits,
    ...notices,
    ...listRootDiskWatchNotes(rows),
    ...listDivergedCopyNotes(rows),
    ...formatUpkeepNotes(rows, now),
  ];
}

const isLaunchProcessSuspended = ({ SuspendedProcesses = [] }: AutoScalingGroup): boolean =>
  SuspendedProcesses.some(({ ProcessName }) => ProcessName === "Launch");

const isLaunch = ({ Description = "" }: Activity): boolean => Description.startsWith("Launching");

/** Auto Scaling keeps activities for six weeks, and gives only a failed one a message. */
function describeLastLaunch(activities: readonly Activity[]): string {
  const last = activities.find(isLaunch);
  if (last === undefined) return "Auto Scaling lists no launch in the last six weeks.";
  const { StatusMessage, StatusCode = "unknown", Description = "" } = last;
  return StatusMessage ?? `its last launch has the status ${StatusCode} (${Description}).`;
}

/** Why a group has no machine, with the remedy if AWS's own message lacks it. */
export function explainMissingInstance(
  group: AutoScalingGroup,
  activities: readonly Activity[],
): string {
  const said = describeLastLaunch(activities);
  const resume =
    "autoscaling resume-processes --scaling-processes Launch --auto-scaling-group-name";
  return isLaunchProcessSuspended(group)
    ? `no machine, and launching is suspended: ${said} When the cause is fixed: \`${formatAwsCommand(...resume.split(" "), group.AutoScalingGroupName ?? "")}\``
    : `no machine: ${said}`;
}

async function queryDeletedResource(groupName: string): Promise<MemberInstanceStatus> {
  const { findDeletedResource } = await import("../aws/deletedResources.ts");
  const deletedResource = await findDeletedResource(groupName);
  return deletedResource === undefined ? {} : { deletedResource };
}

type GroupInstance = MemberInstanceStatus & {
  readonly instanceId?: string;
  readonly health?: string;
};

/** Queries Auto Scaling for the group's current instance, or for why it has none. */
export async function queryGroupInstanceOrThrow(groupName: string): Promise<GroupInstance> {
  const sdk = await import("@aws-sdk/client-auto-scaling");
  const client = new sdk.AutoScaling(getAwsClientConfig("quick"));
  const limit = { abortSignal: AbortSignal.timeout(5000) };
  const { AutoScalingGroups: [group] = [] } = await client.send(
    new sdk.DescribeAutoScalingGroupsCommand({ AutoScalingGroupNames: [groupName] }),
    limit,
  );
  if (group === undefined) return queryDeletedResource(groupName);
  if (group.DesiredCapacity === 0) {
    return {
      health: "no machine: fenced",
      isFenced: true,
      ...(await queryDeletedResource(groupName)),
    };
  }
  // During a replacement, the group lists the old instance beside the new one.
  const { Instances = [] } = group;
  const staying = Instances.find(({ LifecycleState }) => !LifecycleState?.startsWith("Terminat"));
  const instanceId = (staying ?? Instances[0])?.InstanceId;
  if (instanceId !== undefined) return { instanceId };
  const activities: Activity[] = [];
  const query = { AutoScalingGroupName: groupName };
  for await (const page of sdk.paginateDescribeScalingActivities({ client }, query, limit)) {
    activities.push(...(page.Activities ?? []));
    if (activities.some(isLaunch)) break;
  }
  return {
    health: explainMissingInstance(group, activities),
    hasNoMachine: true,
    isLaunchSuspended: isLaunchProcessSuspended(group),
    ...(await queryDeletedResource(groupName)),
  };
}

/** As `queryGroupInstanceOrThrow`, but returns an empty object if AWS cannot be reached. */
export async function queryGroupInstance(groupName: string): Promise<GroupInstance> {
  return queryGroupInstanceOrThrow(groupName).catch(() => ({}));
}

export async function queryMemberStatus(
  session: SshSession,
  member: StackMember,
): Promise<MemberStatusRow> {
  const outcome = await sendAgentCommand(session, member.name, "status", {});
  const row = buildMemberStatusRow(member, outcome);
  if (!outcome.timedOut || (await session.run(member.name, "true", 15)).code !== 0) return row;
  return { ...row, contact: "agentSlow", health: "SSH works, but its agent took over 30 s" };
}

/** Picks a follower, to keep load off the leader; failing that, any member that SSH can reach. */
export async function pickFollowerOrAny(
  session: SshSession,
  members: readonly StackMember[],
): Promise<string> {
  const rows = await Promise.all(members.map((member) => queryMemberStatus(session, member)));
  const follower = rows.find(({ role }) => role === "follower");
  return follower?.name ?? session.reachable(members.map(({ name }) => name));
}

/**
 * Picks the member for a command that only looks. A machine runs one replay at a time, so this
 * searches from the other end than a restore or a revert does.
 */
export async function pickMemberForReading(
  session: SshSession,
  members: readonly StackMember[],
): Promise<string> {
  return pickFollowerOrAny(session, [...members].reverse());
}
