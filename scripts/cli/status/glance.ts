/** The status for a person on call: one sentence, a few words for each member, and what to type next. Pure. */

import { ago, bytes, table } from "../terminal/table.ts";
import { conditionOf, isUnreachable, step, type Examined, type NextStep } from "./condition.ts";
import { newestOf, notesOn } from "./members.ts";
import { daysLeft, expiryInWords, type Expiry } from "./certificates.ts";

/** What the bucket says, or why it cannot be read. */
export type BucketFacts =
  | {
      readonly generation: number;
      readonly isRollCall: boolean;
      /** Members that have reported that they have no quorum. */
      readonly withoutQuorum: readonly string[];
      readonly lastBackupAt: number | null;
    }
  | { readonly problem: string };

/** Everything that was found out. */
export interface Findings {
  readonly cluster: string;
  readonly bucketName: string | undefined;
  readonly members: readonly Examined[];
  /** Read only if no member answers. */
  readonly bucket?: BucketFacts | undefined;
  /** The certificate that expires next. */
  readonly expiry?: Expiry | undefined;
}

/** The verdict. */
export interface Glance {
  readonly healthy: boolean;
  /** One sentence that begins with the cluster's name. */
  readonly summary: string;
  readonly next: readonly NextStep[];
}

/** Days before an expiry from which on the status asks for a renewal. */
const renewalDays = 10;

const isHealthy = ({ health }: Examined): boolean => health === "healthy";

/** Judges the cluster. */
export function glanceAt(findings: Findings, now = Date.now()): Glance {
  const { cluster, members, bucketName, expiry } = findings;
  const failures = upkeepFailures(members);
  const renewal = { command: "pulumi up", why: "renews certificates" };
  const days = expiry === undefined ? Infinity : daysLeft(expiry, now);
  if (expiry !== undefined && days < 0)
    failures.unshift({ words: `the certificate ${expiry.name} has expired`, next: renewal });
  const isSplit = new Set(members.flatMap(({ clusterId }) => clusterId ?? [])).size > 1;
  const trouble = isSplit ? "has members in different etcd clusters" : troubleOf(findings);
  const steps = [
    ...(isSplit ? [step("runbook cluster-id-mismatch", "stop the clients first")] : []),
    ...(isCutOff(members)
      ? [
          step("alarms", "what CloudWatch knows"),
          step("runbook without-ssh", "if your address has changed, or the bastion is down"),
        ]
      : members.flatMap((row) => conditionOf(row, bucketName).next)),
    ...failures.map(({ next }) => next),
    ...(days < renewalDays ? [renewal] : []),
  ];
  const next = [...new Map(steps.map((each) => [each.command, each])).values()];
  const count = `${members.length} of ${members.length} members ${members.length === 1 ? "is" : "are"} up`;
  const [failure] = failures;
  const well =
    failure === undefined ? `is healthy: ${count}` : `serves (${count}), but ${failure.words}`;
  return {
    healthy: trouble === undefined && failure === undefined,
    summary: `${cluster} ${trouble ?? well}.`,
    next,
  };
}

/** No member answers, and AWS does not know a reason. */
function isCutOff(members: readonly Examined[]): boolean {
  return members.every((row) => conditionOf(row).words.startsWith("no SSH"));
}

function troubleOf({ members }: Findings): string | undefined {
  const unwell = members.filter((row) => !isHealthy(row));
  if (unwell.length === 0) return undefined;
  if (isCutOff(members)) return "cannot be reached by SSH, so it is not known whether it serves";
  const has = (alarm: string): boolean => members.some(({ health }) => health.includes(alarm));
  if (has("alarm:NOSPACE")) return "accepts no writes: its database is full";
  if (has("alarm:CORRUPT")) return "accepts no writes: etcd has raised its CORRUPT alarm";
  if (unwell.length < members.length) {
    const who = unwell.map(({ name }) => name).join(", ");
    return `serves, but ${who} ${unwell.length === 1 ? "is" : "are"} not healthy`;
  }
  const unknown = members.filter((row) => conditionOf(row).words.startsWith("no SSH"));
  return unknown.length * 2 > members.length
    ? "may be down: no member that answers has a quorum"
    : "is down: it has no quorum";
}

