/** What is asked of a part of the log archive, and what reading it gives. */

import type { KeyTest } from "../../../components/contract/api/keySelection.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import type { RawRaftEntry } from "../adapters/datadir/wal/entries.ts";
import { parseEntryRequest, type RaftEntryRequest } from "../adapters/datadir/wal/request.ts";
import type { AttributedRevision, LoggedRequest } from "../cluster/keyHistory.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { listEntryTimes, maxUnstatedRangeMs } from "./commitTimes.ts";
import type { LogWindow } from "./logWindow.ts";
import type { HistoryMismatch } from "./replayCheck.ts";

/** The state after a log entry, or at a revision. */
export type HistoryPoint = { readonly index: number } | { readonly revision: number };

/** The revisions that the log archive adds to a backup. */
export interface RevisionHistory {
  readonly backup: LogWindow["backup"];
  /** The revisions that passed the filter, in log order. */
  readonly revisions: readonly AttributedRevision[];
  /** The revision after the last entry that was read. */
  readonly lastRevision: number;
  /** Position of the last log entry that was read. */
  readonly end: LogPosition;
  /** Whether the bucket is known to have later entries, or objects that were not listed. */
  readonly isPartial: boolean;
  /** The state at the filter's point, if the log reaches it. Without `selects` it has no keys. */
  readonly state?: Pick<AgentResponse<"keys">, "revision" | "keys"> | undefined;
  /** Set if the revisions are not those that the cluster had. */
  readonly mismatch?: HistoryMismatch | undefined;
}

/** Selects which revisions and values are kept in memory while the history is read. */
export interface HistoryFilter {
  /** Whether to keep the values of a key. */
  readonly values?: (key: string) => boolean;
  /** Filters the revisions kept so far together with the next batch's. By default all are kept. */
  readonly revisions?: (all: readonly AttributedRevision[]) => readonly AttributedRevision[];
  /** Called when the revisions that were passed so far are void, and the reading starts again. */
  readonly restart?: () => void;
  readonly portionEntries?: number;
  /** The point whose state is read on the way. The filter has to keep its last revision. */
  readonly point?: HistoryPoint;
  /** Selects the keys of the state at the point. */
  readonly selects?: KeyTest | undefined;
}

export function isAtOrBeforePoint(
  { revision, last }: AttributedRevision,
  point: HistoryPoint,
): boolean {
  return "index" in point ? last.index <= point.index : revision <= point.revision;
}

/** The revision at a point; undefined if the history that was read so far ends before it. */
export function findRevisionAtPoint(
  {
    backup,
    revisions,
    lastRevision,
  }: Pick<RevisionHistory, "backup" | "revisions" | "lastRevision">,
  lastIndex: number,
  point: HistoryPoint | undefined,
): number | undefined {
  if (point === undefined) return undefined;
  if ("revision" in point) return point.revision <= lastRevision ? point.revision : undefined;
  if (point.index > lastIndex) return undefined;
  const next = revisions.find((each) => !isAtOrBeforePoint(each, point));
  if (next !== undefined && next.first.index <= point.index) {
    throw new Error(`revision ${next.revision} may be from before or after entry ${point.index}`);
  }
  return revisions.findLast((each) => isAtOrBeforePoint(each, point))?.revision ?? backup.revision;
}

/** Returns a parser that adds each request's commit time. It has to get the entries in order. */
export function createRequestParser(
  window: LogWindow,
): (entry: RawRaftEntry) => LoggedRequest & Pick<RaftEntryRequest, "compacts"> {
  const times = listEntryTimes(window);
  let place = 0;
  // A backfilled object, or a pack of release 0.6.0 or earlier, does not say when its entries began.
  // The time of the object before it is no bound, because the upload may have been behind.
  let committedAfter = window.backup.takenAt;
  return (entry) => {
    const index = Number(entry.index);
    while ((times[place]?.index ?? Infinity) < index) place += 1;
    const at = times[place]?.at;
    if (at === undefined) throw new Error(`entry ${index} is beyond the listed log`);
    committedAfter = entry.committedAfter ?? committedAfter;
    const earliestAt = at - committedAfter > maxUnstatedRangeMs ? committedAfter : undefined;
    // The fields are named one by one, because a spread takes longer than parsing the request.
    const { user, authRevision, isTransaction, effects, compacts } = parseEntryRequest(entry);
    return { index, at, earliestAt, user, authRevision, isTransaction, effects, compacts };
  };
}

export function hasLogAfter({ backup, hasMore }: LogWindow, { index }: LogPosition): boolean {
  const { gap, end } = findGaplessLog(backup.rank, backup.journal);
  return hasMore || gap !== undefined || end.index > index;
}
