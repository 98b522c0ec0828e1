/** Chooses which of another cluster's objects hold its newest data. */

import type { S3 } from "@aws-sdk/client-s3";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  parseListedBackup,
  parseBucketName,
  compareListedBackups,
  listStoredObjects,
  readRecordSummary,
  type ClusterRecordSummary,
  type StoredObject,
} from "../aws/backups.ts";
import { createBucketClient } from "../aws/bucketClient.ts";
import { progressReporter } from "../terminal/progress.ts";
import { copyToImportPrefix, type ImportClients } from "./importCopy.ts";

/** What to copy from the other cluster's bucket. */
export interface BackupToImport {
  readonly key: string;
  /** The position at which to start copying the log archive; absent if the user named a backup. */
  readonly logFrom?: string;
}

/**
 * Chooses the backup to import; throws if there is none.
 *
 * @param key the backup that the user named; by default the newest, with the log archive after it
 */
export function chooseBackupToImport(
  other: ClusterRecordSummary,
  keys: readonly string[],
  key: string | undefined,
): BackupToImport {
  const [found] = keys
    .flatMap((each) => parseListedBackup(each) ?? [])
    // Ignore generations after the record's: a compromised member could have forged them.
    .filter((each) => each.generation <= other.generation && (key ?? each.key) === each.key)
    .sort(compareListedBackups);
  if (found === undefined) {
    throw new Error(
      key === undefined
        ? "there is no backup in that bucket"
        : `${key} is not among the ${keys.length} backups in that bucket`,
    );
  }
  // If the current generation has no backup yet, copy its whole log, to replay on its source.
  const logFrom =
    found.generation === other.generation
      ? found.position
      : `g${String(other.generation).padStart(6, "0")}`;
  return { key: found.key, ...(key === undefined ? { logFrom } : {}) };
}

/** Throws if the other bucket is this cluster's own. */
export function assertDifferentCluster(
  own: ClusterRecordSummary,
  other: ClusterRecordSummary,
): void {
  if (own.clusterUid === other.clusterUid) {
    throw new Error(
      `${other.clusterUid} is this cluster: its backups are already there, use \`etcd-cluster restore --copy\``,
    );
  }
}

/** The two buckets of an import. */
export interface ImportBuckets {
  readonly from: string;
  readonly to: string;
  readonly clients: ImportClients;
  /** The other cluster's `clusterUid`. */
  readonly uid: string;
  /** This cluster's record. */
  readonly own: ClusterRecordSummary;
  /** The other cluster's record. */
  readonly other: ClusterRecordSummary;
}

/** The buckets and S3 keys of an import. */
export interface BackupImportObjects extends ImportBuckets {
  readonly backup: StoredObject;
  readonly log: readonly StoredObject[];
}

interface ImportRequest {
  readonly from: string;
  readonly to: string;
}

/** Reads both clusters' records, and throws unless they are of different clusters. */
export async function openImportBuckets(
  { to, ...request }: ImportRequest,
  createClient: (bucket: string) => Promise<S3> = createBucketClient,
): Promise<ImportBuckets> {
  const from = parseBucketName(request.from);
  const [source, destination] = await Promise.all([createClient(from), createClient(to)]);
  const [other, own] = await Promise.all([
    readRecordSummary(source, from),
    readRecordSummary(destination, to),
  ]);
  assertDifferentCluster(own, other);
  return { from, to, clients: { source, destination }, uid: other.clusterUid, own, other };
}

/** Reads both buckets to find what has to be copied; changes nothing. */
export async function findImportObjects(
  { key, ...request }: ImportRequest & { readonly key: string | undefined },
  createClient?: (bucket: string) => Promise<S3>,
): Promise<BackupImportObjects> {
  const buckets = await openImportBuckets(request, createClient);
  const { from, other } = buckets;
  const { source } = buckets.clients;
  return progressReporter.during(`listing ${from}`, async () => {
    const backups = await listStoredObjects(source, from, "backups/m");
    const keys = backups.map((each) => each.key);
    const { key: chosen, logFrom } = chooseBackupToImport(other, keys, key);
    const log = logFrom === undefined ? [] : await listLogArchive(source, from, logFrom);
    // A generation with a backup no longer needs its source, which a copy in another region may
    // lack.
    const sourceKey = logFrom?.includes("-") === false ? other.source.key : undefined;
    if (sourceKey !== undefined)
      log.push(requireObject(await listStoredObjects(source, from, sourceKey), from, sourceKey));
    const backup = requireObject(backups, from, chosen);
    return { ...buckets, backup, log };
  });
}

function requireObject(listed: readonly StoredObject[], bucket: string, key: string): StoredObject {
  const found = listed.find((each) => each.key === key);
  if (found !== undefined) return found;
  throw new Error(
    `s3://${bucket}/${key} is missing, and that cluster's newest data begins with it. To take an older backup, name one of \`etcd-cluster backup list --from ${bucket}\``,
  );
}

/** Names the backup, and the number of log archive objects after it. */
export function describeImportObjects({ backup: { key }, log }: BackupImportObjects): string {
  return log.length === 0 ? key : `${key}, and ${log.length} objects of the log after it`;
}

/** Copies the objects into this cluster's bucket, and shows the progress. */
export async function copyImportObjects(found: BackupImportObjects): Promise<void> {
  const { from, to, clients, uid, backup, log } = found;
  await copyToImportPrefix(clients, from, { bucket: to, uid, objects: [backup, ...log] });
}

/** Lists the log archive from a position to the end of its generation, and the leader reports. */
async function listLogArchive(client: S3, bucket: string, from: string): Promise<StoredObject[]> {
  const [generation = ""] = from.split("-");
  const lists = allMemberNames.flatMap((member) => [
    ...[bucketKeys.journal(member), bucketKeys.recentArchive(member)].map(async (folder) =>
      listStoredObjects(client, bucket, `${folder}${generation}-`, folder + from),
    ),
    listStoredObjects(client, bucket, `${bucketKeys.leaderReports(member)}${generation}-`),
  ]);
  return (await Promise.all(lists)).flat();
}
