/** Makes a snapshot from the data of a member whose cluster has lost its quorum. */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { copyFile, mkdir, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { verboseLinePrefix } from "../../../components/contract/stored/events.ts";
import {
  checkAndHashDatabase,
  readLastApplied,
  readDatabase,
  type DatabaseFacts,
} from "../adapters/datadir/database.ts";
import { appendSnapshotHash } from "../adapters/datadir/snapshotFile.ts";
import { downgradeDatabaseVersions } from "../adapters/datadir/versions.ts";
import { copyWalAsCommitted } from "../adapters/datadir/wal/copy.ts";
import { getWalFolder, readWalOrEmpty, type WalFacts } from "../adapters/datadir/wal/log.ts";
import { readIndexBeforeWal } from "../adapters/datadir/wal/records.ts";
import { replayWalInSandbox, type WalReplayOptions } from "../adapters/etcd/replay.ts";
import { describeFolderVersion, syncFolder } from "../adapters/os/files.ts";
import { describeError } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { awaitBothSettled } from "../adapters/os/settled.ts";
import {
  findLastEntryId,
  explainWalBehindDatabase,
  type RaftEntryId,
} from "../cluster/logPosition.ts";
import { SandboxExitError } from "../adapters/etcd/sandbox.ts";
import { makeErasedSnapshot } from "./erasedCopy.ts";

/** A survivor's data, as one file from which a cluster can be restored. */
export interface RecoveredSnapshot {
  /**
   * The snapshot file, next to the work folder and named after it. The caller moves or removes it.
   */
  readonly file: string;
  readonly sha256: string;
  /**
   * Position of the last entry in the member's log or database. The snapshot holds all up to it;
   * the file's own index may be higher.
   */
  readonly term: bigint;
  readonly index: bigint;
  readonly revision: bigint;
}

export interface SurvivorRecoveryOptions {
  /** The survivor's data directory. It is read and never changed. */
  readonly dataDirectory: string;
  /** Set if its etcd may be running. DataChangedError is thrown if etcd writes during the copy. */
  readonly isInUse?: boolean;
  /**
   * A temporary folder, removed afterwards. It may exist only as the leftover of an earlier
   * attempt, and its file system needs space for two copies of the data.
   */
  readonly workFolder: string;
  /** The folder with etcd and etcdutl. */
  readonly etcdFolder: string;
  readonly log: (line: string) => void;
  /**
   * Recovers a damaged WAL up to its last readable entry, and diverged keys. By default both are
   * refused.
   */
  readonly acceptDamage?: boolean;
  /**
   * Set if the data directory is a disposable copy on the same file system: its database is then
   * moved, not copied.
   */
  readonly isCopy?: boolean;
  /** Leaves out the entries after this index, which the database must not have applied. */
  readonly upTo?: bigint;
  /** Set for a snapshot that goes into the bucket, where no deleted value should. */
  readonly erasesFreePages?: boolean | undefined;
  /** May read or rewrite the finished database, before it is checked and hashed. */
  readonly afterReplay?: (database: string) => Promise<void>;
}

/** Why a survivor's data cannot be recovered. */
export type SurvivorFailureReason =
  "survivorIsDamaged" | "survivorIsEmpty" | "survivorNeedsSpace" | "survivorDoesNotReplay";

export class SurvivorRecoveryError extends Error {
  readonly reason: SurvivorFailureReason;
  constructor(reason: SurvivorFailureReason, message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** etcd has written while its files were being copied, so the copy may be torn. */
export class DataChangedError extends Error {}

/**
 * Makes a snapshot of everything in a survivor's log, without changing the survivor's data. The log
 * is copied and marked as committed to its end, because an acknowledged write may be here although
 * its commit index never arrived. A separate etcd then applies it, in the end with
 * --force-new-cluster.
 *
 * The copy gets a member id that was never used. With --force-new-cluster, etcd panics or stops on
 * the data of a learner or of a member whose removal is in the log. Under a new id it adds itself
 * as the only voter and removes the others. Restoring the snapshot drops all member ids.
 */
export async function snapshotSurvivorData(
  options: SurvivorRecoveryOptions,
): Promise<RecoveredSnapshot> {
  const { workFolder, etcdFolder, log } = options;
  return withReplayedDatabase(options, async (database, last) => {
    await options.afterReplay?.(database);
    const verified = verifyReplayedDatabase(database, last, etcdFolder);
    const finishSnapshot = async (): Promise<{ file: string; sha256: string }> => {
      const erased =
        options.erasesFreePages === true
          ? await makeErasedSnapshot(database, verified, options)
          : undefined;
      return erased ?? { file: database, sha256: await appendSnapshotHash(database) };
    };
    const [found, { file: finished, sha256 }] = await awaitBothSettled(verified, finishSnapshot());
    const file = `${workFolder}.db`;
    await rename(finished, file);
    await syncFolder(dirname(file));
    log(`${verboseLinePrefix}${basename(file)} holds revision ${found.revision}`);
    return { file, sha256, ...last, revision: found.revision };
  });
}

/** Replays a survivor's log as `snapshotSurvivorData` does, and discards the result. */
export async function rehearseWalReplay(options: SurvivorRecoveryOptions): Promise<void> {
  await withReplayedDatabase(options, () => Promise.resolve());
}

async function withReplayedDatabase<T>(
  options: SurvivorRecoveryOptions,
  use: (database: string, last: RaftEntryId) => Promise<T>,
): Promise<T> {
  const { dataDirectory, workFolder, upTo } = options;
  const assertUnchanged = options.isInUse === true ? await watchFiles(dataDirectory) : undefined;
  const facts = await readWalOrEmpty(dataDirectory);
  const last = findLastEntryId(facts, await readLastApplied(dataDirectory));
  assertRecoverableWal(facts, last, options.acceptDamage === true);
  if (options.acceptDamage !== true && existsSync(join(dataDirectory, basename(paths.wrongKeys)))) {
    throw new SurvivorRecoveryError("survivorIsDamaged", "its keys differ from a majority's");
  }
  await rm(workFolder, { recursive: true, force: true });
  await mkdir(workFolder, { recursive: true, mode: 0o700 });
  try {
    await assertSpaceForReplay(dataDirectory, workFolder);
    const { database, term } = await replayWalIntoDatabase(options, facts, assertUnchanged);
    return await use(database, upTo === undefined ? last : { term, index: upTo });
  } finally {
    await rm(workFolder, { recursive: true, force: true });
  }
}

/** Returns a check that throws if etcd has written to its log or its database since this call. */
async function watchFiles(dataDirectory: string): Promise<() => Promise<void>> {
  const folders = [getWalFolder(dataDirectory), join(dataDirectory, "member", "snap")];
  const describeFiles = async (): Promise<string> =>
    (await Promise.all(folders.map(describeFolderVersion))).join("\n");
  const before = await describeFiles();
  return async () => {
    if ((await describeFiles()) !== before) {
      throw new DataChangedError(`etcd wrote to ${dataDirectory} while it was being copied`);
    }
  };
}

/**
 * Writes the entries of the log into the database. Returns the database's path in the work folder,
 * and the term of its last entry.
 */
async function replayWalIntoDatabase(
  { dataDirectory, workFolder, etcdFolder, log, isCopy, upTo }: SurvivorRecoveryOptions,
  facts: WalFacts,
  afterCopy: (() => Promise<void>) | undefined,
): Promise<{ database: string; term: bigint }> {
  const index = upTo ?? facts.index;
  const copy = join(workFolder, "data");
  const copyDatabase = (): Promise<void> =>
    copySnapshots(dataDirectory, copy, isCopy === true ? rename : copyFile);
  const original = join(dataDirectory, "member", "snap", "db");
  const database = join(copy, "member", "snap", "db");
  // A log that starts at the first entry needs no database.
  const isWhole =
    !existsSync(original) &&
    facts.snapshotIndex === 0n &&
    (await readIndexBeforeWal(getWalFolder(dataDirectory))) === 0n;
  const applied = isWhole ? { term: 0n, index: 0n } : await readLastAppliedEntry(original);
  // If the WAL is behind the database, etcd would skip new entries as already applied, or apply
  // uncommitted ones. So the WAL is not replayed.
  const isShort = explainWalBehindDatabase(facts, applied) !== undefined;
  // An intact log is replayed even if it adds nothing: only etcd's start reads leases and users.
  if (isShort || (applied.index === facts.index && facts.damage !== undefined)) {
    await copyDatabase();
    await afterCopy?.();
    log(
      `${verboseLinePrefix}the log adds nothing to the database, which has the entries up to ${applied.index}`,
    );
    return { database, term: applied.term };
  }
  log(`${verboseLinePrefix}copying ${dataDirectory}, up to entry ${index}`);
  const [term] = await awaitBothSettled(
    copyWalAsCommitted(dataDirectory, copy, generateUnusedMemberId(facts), upTo),
    copyDatabase(),
  );
  await afterCopy?.();
  if (applied.index > 0n) await downgradeDatabaseVersions(database, etcdFolder);
  log(`${verboseLinePrefix}replaying the log in a copy of the data, with a separate etcd`);
  const how = { dataDirectory: copy, folder: workFolder, etcdFolder, index };
  if (index > facts.snapshotIndex) await applyCopiedWal(how);
  await applyCopiedWal({ ...how, isForced: true });
  return { database, term: term ?? applied.term };
}

/** Applies a copied WAL with a sandboxed etcd. */
export async function applyCopiedWal(options: WalReplayOptions, restartsLeft = 5): Promise<void> {
  try {
    await replayWalInSandbox(options);
  } catch (error) {
    // etcd exits once when it reads a key that a compaction in the log has dropped (etcd#22376).
    const hasVanishedKeys =
      error instanceof SandboxExitError && error.fatal?.vanishedRevision !== undefined;
    if (hasVanishedKeys && restartsLeft > 0) return applyCopiedWal(options, restartsLeft - 1);
    throw new SurvivorRecoveryError("survivorDoesNotReplay", describeError(error), {
      cause: error,
    });
  }
}

async function readLastAppliedEntry(database: string): Promise<RaftEntryId> {
  try {
    const { term, consistentIndex } = await readDatabase(database);
    return { term, index: consistentIndex };
  } catch (error) {
    throw new SurvivorRecoveryError("survivorDoesNotReplay", describeError(error));
  }
}

function assertRecoverableWal(facts: WalFacts, last: RaftEntryId, acceptDamage: boolean): void {
  if (facts.damage !== undefined && !acceptDamage) {
    throw new SurvivorRecoveryError("survivorIsDamaged", facts.damage);
  }
  if (last.index === 0n) {
    throw new SurvivorRecoveryError("survivorIsEmpty", "the log holds no entry");
  }
}

/** A member id that does not occur in the log. Ids are hashes, so a random one will do. */
function generateUnusedMemberId(facts: WalFacts): bigint {
  for (;;) {
    const id = randomBytes(8).readBigUInt64LE();
    const hexadecimal = id.toString(16);
    const taken = [facts.memberId, ...facts.votersAtLast, ...facts.learnersAtLast];
    if (id > 0n && !taken.includes(hexadecimal)) {
      return id;
    }
  }
}

async function measureFolderBytes(folder: string): Promise<number> {
  let size = 0;
  for (const name of await readdir(folder)) {
    size += (await stat(join(folder, name))).size;
  }
  return size;
}

/**
 * Requires space for the copy and for what etcd adds during the replay: at most the WAL's size
 * again, and a preallocated segment.
 */
async function assertSpaceForReplay(dataDirectory: string, workFolder: string): Promise<void> {
  const log = existsSync(getWalFolder(dataDirectory))
    ? await measureFolderBytes(getWalFolder(dataDirectory))
    : 0;
  const snapshots = await measureFolderBytes(join(dataDirectory, "member", "snap"));
  const needed = snapshots + 2 * log + 2 * 64 * 2 ** 20;
  const { bavail, bsize } = await statfs(workFolder);
  if (bavail * bsize < needed) {
    const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
    throw new SurvivorRecoveryError(
      "survivorNeedsSpace",
      `${workFolder} needs ${mebibytes(needed)} and has ${mebibytes(bavail * bsize)}`,
    );
  }
}

/** Copies the database, and the raft snapshots that the WAL may refer to. */
async function copySnapshots(
  from: string,
  to: string,
  transfer: (from: string, to: string) => Promise<void>,
): Promise<void> {
  const source = join(from, "member", "snap");
  const target = join(to, "member", "snap");
  await mkdir(target, { recursive: true, mode: 0o700 });
  for (const name of await readdir(source)) {
    if (name === "db" || name.endsWith(".snap") || name.endsWith(".snap.db")) {
      await transfer(join(source, name), join(target, name));
    }
  }
}

async function verifyReplayedDatabase(
  database: string,
  last: RaftEntryId,
  etcdFolder: string,
): Promise<DatabaseFacts & { revision: bigint; hash: string | undefined }> {
  const { damage, hash } = await checkAndHashDatabase(database, etcdFolder);
  if (damage !== undefined) {
    throw new SurvivorRecoveryError("survivorDoesNotReplay", damage);
  }
  const found = await readDatabase(database);
  if (found.consistentIndex < last.index) {
    const reason = `the database ends at entry ${found.consistentIndex}, and the log at ${last.index}`;
    throw new SurvivorRecoveryError("survivorDoesNotReplay", reason);
  }
  // A database without a key is at revision 1.
  return { ...found, revision: found.revision ?? 1n, hash };
}
