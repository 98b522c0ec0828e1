/** Decides whether a migration may start, and describes what it will do. */

import {
  agentKeyPrefix,
  type KeyspaceStats,
  type NameSample,
} from "../../../components/contract/api/migrationData.ts";
import { formatByteSize } from "../terminal/table.ts";
import type { EtcdAlarmKind } from "./readOnly.ts";
import { formatCount, formatCountWithExamples, formatKeySample } from "./format.ts";
import { formatMigrationReceipt } from "./marker.ts";
import { checkRevisions, type RevisionHandling } from "./revisions.ts";
import type { V2KeyListing } from "./v2Keys.ts";

/** Facts about the source etcd or snapshot. Fields that the user may not read are undefined. */
export interface MigrationSource {
  readonly version: string | undefined;
  readonly revision: bigint;
  readonly contents: KeyspaceStats | undefined;
  readonly leases: number;
  readonly users: NameSample | undefined;
  readonly roles: NameSample | undefined;
  readonly ownKeys: NameSample;
  /** Keys in etcd's separate v2 store, which a migration does not copy. */
  readonly v2Keys: V2KeyListing;
  /** Keys whose lease does not exist. */
  readonly orphans: { readonly count: number; readonly some: readonly Buffer[] };
  readonly alarms: readonly EtcdAlarmKind[];
  /** Facts that only a running etcd has; undefined if the source is a file. */
  readonly running?: { readonly clusterId: string; readonly mayStop: boolean };
}

/** What tells whether a destination's keys came from a running source. */
interface SourceState extends Pick<MigrationSource, "alarms" | "revision"> {
  readonly clusterId: string;
}

type DestinationState = Pick<MigrationDestination, "keys" | "filledFrom" | "receipt">;

export interface MigrationDestination {
  readonly version: string | undefined;
  readonly clusterId: string;
  readonly revision: bigint;
  readonly keys: number;
  /** The id of the source cluster of an earlier, unfinished migration into this etcd. */
  readonly filledFrom: string | undefined;
  /** The receipt of the last finished migration into this etcd. */
  readonly receipt: string | undefined;
  readonly alarms: readonly EtcdAlarmKind[];
  /** The backend quota; undefined if etcd does not serve /metrics on its client port. */
  readonly quotaBytes: number | undefined;
  /** The result of a trial write as large as the source's largest key and value. */
  readonly write: "accepted" | "tooLarge" | "denied";
}

/** The minor versions of etcd 3 that a migration can make read-only. */
const migratableMinorVersions = { oldest: 4, newest: 7 };

const bytesPerMiB = 2 ** 20;
const bytesPerGiB = 2 ** 30;

/** The highest values of `maxRequestMiB` and `backendQuotaGiB`. */
const maxSettingValues = { requestMiB: 10, quotaGiB: 8 };

/** Lists a few keys, to show which data an etcd holds. */
const keySampleArguments = "get --prefix '' --keys-only --limit 10";

/** Whether the source is read-only, and the destination was handed over with its last revision. */
export function isMoveDone(to: DestinationState, from: SourceState): boolean {
  const hasReceipt = to.receipt === formatMigrationReceipt(from.clusterId, from.revision);
  return from.alarms.includes("moved") && hasReceipt && to.filledFrom === undefined && to.keys > 0;
}

export function describeDoneMove(keys: number): string {
  return `the move is done already: its switch has made the old etcd read-only, and the new one has ${formatCount(keys, "key")}. Keep them, and give your clients the new endpoints`;
}

/**
 * Says why the destination is not free for this source; undefined if it is. It never advises
 * deleting keys that may be the result of a move, because clients may have written since.
 *
 * @param from undefined for a file
 */
export function checkDestinationEmpty(
  to: DestinationState,
  from: SourceState | undefined,
): string | undefined {
  const { keys, filledFrom } = to;
  if (from !== undefined && isMoveDone(to, from)) return describeDoneMove(keys);
  if (filledFrom !== undefined && filledFrom !== from?.clusterId) {
    const alternative = from?.alarms.includes("moved")
      ? "use an empty one"
      : "delete all keys there";
    return `the new etcd is being filled from another one, of cluster ${filledFrom}: finish that, or ${alternative}`;
  }
  if (filledFrom !== undefined || keys === 0) return undefined;
  if (from?.alarms.includes("moved") === true) {
    return `a switch has made the old etcd read-only, but nothing shows that the new etcd's ${formatCount(keys, "key")} came from it: check the endpoints, and find out where that switch went before you change clients or keys. To compare, run \`etcdctl ${keySampleArguments}\` at both ends (in the cluster, with \`etcd-cluster etcdctl --\`)`;
  }
  const problem = `the new etcd has ${formatCount(keys, "key")} already, which a move would delete`;
  return from === undefined
    ? `${problem}. If \`etcd-cluster etcdctl -- ${keySampleArguments}\` shows the file's keys, an earlier run has restored it: keep them. Otherwise use an empty cluster`
    : `${problem}: use an empty one, or delete them yourself`;
}

