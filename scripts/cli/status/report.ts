/** Lays out the output of `etcd-cluster status` in 80 columns. */

import { adviceAfterRecovery } from "../terminal/advice.ts";
import { formatTimeAgo, formatByteSize, formatTable } from "../terminal/table.ts";
import type { SuggestedCommand } from "./advice.ts";
import { describeMemberCondition, explainMemberCondition } from "./memberConditions.ts";
import type { BackupBucketStatus } from "./bucket.ts";
import { describeReplacedCertificates, formatCertificateExpiry } from "./certificates.ts";
import type {
  ClusterDiagnosis,
  MemberStatusWithInstance,
  ClusterStatusFacts,
} from "./diagnosis.ts";
import { pickNewest, listDivergedCopyNotes, listFactNotes, listStatusNotes } from "./members.ts";
import { listRootDiskWatchNotes } from "./rootDiskWatch.ts";
import { describeQuorum, listMembershipNotes } from "./quorum.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";
import { getTargetCluster } from "../stack/target.ts";
import { formatLaunchBlockers } from "../../../components/contract/limits/launchBlockers.ts";

export interface ClusterStatusReport {
  readonly findings: ClusterStatusFacts;
  readonly diagnosis: ClusterDiagnosis;
  readonly next: readonly SuggestedCommand[];
  readonly deletionProtection?: boolean | undefined;
}

/** Breaks a text into lines of 80 columns, between words and never inside a quoted command. */
export function wrapText(text: string): string {
  const lines: string[] = [];
  for (const word of text.match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else
      lines.push(...(last.length + word.length < 80 ? [`${last} ${word}`] : [last, `  ${word}`]));
  }
  return lines.join("\n");
}

/** Fills in the stack and bucket in the commands of an agent's message, so they can be pasted. */
const fillCommandPlaceholders = (note: string): string =>
  addStackFlagsToCommands(note).replaceAll("<bucket>", getTargetCluster().bucket ?? "BUCKET");

function shortenHashes(text: string): string {
  return text.replace(/\b([0-9a-f]{8})[0-9a-f]{56}\b/g, "$1…");
}

function formatBackupSummary(members: readonly MemberStatusWithInstance[], now: number): string[] {
  const upkeep = members.map((row) => row.upkeep);
  const backups = upkeep.map((each) => each?.newest);
  const drills = upkeep.map((each) => each?.drill);
  const parts = [
    ...pickNewest(backups, ({ takenAt }) => takenAt).map(
      ({ takenAt }) => `last backup ${formatTimeAgo(takenAt, now)}`,
    ),
    ...pickNewest(drills, ({ at }) => at).map(
      ({ at, ok }) => `last restore drill ${ok ? "passed" : "FAILED"} ${formatTimeAgo(at, now)}`,
    ),
  ];
  return parts.length === 0 ? [] : [parts.join("; ")];
}

function describeBackupCopy(members: readonly MemberStatusWithInstance[], now: number): string[] {
  const times = members.flatMap(({ upkeep }) => (upkeep?.copy ? [upkeep.copy.copiedAt ?? 0] : []));
  if (times.length === 0) return [];
  const newest = Math.max(...times);
  return newest === 0
    ? ["backup copy: no backup is known to have arrived"]
    : [`backup copy: its newest backup was taken ${formatTimeAgo(newest, now)}`];
}

/** The names are quoted, because any client with full access can choose them. */
function describeUnmanagedUsers(members: readonly MemberStatusWithInstance[]): string[] {
  const leader = members.find(({ role }) => role === "leader");
  const { unmanagedUsers = [], omittedUserCount = 0 } = leader?.upkeep?.access ?? {};
  const named = unmanagedUsers.map(({ name, roles }) => {
    const granted = roles.map((role) => JSON.stringify(role)).join(", ") || "no role";
    return `made by hand: the etcd user ${JSON.stringify(name)} has ${granted}`;
  });
  const rest = `made by hand: ${omittedUserCount} more; \`etcd-cluster etcdctl -- user list\` names all users`;
  return omittedUserCount === 0 ? named : [...named, fillCommandPlaceholders(rest)];
}

