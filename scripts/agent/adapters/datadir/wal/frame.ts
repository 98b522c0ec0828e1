/** Writes records in the format of a log's segments. */

import { crc32c } from "./crc32c.ts";
import { walRecordTypes } from "./protobuf.ts";

/** A record as it is stored in a segment, and the rolling checksum after it. */
export interface WalFrame {
  readonly bytes: Buffer;
  readonly crc: number;
}

/**
 * Bytes that a frame adds to its data at most: the length word, three tags with their numbers, and
 * padding.
 */
const maxFrameOverheadBytes = 8 + 3 * 6 + 7;

/**
 * Encodes consecutive WAL records into one buffer. The leader's agent frames every entry, so
 * nothing is allocated per record: with the agent's small heap, that garbage would trigger a full
 * collection every second, and take CPU time from etcd.
 */
export class WalFrameBuffer {
  #buffer = Buffer.alloc(0);
  #length = 0;
  /** The offsets of the last record's length word, and of its padding. */
  #lastStart = 0;
  #lastEnd = 0;
  #crc: number;

  /** @param crc the rolling checksum before the first record */
  constructor(crc: number) {
    this.#crc = crc;
  }

  get length(): number {
    return this.#length;
  }

  /** The records added so far, and their rolling checksum. */
  get all(): WalFrame {
    return { bytes: this.#buffer.subarray(0, this.#length), crc: this.#crc };
  }

  /** Starts again from a checksum, in the same buffer: what `all` has returned is overwritten. */
  clear(crc = 0): void {
    this.#buffer.fill(0, 0, this.#length);
    this.#length = 0;
    this.#crc = crc;
  }

  /**
   * Adds a `walpb.Record` with some data, or a range of it. A checksum record has no data, and
   * passes the checksum on.
   */
  add(type: number, data: Buffer, from = 0, to = data.length): void {
    const start = this.#length;
    this.#reserve(to - from + maxFrameOverheadBytes);
    const hasData = type !== walRecordTypes.crc;
    if (hasData) this.#crc = crc32c(this.#crc, data, from, to);
    this.#length += 8;
    this.#field(0x08, type);
    this.#field(0x10, this.#crc);
    if (hasData) {
      this.#field(0x1a, to - from);
      this.#length += data.copy(this.#buffer, this.#length, from, to);
    }
    this.#endFrame(start);
  }

  /** Appends encoded fields to the last record. Its checksum covers only its data, and stays. */
  extendLast(fields: Buffer): void {
    this.#reserve(fields.length + maxFrameOverheadBytes);
    this.#length = this.#lastEnd + fields.copy(this.#buffer, this.#lastEnd);
    this.#endFrame(this.#lastStart);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed > this.#buffer.length) {
      this.#buffer = Buffer.concat([this.#buffer], Math.max(needed, 2 * this.#length));
    }
  }

  /** Writes the length word of the record that starts at an offset, and pads the record. */
  #endFrame(start: number): void {
    const length = this.#length - start - 8;
    const padding = (8 - (length % 8)) % 8;
    this.#buffer.writeUInt32LE(length, start);
    this.#buffer[start + 7] = padding > 0 ? 0x80 | padding : 0;
    this.#lastStart = start;
    this.#lastEnd = this.#length;
    this.#length += padding;
  }

  /** Writes a tag, and a varint of 32 bits at most. */
  #field(tag: number, value: number): void {
    this.#buffer[this.#length++] = tag;
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7) this.#buffer[this.#length++] = (rest & 0x7f) | 0x80;
    this.#buffer[this.#length++] = rest;
  }
}

/** Frames one record, given the rolling checksum before it. */
export function encodeWalFrame(type: number, data: Buffer, crcBefore: number): WalFrame {
  const frames = new WalFrameBuffer(crcBefore);
  frames.add(type, data);
  return frames.all;
}
