/**
 * The fast way to read a chunk's entries. A chunk of small entries has ten thousand, which are all
 * checked before the first is used: views on their bytes would keep the garbage collector busy.
 */

import { crc32c } from "./crc32c.ts";
import { raftEntryTypes, walRecordTypes, type RaftEntry } from "./protobuf.ts";
import type { ProtobufCursor } from "./wireFormat.ts";

/** A request's entry that makes the views on its bytes on demand. */
export class PlainEntry implements RaftEntry {
  readonly type = raftEntryTypes.normal;
  readonly term: bigint;
  readonly index: bigint;
  /** The chunk's rolling checksum after this entry. */
  crc = 0;
  committedAfter: number | undefined;
  readonly #bytes: Buffer;
  #messageStart = 0;
  #dataStart = 0;
  #end = 0;

  private constructor(bytes: Buffer, term: bigint, index: bigint) {
    this.#bytes = bytes;
    this.term = term;
    this.index = index;
  }

  /**
   * Reads the record from the cursor to `end`. Returns undefined unless it is intact, holds the
   * expected entry, and has just the usual fields in the usual order.
   */
  static read(
    cursor: ProtobufCursor,
    end: number,
    crcBefore: number,
    term: bigint,
    index: bigint,
  ): PlainEntry | undefined {
    if (cursor.after(0x08) !== walRecordTypes.entry) return undefined;
    const entry = new PlainEntry(cursor.bytes, term, index);
    entry.crc = cursor.after(0x10);
    if (cursor.after(0x1a) !== end - cursor.at) return undefined;
    entry.#messageStart = cursor.at;
    const isExpected =
      // The type may be absent, and is then the normal one.
      (cursor.bytes[cursor.at] !== 0x08 || cursor.after(0x08) === raftEntryTypes.normal) &&
      cursor.after(0x10) === Number(term) &&
      cursor.after(0x18) === Number(index) &&
      cursor.after(0x22) === end - cursor.at &&
      cursor.at <= end &&
      crc32c(crcBefore, cursor.bytes, entry.#messageStart, end) === entry.crc;
    entry.#dataStart = cursor.at;
    entry.#end = end;
    return isExpected ? entry : undefined;
  }

  get data(): Buffer {
    return this.#bytes.subarray(this.#dataStart, this.#end);
  }

  get message(): Buffer {
    return this.#bytes.subarray(this.#messageStart, this.#end);
  }
}
