/**
 * Uploads the log archive: the leader uploads its committed entries within a second of their
 * commit. The upload only queries etcd's status and reads its files, so a failure here does not
 * affect etcd.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { LeaderWalReader, type LogChunk } from "../adapters/datadir/wal/entries.ts";
import { describeError } from "../adapters/os/log.ts";
import { awaitBothSettled } from "../adapters/os/settled.ts";
import { buildArchiveKey } from "../cluster/archiveKey.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { deriveRevisionReading, type RevisionReading } from "../cluster/revisionReadings.ts";
import {
  findArchiveEnds,
  hasNewBackupWithEntry,
  type ArchiveEndPositions,
  type ArchiveOwner,
} from "./archiveEnds.ts";
import { CommitClock } from "./commitClock.ts";
import { LogChunkPacker, addHashAndCommitTime, type StampedLogChunk } from "./pack.ts";
import { readReportedLeaders, tagLateObject, type LogArchiveTier } from "./list.ts";
import { findSkippedEntries, readSkippedEntries } from "./skippedEntries.ts";

type UploaderStatus = Pick<
  MemberStatus,
  "id" | "leader" | "raftTerm" | "raftIndex" | "raftAppliedIndex" | "revision"
>;

export interface ArchiveUploadOptions extends ArchiveOwner {
  /** The folder of etcd's write-ahead log. */
  readonly logFolder: string;
  /** Queries this machine's etcd; undefined if etcd does not answer. */
  readonly status: () => Promise<UploaderStatus | undefined>;
  /** What this member has seen of the commits before the upload, also as a follower. */
  readonly commits?: CommitClock;
  /** Target delay between an entry's commit and its arrival in the bucket. */
  readonly seconds: number;
  readonly say: (line: string) => void;
  /**
   * Called repeatedly with a time, in milliseconds since 1970. Everything committed by then is in
   * the bucket, and a restore would use it, because a majority has named this leader.
   */
  readonly reached?: (at: number) => Promise<void>;
  /**
   * Called while a restore would not reach the present, because the upload is behind or the log has
   * a gap, with the time that it would reach. Called with undefined once it would. `reached` is not
   * called in between. `isLost` means that only a backup can close the gap.
   */
  readonly gap?: (since: number | undefined, isLost?: boolean) => Promise<void>;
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

/** An upload that is this far behind looks for a newer backup, at this interval. */
const backupCheckIntervalMs = 5000;

const backfillPollMs = 100;

/** A write between two statuses makes a reading inexact, so it is taken up to this many times. */
const maxReadingAttempts = 3;

/**
 * Uploads both copies of the log while this member leads. Returns when this member no longer leads.
 * After an error, call it again: the keys in the bucket say where to continue.
 */
export async function uploadLogArchive(task: ArchiveUploadOptions): Promise<void> {
  const commits = task.commits ?? new CommitClock();
  let end: UploadEnd;
  do end = await uploadAfterNewestBackup(task, commits);
  while (end === "overtaken");
}

/** `overtaken`: a new backup holds entries that the archive lacks, so the upload goes on from it. */
type UploadEnd = "ended" | "overtaken";

