/**
 * Uploads the log archive: the leader uploads its committed entries within a second of their
 * commit. The upload only queries etcd's status and reads its files, so a failure here does not
 * affect etcd.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { LeaderWalReader, targetChunkBytes } from "../adapters/datadir/wal/entries.ts";
import { describeError } from "../adapters/os/log.ts";
import { awaitBothSettled } from "../adapters/os/settled.ts";
import { findGaplessLog, type GaplessLog } from "../cluster/logArchive.ts";
import { buildArchiveKey } from "../cluster/archiveKey.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { deriveRevisionReading, type RevisionReading } from "../cluster/revisionReadings.ts";
import { LogChunkPacker, addHashAndCommitTime, type StampedLogChunk } from "./pack.ts";
import { findLeaderBackupAndLog, readReportedLeaders, type LogArchiveTier } from "./list.ts";
import { findSkippedEntries, readSkippedEntries, type SkippedEntries } from "./skippedEntries.ts";
import { listBackups, findNewestBackup } from "../backup/store.ts";

type UploaderStatus = Pick<
  MemberStatus,
  "id" | "leader" | "raftTerm" | "raftIndex" | "raftAppliedIndex" | "revision"
>;

export interface ArchiveUploadOptions {
  readonly member: string;
  /** The generation of this member's data. */
  readonly generation: number;
  /** The index after which the generation's log begins, if that is raised. */
  readonly raisedIndex?: number | undefined;
  /** The names of all members. */
  readonly roster: readonly string[];
  /** The folder of etcd's write-ahead log. */
  readonly logFolder: string;
  readonly bucket: Bucket;
  /** Queries this machine's etcd; undefined if etcd does not answer. */
  readonly status: () => Promise<UploaderStatus | undefined>;
  /** Target delay between an entry's commit and its arrival in the bucket. */
  readonly seconds: number;
  readonly say: (line: string) => void;
  /**
   * Called repeatedly with a time, in milliseconds since 1970. Everything committed by then is in
   * the bucket, and a restore would use it, because a majority has named this leader.
   */
  readonly reached?: (at: number) => Promise<void>;
  /**
   * Called when a gap in the log keeps a restore from reaching the present, with the time that it
   * would reach. Called with undefined once there is no such gap, because a backup covers it.
   * `reached` is not called in between.
   */
  readonly gap?: (since: number | undefined) => Promise<void>;
  /** Aborts the upload of the log archive. */
  readonly signal?: AbortSignal;
}

/** Interval of the check that this member still leads, which also runs between reads of the WAL. */
const leaderCheckIntervalMs = 1000;

/**
 * A write waits for the next read of the WAL and then for its upload. So each read starts early by
 * the previous round's duration, up to this limit.
 */
const maxEarlyStartMs = 100;

/**
 * Rate limit for catching up: after an outage the WAL is read from the disk, which etcd needs too.
 */
const catchUpBytesPerMs = 40_000;

/**
 * After this delay an unreadable applied entry is an error, and a leader that no majority has
 * reported logs a warning.
 */
const uploadStallTimeoutMs = 10_000;

/** A write between two statuses makes a reading inexact, so it is taken up to this many times. */
const maxReadingAttempts = 3;

/**
 * Uploads both copies of the log while this member leads. Returns when this member no longer leads.
 * After an error, call it again: the keys in the bucket say where to continue.
 */
export async function uploadLogArchive(task: ArchiveUploadOptions): Promise<void> {
  const first = await task.status();
  if (first === undefined || first.leader !== first.id) return;
  const term = first.raftTerm;
  const statusAsLeader = async (): Promise<UploaderStatus | undefined> => {
    const now = await task.status();
    return now?.leader === first.id && now.raftTerm === term ? now : undefined;
  };
  const ends = await findArchiveEnds(task, { term, index: first.raftAppliedIndex });
  const ending = new AbortController();
  const signal = AbortSignal.any([ending.signal, ...(task.signal ? [task.signal] : [])]);
  const leading = { ...task, signal, term, statusAsLeader, ends };
  await awaitBothSettled(
    uploadNewEntries(leading).finally(() => {
      ending.abort();
    }),
    backfillLongTermArchive(leading)
      .then(() => backfillSkippedEntries(leading))
      .catch((error: unknown) => {
        ending.abort();
        throw error;
      }),
  );
}

