/**
 * Reads and writes the fields of protocol buffers, with every length checked. No library is used,
 * because a WAL has millions of messages and the agent needs only a few small types.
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

export function assertWireType(wire: number, wanted: number): void {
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

export function encodeVarintField(field: number, value: bigint): Buffer {
  return Buffer.concat([Buffer.of(field << 3), encodeVarint(value)]);
}

/** Encodes numbers as the fields 1, 2, 3 and so on of a protobuf message. */
export function encodeVarintFields(...values: readonly bigint[]): Buffer {
  return Buffer.concat(values.map((value, place) => encodeVarintField(place + 1, value)));
}
