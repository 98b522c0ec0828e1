/** Copies what a restore point of another cluster needs, and has a member find the point in it. */

import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { paginateListObjectsV2 } from "@aws-sdk/client-s3";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import type { RestorePointRequest } from "../../../components/contract/api/pointRequest.ts";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  splitArchiveKey,
  type ArchiveKeyFields,
} from "../../../components/contract/stored/archiveKey.ts";
import { zeroPad } from "../../../components/contract/stored/backupKey.ts";
import {
  buildImportListingKey,
  type ImportListing,
} from "../../../components/contract/stored/importListing.ts";
import { listStoredObjects, type StoredObject } from "../aws/backups.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatIsoTime } from "../terminal/time.ts";
import { copyToImportPrefix, putExpiringObject, readBucketKmsKey } from "./importCopy.ts";
import type { ImportBuckets } from "./otherCluster.ts";
import {
  buildPastPointTest,
  countLogToCopy,
  selectLogAfterBackup,
  splitBackupsAtPoint,
  type BackupsAroundPoint,
  type StoredBackup,
  type StoredLogObject,
} from "./pointRange.ts";
import { describeRestoreBoundary } from "./restorePoint.ts";

/** If so many backups in a row are damaged, an operator must investigate. */
const maxBackupTries = 5;

type SearchAnswer = AgentResponse<"imported-moment">;

/** One attempt at a restore point: a backup before it, and the log from there. */
export interface PointImport extends ImportBuckets, BackupsAroundPoint {
  readonly request: RestorePointRequest;
  /** The backup to begin with. Those before it in `earlier` were found damaged. */
  readonly backup: StoredBackup;
  readonly log: readonly StoredLogObject[];
  /** How many objects of `log` are copied. */
  readonly logCount: number;
  /** Objects of which the search reads only the keys. */
  readonly evidence: readonly StoredObject[];
}

export interface FoundImportedPoint {
  readonly point: NonNullable<SearchAnswer["point"]>;
  /** The hash of the listing in which the point was found. */
  readonly listing: string;
  readonly attempt: PointImport;
}

/** Lists what has to be copied; changes nothing. Throws if no backup is older than the point. */
export async function planPointImport(
  buckets: ImportBuckets,
  request: RestorePointRequest,
): Promise<PointImport> {
  const { from, clients, other } = buckets;
  const objects = await progressReporter.during(`listing ${from}`, async () =>
    listStoredObjects(clients.source, from, "backups/m"),
  );
  const backups = splitBackupsAtPoint(objects, other.generation, request);
  const [backup] = backups.earlier;
  if (backup !== undefined) return listLogForPoint({ ...buckets, ...backups, request, backup });
  const oldest = backups.later.at(-1);
  throw new CommandRefusedError(
    oldest === undefined
      ? `there is no backup in ${from}`
      : `${from} has no backup from before that point. Its oldest was taken at ${formatIsoTime(oldest.takenAt)}, at revision ${oldest.revision}: choose a later point`,
  );
}

async function listLogForPoint(
  start: Omit<PointImport, "log" | "logCount" | "evidence">,
): Promise<PointImport> {
  const { from, clients, backup, later, request } = start;
  const formatGeneration = (generation: number): string => `g${zeroPad(generation, 6)}-`;
  const own = formatGeneration(backup.rank.generation);
  // The next generation's first objects tell whether it had begun at a time.
  const next = formatGeneration(backup.rank.generation + 1);
  const reports = allMemberNames.map(bucketKeys.leaderReports);
  const [objects, ...evidence] = await progressReporter.during(`listing ${from}`, async () =>
    Promise.all([
      listLogUntil(start, own, backup.position, buildPastPointTest(backup, later, request)),
      listLogUntil(start, next, next, () => true),
      ...reports.map(async (prefix) => listStoredObjects(clients.source, from, prefix)),
    ]),
  );
  const log = selectLogAfterBackup(backup, objects);
  const logCount = countLogToCopy(backup, later, log, request);
  return { ...start, log, logCount, evidence: evidence.flat() };
}

/** Lists each folder of a generation's log from a position to its first object that `isPast`. */
async function listLogUntil(
  { from, clients }: ImportBuckets,
  generation: string,
  position: string,
  isPast: (object: ArchiveKeyFields) => boolean,
): Promise<StoredLogObject[]> {
  const listFolder = async (folder: string): Promise<StoredLogObject[]> => {
    const objects: StoredLogObject[] = [];
    const range = { Bucket: from, Prefix: folder + generation, StartAfter: folder + position };
    for await (const page of paginateListObjectsV2({ client: clients.source }, range)) {
      for (const { Key: key = "", Size: bytes = 0, LastModified } of page.Contents ?? []) {
        const fields = splitArchiveKey(key);
        if (fields === undefined) continue;
        objects.push({ ...fields, key, bytes, modifiedAt: LastModified?.getTime() ?? 0 });
        if (isPast(fields)) return objects;
      }
    }
    return objects;
  };
  const folders = allMemberNames.flatMap((member) => [
    bucketKeys.journal(member),
    bucketKeys.recentArchive(member),
  ]);
  return (await Promise.all(folders.map(listFolder))).flat();
}