function formatBucketSummary(
  bucket: Exclude<BackupBucketStatus, { problem: string }>,
  now: number,
): string {
  const { generation, isRollCall, withoutQuorum, lastBackupAt, unknown = {} } = bucket;
  const nobody = "withoutQuorum" in unknown ? "it is not known who has" : "no member has";
  const noBackup = "lastBackupAt" in unknown ? "last backup not known" : "no backup";
  const quorum = isRollCall
    ? "a roll call is open"
    : `${withoutQuorum.join(", ") || nobody} reported a lost quorum`;
  const backup =
    lastBackupAt === null ? noBackup : `last backup ${formatTimeAgo(lastBackupAt, now)}`;
  return `the bucket says: generation ${generation}; ${quorum}; ${backup}`;
}

const formatUtcSecond = (time: number): string => new Date(time).toISOString().replace(/\.\d+/, "");

function describePossibleDataLoss({ bucket }: ClusterStatusFacts, verbose: boolean): string[] {
  if (bucket === undefined || "problem" in bucket) return [];
  const problem = bucket.unknown?.possibleDataLoss;
  if (problem !== undefined) return [`notices of data loss: not known: ${problem}`];
  const notes = bucket.possibleDataLoss
    .map(
      ({ at, what, missing }) =>
        `possible data loss at ${formatUtcSecond(at)}: ${what}. May be missing: ${missing}.`,
    )
    .map((note) => (verbose ? note : shortenHashes(note)));
  const hasRecovered = bucket.possibleDataLoss.some(({ cause }) => cause === "recovery");
  return hasRecovered ? [...notes, adviceAfterRecovery] : notes;
}

function describeRecentLosses({ bucket }: ClusterStatusFacts): string[] {
  if (bucket === undefined || "problem" in bucket) return [];
  const problem = bucket.unknown?.recentLosses;
  if (problem !== undefined) return [`last loss: not known: ${problem}`];
  const { recentLosses = [] } = bucket;
  const [last] = recentLosses;
  if (last === undefined) return [];
  const count = recentLosses.length > 1 ? ` (${recentLosses.length} losses in 7 days)` : "";
  return [`last loss: ${last.member}'s ${last.kind}, noticed ${formatUtcSecond(last.at)}${count}`];
}

function describeRenewals({ bucket }: ClusterStatusFacts, verbose: boolean): string[] {
  if (bucket === undefined || "problem" in bucket) return [];
  const problem = bucket.unknown?.replacedCertificates;
  if (problem !== undefined) return [`replaced certificates: not known: ${problem}`];
  return describeReplacedCertificates(bucket.replacedCertificates ?? [], verbose);
}

function describeBucketStatus({ members, bucket }: ClusterStatusFacts, now: number): string[] {
  if (bucket === undefined) return [];
  if ("problem" in bucket) return [`the bucket cannot be read: ${bucket.problem}`];
  const { restorable } = bucket;
  const problem = bucket.unknown?.restorable;
  return [
    ...(members.every(({ contact }) => ["noSsh", "metrics", "noMetrics"].includes(contact))
      ? [formatBucketSummary(bucket, now)]
      : []),
    restorable === null
      ? `restorable: ${problem === undefined ? "nothing, there is no backup yet" : `not known: ${problem}`}`
      : `restorable from ${formatUtcSecond(restorable.earliest)} to ${formatUtcSecond(restorable.latest)}`,
  ];
}

/** Says how old the members' facts are, unless they are live. */
function describeMetricsAge(members: readonly MemberStatusWithInstance[], now: number): string[] {
  const times = members.flatMap(({ reportedAt }) => reportedAt ?? []);
  if (times.length === 0) return [];
  const seconds = Math.max(0, Math.ceil((now - Math.min(...times)) / 1000));
  return [`not live: the members' facts are from CloudWatch, and up to ${seconds} s old`];
}

function describeLaunchBlockers({ launchBlockers = {} }: ClusterStatusFacts): string[] {
  const names = new Map<string, string[]>();
  for (const [name, blockers] of Object.entries(launchBlockers)) {
    const why = formatLaunchBlockers(blockers);
    names.set(why, [...(names.get(why) ?? []), name]);
  }
  return [...names].map(([why, members]) => `${members.join(", ")} could not be replaced: ${why}`);
}

