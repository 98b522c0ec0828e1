/** Takes a snapshot of the running etcd, and restores one into a data directory. */

import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";

import { BadObjectError } from "../aws/objectStore.ts";
import { downgradeDatabaseVersions } from "../datadir/versions.ts";
import { isInputFailure, runOrThrow, runAtLowPriority, ProgramFailed } from "../os/process.ts";
import { buildEtcdctlCommand } from "./etcdctl.ts";

/** Long enough to save the largest database on a busy disk. */
const snapshotSaveTimeoutSeconds = 900;

/** Saves a snapshot of this machine's etcd. */
export async function saveSnapshot(
  address: string,
  file: string,
  signal?: AbortSignal,
): Promise<void> {
  const { program, options } = buildEtcdctlCommand(address);
  await mkdir(dirname(file), { recursive: true });
  await runAtLowPriority(
    program,
    [...options, "snapshot", "save", file],
    snapshotSaveTimeoutSeconds,
    signal,
  );
}

/** Long enough for etcdutl to restore the largest database. */
const snapshotRestoreTimeoutSeconds = 600;

export interface SnapshotRestoreOptions {
  readonly file: string;
  /** The data directory to create, which must not exist yet. */
  readonly dataDirectory: string;
  readonly etcdFolder: string;
  readonly member: string;
  /** The value of `--initial-cluster`, as in `m1=https://…:2380,…`. */
  readonly initialCluster: string;
  readonly peerUrl: string;
  readonly token: string;
  readonly bump: number;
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
    await runOrThrow(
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
      { timeoutSeconds: snapshotRestoreTimeoutSeconds },
    );
    await downgradeDatabaseVersions(join(dataDirectory, "member", "snap", "db"), etcdFolder);
  } catch (error) {
    throw error instanceof ProgramFailed && isInputFailure(error.ran)
      ? new BadObjectError(`it cannot be restored: ${error.message}`, { cause: error })
      : error;
  }
}
