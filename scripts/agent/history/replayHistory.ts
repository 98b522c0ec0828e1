/** Reads the history of keys from a replay of the log archive. */

import { rm } from "node:fs/promises";

import type { Bucket } from "../adapters/aws/s3.ts";
import { readSelectedKeys, readRevisionsAfter } from "../adapters/datadir/revisions.ts";
import { recoverFromArchive, type ReplayWorkDir } from "../archive/replay.ts";
import {
  matchRevisionsToRequests,
  type AttributedRevision,
  type LoggedRequest,
} from "../cluster/keyHistory.ts";
import { findGaplessLog } from "../cluster/logArchive.ts";
import type { LogWindow } from "./logWindow.ts";
import type { ReplayCheck } from "./replayCheck.ts";
import {
  createRequestParser,
  findRevisionAtPoint,
  hasLogAfter,
  type HistoryFilter,
  type RevisionHistory,
} from "./revisionHistory.ts";

/** Only one batch's requests and revisions are in memory at a time. */
const historyBatchLimits = { portionBytes: 32 * 2 ** 20, portionEntries: 100_000 } as const;

/**
 * Has a sandboxed etcd apply the log, and reads the revisions after each batch. A batch ends before
 * a compaction, so that no revision is compacted unread. The compaction itself must stay as it is,
 * because it decides whether etcd refuses a later transaction that reads an old revision.
 *
 * @param untilRevision the replay stops early, after a batch that reaches this revision
 */
export async function replayHistory(
  bucket: Bucket,
  window: LogWindow,
  workDir: ReplayWorkDir,
  filter: HistoryFilter,
  {
    check,
    untilRevision = Infinity,
  }: { readonly check: ReplayCheck; readonly untilRevision?: number },
): Promise<RevisionHistory> {
  const { values, point, selects } = filter;
  const keep: NonNullable<HistoryFilter["revisions"]> = filter.revisions ?? ((all) => all);
  const { backup } = window;
  const upTo = Math.min(window.upTo, findGaplessLog(backup.rank, backup.journal).end.index);
  const requests: LoggedRequest[] = [];
  let revisions: readonly AttributedRevision[] = [];
  let state: RevisionHistory["state"];
  let lastRevision = backup.revision;
  /** The last entry that has reached the replay, and whether it compacts unread revisions. */
  let [lastIndex, compactsUnread] = [backup.rank.index, false];
  const afterPortion = async (database: string, savedIndex: number): Promise<void> => {
    // The database has all revisions of the batch, even if it lacks the index of its last entries.
    // The entry that has ended the batch is not part of it.
    const end = Math.min(Math.max(savedIndex, lastIndex - 1), lastIndex);
    const changed = await readRevisionsAfter(database, lastRevision, values);
    const applied = requests.splice(0, requests.findLastIndex(({ index }) => index <= end) + 1);
    const batch = matchRevisionsToRequests(changed, applied);
    check.addRevisions(batch);
    revisions = keep(revisions.concat(batch));
    lastRevision = changed.at(-1)?.revision ?? lastRevision;
    if (state !== undefined) return;
    const revision = findRevisionAtPoint({ backup, revisions, lastRevision }, end, point);
    if (revision === undefined) return;
    const keys = selects === undefined ? [] : await readSelectedKeys(database, selects, revision);
    state = { revision, keys };
  };
  const parseRequest = createRequestParser(window);
  const pruning = { ...workDir, prunes: true };
  const { end, recovered } = await recoverFromArchive(bucket, backup, backup.rank, pruning, {
    ...historyBatchLimits,
    portionEntries: filter.portionEntries ?? historyBatchLimits.portionEntries,
    afterPortion,
    upTo,
    acceptsShortLog: true,
    isDone: () => lastRevision >= untilRevision,
    onReading: (reading) => {
      check.addReading(reading);
    },
    each: (entry) => {
      const request = parseRequest(entry);
      if (request.effects.length > 0) requests.push(request);
      compactsUnread = (request.compacts ?? 0) > lastRevision && requests.length > 0;
      return entry;
    },
    startsPortion: (entry) => {
      lastIndex = Number(entry.index);
      // Ending a batch at the point tells on which side of it a revision was made.
      const followsPoint = point !== undefined && "index" in point && point.index === lastIndex - 1;
      const starts = compactsUnread || followsPoint;
      compactsUnread = false;
      return starts;
    },
  });
  if (recovered === undefined) throw new Error(`${backup.key} was not read`);
  await rm(recovered.file);
  return { backup, revisions, lastRevision, end, isPartial: hasLogAfter(window, end), state };
}
