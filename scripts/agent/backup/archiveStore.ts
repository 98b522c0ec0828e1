/** Lists the log archive's keys in the bucket. A compromised member may write anything under its own prefix. */

import { createHash } from "node:crypto";

import { memberNames, storage, thinnedTag } from "../../../components/contract/storage.ts";
import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { WrongContent } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { say } from "../adapters/os/log.ts";
import { inventions, lastTerms, unbrokenLog, writtenByLeaders } from "../cluster/logArchive.ts";
import { archivePosition, parseArchiveKey, type ArchiveObject } from "../cluster/archiveKey.ts";
import {
  leadersByMost,
  leadersPrefix,
  parseLeaderKey,
  type LeaderWord,
  type Leaders,
} from "../cluster/leaders.ts";
import { compareRanks, type Rank } from "../cluster/logPosition.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { BackupFact, Birth } from "../decisions/facts.ts";

type Keys = Pick<Bucket, "keys" | "list">;

/** Milliseconds for which a refused listing is repeated: the agent's rounds wait for it. */
const listMs = 5000;

/** SHA-256 of an empty object. */
export const emptyHash = createHash("sha256").digest("hex");

/** The two copies of the log: one-second objects, and lasting ones. */
export type Copy = "recent" | "lasting";

/** Objects of the log. */
export interface ArchiveListing {
  readonly objects: readonly ArchiveObject[];
  /** Whether a member has too many keys to list. Its first ones are here, which continue from the position. */
  readonly isTruncated: boolean;
  /** Whether the generation may have later objects than these, truncated or not needed. */
  readonly hasMore: boolean;
}

/** Which part of the log to list. */
interface ArchiveRange {
  readonly members: readonly string[];
  readonly copy: Copy;
  /** Whether an object lies beyond what is needed. */
  readonly isPast?: (object: ArchiveObject) => boolean;
}