export function describeOversizedKey(largest: KeyspaceStats["largest"]): string {
  const needed = Math.ceil((2 * (largest.bytes + 1024)) / bytesPerMiB) / 2;
  const remedy =
    needed > maxSettingValues.requestMiB
      ? `maxRequestMiB is at most ${maxSettingValues.requestMiB}, so shorten or delete it`
      : `set maxRequestMiB to ${needed} or more (etcd's --max-request-bytes)`;
  return `the key ${JSON.stringify(largest.key)} has ${largest.bytes} bytes with its value, too many for one request to the new etcd: ${remedy}`;
}

/** The error message for a destination that reaches its quota during a migration. */
export const quotaReachedMessage =
  "the new etcd's database has reached its quota: raise backendQuotaGiB (etcd's --quota-backend-bytes)";

function checkDataFitsQuota(
  { bytes: size }: KeyspaceStats,
  quotaBytes: number | undefined,
): string | undefined {
  if (quotaBytes === undefined || size <= 0.9 * quotaBytes) return undefined;
  const needed = Math.ceil((4 * size) / 0.9 / bytesPerGiB) / 4;
  const remedy =
    needed > maxSettingValues.quotaGiB
      ? `backendQuotaGiB is at most ${maxSettingValues.quotaGiB}, so delete keys first`
      : `set backendQuotaGiB to ${needed} or more (etcd's --quota-backend-bytes)`;
  return `the keys take about ${formatByteSize(size)}, more than 90% of the new etcd's quota of ${formatByteSize(quotaBytes)}: ${remedy}`;
}

/** Says why an etcd of this version cannot be migrated; undefined if it can. */
export function checkSourceVersion(
  version: string | undefined,
  isRunning: boolean,
): string | undefined {
  if (version === undefined) return undefined;
  const [major = 0, minor = 0] = version.split(".").map(Number);
  if (major > 3 || minor > migratableMinorVersions.newest) {
    return `the old etcd is ${version}, and this release knows none after 3.${migratableMinorVersions.newest}: update the package etcd-cluster`;
  }
  return isRunning && minor < migratableMinorVersions.oldest
    ? `the old etcd is ${version}, and only 3.${migratableMinorVersions.oldest} or later can move while it runs: stop its clients, run \`etcdctl snapshot save\`, and move that file`
    : undefined;
}

function checkSourcePermissions({ contents, running }: MigrationSource): string | undefined {
  const lacks = [
    ...(contents === undefined ? ["read all keys"] : []),
    ...(running?.mayStop === false ? ["raise the alarm that stops the writes"] : []),
  ];
  return lacks.length === 0
    ? undefined
    : `the old etcd's user may not ${lacks.join(", nor ")}: name one with the role root, by ETCDCTL_USER and ETCDCTL_PASSWORD, or by the common name of ETCDCTL_CERT`;
}

/** Lists what is wrong with the source's data. A file is mended in an etcd started from it. */
function listSourceDataProblems(from: MigrationSource): (string | false)[] {
  const { alarms, orphans, contents, v2Keys, running } = from;
  const viaEtcd =
    running === undefined ? "start an etcd from the file to move from, and there " : "";
  const corruptRemedy =
    running === undefined
      ? `use an older file, or ${viaEtcd}check the keys, and run \`etcdctl alarm disarm\``
      : "remove that member, and run `etcdctl alarm disarm` there";
  const ofV2 = describeV2Keys(v2Keys, running !== undefined);
  return [
    alarms.includes("CORRUPT") &&
      `the old etcd has the alarm CORRUPT, so a member's keys may be wrong: ${corruptRemedy}`,
    orphans.count > 0 &&
      `the old etcd has ${formatKeySample(orphans.some, orphans.count)} whose lease does not exist: ${viaEtcd}delete each, or write it again without a lease`,
    contents?.keys === 0 &&
      `the old etcd has no keys to move: check that you have named the right one${ofV2 === undefined ? "" : `. A move leaves behind ${ofV2}`}`,
  ];
}

