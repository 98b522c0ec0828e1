/**
 * Reads a snapshot of the running etcd in etcd's own file, without a copy. While etcd sends a
 * snapshot, a read transaction keeps bbolt from reusing its pages, and the stream begins with the
 * meta page that leads to them. A paused stream keeps that transaction open.
 */

import { open, rm, stat } from "node:fs/promises";

import { withRetries } from "../../../../components/contract/util/retry.ts";
import type { MemberStatus } from "../../cluster/memberList.ts";
import { BboltReader, MalformedDatabase } from "../datadir/bbolt.ts";
import { parseMetaPage } from "../datadir/bboltMeta.ts";
import { describeError } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { readAgentTls, type EtcdEndpoint } from "./client.ts";
import { readBackendQuota } from "./metrics.ts";
import {
  computeSnapshotTimeoutSeconds,
  runUnlessDefragmenting,
  saveSnapshotUnlessDefragmenting,
} from "./snapshot.ts";

/**
 * The buffers between etcd and this process hold under 1 MiB of a stream. So if this much more
 * arrives after the last page was read, the transaction was open until then.
 */
const proofBytes = 8 * 2 ** 20;

/** The snapshot of a smaller database could end before it has proved anything. */
export const minPinnedDatabaseBytes: number = 2 * proofBytes;

const statusPollMs = 100;

async function receiveBytes(chunks: AsyncIterator<{ blob: Buffer }>, min: number): Promise<Buffer> {
  const blobs: Buffer[] = [];
  try {
    for (let received = 0; received < min;) {
      const chunk = await chunks.next();
      if (chunk.done === true) throw new Error("its stream has ended");
      blobs.push(chunk.value.blob);
      received += chunk.value.blob.length;
    }
  } catch (error) {
    throw new Error(
      `etcd did not keep its snapshot open: run the command again (${describeError(error)})`,
      { cause: error },
    );
  }
  return Buffer.concat(blobs);
}

/**
 * Ends when the stream has to be cancelled, or the signal aborts. A paused stream delays etcd's
 * shutdown by half a minute, and makes the database grow by every page that a commit replaces.
 */
async function waitUntilPinHarms(
  etcd: EtcdEndpoint,
  maxDbBytes: number,
  signal: AbortSignal,
): Promise<"growth" | "other"> {
  const isPending = ({ dbSizeBytes }: MemberStatus): boolean => dbSizeBytes <= maxDbBytes;
  const policy = { timeoutSeconds: Infinity, pauseMs: statusPollMs, isPending, signal };
  return withRetries(policy, () => etcd.status()).then(
    () => "growth",
    () => "other",
  );
}

async function readWhileStreaming<T>(
  etcd: EtcdEndpoint,
  action: (bolt: BboltReader) => Promise<T>,
  maxDbBytes: number,
  signal: AbortSignal,
): Promise<T> {
  const stream = await etcd.openSnapshot(1000 * (await computeSnapshotTimeoutSeconds()));
  const finished = new AbortController();
  const cancelStream = (): void => {
    stream.cancel();
  };
  signal.addEventListener("abort", cancelStream);
  const harm = waitUntilPinHarms(etcd, maxDbBytes, finished.signal).finally(cancelStream);
  try {
    signal.throwIfAborted();
    const chunks = stream[Symbol.asyncIterator]();
    const meta = parseMetaPage(await receiveBytes(chunks, 1));
    if (typeof meta === "string") throw new MalformedDatabase(meta);
    // The proof follows a failure too, because a reused page looks like a damaged one.
    return await BboltReader.with(paths.database, action, meta).finally(() =>
      receiveBytes(chunks, proofBytes),
    );
  } catch (error) {
    finished.abort();
    cancelStream();
    if ((await harm) !== "growth") throw error;
    throw new Error("the database is growing towards its quota: run the command again", {
      cause: error,
    });
  } finally {
    finished.abort();
    cancelStream();
  }
}

/**
 * Runs an action on a snapshot of this machine's etcd, which needs a quorum. The action must have
 * no effects, because only afterwards is it known that it has read the snapshot; if not, this throws.
 *
 * @param maxDbBytes the size of the database at which the snapshot is given up
 */
export async function withPinnedDatabase<T>(
  etcd: EtcdEndpoint,
  action: (bolt: BboltReader) => Promise<T>,
  maxDbBytes = Infinity,
): Promise<T> {
  // While this file is open, no other can get its inode.
  const file = await open(paths.database);
  const assertSameFile = async (): Promise<void> => {
    if ((await stat(paths.database)).ino !== (await file.stat()).ino)
      throw new Error("etcd has replaced its database on this member: run the command again");
  };
  try {
    // A database from the leader gets the file's name before etcd uses it. This read waits for that.
    await etcd.linearizableRead();
    return await runUnlessDefragmenting((signal) =>
      readWhileStreaming(etcd, action, maxDbBytes, signal).finally(assertSameFile),
    );
  } finally {
    await file.close();
  }
}

export interface LiveSnapshotOptions {
  readonly address: string;
  /** Whether a linearizable read has just succeeded. */
  readonly hasQuorum: boolean;
  /** Where the snapshot is kept during the action, if it has to be copied. */
  readonly copyFile: string;
  /** Throws unless the volume has room for that copy. */
  readonly checkRoom?: (dbBytes: number) => Promise<void>;
  /** The size of the database at which the snapshot is given up; by default halfway to the quota. */
  readonly maxDbBytes?: number;
}

/**
 * Halfway to the quota. Once an alarm is raised, the limit is bbolt's memory map, which is at least a
 * tenth larger than the quota: enlarging that blocks etcd until every snapshot has ended.
 */
async function computeMaxDbBytes(address: string, status: MemberStatus): Promise<number> {
  const quotaBytes = await readBackendQuota(address, await readAgentTls());
  if (quotaBytes === "defragmenting")
    throw new Error("this member is defragmenting: run the command again");
  const roomBytes = quotaBytes - status.dbSizeBytes;
  const isFull = status.errors.length > 0 || roomBytes <= 0;
  return status.dbSizeBytes + (isFull ? quotaBytes / 10 : roomBytes) / 2;
}

/** Like `withPinnedDatabase`, but reads a copy if the database is small or has no quorum. */
export async function withLiveSnapshot<T>(
  etcd: EtcdEndpoint,
  { address, hasQuorum, copyFile, checkRoom, maxDbBytes }: LiveSnapshotOptions,
  action: (bolt: BboltReader) => Promise<T>,
): Promise<T> {
  const status = await etcd.status();
  if (hasQuorum && status.dbSizeBytes >= minPinnedDatabaseBytes)
    return withPinnedDatabase(
      etcd,
      action,
      maxDbBytes ?? (await computeMaxDbBytes(address, status)),
    );
  await checkRoom?.(status.dbSizeBytes);
  await saveSnapshotUnlessDefragmenting(address, copyFile);
  return BboltReader.with(copyFile, action).finally(() => rm(copyFile));
}