/** The state of a log archive upload during one term of leadership. */
interface LeaderUploadState extends ArchiveUploadOptions {
  readonly signal: AbortSignal;
  readonly term: bigint;
  /** This member's status; undefined once it no longer leads in the term. */
  readonly statusAsLeader: () => Promise<UploaderStatus | undefined>;
  /**
   * Where the archive's two copies ended when the upload began, and the backup that they follow.
   */
  readonly ends: ArchiveEndPositions;
}

/**
 * The last entry of each copy's unbroken log after the newest backup, and where that log starts.
 */
interface ArchiveEndPositions extends Record<"start" | LogArchiveTier, LogPosition> {
  /**
   * When the recent copy's last entry was known to be committed, or else when the backup was taken;
   * 0 without either.
   */
  readonly at: number;
  /** When the recent copy last had all committed entries, as far as its keys say; or else 0. */
  readonly completeAt: number;
  /** Set if nothing follows the backup, so that the archive may end before it. */
  readonly findSkipped: (() => Promise<SkippedEntries | undefined>) | undefined;
}

/** Uploads what follows the end of the recent copy, into both copies. */
async function uploadNewEntries(task: LeaderUploadState): Promise<void> {
  const { term, signal, ends } = task;
  const lasting = new LogChunkPacker((piece) => putLogChunk("lasting", task, piece));
  let log: LeaderWalReader | undefined;
  let unreadableSince: number | undefined;
  let counts = false;
  /** The last entry that is neither in the bucket nor in etcd's log any more. */
  let missing: bigint | undefined;
  /** Starts as true, because an earlier upload may have reported a gap that must be cleared. */
  let hasGap = true;
  let { at: uploadedAt, completeAt } = ends;
  let hasWarned = false;
  const next = (): bigint => log?.next ?? BigInt(ends.recent.index) + 1n;
  const opened = performance.now();
  try {
    while (!signal.aborted) {
      const began = performance.now();
      const askedAt = Date.now();
      const applied = await readAppliedEntry(task, next());
      if (applied === undefined) return;
      const { index, reading } = applied;
      const knownAt = Date.now();
      log ??= await openWalAfterArchive("recent", task);
      const from = next();
      const read = index < from ? undefined : await log?.piece(index, reading, completeAt);
      if (read !== undefined) {
        if (read.first > from) {
          task.say(`entries ${from} to ${read.first - 1n} are in no log: a backup is due`);
          if (missing === undefined) await task.gap?.(uploadedAt);
          [missing, hasGap] = [read.first - 1n, true];
        }
        uploadedAt = knownAt;
        const piece = addHashAndCommitTime(read, knownAt);
        await awaitBothSettled(putLogChunk("recent", task, piece), lasting.add(piece));
      }
      const isComplete = index < next();
      unreadableSince = read === undefined && !isComplete ? (unreadableSince ?? began) : undefined;
      if (
        unreadableSince !== undefined &&
        performance.now() - unreadableSince > uploadStallTimeoutMs
      ) {
        throw new Error(
          `etcd has applied entry ${index}, and its log cannot be read from ${from} on`,
        );
      }
      if (missing !== undefined && (await hasBackupWithEntry(task, missing))) missing = undefined;
      if (hasGap && missing === undefined && unreadableSince === undefined) {
        await task.gap?.(undefined);
        hasGap = false;
      }
      if (isComplete) {
        completeAt = askedAt;
        counts ||= await isReportedAsLeader(task, term);
        if (counts && missing === undefined) await task.reached?.(knownAt);
        else if (!counts && !hasWarned && performance.now() - opened > uploadStallTimeoutMs) {
          task.say(
            "a restore would ignore this log: too few members have reported this member as leader",
          );
          hasWarned = true;
        }
        await lasting.putIfDueWithin(1000 * (task.seconds - 1));
      }
      const early = Math.min(performance.now() - began, maxEarlyStartMs);
      const turn = isComplete
        ? 1000 * task.seconds - early
        : (read?.bytes.length ?? catchUpBytesPerMs) / catchUpBytesPerMs;
      if (!(await waitWhileLeader(began + turn, task))) return;
    }
  } finally {
    await lasting.finishUpload().finally(async () => log?.close());
  }
}

