/** `logs`: shows a member's systemd journal, with the stored lines that it lacks. */

import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setFlagsFromString } from "node:v8";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { UsageError } from "../terminal/errors.ts";
import { resolveMemberOrLeader } from "../status/leader.ts";
import { queryGroupInstance } from "../status/members.ts";
import {
  readJournalLines,
  skipJournalEntries,
  surveyJournal,
  type JournalSurvey,
} from "../terminal/journalFile.ts";
import { mergeStoredLines } from "../terminal/journalMerge.ts";
import {
  formatStoredLogs,
  readStoredLines,
  type LogObject,
  type LogQuery,
} from "../terminal/logTimeline.ts";
import { exitCodes, printProgress, printResult, streamResult } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatTimeAgo } from "../terminal/table.ts";
import {
  InvalidTimeError,
  parseTimeOption,
  parseTimeRangeOptions,
  processStartedAt,
  resolveTimeAt,
} from "../terminal/time.ts";
import { runJournalctl } from "../remote/journal.ts";
import { sshFailureExitCode, SshSession } from "../remote/sshSession.ts";
import {
  hasSshAccess,
  readStackOutputs,
  requireMember,
  type ClusterStackOutputs,
} from "../stack/outputs.ts";

/** Parses short or full unit names into aliases; the default is all but the kernel. */
export function parseUnitAliases(list = [...logs.systemdUnitsByAlias.keys()].join()): string[] {
  return list.split(",").map((typed) => {
    const name = typed.trim().toLowerCase();
    const alias = logs.aliasesByUnit.get(name) ?? logs.aliasesByUnit.get(`${name}.service`) ?? name;
    if (logs.allLogUnits.includes(alias)) return alias;
    throw new UsageError(`--unit ${typed}: expected one of ${logs.allLogUnits.join(", ")}`);
  });
}

/** Builds journalctl's arguments for units. A viewer may send only `--unit`. */
export function buildJournalUnitFlags(aliases: readonly string[] = parseUnitAliases()): string[] {
  if (aliases.includes("kernel")) return logs.buildJournalMatches(aliases);
  return aliases.map((alias) => `--unit=${logs.systemdUnitsByAlias.get(alias) ?? ""}`);
}

export interface LogsCommandOptions {
  readonly lines: string;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly unit?: string | undefined;
  readonly follow: boolean;
  readonly from?: string | undefined;
}

/** Builds journalctl's `--since` and `--until`. A `--since` in another form is passed on. */
export function buildJournalTimeFlags(
  given: Pick<LogsCommandOptions, "since" | "until">,
): string[] {
  if (given.since === undefined && given.until === undefined) return [];
  try {
    if (given.since !== undefined) parseTimeOption("--since", given.since);
  } catch (error) {
    if (error instanceof InvalidTimeError) throw error;
    printProgress(
      `--since ${given.since ?? ""} is passed to journalctl, whose time zone is UTC; for stored logs too, give a duration, or a time with its zone`,
    );
    return [`--since=${given.since ?? ""}`, ...buildJournalTimeFlags({ until: given.until })];
  }
  const { since, until } = parseTimeRangeOptions(given);
  return [
    ...(since > 0 ? [`--since=@${since / 1000}`] : []),
    ...(until === undefined ? [] : [`--until=@${until / 1000}`]),
  ];
}

async function listStoredLogs(
  bucket: string,
  member: string,
  query: LogQuery,
): Promise<LogObject[]> {
  // By default, V8 lets the garbage of a day of large uploads grow to over 400 MiB.
  setFlagsFromString("--optimize-for-size");
  return (await import("../aws/storedLogs.ts")).listLogObjects(bucket, member, query);
}

/** Copies the journal with the stored lines that it has lost, as in a reset. Returns the copy. */
async function completeJournal(
  file: string,
  bucket: string,
  member: string,
  query: LogQuery,
): Promise<string> {
  let copy = file;
  await progressReporter.during("reading the bucket", async () => {
    const objects = await listStoredLogs(bucket, member, query);
    // A machine may still log while its successor boots, and only one machine's lines are in order.
    for (const machine of new Set(objects.map(({ instanceId }) => instanceId))) {
      const own = objects.filter(({ instanceId }) => instanceId === machine);
      const merged = mergeStoredLines(readJournalLines(copy), readStoredLines(own, query));
      // Two files take turns, because each merge reads the previous one's result.
      copy = copy === `${file}-a` ? `${file}-b` : `${file}-a`;
      await pipeline(merged, createWriteStream(copy));
    }
  });
  return copy;
}

