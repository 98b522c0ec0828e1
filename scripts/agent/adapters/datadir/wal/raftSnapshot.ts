/** Reads and writes raft's snapshots: a `.snap` file, and the WAL's record that refers to it. */

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { RaftEntryId } from "../../../cluster/logPosition.ts";
import { crc32c } from "./crc32c.ts";
import type { ConfState } from "./protobuf.ts";
import { emptyBuffer, encodeVarint, encodeVarintField, ProtobufReader } from "./wireFormat.ts";

export interface RaftSnapshot extends RaftEntryId {
  readonly conf: ConfState;
  /** etcd's v2 store, as JSON. */
  readonly store: Buffer;
}

const formatPaddedHex = (value: bigint): string => value.toString(16).padStart(16, "0");

function getSnapFile(dataDirectory: string, { term, index }: RaftEntryId): string {
  const name = `${formatPaddedHex(term)}-${formatPaddedHex(index)}.snap`;
  return join(dataDirectory, "member", "snap", name);
}

const encodeBytesField = (field: number, value: Buffer): Buffer =>
  Buffer.concat([Buffer.from([(field << 3) | 2]), encodeVarint(BigInt(value.length)), value]);

function encodeConfState({ voters, learners }: ConfState): Buffer {
  return Buffer.concat([
    ...voters.map((id) => encodeVarintField(1, id)),
    ...learners.map((id) => encodeVarintField(2, id)),
  ]);
}

/** Encodes a `walpb.Snapshot`. The one at index 0, with which a WAL begins, has no members. */
export function encodeSnapshotRecord({ term, index }: RaftEntryId, conf?: ConfState): Buffer {
  return Buffer.concat([
    encodeVarintField(1, index),
    encodeVarintField(2, term),
    conf === undefined ? emptyBuffer : encodeBytesField(3, encodeConfState(conf)),
  ]);
}

/** Writes a `snappb.Snapshot` around a `raftpb.Snapshot`: etcd before 3.7 starts from this file. */
export async function writeSnapFile(dataDirectory: string, about: RaftSnapshot): Promise<void> {
  const metadata = [
    encodeBytesField(1, encodeConfState(about.conf)),
    encodeVarintField(2, about.index),
    encodeVarintField(3, about.term),
  ];
  const snapshot = Buffer.concat([
    encodeBytesField(1, about.store),
    encodeBytesField(2, Buffer.concat(metadata)),
  ]);
  const content = Buffer.concat([
    encodeVarintField(1, BigInt(crc32c(0, snapshot))),
    encodeBytesField(2, snapshot),
  ]);
  await writeFile(getSnapFile(dataDirectory, about), content, { mode: 0o600 });
}

/** Reads the v2 store from the `.snap` file at an entry. */
export async function readSnapStore(dataDirectory: string, entry: RaftEntryId): Promise<Buffer> {
  return findBytesField(findBytesField(await readFile(getSnapFile(dataDirectory, entry)), 2), 1);
}

function findBytesField(message: Buffer, field: number): Buffer {
  const reader = new ProtobufReader(message);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === field) return reader.bytes();
    reader.skip(tag.wire);
  }
  return emptyBuffer;
}
