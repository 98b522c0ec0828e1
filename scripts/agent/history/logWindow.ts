/** Lists the part of the log archive that follows a backup. */

import { allMemberNames } from "../../../components/contract/names/storage.ts";
import { isOperationalError, withRetries } from "../../../components/contract/util/retry.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { readReportedLeaders, listArchive, type ArchiveListing } from "../archive/list.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { LeadersByTerm } from "../cluster/leaderReports.ts";
import {
  findGaplessLog,
  selectLeaderUploads,
  selectUnreportedUploads,
} from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { ClusterRecord } from "../cluster/record.ts";

/** The fields of the cluster record that decide whose log archive is trusted. */
export interface ClusterRoster extends Pick<ClusterRecord, "generation" | "roster"> {
  /** Set for another cluster, whose objects an operator has copied here. */
  readonly isImported?: boolean;
}

/**
 * Lists the one-second objects of the log archive that leaders wrote after a position.
 *
 * @param isPast whether an object lies beyond the needed range; a few such objects may still be
 * listed
 */
export async function listLeaderArchive(
  bucket: Pick<Bucket, "keys" | "list">,
  { roster, isImported }: Omit<ClusterRoster, "generation">,
  after: LogPosition,
  isPast: (object: LogArchiveObject) => boolean = () => false,
): Promise<ArchiveListing> {
  const names = roster.map(({ name }) => name);
  const leaders = await readReportedLeaders(bucket, after.generation, names);
  if (isImported === true) return listImportedArchive(bucket, leaders, after, isPast);
  const members = [...new Set(leaders.values())];
  const listing = await listArchive(bucket, after, { members, copy: "recent", isPast });
  return { ...listing, objects: selectLeaderUploads(listing.objects, leaders) };
}

/**
 * Another cluster's bucket may be a replica, which lacks the first reports of leaders. Or that
 * cluster may be long gone, so that only the one-minute objects are left.
 */
async function listImportedArchive(
  bucket: Pick<Bucket, "keys" | "list">,
  leaders: LeadersByTerm,
  after: LogPosition,
  isPast: (object: LogArchiveObject) => boolean,
): Promise<ArchiveListing> {
  const range = { members: allMemberNames, isPast };
  const recent = await listArchive(bucket, after, { ...range, copy: "recent" });
  const lasting = await listArchive(bucket, after, { ...range, copy: "lasting" });
  const all = [...recent.objects, ...lasting.objects];
  const unreported = selectUnreportedUploads(all, leaders);
  const trusted = selectLeaderUploads(all, leaders);
  const keys = new Set(trusted.map(({ key }) => key));
  return {
    objects: [...trusted, ...unreported.filter(({ key }) => !keys.has(key))],
    isTruncated: recent.isTruncated || lasting.isTruncated,
    hasMore: recent.hasMore || lasting.hasMore,
  };
}

/** Lists the objects that leaders wrote after a position, at least up to entry `upTo`. */
export async function listLeaderObjects(
  bucket: Pick<Bucket, "keys" | "list">,
  cluster: Omit<ClusterRoster, "generation">,
  after: LogPosition,
  upTo = Infinity,
): Promise<readonly LogArchiveObject[]> {
  return (await listLeaderArchive(bucket, cluster, after, ({ first }) => first > upTo)).objects;
}

/** A backup, and the part of the log after it that is to be read. */
export interface LogWindow {
  readonly backup: BackupInfo & { readonly journal: readonly LogArchiveObject[] };
  /** The last entry to read, if the log reaches that far. */
  readonly upTo: number;
  /** Whether objects after `backup.journal` were left unlisted. */
  readonly hasMore: boolean;
  /** All backups. The later ones say which revisions the cluster had, and by when. */
  readonly backups?: readonly BackupInfo[];
}

/**
 * The later backups whose last entry is in a window's log. Any other may be another cluster's: an
 * import is stored as a backup of generation 1.
 */
export function listBackupsInLog({
  backup: { rank, journal },
  backups = [],
}: Pick<LogWindow, "backup" | "backups">): BackupInfo[] {
  const { objects, end } = findGaplessLog(rank, journal);
  return backups.filter(
    ({ rank: { generation, term, index } }) =>
      generation === rank.generation &&
      index > rank.index &&
      index <= end.index &&
      objects.find((object) => object.rank.index >= index)?.rank.term === term,
  );
}

export async function listLogWindow(
  bucket: Bucket,
  cluster: ClusterRoster,
  backup: BackupInfo,
  upTo: number,
): Promise<LogWindow> {
  const isPast = ({ first }: LogArchiveObject): boolean => first > upTo;
  const { objects, hasMore } = await listLeaderArchive(bucket, cluster, backup.rank, isPast);
  return { backup: { ...backup, journal: objects }, upTo, hasMore };
}

/** Lists the log up to a database's last entry, as soon as the log archive has all of it. */
export async function waitForLogWindow(
  bucket: Bucket,
  cluster: ClusterRoster,
  backup: BackupInfo,
  last: number,
  timeoutSeconds: number,
): Promise<LogWindow> {
  return withRetries({ timeoutSeconds, isTransient: isOperationalError }, async () => {
    const listed = await listLogWindow(bucket, cluster, backup, last);
    if (findGaplessLog(backup.rank, listed.backup.journal).end.index >= last) return listed;
    throw new Error(`the log archive does not reach its entry ${last}`);
  });
}
