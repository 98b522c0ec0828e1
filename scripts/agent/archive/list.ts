/**
 * Lists the log archive's keys in the bucket. A compromised member may write anything under its own
 * prefix.
 */

import { createHash } from "node:crypto";
import pMap from "p-map";

import {
  allMemberNames,
  bucketKeys,
  thinnedBackupTag,
} from "../../../components/contract/names/storage.ts";
import { parseRaisedIndex } from "../../../components/contract/stored/raisedLog.ts";
import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { logLine } from "../adapters/os/log.ts";
import {
  buildForgeryDetector,
  mapLeadersToLastTerm,
  findGaplessLog,
  selectLeaderUploads,
} from "../cluster/logArchive.ts";
import {
  buildArchiveStartKey,
  parseArchiveKey,
  type LogArchiveObject,
} from "../cluster/archiveKey.ts";
import {
  findMajorityLeaders,
  buildLeaderReportPrefix,
  parseLeaderReportKey,
  type LeaderReport,
  type LeadersByTerm,
} from "../cluster/leaderReports.ts";
import { compareLogPositions, type LogPosition } from "../cluster/logPosition.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { BackupCandidate, GenerationSeed } from "../decisions/facts.ts";

type BucketLister = Pick<Bucket, "keys" | "list">;

/** A throttled listing is retried only this long, because the agent's main loop waits for it. */
const listRetrySeconds = 5;

export const emptyObjectSha256 = createHash("sha256").digest("hex");

/** The log archive's two copies: one-second objects ("recent"), and long-term packs ("lasting"). */
export type LogArchiveTier = "recent" | "lasting";

export interface ArchiveListing {
  readonly objects: readonly LogArchiveObject[];
  /**
   * Whether a member has too many keys to list. The listing then holds only that member's earliest
   * objects.
   */
  readonly isTruncated: boolean;
  /** Whether the generation may have later objects than these, truncated or not needed. */
  readonly hasMore: boolean;
}

interface ArchiveRange {
  readonly members: readonly string[];
  readonly copy: LogArchiveTier;
  /** Whether an object lies beyond the needed range, so that the listing can stop. */
  readonly isPast?: (object: LogArchiveObject) => boolean;
}

/** Lists one copy of the log after a position, within its generation. Other keys are ignored. */
export async function listArchive(
  bucket: BucketLister,
  after: LogPosition,
  { members, copy, isPast }: ArchiveRange,
): Promise<ArchiveListing> {
  const isRecent = copy === "recent";
  const isLater = (key: string): boolean =>
    (parseArchiveKey(key)?.rank.generation ?? 0) > after.generation;
  const endsListing = (key: string): boolean => {
    const object = parseArchiveKey(key);
    return object !== undefined && (isLater(key) || isPast?.(object) === true);
  };
  const listings = await Promise.all(
    members.map(async (member) => {
      const prefix = isRecent
        ? `${bucketKeys.recentArchive(member)}g`
        : bucketKeys.lastingArchive(member);
      const range = { after: buildArchiveStartKey(member, after, isRecent), isPast: endsListing };
      return retryWhileThrottled(() => bucket.list(prefix, range), listRetrySeconds);
    }),
  );
  const objects = listings
    .flatMap((listing) => listing.objects)
    .flatMap(({ key, bytes }) => {
      const object = parseArchiveKey(key);
      return object?.rank.generation === after.generation ? [{ ...object, bytes }] : [];
    });
  return {
    objects,
    isTruncated: listings.some(({ isTruncated }) => isTruncated),
    hasMore: listings.some(
      ({ hasMore, objects: listed }) => hasMore && !isLater(listed.at(-1)?.key ?? ""),
    ),
  };
}

/**
 * Lists both copies of the log archive after a position, from all members. After two days without a
 * backup there are too many one-second objects to list. The long-term copy reaches further then,
 * and a second listing finds the seconds after it.
 */
export async function listArchiveAfter(
  bucket: BucketLister,
  after: LogPosition,
): Promise<LogArchiveObject[]> {
  const members = allMemberNames;
  const [recent, lasting] = await Promise.all([
    listArchive(bucket, after, { members, copy: "recent" }),
    listArchive(bucket, after, { members, copy: "lasting" }),
  ]);
  const objects = [...recent.objects, ...lasting.objects];
  if (!recent.isTruncated && !lasting.isTruncated) return objects;
  const { end } = findGaplessLog(after, objects);
  const rest = await listArchive(bucket, end, { members, copy: "recent" });
  if (rest.isTruncated) {
    logLine(
      `the log after entry ${end.index} has too many objects to list: its end may be missing`,
    );
  }
  const known = new Set(objects.map(({ key }) => key));
  return [...objects, ...rest.objects.filter(({ key }) => !known.has(key))];
}

/**
 * Reads each term's leader in a generation, as the roster's members have reported it in the bucket.
 */
export async function readReportedLeaders(
  bucket: BucketLister,
  generation: number,
  roster: readonly string[],
): Promise<LeadersByTerm> {
  const reports = await Promise.all(
    roster.map(async (member): Promise<LeaderReport[]> => {
      try {
        const keys = await retryWhileThrottled(
          () => bucket.keys(buildLeaderReportPrefix(member, generation)),
          listRetrySeconds,
        );
        return keys.flatMap((key) => parseLeaderReportKey(key) ?? []);
      } catch (error) {
        if (error instanceof BadObjectError) return [];
        throw error;
      }
    }),
  );
  return findMajorityLeaders(reports.flat(), roster);
}