async function uploadAfterNewestBackup(
  task: ArchiveUploadOptions,
  commits: CommitClock,
): Promise<UploadEnd> {
  const first = await task.status();
  if (first === undefined || first.leader !== first.id) return "ended";
  const term = first.raftTerm;
  const statusAsLeader = async (): Promise<UploaderStatus | undefined> => {
    const now = await task.status();
    if (now?.leader !== first.id || now.raftTerm !== term) return undefined;
    commits.recordIndex(now.raftAppliedIndex);
    return now;
  };
  const ends = await findArchiveEnds(task, { term, index: first.raftAppliedIndex });
  const ending = new AbortController();
  const signal = AbortSignal.any([ending.signal, ...(task.signal ? [task.signal] : [])]);
  const leading = { ...task, signal, term, statusAsLeader, ends, commits, isCaughtUp: false };
  const [end] = await awaitBothSettled(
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
  return end;
}

/** The state of a log archive upload during one term of leadership. */
interface LeaderUploadState extends ArchiveUploadOptions {
  readonly signal: AbortSignal;
  readonly commits: CommitClock;
  readonly term: bigint;
  /** This member's status; undefined once it no longer leads in the term. */
  readonly statusAsLeader: () => Promise<UploaderStatus | undefined>;
  /**
   * Where the archive's two copies ended when the upload began, and the backup that they follow.
   */
  readonly ends: ArchiveEndPositions;
  /** Whether the last round of new entries has left none waiting. */
  isCaughtUp: boolean;
}

/** Uploads what follows the end of the recent copy, into both copies. */
async function uploadNewEntries(task: LeaderUploadState): Promise<UploadEnd> {
  const { term, signal, ends } = task;
  const lasting = new LogChunkPacker(async (piece) => {
    await putLogChunk("lasting", task, piece);
  });
  let log: LeaderWalReader | undefined;
  let unreadableSince: number | undefined;
  let counts = false;
  /** The last entry that is neither in the bucket nor in etcd's log any more. */
  let missing: bigint | undefined;
  /** Starts as true, because an earlier upload may have reported a gap that must be cleared. */
  let hasGap = true;
  let { completeAt } = ends;
  let restorableAt = ends.at || Date.now();
  let hasWarned = false;
  const next = (): bigint => log?.next ?? BigInt(ends.recent.index) + 1n;
  const opened = performance.now();
  let backupCheckAt = opened + backupCheckIntervalMs;
  try {
    while (!signal.aborted) {
      const began = performance.now();
      const askedAt = Date.now();
      const applied = await readAppliedEntry(task, next());
      if (applied === undefined) break;
      const { index, reading } = applied;
      const knownAt = Date.now();
      log ??= await openWalAfterArchive("recent", task);
      const from = next();
      const read = index < from ? undefined : await log?.piece(index, reading, completeAt);
      const isComplete = (task.isCaughtUp = index < next());
      if (read !== undefined) {
        if (read.first > from) {
          task.say(`entries ${from} to ${read.first - 1n} are in no log: a backup is due`);
          missing = read.first - 1n;
        }
        if (missing !== undefined || !isComplete) {
          await task.gap?.(restorableAt, missing !== undefined);
          hasGap = true;
        }
        const piece = isComplete ? addHashAndCommitTime(read, knownAt) : stampLateChunk(task, read);
        await awaitBothSettled(putLogChunk("recent", task, piece), lasting.add(piece));
        if (missing === undefined) restorableAt = piece.committedAt;
      }
      unreadableSince = read === undefined && !isComplete ? (unreadableSince ?? began) : undefined;
      if (
        unreadableSince !== undefined &&
        performance.now() - unreadableSince > uploadStallTimeoutMs
      ) {
        throw new Error(
          `etcd has applied entry ${index}, and its log cannot be read from ${from} on`,
        );
      }
      if (isComplete && missing === undefined) {
        if (hasGap) await task.gap?.(undefined);
        [hasGap, restorableAt] = [false, knownAt];
        backupCheckAt = performance.now() + backupCheckIntervalMs;
      } else if (performance.now() >= backupCheckAt) {
        if (await hasNewBackupWithEntry(task, ends, { term, index }, missing ?? next()))
          return "overtaken";
        backupCheckAt = performance.now() + backupCheckIntervalMs;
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
      if (!(await waitWhileLeader(began + turn, task))) break;
    }
    return "ended";
  } finally {
    await lasting.finishUpload().finally(async () => log?.close());
  }
}

/** Dates a chunk that later entries have followed already by its commit, not by its upload. */
function stampLateChunk({ commits }: LeaderUploadState, chunk: LogChunk): StampedLogChunk {
  return addHashAndCommitTime(chunk, commits.findCommitTime(chunk.last));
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
      if (piece !== undefined) await putLogChunk("lasting", task, stampLateChunk(task, piece));
      else if (log !== undefined) return;
      await sleep((piece?.bytes.length ?? 100 * catchUpBytesPerMs) / catchUpBytesPerMs);
    }
  } finally {
    await log?.close();
  }
}

/**
 * Uploads the entries that uploads have skipped for a backup, while the WAL has them. The backup
 * holds their writes, so this waits whenever new entries do, and those go on if it fails.
 */
async function backfillSkippedEntries(task: LeaderUploadState): Promise<void> {
  const { bucket, logFolder, member, signal } = task;
  const waitForTurn = async (): Promise<boolean> => {
    while (!task.isCaughtUp && !signal.aborted) await sleep(backfillPollMs);
    return !signal.aborted;
  };
  try {
    if (!(await waitForTurn())) return;
    for (const skipped of await findSkippedEntries(bucket, logFolder, task.ends)) {
      for await (const piece of readSkippedEntries(logFolder, task.term, skipped)) {
        if (!(await waitForTurn())) return;
        const key = await putLogChunk(skipped.copy, task, stampLateChunk(task, piece));
        if (skipped.copy === "lasting") await tagLateObject(bucket, member, key);
        await sleep(piece.bytes.length / catchUpBytesPerMs);
      }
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

/** Returns the object's key. */
async function putLogChunk(
  copy: LogArchiveTier,
  task: ArchiveUploadOptions,
  { term, first, last, bytes, sha256, committedAt }: StampedLogChunk,
): Promise<string> {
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
  return key;
}
