/**
 * When the entries of the log were committed. The log has no times of its own: an upload knows only
 * that its entries came after the upload before it.
 */

import { targetChunkBytes } from "../../../components/contract/stored/archiveKey.ts";
import { getBackupCommitTime } from "../../../components/contract/stored/backupKey.ts";
import { findGaplessLog, listCommitTimes, type CommitTime } from "../cluster/logArchive.ts";
import { listBackupsInLog, type LogWindow } from "./logWindow.ts";

/** A shorter range of time is given as its end. That covers an upload every second. */
export const maxUnstatedRangeMs = 2000;

/**
 * The earliest times by which a window's entries were known to be committed, in log order. A backup
 * that was taken before an entry's upload proves an earlier time.
 */
export function listEntryTimes(window: Pick<LogWindow, "backup" | "backups">): CommitTime[] {
  const uploads = listCommitTimes(window.backup.rank, window.backup.journal);
  const proofs = listBackupsInLog(window).map((each) => ({
    index: each.rank.index,
    at: getBackupCommitTime(each),
  }));
  let earliest = Infinity;
  return [...uploads, ...proofs]
    .sort((a, b) => b.index - a.index || a.at - b.at)
    .map(({ index, at }) => ({ index, at: (earliest = Math.min(earliest, at)) }))
    .reverse();
}

/**
 * The last entry of the upload that follows an entry. A late upload may take several objects, each
 * of which ends because it is full or because the term changes.
 */
export function findEndOfNextUpload({ rank, journal }: LogWindow["backup"], index: number): number {
  const later = findGaplessLog(rank, journal).objects.filter((each) => each.rank.index > index);
  const last = later.find(
    ({ bytes = 0, rank: { term } }, place) =>
      bytes < targetChunkBytes && later[place + 1]?.rank.term === term,
  );
  return (last ?? later.at(-1))?.rank.index ?? index;
}
