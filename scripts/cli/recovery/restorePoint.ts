/** Parses and describes a restore point, given by `--at` or `--before-revision`. */

import type { KeySelection } from "../../../components/contract/api/keySelection.ts";
import type {
  AgentResponse,
  AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import type {
  RestorePointBoundary,
  KeyHistoryEntry,
} from "../../../components/contract/api/pastKeys.ts";
import { UsageError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatIsoTime, parseTimeOption } from "../terminal/time.ts";
import { formatKeyOrValue } from "../terminal/untrustedText.ts";

type RestorePointAnswer = AgentResponse<"moment">;

const leaseEndLabels = { leaseExpired: "expired", leaseRevoked: "revoked" } as const;

/** Formats a change whose key is in base64: its revision, time, user, kind and key. */
export function formatKeyChangeRow(
  change: KeyHistoryEntry,
): [string, string, string, string, string] {
  const { revision, at, earliestAt = at, latestAt = at } = change;
  const { user = "-", kind, cause, key, keyCount } = change;
  const name = formatKeyOrValue(Buffer.from(key, "base64"));
  return [
    String(revision),
    formatIsoTime(earliestAt) + (latestAt === earliestAt ? "" : `..${formatIsoTime(latestAt)}`),
    formatKeyOrValue(Buffer.from(user)),
    cause === undefined ? kind : leaseEndLabels[cause],
    keyCount === undefined ? name : `${keyCount} keys: ${name}, …`,
  ];
}

/** Warns if `at` lies inside the range of time of the first change after a restore point. */
export function describeUncertainTime(boundary?: RestorePointBoundary, at?: string): string[] {
  const next = boundary?.firstUndone;
  if (next?.earliestAt === undefined || at === undefined || Number(at) < next.earliestAt) return [];
  const [revision, range] = formatKeyChangeRow(next);
  return [
    `WARNING: --at lies inside the time of revision ${revision}, ${range}. That change and later ones count as after --at, but may be older. --before-revision is exact`,
  ];
}

/** Names the last change kept and the first undone. Warns if `at` may not mean what was meant. */
export function describeRestoreBoundary(
  boundary?: RestorePointBoundary,
  at?: string,
  undoesAll = true,
): string[] {
  if (boundary === undefined) return [];
  const { lastKept, firstUndone } = boundary;
  const describe = (change: KeyHistoryEntry | undefined, otherwise: string): string => {
    if (change === undefined) return otherwise;
    const [revision, time, user, kind, key] = formatKeyChangeRow(change);
    return `revision ${revision} at ${time}${user === "-" ? "" : ` by ${user}`}: ${kind} ${key}`;
  };
  const isExact = lastKept !== undefined && Number(at) <= (lastKept.latestAt ?? lastKept.at);
  return [
    `last change kept: ${describe(lastKept, "none since the backup that was read")}`,
    `first change ${undoesAll ? "undone" : "since"}: ${describe(firstUndone, "none in the part of the log that was read")}`,
    ...(isExact
      ? [
          `WARNING: changes at exactly this time are kept. To undo them too: --at ${formatIsoTime(lastKept.at - 1)}`,
        ]
      : []),
    ...describeUncertainTime(boundary, at),
  ];
}

/**
 * Describes a restore point and what restoring it loses.
 *
 * @param at the requested time, if any
 * @param beyondBucket lines about what only the volumes hold, or may hold
 */
export function describeRestorePoint(
  restorePoint: RestorePointAnswer,
  at?: string,
  beyondBucket: readonly string[] = [],
): string {
  const { copy, upTo, revision, generation, lost, boundary } = restorePoint;
  const { earliestAt, latestAt } = boundary?.firstUndone ?? {};
  const when = (earliestAt ?? latestAt) === undefined ? "at" : "no later than";
  const since =
    lost.since === undefined ? "" : `, the first ${when} ${new Date(lost.since).toISOString()}`;
  const last = generation + lost.generations;
  const atLeast =
    lost.isMore || restorePoint.mismatch !== undefined || beyondBucket.length > 0
      ? "at least "
      : "";
  return [
    `goes back to revision ${revision} of generation ${generation}`,
    ...(progressReporter.isVerbose
      ? [`read from ${copy}, and the log after it up to entry ${upTo}`]
      : []),
    ...describeRestoreBoundary(boundary, at),
    `lost: ${atLeast}${lost.revisions} revisions, which changed ${atLeast}${lost.keys} keys${since}`,
    ...(lost.isMore && lost.entries !== undefined
      ? [
          `not all of the later log was read: it has ${lost.entries} entries, each one revision at most`,
        ]
      : []),
    ...beyondBucket,
    ...(lost.generations === 0 ? [] : [`lost: everything since, up to generation ${last}`]),
  ].join("\n");
}

/** Rejects a prefix that is not UTF-8: Node has replaced its bytes, so it would match nothing. */
export function assertUtf8Prefix(prefix: string): void {
  if (!prefix.includes("\ufffd")) return;
  throw new UsageError(
    `--prefix ${formatKeyOrValue(Buffer.from(prefix))}: expected UTF-8 text. Use the part before the first binary byte`,
  );
}

export interface KeySelectionOptions {
  readonly prefix?: string | undefined;
  readonly key?: string | undefined;
}

/** Parses `--key` or `--prefix`. The command line refuses both, so beside a key is only a default. */
export function parseKeySelection({ prefix, key }: KeySelectionOptions): KeySelection {
  if (key === undefined) {
    if (prefix === undefined) throw new UsageError("say which keys: --key KEY or --prefix PREFIX");
    assertUtf8Prefix(prefix);
    return { prefix };
  }
  if (key === "") throw new UsageError("--key is empty: etcd has no such key");
  if (!key.includes("\ufffd")) return { key };
  throw new UsageError(
    `--key ${formatKeyOrValue(Buffer.from(key))}: expected UTF-8 text. Use --prefix with the part before the first binary byte`,
  );
}

/** The last `--at` that was echoed. Options are parsed repeatedly, but the time is printed once. */
let lastPrintedRestoreTime: number | undefined;

/** Turns `--before-revision` and `--at` into options of the agent; undefined without them. */
export function parseRestorePointOptions(given: {
  readonly copy?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly at?: string | undefined;
}): AgentCommandOptions<"moment"> | undefined {
  const { copy, beforeRevision: revision, at } = given;
  if ([copy, revision, at].filter((each) => each !== undefined).length > 1) {
    throw new UsageError("only one of --copy, --before-revision and --at can be the source");
  }
  if (revision !== undefined) {
    if (!/^[1-9]\d{0,14}$/.test(revision)) {
      throw new UsageError(`--before-revision ${revision}: expected a revision, such as 4711`);
    }
    return { "before-revision": revision };
  }
  if (at === undefined) return undefined;
  const time = parseTimeOption("--at", at);
  if (time <= 0) throw new UsageError(`--at ${at}: expected a time after 1970`);
  if (time !== lastPrintedRestoreTime) printProgress(`--at is ${formatIsoTime(time)}`);
  lastPrintedRestoreTime = time;
  return { at: String(time) };
}
