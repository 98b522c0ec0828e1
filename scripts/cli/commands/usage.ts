/** `usage`: shows what fills the database, by prefix. */

import type { KeyspaceUsage, UsageCounts } from "../../../components/contract/api/usage.ts";
import { assertUtf8Prefix } from "../recovery/restorePoint.ts";
import { AgentTooOldError, callAgent } from "../remote/agentCalls.ts";
import { pickMemberForReading } from "../status/members.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printJson, printProgress, printResult } from "../terminal/output.ts";
import { formatByteSize, formatTable } from "../terminal/table.ts";
import { formatKeyOrValue } from "../terminal/untrustedText.ts";
import { openCluster } from "../remote/openCluster.ts";

export interface UsageCommandOptions {
  readonly prefix: string;
  readonly depth: string;
  readonly json?: boolean | undefined;
}

type LeaseUsage = NonNullable<KeyspaceUsage["leases"]>;

const maxTableRows = 20;

const decodeKey = (base64: string): Buffer => Buffer.from(base64, "base64");

function formatCountCells({ keys, liveBytes, oldBytes, writes }: UsageCounts): string[] {
  return [String(keys), formatByteSize(liveBytes), formatByteSize(oldBytes), String(writes)];
}

function describeLeases({ count, bytes }: LeaseUsage): string[] {
  return count === 0
    ? []
    : [`Leases in the whole database: ${count} (${formatByteSize(bytes)}), not in the total.`];
}

function formatUsageTables(usage: KeyspaceUsage, leases: LeaseUsage): string {
  const { prefixes, largestKeys, revision, compactRevision } = usage;
  const rows = prefixes.slice(0, maxTableRows).map((group) => {
    const name = formatKeyOrValue(decodeKey(group.prefix));
    const note = name === "" ? "(top level)" : group.direct ? " (direct keys)" : "";
    return [...formatCountCells(group), name + note];
  });
  const more = usage.omitted + prefixes.length - rows.length;
  const label = more === 0 ? "total" : `total, with ${more} smaller prefixes`;
  const since = compactRevision === 0 ? "start" : `compaction at revision ${compactRevision}`;
  const keyRows = largestKeys.map(({ key, bytes }) => [
    formatByteSize(bytes),
    formatKeyOrValue(decodeKey(key)),
  ]);
  return [
    formatTable(
      ["KEYS", "LIVE", "OLD", "WRITES", "PREFIX"],
      [...rows, [...formatCountCells(usage.total), label]],
    ),
    ...(keyRows.length === 0 ? [] : [formatTable(["SIZE", "LARGEST KEYS"], keyRows)]),
    ...describeLeases(leases),
    `At revision ${revision}. OLD revisions and WRITES are those since the ${since}.`,
  ].join("\n\n");
}

export async function runUsageCommand(options: UsageCommandOptions): Promise<number> {
  const { prefix } = options;
  assertUtf8Prefix(prefix);
  if (!/^\d$/.test(options.depth)) {
    throw new UsageError(`--depth ${options.depth}: expected a whole number from 0 to 9`);
  }
  const depth = Number(options.depth);
  const { stack, session } = await openCluster();
  const member = await pickMemberForReading(session, stack.members);
  const usage = await callAgent(session, member, "usage", { prefix, depth });
  if (usage.leases === undefined) throw new AgentTooOldError(member, "it does not count leases");
  if (options.json === true) {
    printJson({
      member,
      ...usage,
      prefixes: usage.prefixes.map((group) => ({ ...group, prefix: decodeKey(group.prefix) })),
      largestKeys: usage.largestKeys.map(({ key, bytes }) => ({ key: decodeKey(key), bytes })),
    });
  } else printResult(formatUsageTables(usage, usage.leases));
  if (usage.depth < depth) {
    printProgress(
      `--depth ${depth} has too many prefixes to count, so this is --depth ${usage.depth}: choose a longer --prefix`,
    );
  }
  if (prefix !== "" && usage.prefixes.length === 0) {
    printProgress(`no key starts with ${formatKeyOrValue(Buffer.from(prefix))}`);
  }
  return exitCodes.ok;
}
