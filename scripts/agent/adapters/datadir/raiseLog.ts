/** Moves the raft log of a restored data directory to a higher index. */

import { open } from "node:fs/promises";
import { join } from "node:path";

import { BboltReader } from "./bbolt.ts";
import { WalFrameBuffer } from "./wal/frame.ts";
import { getWalFolder } from "./wal/log.ts";
import {
  encodeHardState,
  parseSnapshotRecord,
  walRecordTypes,
  type WalSnapshotRecord,
} from "./wal/protobuf.ts";
import { encodeSnapshotRecord, readSnapStore, writeSnapFile } from "./wal/raftSnapshot.ts";
import { walkWalRecords } from "./wal/records.ts";

/**
 * Leaves the files as on a member that has received a snapshot at `index` from its leader. That
 * snapshot differs from etcdutl's only in its index, and no key is touched. Nothing is synced.
 *
 * @param dataDirectory as `etcdutl snapshot restore` has made it; etcd must not have run on it
 */
export async function raiseLogIndex(dataDirectory: string, index: bigint): Promise<void> {
  const folder = getWalFolder(dataDirectory);
  const snapshots: WalSnapshotRecord[] = [];
  const end = await walkWalRecords(folder, ({ type, data }) => {
    if (type === walRecordTypes.snapshot) snapshots.push(parseSnapshotRecord(data));
  });
  const restored = snapshots.at(-1);
  if (end.damage !== undefined || restored?.conf === undefined || restored.index >= index) {
    const reason = end.damage ?? "it does not end with an earlier snapshot";
    throw new Error(`cannot raise the log in ${folder} to entry ${index}: ${reason}`);
  }
  const { term, conf } = restored;
  const store = await readSnapStore(dataDirectory, restored);
  await writeSnapFile(dataDirectory, { term, index, conf, store });
  const frames = new WalFrameBuffer(end.crc);
  frames.add(walRecordTypes.snapshot, encodeSnapshotRecord({ term, index }, conf));
  frames.add(walRecordTypes.state, encodeHardState({ term, vote: 0n, commit: index }));
  await overwriteBytes(join(folder, end.segment), end.offset, frames.all.bytes);
  await setConsistentIndex(join(dataDirectory, "member", "snap", "db"), index);
}

async function setConsistentIndex(database: string, index: bigint): Promise<void> {
  const place = await BboltReader.with(database, async (bolt) =>
    (await bolt.bucket("meta"))?.find("consistent_index"),
  );
  const value = Buffer.alloc(8);
  if (place?.value.length !== value.length) throw new Error(`${database} has no consistent index`);
  value.writeBigUInt64BE(index);
  await overwriteBytes(database, place.at, value);
}

async function overwriteBytes(file: string, offset: number, bytes: Buffer): Promise<void> {
  const handle = await open(file, "r+");
  try {
    const { bytesWritten } = await handle.write(bytes, 0, bytes.length, offset);
    if (bytesWritten !== bytes.length) throw new Error(`${file} was written only in part`);
  } finally {
    await handle.close();
  }
}
