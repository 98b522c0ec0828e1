/**
 * The few protocol buffers that etcd writes into its WAL, parsed with every length checked. No
 * library is used, because a WAL has millions of messages and the agent needs eight small types.
 * Field numbers are those of walpb, raftpb and etcdserverpb.
 */

/** Bytes that are not a valid protobuf message. */
export class MalformedProtobuf extends Error {}

/** Iterates over the fields of one protobuf message. */
export class ProtobufReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** Number and wire type of the next field, or undefined at the end. */
  next(): { field: number; wire: number } | undefined {
    if (this.#at >= this.#bytes.length) {
      return undefined;
    }
    const tag = this.number();
    if (tag < 8 || tag > 0xffffffff) {
      throw new MalformedProtobuf("a field without a number");
    }
    return { field: tag >>> 3, wire: tag & 7 };
  }

  uint64(): bigint {
    let value = 0;
    let scale = 1;
    // Seven groups of seven bits fit a double exactly; nearly every number here is that small.
    for (let group = 0; group < 7; group += 1) {
      const byte = this.#byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        return BigInt(value);
      }
      scale *= 128;
    }
    let large = BigInt(value);
    for (let shift = 49n; shift <= 63n; shift += 7n) {
      const byte = this.#byte();
      large |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) {
        return BigInt.asUintN(64, large);
      }
    }
    throw new MalformedProtobuf("a number has more than 64 bits");
  }

  bytes(): Buffer {
    return this.#bytes.subarray(this.#advance(this.number()), this.#at);
  }

  /** Reads a bytes field as a Latin-1 string. */
  latin1(): string {
    return this.#bytes.toString("latin1", this.#advance(this.number()), this.#at);
  }

  /** Reads a repeated varint field, packed or not. */
  uint64s(wire: number, into: bigint[]): void {
    if (wire !== 2) {
      assertWireType(wire, 0);
      into.push(this.uint64());
      return;
    }
    const packed = new ProtobufReader(this.bytes());
    while (packed.#at < packed.#bytes.length) {
      into.push(packed.uint64());
    }
  }

  skip(wire: number): void {
    switch (wire) {
      case 0:
        this.number();
        return;
      case 1:
        this.#advance(8);
        return;
      case 2:
        this.#advance(this.number());
        return;
      case 5:
        this.#advance(4);
        return;
      default:
        throw new MalformedProtobuf(`a field of wire type ${wire}`);
    }
  }

  /**
   * Reads a tag, length, type or checksum as a number: a bigint would take several times as long.
   */
  number(): number {
    let value = 0;
    for (let scale = 1; scale <= 2 ** 63; scale *= 128) {
      const byte = this.#byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw new MalformedProtobuf("a number has more than 64 bits");
  }

  #byte(): number {
    const byte = this.#bytes[this.#at];
    if (byte === undefined) {
      throw new MalformedProtobuf("a message ends in the middle of a number");
    }
    this.#at += 1;
    return byte;
  }

  /** Skips some bytes, and returns the offset of the first. */
  #advance(count: number): number {
    if (this.#at + count > this.#bytes.length) {
      throw new MalformedProtobuf("a field is longer than its message");
    }
    this.#at += count;
    return this.#at - count;
  }
}

/**
 * Reads fields in the order in which etcd writes them, without allocating. What it cannot read is
 * left to `ProtobufReader`.
 */
export class ProtobufCursor {
  readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /**
   * The number or length after a tag; -1 if another tag is next, or the number has more than 49
   * bits.
   */
  after(tag: number): number {
    if (this.bytes[this.at] !== tag) return -1;
    this.at += 1;
    let value = 0;
    for (let scale = 1; scale < 2 ** 49; scale *= 128) {
      const byte = this.bytes[this.at++] ?? 0x80;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return -1;
  }
}

function assertWireType(wire: number, wanted: number): void {
  if (wire !== wanted) {
    throw new MalformedProtobuf(`a field of wire type ${wire} where ${wanted} belongs`);
  }
}

export const emptyBuffer: Buffer = Buffer.alloc(0);

/** Reads the numbers of a message by field, and skips all others. */
export function readVarintFields(bytes: Buffer, ...fields: readonly number[]): bigint[] {
  const values = fields.map(() => 0n);
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    const place = fields.indexOf(tag.field);
    if (place < 0) {
      reader.skip(tag.wire);
    } else {
      assertWireType(tag.wire, 0);
      values[place] = reader.uint64();
    }
  }
  return values;
}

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

export function encodeVarint(value: bigint): Buffer {
  const bytes: number[] = [];
  let rest = value;
  while (rest >= 0x80n) {
    bytes.push(Number(rest & 0x7fn) | 0x80);
    rest >>= 7n;
  }
  bytes.push(Number(rest));
  return Buffer.from(bytes);
}

/** Encodes numbers as the fields 1, 2, 3 and so on of a protobuf message. */
export function encodeVarintFields(...values: readonly bigint[]): Buffer {
  return Buffer.concat(
    values.flatMap((value, place) => [Buffer.from([(place + 1) << 3]), encodeVarint(value)]),
  );
}

export function encodeHardState(state: HardState): Buffer {
  return encodeVarintFields(state.term, state.vote, state.commit);
}

export function encodeWalMetadata(metadata: WalMetadata): Buffer {
  return encodeVarintFields(metadata.memberId, metadata.clusterId);
}