/**
 * The last applied entry and, unless it precedes `next`, a reading of the revision after it.
 * Undefined once this member no longer leads.
 */
async function readAppliedEntry(
  { statusAsLeader }: LeaderUploadState,
  next: bigint,
): Promise<{ readonly index: bigint; readonly reading?: RevisionReading } | undefined> {
  let first = await statusAsLeader();
  for (let attempt = 1; first !== undefined; attempt += 1) {
    const index = first.raftAppliedIndex;
    if (index < next) return { index };
    // etcd reads the applied index before the term of the last applied entry. If a second answer
    // has the same term, no entry up to that index can be of a later term, and the log's entries
    // are the committed ones.
    const second = await statusAsLeader();
    if (second === undefined) break;
    const reading = deriveRevisionReading(first, second, "leader");
    if (reading.min === reading.max || attempt === maxReadingAttempts) return { index, reading };
    first = second;
  }
  return undefined;
}

/**
 * Brings the long-term copy up to the end of the recent copy. That is usually the last minute of
 * log, which the previous leader had not packed yet.
 */
async function backfillLongTermArchive(task: LeaderUploadState): Promise<void> {
  const upTo = BigInt(task.ends.recent.index);
  let log: LeaderWalReader | undefined;
  try {
    while (!task.signal.aborted) {
      // Confirm the term a second time before opening the WAL, as the main upload loop does. That
      // loop also aborts this one when leadership is lost.
      if (log === undefined && (await task.statusAsLeader()) !== undefined)
        log = await openWalAfterArchive("lasting", task);
      const piece = await log?.piece(upTo);
      if (piece !== undefined)
        await putLogChunk("lasting", task, addHashAndCommitTime(piece, Date.now()));
      else if (log !== undefined) return;
      await sleep((piece?.bytes.length ?? 100 * catchUpBytesPerMs) / catchUpBytesPerMs);
    }
  } finally {
    await log?.close();
  }
}

/**
 * Uploads the entries between the archive's end and a later backup, while the WAL has them. The
 * backup holds their writes, so new entries neither wait for this nor stop if it fails.
 */
async function backfillSkippedEntries(task: LeaderUploadState): Promise<void> {
  try {
    const skipped = task.signal.aborted ? undefined : await task.ends.findSkipped?.();
    if (skipped === undefined) return;
    for await (const { copy, piece } of readSkippedEntries(task.logFolder, task.term, skipped)) {
      if (task.signal.aborted) return;
      await putLogChunk(copy, task, addHashAndCommitTime(piece, Date.now()));
      await sleep(piece.bytes.length / catchUpBytesPerMs);
    }
  } catch (error) {
    task.say(`cannot archive the log from before the newest backup: ${describeError(error)}`);
  }
}

/**
 * Opens the WAL after the end of an archive copy, or after the backup if that copy has diverged
 * from the WAL.
 */
async function openWalAfterArchive(
  copy: LogArchiveTier,
  { logFolder, term, ends, say }: LeaderUploadState,
): Promise<LeaderWalReader | undefined> {
  const after = ({ index }: LogPosition) =>
    LeaderWalReader.open(logFolder, term, BigInt(index) + 1n);
  const log = await after(ends[copy]);
  if (log === undefined || log.has(ends[copy])) return log;
  if (copy === "recent")
    say(`the log in the bucket up to entry ${ends[copy].index} is not this cluster's`);
  await log.close();
  return after(ends.start);
}

