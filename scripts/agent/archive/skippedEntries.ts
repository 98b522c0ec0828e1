/**
 * Finds the entries that the log archive lacks before the newest backup, because an upload went on
 * from a backup. The keys in the bucket say which, so any leader can continue another's backfill.
 */

import { targetChunkBytes } from "../../../components/contract/stored/archiveKey.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { LeaderWalReader, type LogChunk } from "../adapters/datadir/wal/entries.ts";
import { WalTailReader } from "../adapters/datadir/wal/follow.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import {
  findSearchOrigin,
  listMissingRanges,
  selectLeaderUploads,
  type MissingRange,
} from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { ArchiveEndPositions } from "./archiveEnds.ts";
import { listArchive, type LogArchiveTier } from "./list.ts";

export interface SkippedEntries extends MissingRange {
  readonly copy: LogArchiveTier;
  /** An archived entry before them. A WAL without it does not continue the archive. */
  readonly anchor: LogPosition;
  /** When the copy last had all committed entries; 0 if its keys do not say. */
  readonly completeAt: number;
}

/**
 * Lists the skipped entries that the WAL still has, in the order of their upload. Only the long-term
 * copy is searched as a whole, because it has few objects. It is filled last, so it shows the ranges
 * for as long as either copy lacks them.
 */
export async function findSkippedEntries(
  bucket: Bucket,
  logFolder: string,
  { leaders, backups, start }: Pick<ArchiveEndPositions, "leaders" | "backups" | "start">,
): Promise<SkippedEntries[]> {
  const members = [...new Set(leaders.values())];
  const listCopy = async (copy: LogArchiveTier, after: LogPosition, last: number) => {
    const isPast = ({ first }: LogArchiveObject): boolean => first > last;
    const { objects } = await listArchive(bucket, after, { members, copy, isPast });
    return selectLeaderUploads(objects, leaders)
      .filter((object) => !isPast(object))
      .sort((a, b) => a.first - b.first);
  };
  const origin = findSearchOrigin(backups, start.generation, Date.now());
  const packs = await listCopy("lasting", origin, start.index);
  // What precedes the oldest object has expired, or is from before the archive was turned on.
  if (packs[0] === undefined) return [];
  const deleted = await readLastDeletedIndex(logFolder);
  const skipped: SkippedEntries[] = [];
  for (const range of listMissingRanges(findPositionBefore(packs[0]), packs, start.index)) {
    if (range.last <= deleted) continue;
    const { after: anchor } = range;
    // A chunk's two puts run at once, so the recent copy may lack the last pack's entries too.
    const lastPack = packs.find(({ rank }) => rank.index === anchor.index) ?? packs[0];
    const from = findPositionBefore(lastPack);
    const recent = await listCopy("recent", from, range.last);
    for (const { after, last } of listMissingRanges(from, recent, range.last)) {
      const whole = recent.findLast(
        ({ rank, bytes = 0 }) => rank.index <= after.index && bytes < targetChunkBytes,
      );
      const completeAt = whole?.committedAt ?? 0;
      const later = after.index > anchor.index ? after : anchor;
      skipped.push({ copy: "recent", after, last, anchor: later, completeAt });
    }
    skipped.push({ ...range, copy: "lasting", anchor, completeAt: 0 });
  }
  return skipped.filter(({ after }) => after.index >= deleted);
}

/** Where a listing starts to include an object. The term is the object's, not that entry's. */
const findPositionBefore = ({ rank, first }: LogArchiveObject): LogPosition => ({
  ...rank,
  index: first - 1,
});

async function readLastDeletedIndex(logFolder: string): Promise<number> {
  const log = await WalTailReader.at(logFolder, 0n);
  await log.close();
  return Number(log.before);
}

/** Reads skipped entries from the leader's WAL, if that continues the copy without a gap. */
export async function* readSkippedEntries(
  logFolder: string,
  term: bigint,
  { after, last, anchor, completeAt }: SkippedEntries,
): AsyncGenerator<LogChunk> {
  const log = await LeaderWalReader.open(logFolder, term, BigInt(after.index + 1));
  try {
    while (log?.has(anchor) === true) {
      const { next } = log;
      const piece = await log.piece(BigInt(last), undefined, completeAt);
      if (piece?.first !== next) break;
      yield piece;
    }
  } finally {
    await log?.close();
  }
}
