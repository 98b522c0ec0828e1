/** `history`: lists key changes from the log archive. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { describeReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { addPeopleToChanges, readCommandEvents, type TracedKeyChange } from "../aws/writers.ts";
import {
  formatKeyChangeRow,
  parseKeySelection,
  type KeySelectionOptions,
} from "../recovery/restorePoint.ts";
import { callAgent } from "../remote/agentCalls.ts";
import { pickMemberForReading } from "../status/members.ts";
import { formatTable } from "../terminal/table.ts";
import { formatIsoTime, parseTimeRangeOptions } from "../terminal/time.ts";
import { printResult, printJson, printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatKeyOrValue } from "../terminal/untrustedText.ts";
import { openCluster } from "../remote/openCluster.ts";

interface KeyHistoryAnswer extends Omit<AgentResponse<"history">, "changes"> {
  changes: TracedKeyChange[];
}

/** The changes as a table, with a row for each request or for each key. */
export function formatHistoryTable(
  { changes, omitted, encoding }: KeyHistoryAnswer,
  { values, eachKey = values }: Pick<HistoryCommandOptions, "values" | "eachKey">,
): string {
  const groups = Map.groupBy(changes, ({ revision }, place) => (eachKey ? place : revision));
  const rows = [...groups.values()].map((group) => {
    const [first] = group as [TracedKeyChange];
    const keyCount = first.keyCount ?? (group.length > 1 ? group.length : undefined);
    const key = Buffer.from(first.key, encoding).toString("base64");
    const row = formatKeyChangeRow({ ...first, key, keyCount: eachKey ? undefined : keyCount });
    if (first.person !== undefined) row[2] += ` (${first.person ?? "person unknown"})`;
    if (group.some(({ kind }) => kind !== first.kind)) row[3] = "put+delete";
    return values ? [...row, formatKeyOrValue(Buffer.from(first.value ?? "", encoding))] : row;
  });
  const header = ["REVISION", "TIME", "USER", "CHANGE", "KEY", ...(values ? ["VALUE"] : [])];
  const more = `${omitted} older changes are left out: choose fewer keys or an earlier --until\n`;
  return `${omitted === 0 ? "" : more}${formatTable(header, rows)}`;
}

/** Formats the gaps in the log archive and the time where it ends, which the table cannot show. */
export function describeArchiveGaps({ missing = [], until }: KeyHistoryAnswer): string[] {
  return [
    ...missing.map(({ from, to, mismatch }) => {
      const period = `${formatIsoTime(from)} ${to === undefined ? "on" : `to ${formatIsoTime(to)}`}`;
      return mismatch === undefined
        ? `INCOMPLETE: changes from ${period} cannot be listed: the bucket lacks their log, or a backup from before it`
        : `INCOMPLETE: changes from ${period} may be missing or wrong, because ${describeReplayMismatch(mismatch)}`;
    }),
    ...(until === undefined ? [] : [`the log was read up to ${formatIsoTime(until)}`]),
  ];
}

/** Prepares the `--json` output. */
export function decodeHistory({ encoding, ...found }: KeyHistoryAnswer): object {
  const decode = (text: string): Buffer => Buffer.from(text, encoding);
  const changes = found.changes.map(({ key, value, ...rest }) => ({
    ...rest,
    key: decode(key),
    value: value === undefined ? undefined : decode(value),
  }));
  return { ...found, changes };
}

export interface HistoryCommandOptions extends KeySelectionOptions {
  readonly since: string;
  readonly until?: string | undefined;
  readonly eachKey?: boolean | undefined;
  readonly values: boolean;
  readonly json?: boolean | undefined;
}

export async function runKeyHistoryCommand(options: HistoryCommandOptions): Promise<number> {
  const selection = parseKeySelection(options);
  const { since, until } = parseTimeRangeOptions(options);
  const { stack, session } = await openCluster();
  const found = await session.withSharedBastion(async () => {
    const member = await pickMemberForReading(session, stack.members);
    return callAgent(session, member, "history", {
      ...selection,
      values: options.values ? "yes" : undefined,
      since: Math.max(1, since),
      until,
      encoding: "base64",
    });
  });
  const { events, problems } = await progressReporter.during("reading the events", async () =>
    readCommandEvents(stack, since, found.changes),
  );
  const traced = { ...found, changes: addPeopleToChanges(found, events) };
  if (options.json === true) printJson(decodeHistory(traced));
  else printResult(formatHistoryTable(traced, options));
  for (const problem of problems) printProgress(`people may be missing or wrong: ${problem}`);
  for (const line of describeArchiveGaps(found)) printProgress(line);
  return 0;
}