/**
 * Copies, and searches. Copies more and searches again for as long as the member needs that.
 *
 * @param search has a member search the listing with this hash
 */
export async function copyAndFindPoint(
  first: PointImport,
  search: (listing: string) => Promise<SearchAnswer>,
): Promise<FoundImportedPoint> {
  for (let attempt = first; ;) {
    const listing = await copyPointObjects(attempt);
    const { point, needs } = await search(listing);
    if (point !== undefined) return { point, listing, attempt };
    attempt = needs === "olderBackup" ? await planOlderBackup(attempt) : planLongerLog(attempt);
  }
}

async function planOlderBackup(attempt: PointImport): Promise<PointImport> {
  const { from, earlier } = attempt;
  const tried = earlier.indexOf(attempt.backup) + 1;
  const backup = tried < maxBackupTries ? earlier[tried] : undefined;
  if (backup === undefined) {
    throw new CommandRefusedError(
      `${from} has no usable backup from before that point (${tried} tried): choose another point, or with --copy one of \`etcd-cluster backup list --from ${from}\``,
    );
  }
  printProgress(`trying the backup before it, ${backup.key}`);
  return listLogForPoint({ ...attempt, backup });
}

function planLongerLog(attempt: PointImport): PointImport {
  const { log, logCount } = attempt;
  if (logCount >= log.length) throw new Error("the member asks for more log than was listed");
  printProgress("the search needs more of the log");
  return { ...attempt, logCount: Math.min(2 * logCount + 1, log.length) };
}

/** Copies an attempt's objects, and stores its listing. Returns the listing's hash. */
async function copyPointObjects(attempt: PointImport): Promise<string> {
  const { from, to, uid, clients, earlier, later, backup, log, logCount, evidence } = attempt;
  // A damaged backup stays listed: its key still proves how far the log has to reach.
  const objects = [...earlier.slice(0, earlier.indexOf(backup) + 1), ...log.slice(0, logCount)];
  await copyToImportPrefix(clients, from, { bucket: to, uid, objects });
  const listing: ImportListing = [...objects, ...log.slice(logCount), ...later, ...evidence].map(
    ({ key, bytes, modifiedAt }, place) => ({
      key,
      bytes,
      storedAt: modifiedAt,
      isCopied: place < objects.length,
    }),
  );
  const body = Buffer.from(JSON.stringify(listing));
  const sha256 = createHash("sha256").update(body).digest("hex");
  const key = bucketKeys.imported(uid) + buildImportListingKey(sha256);
  await progressReporter.during("storing the list of objects", async () => {
    const keyArn = await readBucketKmsKey(clients.destination, to);
    await putExpiringObject(
      clients.destination,
      { bucket: to, keyArn, key },
      Readable.from([body]),
    );
  });
  return sha256;
}

const formatRequestedPoint = (request: RestorePointRequest): string =>
  "at" in request ? `at ${formatIsoTime(request.at)}` : `before revision ${request.beforeRevision}`;

const describeTakenData = ({ uid, from, request }: PointImport): string =>
  `takes the data of cluster ${uid} from ${from}, as it was ${formatRequestedPoint(request)}`;

/** The plan of a dry run, which copies nothing, and so cannot search. */
export function describePointImport(attempt: PointImport): string {
  return [
    describeTakenData(attempt),
    `read from ${attempt.backup.key}, and ${attempt.logCount} objects of the log after it`,
    "not known: whether the log reaches that point. A dry run copies nothing; on a terminal, the command finds the point before it asks",
  ].join("\n");
}

/** The other cluster's later writes are no loss: it keeps them, and this cluster never had them. */
export function describeImportedPoint({ point, attempt }: FoundImportedPoint): string {
  const { request, backup, log } = attempt;
  const { revision, generation, upTo, boundary, lost } = point;
  const at = "at" in request ? String(request.at) : undefined;
  const isAtEnd = at !== undefined && lost.entries === 0;
  // The member ignores objects whose uploader no majority has reported as leader.
  const endsAt = log.find(({ rank }) => rank.index === upTo)?.committedAt ?? backup.takenAt;
  return [
    `${describeTakenData(attempt)}: its revision ${revision} of generation ${generation}`,
    ...describeRestoreBoundary(boundary, at, false),
    ...(isAtEnd
      ? [
          `WARNING: what that bucket has of generation ${generation} ends at ${formatIsoTime(endsAt)}. If that cluster had writes between then and --at, they are missing`,
        ]
      : []),
  ].join("\n");
}