/** Until its agent runs, a machine has neither sshd nor uploads, but EC2 has its console. */
async function printUnfinishedBoot(instanceId: string): Promise<boolean> {
  const { parseBootProgress, readBootMessages } = await import("../aws/console.ts");
  try {
    const messages = (await readBootMessages(instanceId)).join("\n");
    if (parseBootProgress(messages) === undefined) return false;
    printResult(`-- Console of machine ${instanceId} --\n${messages}`);
    return true;
  } catch (error) {
    printProgress(`the console of ${instanceId} is left out: ${errorMessage(error)}`);
    return false;
  }
}

/** Prints the stored logs. Returns whether the bucket has any for the period. */
async function printStoredLogs(bucket: string, member: string, query: LogQuery): Promise<boolean> {
  const objects = await progressReporter.during("reading the bucket", async () => {
    const listed = await listStoredLogs(bucket, member, query);
    await streamResult(formatStoredLogs(listed, query));
    return listed;
  });
  const end = Math.min(objects.at(-1)?.until ?? 0, query.until);
  const age = formatTimeAgo(end, Date.now());
  if (end === 0 && query.live?.hasLines !== true)
    printProgress(`the bucket has no logs of ${member} for this period`);
  else if (query.live === undefined)
    printProgress(`without ${member}'s journal, these are the stored logs; they end ${age}`);
  return end > 0;
}

function noteLeftOutLogs(error: unknown): void {
  printProgress(`stored logs, such as earlier machines', are left out: ${errorMessage(error)}`);
}

/** Like `printStoredLogs`, but returns false without a bucket, or with one that cannot be read. */
async function tryPrintStoredLogs(
  bucket: string | undefined,
  member: string,
  query: LogQuery,
): Promise<boolean> {
  if (bucket === undefined) return false;
  try {
    return await printStoredLogs(bucket, member, query);
  } catch (error) {
    noteLeftOutLogs(error);
    return false;
  }
}

/** Throws for a `--since` that only journalctl understands. */
function buildLogQuery(values: LogsCommandOptions): LogQuery {
  return {
    since: values.since === undefined ? 0 : parseTimeOption("--since", values.since),
    until: Math.min(processStartedAt, parseTimeOption("--until", values.until ?? "now")) + 1,
    units: parseUnitAliases(values.unit),
    maxLines: values.lines === "all" ? Infinity : Number(values.lines),
  };
}

async function printLogsFromBucket(from: string, member: string, query: LogQuery): Promise<number> {
  const name = member.toLowerCase();
  if (!allMemberNames.includes(name))
    throw new UsageError(`${member}: with --from, name one of ${allMemberNames.join(", ")}`);
  const { openBucketWith } = await import("../aws/namedBucket.ts");
  const hasLogs = await printStoredLogs(await openBucketWith("logs", from), name, query);
  return hasLogs ? exitCodes.ok : exitCodes.failed;
}

/** Prints the stored logs alone if the journal is out of reach. Returns whether it printed any. */
async function printLogsWithoutSsh(
  stack: ClusterStackOutputs,
  bucket: string | undefined,
  member: string,
  query: LogQuery,
): Promise<boolean> {
  const typed = member.toLowerCase();
  // A member that was removed has no machine, but its stored logs stay until they expire.
  const isRemoved =
    allMemberNames.includes(typed) && !stack.members.some(({ name }) => name === typed);
  if (isRemoved && (await tryPrintStoredLogs(bucket, typed, query))) return true;
  if (hasSshAccess(stack) || typed === "leader") return false;
  return tryPrintStoredLogs(bucket, requireMember(stack, member).name, query);
}

/** Runs journalctl, and adds advice if SSH has failed without saying why. Returns the exit code. */
async function fetchJournal(
  session: SshSession,
  name: string,
  flags: readonly string[],
  output: "printable" | { readonly file: string },
): Promise<number> {
  const code = await runJournalctl(session, name, flags, output);
  const isExplained = session.hasLoggedIn(name) || session.refusals.findReason(name) !== undefined;
  if (code === sshFailureExitCode && !isExplained) {
    printProgress(
      `SSH does not reach ${name}, whose machine may be booting or gone: see \`etcd-cluster status\``,
    );
  }
  return code;
}

/** A query for a member of the stack, whose stored logs are in `bucket`. */
interface MemberLogRequest {
  readonly stack: ClusterStackOutputs;
  readonly bucket: string;
  readonly name: string;
  readonly query: LogQuery;
  readonly hasSince: boolean;
}