/** Lists all that blocks the migration, with remedies. Without a source, checks the destination. */
export function listMigrationProblems(
  from: MigrationSource | undefined,
  to: MigrationDestination,
  revisions: RevisionHandling,
): string[] {
  const { running, contents } = from ?? {};
  if (running?.clusterId === to.clusterId) {
    return [`both ends are the cluster ${to.clusterId}: name the other etcd's endpoints`];
  }
  return [
    from && checkSourceVersion(from.version, running !== undefined),
    from && checkSourcePermissions(from),
    ...(from === undefined ? [] : listSourceDataProblems(from)),
    checkDestinationEmpty(to, from && running && { ...from, ...running }),
    to.alarms.length > 0 &&
      `the new etcd accepts no writes, because ${to.alarms.includes("moved") ? "its keys have been moved away" : `of the alarm ${to.alarms.join()}`}: see \`etcdctl alarm list\` and \`etcdctl alarm disarm\` there`,
    to.write === "denied" &&
      "the new etcd's user may not read and write all keys: name one with the role root",
    contents && checkDataFitsQuota(contents, to.quotaBytes),
    contents && to.write === "tooLarge" && describeOversizedKey(contents.largest),
    from &&
      to.write !== "denied" &&
      checkRevisions(revisions, { from: from.revision, to: to.revision }, running !== undefined),
  ].filter((problem) => typeof problem === "string");
}

/** Throws one error with all problems, if there are any. */
export function assertNoMigrationProblems(problems: readonly string[]): void {
  if (problems.length === 0) return;
  const lines = problems.map((problem) => `\n  - ${problem}`).join("");
  throw new Error(
    `nothing was moved, because of ${formatCount(problems.length, "problem")}:${lines}`,
  );
}

const lowerRevisionsWarning = "Revisions go back: restart everything that watches after the move.";

const revisionHandlingNotes: Readonly<Record<RevisionHandling, string>> = {
  raised:
    "Revisions go up, for which the cluster restarts once: clients that watch are told to read everything again.",
  higher: "Revisions go up: clients that watch have to read everything again.",
  lower: lowerRevisionsWarning,
  lowerAsAsked: lowerRevisionsWarning,
};

function describeV2Keys(keys: V2KeyListing, isRunning: boolean): string | undefined {
  if (keys === "unreadable") return "keys of the v2 API, which could not be listed";
  if (keys === "notInFile")
    return "keys of the v2 API, if there are any: only a whole data directory shows them";
  if (keys.count === 0) return undefined;
  const remark = isRunning
    ? "whose writes the switch does not stop"
    : "some of which may have expired";
  return `${formatCountWithExamples(keys, "key")} of the v2 API, ${remark}`;
}

function listUnmigratedData({ users, roles, ownKeys, v2Keys, running }: MigrationSource): string[] {
  const some = (what: NameSample | undefined, noun: string, remark: string): string[] =>
    what === undefined || what.count === 0
      ? []
      : [`${formatCountWithExamples(what, noun)}${remark}`];
  return [
    "the history: earlier values of keys",
    ...(users === undefined ? ["users and roles, which only the role root may list"] : []),
    ...some(users, "user", ": the new etcd keeps its own (accessControl)"),
    ...some(roles, "role", ""),
    ...some(ownKeys, "key", `: ${agentKeyPrefix} is the prefix of a cluster's agents`),
    ...[describeV2Keys(v2Keys, running !== undefined) ?? []].flat(),
  ];
}

/** Formats the plan: what is copied, what is left behind, and what the switch does. */
export function formatMigrationPlan(
  from: MigrationSource,
  to: MigrationDestination,
  revisions: RevisionHandling,
): string {
  const { contents, running } = from;
  const etcd = (version: string | undefined): string => `etcd ${version ?? "of unknown version"}`;
  const quota =
    to.quotaBytes === undefined ? "unknown, so not checked" : formatByteSize(to.quotaBytes);
  const keys = formatCount(contents?.keys ?? 0, "key");
  return [
    `from  ${etcd(from.version)}, ${keys}, about ${formatByteSize(contents?.bytes ?? 0)}, revision ${from.revision}`,
    `to    ${etcd(to.version)}, ${formatCount(to.keys, "key")}, quota ${quota}, revision ${to.revision}`,
    "",
    `Carried over: ${keys} with ${running === undefined ? "values, revisions and versions" : "values"}, and ${formatCount(from.leases, "lease")}. Each lease keeps its id and starts again with its full time.`,
    "Left behind:",
    ...listUnmigratedData(from).map((what) => `  - ${what}`),
    revisionHandlingNotes[revisions],
    "",
    ...(running === undefined ? [] : switchoverExplanation),
  ].join("\n");
}

const switchoverExplanation = [
  "The switch makes the old etcd read-only. Its clients are told `etcdserver: corrupt cluster`, though nothing is damaged;",
  "`etcdctl alarm disarm` there lets them write again.",
  "Until then its health probes /health and /readyz fail, also after a restart. Before the switch, turn off whatever restarts",
  "or replaces its members, or cuts them off, for that: kubeadm's probes, or a load balancer's (docs/moving.md#health-probes).",
  "",
];
