/** Inspects a migration's source and destination before it starts. Changes nothing. */

import {
  sampleNames,
  KeyspaceStatsCounter,
  type KeyspaceStats,
} from "../../../components/contract/api/migrationData.ts";
import {
  isCompactedError,
  isPermissionError,
  isTooLargeError,
  errorMatches,
  type FailoverEtcdClient,
} from "./failoverClient.ts";
import { httpGetFromEtcd } from "./http.ts";
import type { MigrationReporter } from "./migrate.ts";
import {
  assertNoMigrationProblems,
  checkSourceVersion,
  describeDoneMove,
  isMoveDone,
  type MigrationDestination,
  type MigrationSource,
} from "./preflight.ts";
import { listRaisedEtcdAlarms, probeAlarmPermission } from "./readOnly.ts";
import { readMigrationMarker, readMigrationReceipt } from "./marker.ts";
import { listServedV2Keys, mayHaveV2Keys } from "./v2Keys.ts";
import { sendNoOpWrite } from "./destinationWriter.ts";

/** Returns the call's result, or undefined if etcd's access control denies it. */
async function ignorePermissionError<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => {
    if (isPermissionError(error)) return undefined;
    throw error;
  });
}

async function readEtcdIdentity(
  etcd: FailoverEtcdClient,
): Promise<{ version: string | undefined; clusterId: string }> {
  const status = await ignorePermissionError(
    etcd.ask(async (client) => client.maintenance.status()),
  );
  const clusterId = status === undefined ? "" : BigInt(status.header.cluster_id).toString(16);
  return { version: status?.version, clusterId };
}

/** Throws if an earlier run has finished this move. Quick, because clients may be waiting. */
export async function assertMoveIsNotDone(
  from: FailoverEtcdClient,
  to: FailoverEtcdClient,
): Promise<void> {
  const alarms = (await ignorePermissionError(listRaisedEtcdAlarms(from))) ?? [];
  if (!alarms.includes("moved")) return;
  const [destination, { clusterId }, revision = 0n] = await Promise.all([
    inspectMigrationDestination(to, 0),
    readEtcdIdentity(from),
    ignorePermissionError(from.revision()),
  ]);
  // A destination that is read-only too, or is the source itself, is left to the other checks.
  if (destination.alarms.includes("moved")) return;
  if (isMoveDone(destination, { clusterId, alarms, revision }))
    throw new Error(describeDoneMove(destination.keys));
}

/** Reads every key to get the live data's size; etcd reports only the size including history. */
async function scanSourceKeys(
  etcd: FailoverEtcdClient,
  report: MigrationReporter,
): Promise<{ contents: KeyspaceStats; orphans: Buffer[] }> {
  const all = await etcd.count();
  const leases = new Set(["0", ...(await etcd.leases())]);
  const suspects: Buffer[] = [];
  const tally = new KeyspaceStatsCounter();
  for await (const page of etcd.pages()) {
    report.now(`checking: ${tally.contents.keys} of ${all} keys`);
    for (const { key, value, lease } of page) {
      tally.add(key, value);
      if (!leases.has(lease)) suspects.push(Buffer.from(key));
    }
  }
  // A key's lease may be newer than the first lease list. Keys are deleted with their lease, so a
  // key is an orphan only if it is unchanged across a second list that also lacks its lease.
  const revision = await etcd.revision();
  for (const id of await etcd.leases()) leases.add(id);
  const orphans = (await etcd.readKeys(suspects)).filter(
    ({ lease, mod_revision }) => !leases.has(lease) && BigInt(mod_revision) <= revision,
  );
  return { contents: tally.contents, orphans: orphans.map(({ key }) => key) };
}

export async function inspectMigrationSource(
  etcd: FailoverEtcdClient,
  report: MigrationReporter,
): Promise<MigrationSource> {
  const { version, clusterId } = await readEtcdIdentity(etcd);
  // Check the version first: an older etcd lacks some of the calls below.
  assertNoMigrationProblems([checkSourceVersion(version, true) ?? []].flat());
  const [revision, leases, users, roles, ownKeys, alarms, mayStop, v2Keys, scan] =
    await Promise.all([
      ignorePermissionError(etcd.revision()),
      ignorePermissionError(etcd.leases()),
      ignorePermissionError(etcd.ask(async (client) => client.auth.userList())),
      ignorePermissionError(etcd.ask(async (client) => client.auth.roleList())),
      ignorePermissionError(etcd.ownKeys()),
      ignorePermissionError(listRaisedEtcdAlarms(etcd)),
      ignorePermissionError(probeAlarmPermission(etcd).then(() => true)),
      mayHaveV2Keys(version) ? listServedV2Keys(etcd) : sampleNames([]),
      ignorePermissionError(scanSourceKeys(etcd, report)),
    ]);
  return {
    version,
    revision: revision ?? 0n,
    contents: ownKeys && scan?.contents,
    leases: leases?.length ?? 0,
    users: users && sampleNames(users.users),
    roles: roles && sampleNames(roles.roles),
    ownKeys: sampleNames(ownKeys?.map((each) => each.key) ?? []),
    v2Keys,
    orphans: { count: scan?.orphans.length ?? 0, some: scan?.orphans ?? [] },
    alarms: alarms ?? [],
    running: { clusterId, mayStop: mayStop ?? false },
  };
}

/** `largest` is the size in bytes of the source's largest key with its value. */
export async function inspectMigrationDestination(
  etcd: FailoverEtcdClient,
  largest: number,
): Promise<MigrationDestination> {
  const [identity, revision, keys, mark, receipt, alarms = [], metrics] = await Promise.all([
    readEtcdIdentity(etcd),
    ignorePermissionError(etcd.revision()),
    ignorePermissionError(etcd.count()),
    ignorePermissionError(readMigrationMarker(etcd)),
    ignorePermissionError(readMigrationReceipt(etcd)),
    ignorePermissionError(listRaisedEtcdAlarms(etcd)),
    httpGetFromEtcd(etcd.access, "/metrics"),
  ]);
  const text = typeof metrics === "object" ? metrics.body : "";
  const quota = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(text)?.[1]);
  return {
    ...identity,
    revision: revision ?? 0n,
    keys: keys ?? 0,
    filledFrom: mark?.from,
    receipt,
    alarms,
    // A negative quota means that etcd has no quota.
    quotaBytes: Number.isNaN(quota) ? undefined : quota < 0 ? Infinity : quota,
    write: keys === undefined ? "denied" : await probeWriteOfSize(etcd, largest),
  };
}

async function probeWriteOfSize(
  etcd: FailoverEtcdClient,
  bytes: number,
): Promise<MigrationDestination["write"]> {
  try {
    await sendNoOpWrite(etcd, bytes);
  } catch (error) {
    if (isTooLargeError(error)) return "tooLarge";
    if (isPermissionError(error)) return "denied";
    // Ignore errors caused by an etcd alarm: the alarm is reported separately.
    if (!errorMatches(error, /corrupt cluster|database space exceeded/)) throw error;
  }
  return "accepted";
}

/** Whether etcd has compacted a revision, which forces clients that watch from it to list again. */
export async function isRevisionCompacted(
  etcd: FailoverEtcdClient,
  revision: bigint,
): Promise<boolean> {
  const range = { key: Buffer.of(0), revision: revision.toString() };
  try {
    await etcd.ask(async (client) => client.kv.range(range));
  } catch (error) {
    if (isCompactedError(error)) return true;
    if (!errorMatches(error, /future revision/)) throw error;
  }
  return false;
}
