/** Finds the entries between the log archive's end and a backup that was taken after it. */

import type { Bucket } from "../adapters/aws/s3.ts";
import {
  LeaderWalReader,
  targetChunkBytes,
  type LogChunk,
} from "../adapters/datadir/wal/entries.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { LeadersByTerm } from "../cluster/leaderReports.ts";
import { selectLeaderUploads } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { listArchive, type LogArchiveTier } from "./list.ts";

/** Each costs a listing, which an idle cluster repeats whenever the upload starts. */
const maxSearchedBackups = 4;

export interface SkippedEntries {
  /** The recent copy's last entry. */
  readonly end: LogPosition;
  /** The first entry that each copy lacks. */
  readonly first: Record<LogArchiveTier, number>;
  /** The backup's last entry. */
  readonly last: number;
  /** When the recent copy last had all committed entries; 0 if its keys do not say. */
  readonly completeAt: number;
}

/**
 * Undefined if the recent copy reaches the backup at `start`, or if its end is not found.
 *
 * @param backups their positions, newest first
 */
export async function findSkippedEntries(
  bucket: Bucket,
  leaders: LeadersByTerm,
  backups: readonly LogPosition[],
  start: LogPosition,
): Promise<SkippedEntries | undefined> {
  const members = [...new Set(leaders.values())];
  const isPast = ({ first }: LogArchiveObject): boolean => first > start.index;
  const listCopy = async (copy: LogArchiveTier, after: LogPosition) => {
    const { objects } = await listArchive(bucket, after, { members, copy, isPast });
    return selectLeaderUploads(objects, leaders)
      .filter((object) => !isPast(object))
      .sort((a, b) => a.rank.index - b.rank.index);
  };
  const origins = [...backups, { ...start, term: 0, index: 0 }].filter(
    ({ index }, place) => index < start.index && index !== backups[place - 1]?.index,
  );
  for (const origin of origins.slice(0, maxSearchedBackups)) {
    const recent = await listCopy("recent", origin);
    const [oldest, end] = [recent[0], recent.at(-1)?.rank];
    if (oldest === undefined || end === undefined) continue;
    if (end.index >= start.index) return undefined;
    const packed = (await listCopy("lasting", origin)).at(-1)?.rank.index ?? oldest.first - 1;
    const whole = recent.findLast(({ bytes = 0 }) => bytes < targetChunkBytes);
    const first = { recent: end.index + 1, lasting: packed + 1 };
    return { end, first, last: start.index, completeAt: whole?.committedAt ?? 0 };
  }
  return undefined;
}

/** Reads what each copy lacks from the leader's WAL, if that continues the copy without a gap. */
export async function* readSkippedEntries(
  logFolder: string,
  term: bigint,
  { end, first, last, completeAt }: SkippedEntries,
): AsyncGenerator<{ readonly copy: LogArchiveTier; readonly piece: LogChunk }> {
  for (const copy of ["recent", "lasting"] as const) {
    const log = await LeaderWalReader.open(logFolder, term, BigInt(first[copy]));
    try {
      while (log?.has(end) === true) {
        const { next } = log;
        const piece = await log.piece(BigInt(last), undefined, copy === "recent" ? completeAt : 0);
        if (piece?.first !== next) break;
        yield { copy, piece };
      }
    } finally {
      await log?.close();
    }
  }
}