async function queryInstanceId({ stack, name }: MemberLogRequest): Promise<string | undefined> {
  const { instanceId } = await queryGroupInstance(requireMember(stack, name).groupName);
  return instanceId;
}

/** Prints the stored logs, and a booting machine's console. Returns whether either exists. */
async function printLogsInPlaceOfJournal(request: MemberLogRequest): Promise<boolean> {
  const { bucket, name, query } = request;
  const hasStored = await tryPrintStoredLogs(bucket, name, query);
  const instanceId = query.units.includes("boot") ? await queryInstanceId(request) : undefined;
  const hasConsole = instanceId !== undefined && (await printUnfinishedBoot(instanceId));
  return hasStored || hasConsole;
}

/** Prints the stored lines before the journal's, up to the limit. Returns whether any exist. */
async function printLogsBeforeJournal(
  request: MemberLogRequest,
  { entryCount, firstAt }: JournalSurvey,
): Promise<boolean> {
  const { bucket, name, query } = request;
  const machine = (await queryInstanceId(request)) ?? "that runs now";
  return tryPrintStoredLogs(bucket, name, {
    ...query,
    until: Math.min(query.until, firstAt),
    maxLines: query.maxLines - entryCount,
    live: { machine, hasLines: entryCount > 0 },
  });
}

/** Prints the journal, with the stored lines that precede it and those that it has lost. */
async function printJournalWithStoredLogs(
  session: SshSession,
  flags: readonly string[],
  request: MemberLogRequest,
): Promise<number> {
  const { bucket, name, query, hasSince } = request;
  const { maxLines } = query;
  // The journal waits in a file, because its first line and its length decide what precedes it.
  let file = join(session.folder, "journal");
  const code = await progressReporter.during(`reading ${name}'s journal`, async () =>
    fetchJournal(session, name, flags, { file }),
  );
  const { entryCount: ownCount, firstAt } = await surveyJournal(file);
  if (code !== 0 && ownCount === 0) {
    return (await printLogsInPlaceOfJournal(request)) ? exitCodes.ok : code;
  }

  let isBucketReadable = true;
  if (ownCount > 0) {
    const since = Math.max(query.since, firstAt);
    try {
      file = await completeJournal(file, bucket, name, { ...query, since });
    } catch (error) {
      noteLeftOutLogs(error);
      isBucketReadable = false;
    }
  }

  const { entryCount } = await surveyJournal(file);
  if (code === 0 && isBucketReadable && entryCount < maxLines) {
    const hasOlder = await printLogsBeforeJournal(request, { entryCount, firstAt });
    // Without entries, the file says only that there are none.
    if (hasOlder && entryCount === 0) return code;
  }
  await streamResult(skipJournalEntries(file, entryCount - maxLines));
  if (entryCount >= maxLines && hasSince) {
    printProgress(`these are the last ${maxLines} lines; --lines all includes earlier machines`);
  }
  return code;
}

export async function runLogsCommand(member: string, values: LogsCommandOptions): Promise<number> {
  if (!/^([1-9]\d{0,6}|all)$/.test(values.lines)) {
    throw new UsageError(`--lines ${values.lines} is neither a number nor "all"`);
  }
  const { from, since = "now" } = values;
  // A `--since` that only journalctl understands cannot be applied to the stored logs.
  const isJournalOnly = from === undefined && resolveTimeAt(since, processStartedAt) === undefined;
  const query = buildLogQuery(isJournalOnly ? { ...values, since: undefined } : values);
  const timeFlags = buildJournalTimeFlags(values);
  if (from !== undefined) return printLogsFromBucket(from, member, query);

  const stack = await readStackOutputs();
  const bucket = values.follow || isJournalOnly ? undefined : stack.backupBucket;
  if (await printLogsWithoutSsh(stack, bucket, member, query)) return exitCodes.ok;

  const session = new SshSession(stack, query.units.includes("kernel") ? "admin" : "viewer");
  const name = await resolveMemberOrLeader(session, stack, member);
  if (name !== member.toLowerCase()) printProgress(`${name} is the leader`);
  const flags = [
    `--lines=${values.lines}`,
    ...buildJournalUnitFlags(query.units),
    ...timeFlags,
    ...(values.follow ? ["--follow"] : []),
  ];
  if (bucket === undefined) return fetchJournal(session, name, flags, "printable");
  const hasSince = values.since !== undefined;
  return printJournalWithStoredLogs(session, flags, { stack, bucket, name, query, hasSince });
}
