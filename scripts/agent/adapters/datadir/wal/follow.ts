/** Follows a write-ahead log while it grows. */

import { open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";

import { crc32c } from "./crc32c.ts";
import { walRecordTypes, type WalRecord } from "./protobuf.ts";
import { ProtobufCursor } from "./wireFormat.ts";
import { parseFrameSize, type WalFrameSize } from "./reader.ts";
import { verifyWalRecord, maxWalRecordBytes, listWalSegments } from "./records.ts";

const readBufferBytes = 2 ** 18;

/**
 * Reads the log of a running etcd record by record. What etcd has just written is still in the page
 * cache, so this does not read from the disk. It keeps one chunk in memory, takes no lock and
 * writes nothing.
 */
export class WalTailReader {
  readonly #folder: string;
  #segment: string;
  #file: FileHandle;
  /**
   * Reused for every read: fresh buffers would make V8 run a full garbage collection every second.
   */
  readonly #buffer = Buffer.allocUnsafe(readBufferBytes);
  /** The bytes read from offset `#start` of the segment. */
  #chunk = Buffer.alloc(0);
  #start = 0;
  #offset = 0;
  #crc = 0;
  #isFirst = true;

  private constructor(folder: string, segment: string, file: FileHandle) {
    this.#folder = folder;
    this.#segment = segment;
    this.#file = file;
  }

  /** Starts at the segment that has an entry, or at the first one if the entry's files are gone. */
  static async at(folder: string, index: bigint): Promise<WalTailReader> {
    const names = await listWalSegments(folder);
    const segment = names.findLast((name) => parseSegmentFirstIndex(name) <= index) ?? names[0];
    if (segment === undefined) {
      throw new Error(`there is no write-ahead log in ${folder}`);
    }
    return new WalTailReader(folder, segment, await open(join(folder, segment), "r"));
  }

  /** Index of the last entry before the segment that is being read. */
  get before(): bigint {
    const first = parseSegmentFirstIndex(this.#segment);
    return first === 0n ? 0n : first - 1n;
  }

  /**
   * The next record, whose data is valid until the next call; undefined when none is complete yet.
   */
  async next(): Promise<WalRecord | undefined> {
    for (;;) {
      const record = this.#loaded() ?? (await this.#read());
      if (record !== undefined) return record;
      // A newer segment proves that this one is complete, but this one may have grown since the
      // last read.
      const following = await this.#following();
      this.#chunk = Buffer.alloc(0);
      const late = await this.#read();
      if (late !== undefined || following === undefined) return late;
      await this.#goOnIn(following);
    }
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  /**
   * Passes the intact entries in memory to `take`, and skips hard states. Stops before any other
   * record, or an entry that is not taken. All of a busy leader's entries pass here, so nothing is
   * allocated per entry.
   *
   * @param take receives a cursor at an entry's first byte, and the entry's end offset
   */
  offer(take: (entry: ProtobufCursor, end: number) => boolean): void {
    const cursor = new ProtobufCursor(this.#chunk);
    for (let frame = this.#frame(); frame !== undefined; frame = this.#frame()) {
      cursor.at = this.#offset - this.#start + 8;
      const end = cursor.at + frame.length;
      if (end + frame.padding > this.#chunk.length) return;
      const type = cursor.after(0x08);
      const crc = cursor.after(0x10);
      const length = cursor.after(0x1a);
      if (length !== end - cursor.at || crc !== crc32c(this.#crc, this.#chunk, cursor.at, end))
        return;
      if (type === walRecordTypes.entry ? !take(cursor, end) : type !== walRecordTypes.state)
        return;
      this.#crc = crc;
      this.#offset += 8 + frame.length + frame.padding;
    }
  }

  /** The next record if it is in memory already. */
  #loaded(): WalRecord | undefined {
    const frame = this.#frame();
    if (frame === undefined) return undefined;
    const from = this.#offset - this.#start + 8;
    if (from + frame.length + frame.padding > this.#chunk.length) return undefined;
    const place = { first: this.#isFirst, start: this.#offset === 0 };
    // An invalid record at the end is one that etcd is still writing, and is read again later.
    const record = verifyWalRecord(
      this.#chunk.subarray(from, from + frame.length),
      this.#crc,
      place,
    );
    if (typeof record === "string") return undefined;
    this.#crc = record.crc;
    this.#offset += 8 + frame.length + frame.padding;
    return record;
  }

  /** The size of the next record, if its length word is in memory and valid. */
  #frame(): WalFrameSize | undefined {
    const from = this.#offset - this.#start;
    const frame = from + 8 > this.#chunk.length ? "none" : parseFrameSize(this.#chunk, from);
    return typeof frame === "string" || frame.length > maxWalRecordBytes ? undefined : frame;
  }

  async #read(): Promise<WalRecord | undefined> {
    await this.#load(8);
    const frame = this.#frame();
    if (frame !== undefined) await this.#load(8 + frame.length + frame.padding);
    return this.#loaded();
  }

  /** Reads the next bytes from the file, unless they are in memory. */
  async #load(length: number): Promise<void> {
    if (this.#offset - this.#start + length <= this.#chunk.length) return;
    const chunk = length > readBufferBytes ? Buffer.allocUnsafe(length) : this.#buffer;
    const { bytesRead } = await this.#file.read(chunk, 0, chunk.length, this.#offset);
    this.#chunk = chunk.subarray(0, bytesRead);
    this.#start = this.#offset;
  }

  async #following(): Promise<string | undefined> {
    return (await listWalSegments(this.#folder)).find((name) => name > this.#segment);
  }

  /**
   * Opens the next segment. etcd gives a segment its name only after its first records are on disk.
   */
  async #goOnIn(segment: string): Promise<void> {
    const left = this.#segment;
    await this.#file.close();
    this.#file = await open(join(this.#folder, segment), "r");
    this.#chunk = Buffer.alloc(0);
    this.#segment = segment;
    this.#offset = 0;
    this.#start = 0;
    this.#isFirst = false;
    if ((await this.#read()) === undefined) {
      throw new Error(`${segment} does not continue from the end of ${left}`);
    }
  }
}

const parseSegmentFirstIndex = (segment: string): bigint => BigInt(`0x${segment.slice(17, 33)}`);