/** Lists one copy of the log after a position, within its generation. Other keys are ignored. */
export async function listArchive(
  bucket: Keys,
  after: Rank,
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
        ? `${storage.recentArchive(member)}g`
        : storage.lastingArchive(member);
      const range = { after: archivePosition(member, after, isRecent), isPast: endsListing };
      return retryWhileThrottled(() => bucket.list(prefix, range), listMs);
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
 * Lists both copies of the log after a position, from all members. After two days without a backup there are too many one-second objects
 * to list. The lasting copy reaches further then, and a second listing finds the seconds that follow it.
 */
export async function archiveAfter(bucket: Keys, after: Rank): Promise<ArchiveObject[]> {
  const members = memberNames;
  const [recent, lasting] = await Promise.all([
    listArchive(bucket, after, { members, copy: "recent" }),
    listArchive(bucket, after, { members, copy: "lasting" }),
  ]);
  const objects = [...recent.objects, ...lasting.objects];
  if (!recent.isTruncated && !lasting.isTruncated) return objects;
  const { end } = unbrokenLog(after, objects);
  const rest = await listArchive(bucket, end, { members, copy: "recent" });
  if (rest.isTruncated) {
    say(`the log after entry ${end.index} has too many objects to list: its end may be missing`);
  }
  const known = new Set(objects.map(({ key }) => key));
  return [...objects, ...rest.objects.filter(({ key }) => !known.has(key))];
}

/** The leaders of a generation, as the roster's members have reported them in the bucket. */
export async function leadersOf(
  bucket: Keys,
  generation: number,
  roster: readonly string[],
): Promise<Leaders> {
  const words = await Promise.all(
    roster.map(async (member): Promise<LeaderWord[]> => {
      try {
        const keys = await retryWhileThrottled(
          () => bucket.keys(leadersPrefix(member, generation)),
          listMs,
        );
        return keys.flatMap((key) => parseLeaderKey(key) ?? []);
      } catch (error) {
        if (error instanceof WrongContent) return [];
        throw error;
      }
    }),
  );
  return leadersByMost(words.flat(), roster);
}

/**
 * The newest backup taken by the leader of its term, and the log that leaders wrote after it. Without such a backup, the log starts after
 * `otherwise`. `backups` is sorted newest first.
 */
export async function leadersCopy<B extends Pick<BackupFact, "key" | "rank">>(
  bucket: Keys,
  leaders: Leaders,
  backups: readonly B[],
  otherwise: Rank,
): Promise<{ readonly byLeader: B | undefined; readonly journal: ArchiveObject[] }> {
  const last = lastTerms(leaders);
  const taken = backups.filter(({ key, rank }) => {
    const leader = leaders.get(rank.term);
    return leader !== undefined && key.startsWith(storage.backups(leader));
  });
  const logAfter = async (backup: B | undefined): Promise<ArchiveObject[]> =>
    writtenByLeaders(await archiveAfter(bucket, backup?.rank ?? otherwise), leaders);
  const log = await logAfter(taken[0]);
  const isInvented = inventions(log);
  const byLeader = taken.find(
    ({ rank }) => !isInvented({ rank, ledIn: last.get(leaders.get(rank.term) ?? "") }),
  );
  return { byLeader, journal: byLeader === taken[0] ? log : await logAfter(byLeader) };
}

/**
 * Attaches the log to the newest readable backup, and to the newest one that a leader took. A backup with its log ranks above every disk, so another
 * member's backup must not displace the leader's. If a generation has no backup yet, the log is attached to its source, which is added to the list.
 * `backups` is sorted newest first.
 */
export async function withArchivedLog(
  bucket: Keys,
  backups: readonly BackupFact[],
  unreadable: ReadonlySet<string>,
  { generation, roster, initial, source, token }: Birth & Pick<ClusterRecord, "generation">,
): Promise<BackupFact[]> {
  const readable = backups.filter(({ sha256 }) => !unreadable.has(sha256));
  const names = roster.map(({ name }) => name);
  const leaders = await leadersOf(bucket, generation, names);
  const own = readable.filter(({ rank }) => rank.generation === generation);
  const [newest = birthOf(generation, { initial, roster, source, token })] = own;
  const { byLeader, journal } = await leadersCopy(bucket, leaders, own, newest.rank);
  const withLog = (backup: BackupFact): BackupFact => ({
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

/** Maximum number of objects marked per run, and in parallel. */
const mostMarks = 20_000;
const marksAtOnce = 8;

/**
 * Marks this member's lasting log for expiry up to a backup that was restored and is good: only what a proven backup covers may expire. Progress is
 * kept in the bucket, as the name of an empty object, because each mark costs as much as an upload. Returns whether all of it is marked.
 */
export async function markArchive(
  bucket: Keys & Pick<Bucket, "create" | "tag">,
  member: string,
  proven: Rank,
): Promise<boolean> {
  const marked = `${storage.journal(member)}marked/`;
  const last = (await bucket.list(marked)).objects.at(-1)?.key;
  const after = last === undefined ? "" : storage.journal(member) + last.slice(marked.length);
  const order = (key: string): number | undefined => {
    const object = parseArchiveKey(key);
    return object && compareRanks(object.rank, proven);
  };
  const isPast = (key: string): boolean => (order(key) ?? 0) > 0;
  const covered = (await bucket.list(storage.lastingArchive(member), { after, isPast })).objects
    .map(({ key }) => key)
    .filter((key) => (order(key) ?? 1) <= 0)
    .slice(0, mostMarks);
  for (let at = 0; at < covered.length; at += marksAtOnce) {
    const some = covered.slice(at, at + marksAtOnce);
    await Promise.all(some.map((key) => bucket.tag(key, thinnedTag)));
  }
  const end = covered.at(-1);
  if (end !== undefined) {
    const key = marked + end.slice(storage.journal(member).length);
    await bucket.create(key, Buffer.alloc(0), emptyHash);
  }
  return covered.length < mostMarks;
}

/** What the first members of a generation began with: its source, and entries that add them. */
function birthOf(generation: number, birth: Birth): BackupFact {
  const { source, initial } = birth;
  return source.kind === "new"
    ? { key: "", sha256: "", rank: { generation, term: 0, index: 0 }, birth }
    : {
        key: source.key,
        sha256: source.sha256,
        birth,
        rank: { generation, term: 1, index: initial.length },
      };
}