/**
 * Waits until a time. Returns false as soon as this member no longer leads, because an attestation
 * waits only seconds for the upload to stop.
 */
async function waitWhileLeader(
  end: number,
  { signal, statusAsLeader }: LeaderUploadState,
): Promise<boolean> {
  for (;;) {
    const rest = Math.max(0, end - performance.now());
    await sleep(Math.min(rest, leaderCheckIntervalMs), undefined, { signal }).catch(
      () => undefined,
    );
    if (rest <= leaderCheckIntervalMs || signal.aborted) return true;
    if ((await statusAsLeader()) === undefined) return false;
  }
}

/** Whether a majority of members has reported this member as the term's leader in the bucket. */
async function isReportedAsLeader(
  { bucket, generation, member, roster }: ArchiveUploadOptions,
  term: bigint,
): Promise<boolean> {
  return (await readReportedLeaders(bucket, generation, roster)).get(Number(term)) === member;
}

/** Whether this member has taken a backup that contains an entry. */
async function hasBackupWithEntry(
  { bucket, generation, member }: ArchiveUploadOptions,
  index: bigint,
): Promise<boolean> {
  const rank = (await findNewestBackup(bucket, [member], {}, generation))?.rank;
  return rank?.generation === generation && rank.index >= index;
}

/**
 * Finds where the log archive ends. Ignores objects that claim to be newer than this leader's log,
 * and objects that a restore would ignore, so that their entries are uploaded again.
 */
async function findArchiveEnds(
  { bucket, generation, member, roster, raisedIndex }: ArchiveUploadOptions,
  leader: { readonly term: bigint; readonly index: bigint },
): Promise<ArchiveEndPositions> {
  const isOurs = ({ rank }: { readonly rank: LogPosition }): boolean =>
    rank.generation === generation && rank.term <= leader.term && rank.index <= leader.index;
  // This member knows that it leads, even before the others report it.
  const reported = await readReportedLeaders(bucket, generation, roster);
  const leaders = new Map([...reported, [Number(leader.term), member]]);
  const backups = (await listBackups(bucket, generation)).filter(isOurs);
  const origin =
    raisedIndex === undefined ? { term: 0, index: 0 } : { term: 1, index: raisedIndex };
  const newest = backups[0]?.rank ?? { generation, ...origin };
  const { byLeader, journal } = await findLeaderBackupAndLog(bucket, leaders, backups, newest);
  const start = byLeader?.rank ?? newest;
  const logOf = (copy: LogArchiveTier): GaplessLog => {
    const own = journal.filter(({ isRecent = false }) => isRecent === (copy === "recent"));
    return findGaplessLog(start, own.filter(isOurs));
  };
  const recent = logOf("recent");
  const takenAt = (byLeader ?? backups[0])?.takenAt ?? 0;
  const at = recent.objects.at(-1)?.committedAt ?? takenAt;
  // Entries that were committed already may have been waiting behind a full object.
  const whole = recent.objects.findLast(({ bytes = 0 }) => bytes < targetChunkBytes);
  const completeAt = whole?.committedAt ?? takenAt;
  const ranks = backups.map(({ rank }) => rank);
  const findSkipped =
    recent.objects.length > 0 ? undefined : () => findSkippedEntries(bucket, leaders, ranks, start);
  return { start, recent: recent.end, lasting: logOf("lasting").end, at, completeAt, findSkipped };
}

async function putLogChunk(
  copy: LogArchiveTier,
  task: ArchiveUploadOptions,
  { term, first, last, bytes, sha256, committedAt }: StampedLogChunk,
): Promise<void> {
  const key = buildArchiveKey({
    member: task.member,
    rank: { generation: task.generation, term: Number(term), index: Number(last) },
    first: Number(first),
    committedAt,
    sha256,
    isRecent: copy === "recent",
  });
  // `refused` means that an earlier attempt was stored. The key contains the hash, so it holds the
  // same bytes.
  await retryWhileThrottled(() => task.bucket.create(key, bytes, sha256));
}
