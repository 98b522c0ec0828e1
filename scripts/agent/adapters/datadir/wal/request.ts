/**
 * Reads requests from the entries of etcd's log: those of clients that change keys, and those that
 * set the cluster's version.
 */

import type { KeyOperation } from "../../../cluster/keyHistory.ts";
import { crc32c } from "./crc32c.ts";
import type { RawRaftEntry } from "./entries.ts";
import { raftEntryTypes, type RaftEntry } from "./protobuf.ts";
import {
  emptyBuffer,
  MalformedProtobuf,
  encodeVarintFields,
  ProtobufReader,
} from "./wireFormat.ts";

/** The request in a raft entry. */
export interface RaftEntryRequest {
  readonly user?: string | undefined;
  readonly effects: readonly KeyOperation[];
  /** The revision of users and roles in the request's header. */
  readonly authRevision?: bigint;
  readonly isTransaction?: boolean;
  /** For a compaction, the revision that it compacts up to. */
  readonly compacts?: bigint | undefined;
}

const emptyRequest: RaftEntryRequest = { effects: [] };

/**
 * Fields of an `etcdserverpb.InternalRaftRequest` that set the cluster's version, and the target of
 * a downgrade.
 */
const versionRequestFields: readonly number[] = [1300, 1302];

/**
 * Whether an entry sets the cluster's version. An etcd of an older minor version exits when it
 * applies such an entry.
 */
export function setsClusterVersion(entry: RaftEntry): boolean {
  return hasRequestField(entry, versionRequestFields);
}

/**
 * Whether an entry is a request to the v2 store, where etcd 3.5 keeps its members' names and its
 * version. 3.7 panics when it applies one.
 */
export function isV2Request(entry: RaftEntry): boolean {
  return hasRequestField(entry, [2]);
}

function hasRequestField({ type, data }: RaftEntry, fields: readonly number[]): boolean {
  if (type !== raftEntryTypes.normal) return false;
  try {
    const reader = new ProtobufReader(data);
    for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
      if (fields.includes(tag.field)) return true;
      reader.skip(tag.wire);
    }
  } catch (error) {
    if (!(error instanceof MalformedProtobuf)) throw error;
  }
  return false;
}

/** Turns an entry into an empty one, like the entry that a new leader appends. */
export function toEmptyEntry({ term, index }: RawRaftEntry): RawRaftEntry {
  const message = encodeVarintFields(BigInt(raftEntryTypes.normal), term, index);
  return { type: raftEntryTypes.normal, term, index, data: Buffer.alloc(0), message };
}

/** Reads an `etcdserverpb.InternalRaftRequest`. */
export function parseEntryRequest({ type, data }: RaftEntry): RaftEntryRequest {
  if (type !== raftEntryTypes.normal) return emptyRequest;
  try {
    return parseInternalRaftRequest(data);
  } catch (error) {
    // Members' own attributes, as etcd 3.5 writes them, are another type of message.
    if (error instanceof MalformedProtobuf) return emptyRequest;
    throw error;
  }
}

function parseInternalRaftRequest(data: Buffer): RaftEntryRequest {
  let effects = emptyRequest.effects;
  let header = emptyBuffer;
  let isTransaction = false;
  let compacts: bigint | undefined;
  const reader = new ProtobufReader(data);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    // Field 2 is a request to the v2 store, which changes no key.
    if (tag.field === 2) return emptyRequest;
    isTransaction ||= tag.field === 6;
    if (tag.field === 4) effects = [parsePutRequest(reader.bytes())];
    else if (tag.field === 5) effects = [parseDeleteRequest(reader.bytes())];
    else if (tag.field === 6) effects = [...parseTxnEffects(reader.bytes())];
    else if (tag.field === 9) effects = [parseLeaseRevoke(reader.bytes())];
    else if (tag.field === 100) header = reader.bytes();
    else if (tag.field === 7) compacts = readVarintField(reader.bytes(), 1);
    else reader.skip(tag.wire);
  }
  const user = readBytesField(header, 2);
  return {
    effects,
    isTransaction,
    authRevision: readVarintField(header, 3),
    compacts,
    user: user === "" ? undefined : user,
  };
}

function parsePutRequest(bytes: Buffer): KeyOperation {
  let key = "";
  let checksum = 0;
  let lease = 0n;
  let keepsValue = false;
  let keepsLease = false;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1) key = reader.latin1();
    else if (tag.field === 2) checksum = crc32c(0, reader.bytes());
    else if (tag.field === 3) lease = reader.uint64();
    else if (tag.field === 5) keepsValue = reader.uint64() !== 0n;
    else if (tag.field === 6) keepsLease = reader.uint64() !== 0n;
    else reader.skip(tag.wire);
  }
  return {
    kind: "put",
    key,
    checksum: keepsValue ? undefined : checksum,
    lease: keepsLease ? undefined : lease,
  };
}

const parseDeleteRequest = (bytes: Buffer): KeyOperation => ({
  kind: "delete",
  key: readBytesField(bytes, 1),
  end: readBytesField(bytes, 2),
});

/** Yields the possible effects of both branches of a transaction. */
function* parseTxnEffects(bytes: Buffer): Generator<KeyOperation> {
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 2 || tag.field === 3) yield* parseTxnOperation(reader.bytes());
    else reader.skip(tag.wire);
  }
}

function* parseTxnOperation(bytes: Buffer): Generator<KeyOperation> {
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 2) yield parsePutRequest(reader.bytes());
    else if (tag.field === 3) yield parseDeleteRequest(reader.bytes());
    else if (tag.field === 4) yield* parseTxnEffects(reader.bytes());
    else reader.skip(tag.wire);
  }
}

const parseLeaseRevoke = (bytes: Buffer): KeyOperation => ({
  kind: "revoke",
  lease: readVarintField(bytes, 1),
});

function readVarintField(bytes: Buffer, field: number): bigint {
  let found = 0n;
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === field) found = reader.uint64();
    else reader.skip(tag.wire);
  }
  return found;
}

/** Reads a bytes field as a Latin-1 string. */
function readBytesField(bytes: Buffer, field: number): string {
  let found = "";
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === field && tag.wire === 2) found = reader.latin1();
    else reader.skip(tag.wire);
  }
  return found;
}
