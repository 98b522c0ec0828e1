/** `logs`: shows a member's systemd journal, after the stored logs that are older. */

import { createReadStream } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setFlagsFromString } from "node:v8";
import { encodeRemoteCommand, journalArgv } from "../../../components/contract/api/agentWire.ts";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { UsageError } from "../terminal/errors.ts";
import { resolveMemberOrLeader } from "../status/leader.ts";
import { queryGroupInstance } from "../status/members.ts";
import { formatStoredLogs, type LogQuery } from "../terminal/logTimeline.ts";
import { exitCodes, printProgress, streamResult } from "../terminal/output.ts";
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
import { SshSession } from "../remote/sshSession.ts";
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

/** Counts the entries in journalctl's output, and finds the first. Creates a missing file. */
async function surveyJournal(file: string): Promise<{ count: number; firstAt: number }> {
  let [count, firstAt] = [0, Infinity];
  for await (const line of createInterface({ input: createReadStream(file, { flags: "a+" }) }))
    if (/^\d{4}-/.test(line) && count++ === 0) firstAt = Date.parse(line.split(" ", 1).join()) || 0;
  return { count, firstAt };
}

/** Prints the stored logs. Returns whether the bucket has any for the period. */
async function printStoredLogs(bucket: string, member: string, query: LogQuery): Promise<boolean> {
  // By default, V8 lets the garbage of a day of large uploads grow to over 400 MiB.
  setFlagsFromString("--optimize-for-size");
  const objects = await progressReporter.during("reading the bucket", async () => {
    const { listLogObjects } = await import("../aws/storedLogs.ts");
    const listed = await listLogObjects(bucket, member, query);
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
  const argv = [...journalArgv, ...flags, ...(values.follow ? ["--follow"] : [])];
  const command = encodeRemoteCommand(argv, { root: true });
  if (bucket === undefined) return session.interactive(name, command, "printable");

  // The journal waits in a file, because its first line and its length decide what precedes it.
  const file = join(session.folder, "journal");
  const readJournal = async (): Promise<number> => session.interactive(name, command, { file });
  const code = await progressReporter.during(`reading ${name}'s journal`, readJournal);
  const { count, firstAt } = await surveyJournal(file);
  if (code !== 0 && count === 0 && (await printStored(name))) return exitCodes.ok;
  if (code === 0 && count < maxLines) {
    const { instanceId } = await queryGroupInstance(requireMember(stack, name).groupName);
    const live = { machine: instanceId ?? "that runs now", hasLines: count > 0 };
    const older = { until: Math.min(until, firstAt), maxLines: maxLines - count, live };
    // Without entries, the file says only that there are none.
    if ((await printStored(name, older)) && count === 0) return code;
  }
  await streamResult(createReadStream(file, "utf8").map(escapeControlCharacters));
  if (count >= maxLines && values.since !== undefined)
    printProgress(`these are the last ${count} lines; --lines all includes earlier machines`);
  return code;
}