/** Keeps the backups that were taken by the leader of their last entry's term. */
export function selectLeaderBackups<B extends Pick<BackupCandidate, "key" | "rank">>(
  backups: readonly B[],
  leaders: LeadersByTerm,
): B[] {
  return backups.filter(({ key, rank }) => {
    const leader = leaders.get(rank.term);
    return leader !== undefined && key.startsWith(bucketKeys.backups(leader));
  });
}

/**
 * The newest backup taken by the leader of its term, and the log that leaders wrote after it.
 * Without such a backup, the log starts after `otherwise`. `backups` is sorted newest first.
 */
export async function findLeaderBackupAndLog<B extends Pick<BackupCandidate, "key" | "rank">>(
  bucket: BucketLister,
  leaders: LeadersByTerm,
  backups: readonly B[],
  otherwise: LogPosition,
): Promise<{ readonly byLeader: B | undefined; readonly journal: LogArchiveObject[] }> {
  const last = mapLeadersToLastTerm(leaders);
  const taken = selectLeaderBackups(backups, leaders);
  const logAfter = async (backup: B | undefined): Promise<LogArchiveObject[]> =>
    selectLeaderUploads(await listArchiveAfter(bucket, backup?.rank ?? otherwise), leaders);
  const log = await logAfter(taken[0]);
  const isForged = buildForgeryDetector(log);
  const byLeader = taken.find(
    ({ rank }) => !isForged({ rank, ledIn: last.get(leaders.get(rank.term) ?? "") }),
  );
  return { byLeader, journal: byLeader === taken[0] ? log : await logAfter(byLeader) };
}

/**
 * Attaches the log to the newest readable backup, and to the newest one that a leader took. A
 * backup with its log ranks above every disk, so another member's backup must not displace the
 * leader's. If a generation has no backup yet, the log is attached to its source, which is added to
 * the list. `backups` is sorted newest first.
 */
export async function attachArchivedLog(
  bucket: BucketLister,
  backups: readonly BackupCandidate[],
  unreadable: ReadonlySet<string>,
  {
    generation,
    roster,
    initial,
    source,
    token,
  }: GenerationSeed & Pick<ClusterRecord, "generation">,
): Promise<BackupCandidate[]> {
  const readable = backups.filter(({ sha256 }) => !unreadable.has(sha256));
  const names = roster.map(({ name }) => name);
  const leaders = await readReportedLeaders(bucket, generation, names);
  const own = readable.filter(({ rank }) => rank.generation === generation);
  const [newest = describeGenerationStart(generation, { initial, roster, source, token })] = own;
  const { byLeader, journal } = await findLeaderBackupAndLog(bucket, leaders, own, newest.rank);
  const withLog = (backup: BackupCandidate): BackupCandidate => ({
    ...backup,
    journal,
    byLeader: backup === byLeader,
  });
  return [
    ...(newest.birth === undefined ? [] : [withLog(newest)]),
    ...backups.map((backup) =>
      backup === newest || backup === byLeader ? withLog(backup) : backup,
    ),
  ];
}

/** Limits on objects tagged for expiry per run, and in parallel. */
const maxExpiryTagsPerRun = 20_000;
const expiryTagConcurrency = 8;

/**
 * Tags this member's long-term log objects for expiry up to a backup that passed a restore drill:
 * only what a verified backup covers may expire. Progress is saved as the key of an empty object,
 * because each tag costs as much as an upload. Returns whether all objects are tagged.
 */
export async function tagArchiveForExpiry(
  bucket: BucketLister & Pick<Bucket, "create" | "tag">,
  member: string,
  proven: LogPosition,
): Promise<boolean> {
  const marked = bucketKeys.markedArchive(member);
  const after = await readLastTaggedKey(bucket, member);
  const order = (key: string): number | undefined => {
    const object = parseArchiveKey(key);
    return object && compareLogPositions(object.rank, proven);
  };
  const isPast = (key: string): boolean => (order(key) ?? 0) > 0;
  const covered = (await bucket.list(bucketKeys.lastingArchive(member), { after, isPast })).objects
    .map(({ key }) => key)
    .filter((key) => (order(key) ?? 1) <= 0)
    .slice(0, maxExpiryTagsPerRun);
  await pMap(covered, (key) => bucket.tag(key, thinnedBackupTag), {
    concurrency: expiryTagConcurrency,
  });
  const end = covered.at(-1);
  if (end !== undefined) {
    const key = marked + end.slice(bucketKeys.journal(member).length);
    await bucket.create(key, Buffer.alloc(0), emptyObjectSha256);
  }
  return covered.length < maxExpiryTagsPerRun;
}

/** Empty if none of the member's long-term objects is tagged yet. */
async function readLastTaggedKey(bucket: BucketLister, member: string): Promise<string> {
  const marked = bucketKeys.markedArchive(member);
  const last = (await bucket.list(marked)).objects.at(-1)?.key;
  return last === undefined ? "" : bucketKeys.journal(member) + last.slice(marked.length);
}

/** Tags a backfilled long-term object that the tagging has passed already, or it would never expire. */
export async function tagLateObject(
  bucket: BucketLister & Pick<Bucket, "tag">,
  member: string,
  key: string,
): Promise<void> {
  if (key < (await readLastTaggedKey(bucket, member))) await bucket.tag(key, thinnedBackupTag);
}

/**
 * Describes a generation's starting point as a backup: its source, and the entries that add its
 * first members.
 */
function describeGenerationStart(generation: number, seed: GenerationSeed): BackupCandidate {
  const { source, initial, token } = seed;
  return source.kind === "new"
    ? { key: "", sha256: "", rank: { generation, term: 0, index: 0 }, birth: seed }
    : {
        key: source.key,
        sha256: source.sha256,
        birth: seed,
        rank: { generation, term: 1, index: parseRaisedIndex(token) ?? initial.length },
      };
}