function upkeepFailures(members: readonly Examined[]): { words: string; next: NextStep }[] {
  const drills = members.map(({ upkeep }) => upkeep?.drill);
  return [
    ...newestOf(drills, ({ at }) => at)
      .filter(({ ok }) => !ok)
      .map(() => ({
        words: "its last restore drill failed",
        next: step("runbook drill-failed", "how to get a usable backup"),
      })),
    ...members.flatMap(({ name, upkeep }) =>
      Object.keys(upkeep?.problems ?? {}).map((part) => ({
        words: `${part} failed on ${name}`,
        next: step("status --verbose", "why it failed"),
      })),
    ),
  ];
}

/** A sentence of a machine, without long hashes, in about two lines. */
function shortened(text: string): string {
  const short = text.replace(/\b([0-9a-f]{8})[0-9a-f]{56}\b/g, "$1…");
  return short.length > 220 ? `${short.slice(0, 219)}…` : short;
}

function backupLine(members: readonly Examined[], now: number): string[] {
  const upkeep = members.map((row) => row.upkeep);
  const backups = upkeep.map((each) => each?.newest);
  const drills = upkeep.map((each) => each?.drill);
  const parts = [
    ...newestOf(backups, ({ takenAt }) => takenAt).map(
      ({ takenAt }) => `last backup ${ago(takenAt, now)}`,
    ),
    ...newestOf(drills, ({ at }) => at).map(
      ({ at, ok }) => `last restore drill ${ok ? "passed" : "FAILED"} ${ago(at, now)}`,
    ),
  ];
  return parts.length === 0 ? [] : [parts.join("; ")];
}

function bucketLine(bucket: BucketFacts, now: number): string {
  if ("problem" in bucket) return `the bucket cannot be read: ${bucket.problem}`;
  const { generation, isRollCall, withoutQuorum, lastBackupAt } = bucket;
  const quorum = isRollCall
    ? "a roll call is open"
    : `${withoutQuorum.join(", ") || "no member has"} reported a lost quorum`;
  const backup = lastBackupAt === null ? "no backup" : `last backup ${ago(lastBackupAt, now)}`;
  return `the bucket says: generation ${generation}; ${quorum}; ${backup}`;
}

/** Everything below the first sentence. */
export function detailsOf(findings: Findings, now: number, verbose: boolean): string {
  const { members, bucket, expiry } = findings;
  const rows = members.map((row) => [
    row.name,
    row.zone,
    ...(verbose ? [row.address, row.memberId ?? "-", row.volumeId] : []),
    row.instanceId ?? "-",
    row.role ?? "-",
    row.version ?? "-",
    row.dbSizeBytes === null ? "-" : bytes(row.dbSizeBytes),
    String(row.revision ?? "-"),
    conditionOf(row).words,
  ]);
  const ids = verbose ? ["ADDRESS", "ID", "VOLUME"] : [];
  const header = ["MEMBER", "ZONE", ...ids, "MACHINE", "ROLE", "VERSION", "SIZE", "REVISION"];
  const causes = members.flatMap((row) => {
    const { detail } = conditionOf(row);
    const texts = verbose
      ? [isHealthy(row) ? undefined : row.health, row.boot]
      : [detail && shortened(detail), row.notice];
    return texts.flatMap((text) => (typeof text === "string" ? [`${row.name}: ${text}`] : []));
  });
  const [first] = members;
  const notes = [
    ...causes,
    ...(!verbose && first !== undefined && isCutOff(members) && isUnreachable(first)
      ? [first.health.replace("unreachable", "SSH says")]
      : []),
    ...(verbose ? notesOn(members, now) : backupLine(members, now)),
    ...(bucket === undefined ? [] : [bucketLine(bucket, now)]),
    ...(expiry === undefined ? [] : [expiryInWords(expiry, now)]),
  ];
  const { next } = glanceAt(findings, now);
  const steps = ["Next:", ...next.map(({ command, why }) => `  ${command}   # ${why}`)].join("\n");
  return [table([...header, "HEALTH"], rows), notes.join("\n"), next.length === 0 ? "" : steps]
    .filter((part) => part !== "")
    .join("\n\n");
}
