/** `logs`: shows a member's systemd journal, with the stored lines that it lacks. */

import { createReadStream, createWriteStream } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import { setFlagsFromString } from "node:v8";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { UsageError } from "../terminal/errors.ts";
import { resolveMemberOrLeader } from "../status/leader.ts";
import { queryGroupInstance } from "../status/members.ts";
import { mergeStoredLines, parseLineTime } from "../terminal/journalMerge.ts";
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
import { escapeControlCharacters } from "../terminal/untrustedText.ts";
import { runJournalctl } from "../remote/journal.ts";
import { sshFailureExitCode, SshSession } from "../remote/sshSession.ts";
import { hasSshAccess, readStackOutputs, requireMember } from "../stack/outputs.ts";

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

/** Reads a file of journalctl's output, made safe for a terminal. Creates a missing file. */
async function* readJournalLines(file: string): AsyncGenerator<string> {
  const text = createReadStream(file, { flags: "a+", encoding: "utf8" });
  yield* createInterface({ input: text.map(escapeControlCharacters) });
}

/** Counts the entries in journalctl's output, and finds the first. */
async function surveyJournal(file: string): Promise<{ count: number; firstAt: number }> {
  let [count, firstAt] = [0, Infinity];
  for await (const line of readJournalLines(file)) {
    const at = parseLineTime(line);
    if (at !== undefined && count++ === 0) firstAt = at;
  }
  return { count, firstAt };
}

/** Yields journalctl's output without its first entries, in parts that are worth a write. */
async function* skipJournalEntries(file: string, count: number): AsyncGenerator<string> {
  let [seen, part] = [0, ""];
  for await (const line of readJournalLines(file)) {
    if (parseLineTime(line) !== undefined) seen += 1;
    if (count <= 0 || seen > count) part += `${line}\n`;
    if (part.length < 2 ** 16) continue;
    yield part;
    part = "";
  }
  yield part;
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

function noteLeftOutLogs(error: unknown): false {
  printProgress(`stored logs, such as earlier machines', are left out: ${errorMessage(error)}`);
  return false;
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

export async function runLogsCommand(member: string, values: LogsCommandOptions): Promise<number> {
  if (!/^([1-9]\d{0,6}|all)$/.test(values.lines)) {
    throw new UsageError(`--lines ${values.lines} is neither a number nor "all"`);
  }
  const { from, since = "now" } = values;
  const isJournalOnly = from === undefined && resolveTimeAt(since, processStartedAt) === undefined;
  const query = buildLogQuery(isJournalOnly ? { ...values, since: undefined } : values);
  const period = buildJournalTimeFlags(values);
  if (from !== undefined) return printLogsFromBucket(from, member, query);
  const { until, units, maxLines } = query;
  const stack = await readStackOutputs();
  const bucket = values.follow || isJournalOnly ? undefined : stack.backupBucket;
  const printStored = async (name: string, changes?: Partial<LogQuery>): Promise<boolean> =>
    bucket !== undefined &&
    printStoredLogs(bucket, name, { ...query, ...changes }).catch(noteLeftOutLogs);
  // A member that was removed has no machine, but its stored logs stay until they expire.
  const typed = member.toLowerCase();
  const isRemoved =
    allMemberNames.includes(typed) && !stack.members.some(({ name }) => name === typed);
  if (isRemoved && (await printStored(typed))) return exitCodes.ok;
  const needsSsh = hasSshAccess(stack) || typed === "leader";
  if (!needsSsh && (await printStored(requireMember(stack, member).name))) return exitCodes.ok;

  const session = new SshSession(stack, units.includes("kernel") ? "admin" : "viewer");
  const name = await resolveMemberOrLeader(session, stack, member);
  if (name !== typed) printProgress(`${name} is the leader`);
  const flags = [`--lines=${values.lines}`, ...buildJournalUnitFlags(units), ...period];
  const readJournal = async (output: "printable" | { file: string }): Promise<number> => {
    const follow = values.follow ? ["--follow"] : [];
    const code = await runJournalctl(session, name, [...flags, ...follow], output);
    const isExplained =
      session.hasLoggedIn(name) || session.refusals.findReason(name) !== undefined;
    if (code === sshFailureExitCode && !isExplained)
      printProgress(
        `SSH does not reach ${name}, whose machine may be booting or gone: see \`etcd-cluster status\``,
      );
    return code;
  };
  if (bucket === undefined) return readJournal("printable");

  // The journal waits in a file, because its first line and its length decide what precedes it.
  const file = join(session.folder, "journal");
  const code = await progressReporter.during(`reading ${name}'s journal`, async () =>
    readJournal({ file }),
  );
  const queryInstanceId = async (): Promise<string | undefined> =>
    (await queryGroupInstance(requireMember(stack, name).groupName)).instanceId;
  const { count: ownCount, firstAt } = await surveyJournal(file);
  if (code !== 0 && ownCount === 0) {
    const hasStored = await printStored(name);
    const instanceId = units.includes("boot") ? await queryInstanceId() : undefined;
    const hasConsole = instanceId !== undefined && (await printUnfinishedBoot(instanceId));
    return hasStored || hasConsole ? exitCodes.ok : code;
  }
  const span = { ...query, since: Math.max(query.since, firstAt) };
  // False if the bucket cannot be read.
  const completed =
    ownCount === 0 ? file : await completeJournal(file, bucket, name, span).catch(noteLeftOutLogs);
  const shown = completed === false ? file : completed;
  const { count } = await surveyJournal(shown);
  if (code === 0 && completed !== false && count < maxLines) {
    const live = { machine: (await queryInstanceId()) ?? "that runs now", hasLines: count > 0 };
    const older = { until: Math.min(until, firstAt), maxLines: maxLines - count, live };
    // Without entries, the file says only that there are none.
    if ((await printStored(name, older)) && count === 0) return code;
  }
  await streamResult(skipJournalEntries(shown, count - maxLines));
  if (count >= maxLines && values.since !== undefined)
    printProgress(`these are the last ${maxLines} lines; --lines all includes earlier machines`);
  return code;
}
