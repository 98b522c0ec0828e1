/** Takes a snapshot of the running etcd, and restores one into a data directory. */

import { mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { readFileSize } from "../os/files.ts";
import {
  etcdDataPasses,
  scaleTimeoutSeconds,
} from "../../../../components/contract/limits/dataTimeout.ts";
import { parseRaisedIndex } from "../../../../components/contract/stored/raisedLog.ts";
import { extractErrorOutput } from "../../cluster/etcdOutput.ts";
import { BadObjectError } from "../aws/objectStore.ts";
import { raiseLogIndex } from "../datadir/raiseLog.ts";
import { downgradeDatabaseVersions } from "../datadir/versions.ts";
import { paths } from "../os/paths.ts";
import { isInputFailure, runOrThrow, runAtLowPriority, ProgramFailed } from "../os/process.ts";
import { buildEtcdctlCommand } from "./etcdctl.ts";
import { withReadAhead } from "../datadir/preload.ts";

/** Long enough to save the largest database on a busy disk. */
const snapshotSaveTimeoutSeconds = 900;

export async function computeSnapshotTimeoutSeconds(): Promise<number> {
  return scaleTimeoutSeconds(snapshotSaveTimeoutSeconds, await readFileSize(paths.database), 1);
}

/** Saves a snapshot of this machine's etcd. */
async function saveSnapshot(address: string, file: string, signal?: AbortSignal): Promise<void> {
  const { program, options } = buildEtcdctlCommand(address);
  await mkdir(dirname(file), { recursive: true });
  await runAtLowPriority(
    program,
    [...options, "snapshot", "save", file],
    await computeSnapshotTimeoutSeconds(),
    signal,
  );
}

const firstBytesPollMs = 20;

/**
 * Saves a snapshot, and returns when its first bytes were seen. etcd fixes the content just before
 * it sends those, whereas the rest can take minutes.
 */
export async function saveDatedSnapshot(
  address: string,
  file: string,
  signal: AbortSignal,
): Promise<number> {
  const partial = `${file}.part`;
  // An aborted etcdctl leaves its file behind.
  await rm(partial, { force: true });
  let beganAt: number | undefined;
  const poll = setInterval(() => {
    // The file may not exist yet, and etcdctl reports a failed write itself.
    stat(partial).then(
      ({ size }) => {
        if (size > 0) beganAt ??= Date.now();
      },
      () => undefined,
    );
  }, firstBytesPollMs);
  try {
    await saveSnapshot(address, file, signal);
  } finally {
    clearInterval(poll);
  }
  return beganAt ?? Date.now();
}

const defragPollMs = 250;
const flushPauseMs = 50;

/**
 * Flushes a snapshot while etcdctl writes it. Otherwise etcdctl's one fsync at the end fills the
 * disk's queue with the whole database, and etcd's own fsync waits behind it.
 */
async function flushUntilAborted(file: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await sleep(flushPauseMs);
    // The file may not exist yet, and etcdctl reports a failed write itself.
    await open(`${file}.part`)
      .then((handle) => handle.datasync().finally(() => handle.close()))
      .catch(() => undefined);
  }
}

export async function saveSnapshotUnlessDefragmenting(
  address: string,
  file: string,
): Promise<void> {
  const saved = new AbortController();
  void flushUntilAborted(file, saved.signal);
  try {
    await runUnlessDefragmenting((signal) => saveSnapshot(address, file, signal));
  } finally {
    saved.abort();
  }
}

/** An action was aborted, because a defragmentation would have waited for its snapshot. */
export class DefragStartedError extends Error {
  constructor(cause: unknown) {
    super("a defragmentation has started on this member: run the command again", { cause });
  }
}

/**
 * Aborts an action that holds a snapshot when a defragmentation starts, because that waits for every
 * open snapshot, and the member serves nothing meanwhile. etcd gives each attempt's temporary
 * database a new name.
 */
export async function runUnlessDefragmenting<T>(
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const listFiles = (): Promise<string[]> => readdir(dirname(paths.database)).catch(() => []);
  const before = await listFiles();
  const defragmentation = new AbortController();
  const poll = setInterval(() => {
    void listFiles().then((names) => {
      if (names.some((name) => name.startsWith("db.tmp") && !before.includes(name))) {
        defragmentation.abort();
      }
    });
  }, defragPollMs);
  try {
    return await action(defragmentation.signal);
  } catch (error) {
    throw defragmentation.signal.aborted ? new DefragStartedError(error) : error;
  } finally {
    clearInterval(poll);
  }
}

export interface SnapshotRestoreOptions {
  readonly file: string;
  /** The data directory to create, which must not exist yet. */
  readonly dataDirectory: string;
  readonly etcdFolder: string;
  readonly member: string;
  /** The value of `--initial-cluster`, as in `m1=https://…:2380,…`. */
  readonly initialCluster: string;
  readonly peerUrl: string;
  /** The generation's cluster token, which also says whether its log is raised, and to where. */
  readonly token: string;
  readonly bump: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Restores a snapshot. Revisions are raised far above those in the file, and everything before is
 * marked as compacted, so that a watcher that has seen newer revisions gets an error instead of
 * going backwards. Throws BadObjectError when etcdutl refuses the file; any other error says
 * nothing about the file.
 */
export async function restoreSnapshot(options: SnapshotRestoreOptions): Promise<void> {
  const { file, dataDirectory, etcdFolder, bump } = options;
  try {
    const restore = runOrThrow(
      join(etcdFolder, "etcdutl"),
      [
        "snapshot",
        "restore",
        file,
        "--data-dir",
        dataDirectory,
        "--name",
        options.member,
        "--initial-cluster",
        options.initialCluster,
        "--initial-advertise-peer-urls",
        options.peerUrl,
        "--initial-cluster-token",
        options.token,
        ...(bump === 0 ? [] : ["--bump-revision", String(bump), "--mark-compacted"]),
      ],
      {
        timeoutSeconds: scaleTimeoutSeconds(600, await readFileSize(file), etcdDataPasses.restore),
        signal: options.signal,
      },
    );
    const database = join(dataDirectory, "member", "snap", "db");
    await withReadAhead(database, restore);
    await downgradeDatabaseVersions(database, etcdFolder);
    const raisedIndex = parseRaisedIndex(options.token);
    if (raisedIndex !== undefined) await raiseLogIndex(dataDirectory, BigInt(raisedIndex));
  } catch (error) {
    if (!(error instanceof ProgramFailed)) throw error;
    const ran = { ...error.ran, stderr: extractErrorOutput(error.ran.stderr) };
    const failure = new ProgramFailed("etcdutl snapshot restore", ran);
    throw isInputFailure(ran)
      ? new BadObjectError(`it cannot be restored: ${failure.message}`, { cause: failure })
      : failure;
  }
}
