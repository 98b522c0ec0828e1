/**
 * The few protocol buffers that etcd writes into its WAL. Field numbers are those of walpb, raftpb
 * and etcdserverpb.
 */

import {
  assertWireType,
  emptyBuffer,
  encodeVarintFields,
  MalformedProtobuf,
  ProtobufReader,
  readVarintFields,
} from "./wireFormat.ts";

export const walRecordTypes = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

/** A `walpb.Record`. */
export interface WalRecord {
  readonly type: number;
  readonly crc: number;
  readonly data: Buffer;
}

/** Reads a `walpb.Record`; its data is a view on the same bytes. */
export function parseWalRecord(bytes: Buffer): WalRecord {
  let type = 0;
  let crc = 0;
  let data = emptyBuffer;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1) {
      assertWireType(tag.wire, 0);
      type = reader.number();
    } else if (tag.field === 2) {
      assertWireType(tag.wire, 0);
      crc = reader.number() >>> 0;
    } else if (tag.field === 3) {
      assertWireType(tag.wire, 2);
      data = reader.bytes();
    } else {
      reader.skip(tag.wire);
    }
  }
  return { type, crc, data };
}

export const raftEntryTypes = { normal: 0, confChange: 1, confChangeV2: 2 } as const;

/** A `raftpb.Entry`. */
export interface RaftEntry {
  readonly type: number;
  readonly term: bigint;
  readonly index: bigint;
  readonly data: Buffer;
}

export function parseRaftEntry(bytes: Buffer): RaftEntry {
  let type = 0;
  let term = 0n;
  let index = 0n;
  let data = emptyBuffer;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 4) {
      assertWireType(tag.wire, 2);
      data = reader.bytes();
    } else if (tag.field > 4) {
      reader.skip(tag.wire);
    } else {
      assertWireType(tag.wire, 0);
      if (tag.field === 1) type = reader.number();
      else if (tag.field === 2) term = reader.uint64();
      else index = reader.uint64();
    }
  }
  return { type, term, index, data };
}

/** A `raftpb.HardState`. */
export interface HardState {
  readonly term: bigint;
  readonly vote: bigint;
  readonly commit: bigint;
}

/**
 * Reads a `raftpb.HardState`. Refuses unknown fields, because a record's checksum does not cover
 * its type.
 */
export function parseHardState(bytes: Buffer): HardState {
  const values = [0n, 0n, 0n];
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field > values.length) {
      throw new MalformedProtobuf("not a hard state");
    }
    assertWireType(tag.wire, 0);
    values[tag.field - 1] = reader.uint64();
  }
  const [term = 0n, vote = 0n, commit = 0n] = values;
  return { term, vote, commit };
}

/** `etcdserverpb.Metadata`: the member that the log belongs to. */
export interface WalMetadata {
  readonly memberId: bigint;
  readonly clusterId: bigint;
}

export function parseWalMetadata(bytes: Buffer): WalMetadata {
  const [memberId = 0n, clusterId = 0n] = readVarintFields(bytes, 1, 2);
  return { memberId, clusterId };
}

/** A `raftpb.ConfState`. */
export interface ConfState {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
}

function parseConfState(bytes: Buffer): ConfState {
  const voters: bigint[] = [];
  const learners: bigint[] = [];
  const joint: bigint[] = [];
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1) reader.uint64s(tag.wire, voters);
    else if (tag.field === 2) reader.uint64s(tag.wire, learners);
    else if (tag.field === 3 || tag.field === 4) reader.uint64s(tag.wire, joint);
    else reader.skip(tag.wire);
  }
  if (joint.length > 0) {
    throw new MalformedProtobuf("a joint configuration, which etcd never makes");
  }
  return { voters, learners };
}

/**
 * A `walpb.Snapshot`: the last entry that a snapshot covers. It includes raft's configuration since
 * etcd 3.5.
 */
export interface WalSnapshotRecord {
  readonly index: bigint;
  readonly term: bigint;
  readonly conf: ConfState | undefined;
}

export function parseSnapshotRecord(bytes: Buffer): WalSnapshotRecord {
  let index = 0n;
  let term = 0n;
  let conf: ConfState | undefined;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1 || tag.field === 2) {
      assertWireType(tag.wire, 0);
      const value = reader.uint64();
      if (tag.field === 1) index = value;
      else term = value;
    } else if (tag.field === 3) {
      assertWireType(tag.wire, 2);
      conf = parseConfState(reader.bytes());
    } else {
      reader.skip(tag.wire);
    }
  }
  return { index, term, conf };
}

export const confChangeTypes = { addNode: 0, removeNode: 1, updateNode: 2, addLearner: 3 } as const;

/** The part of a configuration change that is about one member. */
export interface ConfChange {
  readonly type: number;
  readonly node: bigint;
  /** The JSON in which etcd describes the member. */
  readonly context: Buffer;
}

/** Reads a `raftpb.ConfChange` or `raftpb.ConfChangeV2`. */
export function parseConfChanges(entryType: number, bytes: Buffer): ConfChange[] {
  const single = { type: 2, node: 3, context: 4 };
  if (entryType === raftEntryTypes.confChange) {
    return [parseConfChange(bytes, single)];
  }
  const changes: ConfChange[] = [];
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 2) {
      assertWireType(tag.wire, 2);
      changes.push(parseConfChange(reader.bytes(), { type: 1, node: 2, context: -1 }));
    } else {
      reader.skip(tag.wire);
    }
  }
  return changes;
}

function parseConfChange(
  bytes: Buffer,
  fields: { readonly type: number; readonly node: number; readonly context: number },
): ConfChange {
  const [type = 0n, node = 0n] = readVarintFields(bytes, fields.type, fields.node);
  let context = emptyBuffer;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === fields.context) {
      assertWireType(tag.wire, 2);
      context = reader.bytes();
    } else {
      reader.skip(tag.wire);
    }
  }
  return { type: Number(type), node, context };
}

export function encodeHardState(state: HardState): Buffer {
  return encodeVarintFields(state.term, state.vote, state.commit);
}

export function encodeWalMetadata(metadata: WalMetadata): Buffer {
  return encodeVarintFields(metadata.memberId, metadata.clusterId);
}