function describeRaisedAlarms({ alarms }: ClusterStatusFacts): string[] {
  if (alarms === undefined) return [];
  if (alarms.raised === undefined) return [`alarms: not known: ${alarms.problem ?? ""}`];
  return [`alarms raised: ${alarms.raised.map(({ name }) => name).join(", ") || "none"}`];
}

export function describeSubscribers(hasSubscriber: boolean | undefined): string[] {
  return hasSubscriber === false
    ? [
        "alarms reach no one: confirm a subscription (`etcd-cluster runbook subscribe`)",
        "SNS can take minutes to count a subscription that was just confirmed",
      ]
    : [];
}

function formatMemberTable({ members }: ClusterDiagnosis, verbose: boolean): string {
  const size = (count: number | null): string => (count === null ? "-" : formatByteSize(count));
  const more = ["ADDRESS", "ID", "VOLUME", "MACHINE", "VERSION", "REVISION"];
  const rows = members.map((member) => {
    const { row } = member;
    const ids = [
      row.address,
      row.memberId,
      row.contact === "answers" ? row.volumeId : `${row.volumeId}?`,
      row.instanceId,
      row.version,
      row.revision,
    ];
    return [
      row.name,
      // Shorten the zone: the line above the table already names the region.
      verbose ? row.zone : row.zone.replace(/^[a-z-]+/, ""),
      ...(verbose ? ids.map((each) => String(each ?? "-")) : []),
      row.role ?? "-",
      ...[row.dbSizeBytes, row.quotaBytes, row.freeBytes].map(size),
      describeMemberCondition(member),
    ];
  });
  const header = ["ZONE", ...(verbose ? more : []), "ROLE", "SIZE", "QUOTA", "FREE", "HEALTH"];
  return formatTable(["MEMBER", ...header], rows);
}

/** Formats the member table, the notes and the next steps. Commands are never wrapped. */
export function formatStatusDetails(
  report: ClusterStatusReport,
  now: number,
  verbose: boolean,
): string {
  const { findings, diagnosis, next, deletionProtection } = report;
  const { members, expiry } = findings;
  const causes = diagnosis.members.flatMap((member) => {
    const { row, cause } = member;
    const detail = explainMemberCondition(member);
    const texts = verbose
      ? [cause === "healthy" ? undefined : row.health, row.boot]
      : [detail && shortenHashes(detail), row.notice];
    return texts.flatMap((text) => (typeof text === "string" ? [`${row.name}: ${text}`] : []));
  });
  const [first] = members;
  const isCutOff = diagnosis.members.every(({ cause }) => cause === "noSsh");
  const protection = deletionProtection ? "on" : "OFF: `pulumi destroy` deletes data and backups";
  const notes = [
    ...describeMetricsAge(members, now),
    ...causes.map(fillCommandPlaceholders),
    ...(!verbose && first && isCutOff ? [first.health.replace("unreachable", "SSH says")] : []),
    ...(verbose ? [] : listFactNotes(members).map(fillCommandPlaceholders)),
    ...describeLaunchBlockers(findings).map(fillCommandPlaceholders),
    describeQuorum(diagnosis),
    ...listMembershipNotes(diagnosis),
    ...describeUnmanagedUsers(members),
    ...describeRaisedAlarms(findings),
    ...describeSubscribers(findings.alarms?.hasSubscriber),
    ...describeRecentLosses(findings),
    ...describePossibleDataLoss(findings, verbose),
    ...(verbose
      ? listStatusNotes(members, now).map(fillCommandPlaceholders)
      : [
          ...listRootDiskWatchNotes(members).map(fillCommandPlaceholders),
          ...listDivergedCopyNotes(members).map(fillCommandPlaceholders),
          ...formatBackupSummary(members, now),
        ]),
    ...describeBackupCopy(members, now),
    ...describeBucketStatus(findings, now),
    ...(deletionProtection === undefined ? [] : [`deletion protection is ${protection}`]),
    ...(expiry === undefined ? [] : [formatCertificateExpiry(expiry, now)]),
    ...describeRenewals(findings, verbose),
  ];
  const steps = ["Next:", ...next.map(({ command, why }) => `  ${command}\n      ${why}`)];
  return [
    formatMemberTable(diagnosis, verbose),
    notes.map((note) => (verbose ? note : wrapText(note))).join("\n"),
    next.length === 0 ? "" : steps.join("\n"),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}
