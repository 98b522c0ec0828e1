/** Reads a leader's committed entries in chunks, for the log archive. */

import { targetChunkBytes } from "../../../../../components/contract/stored/archiveKey.ts";
import type { RevisionReading } from "../../../cluster/revisionReadings.ts";
import { BadObjectError } from "../../aws/objectStore.ts";
import { describeError } from "../../os/log.ts";
import { WalTailReader } from "./follow.ts";
import { WalFrameBuffer } from "./frame.ts";
import { PlainEntry } from "./plainEntry.ts";
import { parseRaftEntry, walRecordTypes, type RaftEntry, type WalRecord } from "./protobuf.ts";
import { encodeVarintField, ProtobufCursor, readVarintFields } from "./wireFormat.ts";
import { parseFrameSize } from "./reader.ts";
import { verifyWalRecord } from "./records.ts";
import { WalSummary } from "./summary.ts";

/** Consecutive entries of one term, in the framing of etcd's log. */
export interface LogChunk {
  readonly term: bigint;
  readonly first: bigint;
  readonly last: bigint;
  readonly bytes: Buffer;
}

/** A raft entry, and its encoded bytes in the WAL. */
export interface RawRaftEntry extends RaftEntry {
  readonly message: Buffer;
  /** The leader's revision after this entry, if the log archive has a reading of it. */
  readonly reading?: RevisionReading | undefined;
  /** When the entry was not committed yet, in milliseconds since 1970, if its chunk says so. */
  readonly committedAfter?: number | undefined;
}

/**
 * The fields of a chunk's `walpb.Record` that hold a reading. etcd's own end at 3. Agents that do
 * not know these skip them, whereas they refuse another key, or another record in a chunk.
 */
const readingFields = { min: 14, max: 15 } as const;

/**
 * The field of a record that holds `committedAfter` for its entry and the later ones. A pack has it
 * once for each of its chunks; agents up to release 0.6.0 use the first for all entries.
 */
const committedAfterField = 13;

/** Stores a reading with the entry that was added last. */
export function appendReading(frames: WalFrameBuffer, { min, max }: RevisionReading): void {
  frames.extendLast(
    Buffer.concat([
      encodeVarintField(readingFields.min, BigInt(min)),
      encodeVarintField(readingFields.max, BigInt(max)),
    ]),
  );
}

/** Stores `committedAfter` with the entry that was added last. */
export function appendCommittedAfter(frames: WalFrameBuffer, time: number): void {
  frames.extendLast(encodeVarintField(committedAfterField, BigInt(time)));
}

function parseAddedFields(
  record: Buffer,
  index: bigint,
): Pick<RawRaftEntry, "reading" | "committedAfter"> {
  try {
    const fields = [readingFields.min, readingFields.max, committedAfterField];
    const [min = 0, max = 0, after = 0] = readVarintFields(record, ...fields).map(Number);
    return {
      reading: max === 0 ? undefined : { index: Number(index), min, max },
      committedAfter: after === 0 ? undefined : after,
    };
  } catch (error) {
    throw new BadObjectError(`entry ${index}: ${describeError(error)}`);
  }
}

/**
 * Upper limit of a chunk's size: `maxRequestMiB` is at most 10, and the last entry may go beyond
 * `targetChunkBytes`.
 */
export const maxChunkBytes = targetChunkBytes + 16 * 2 ** 20;

/**
 * Reads the committed entries of a leader's log. A leader never replaces entries, but before its
 * term some may have been replaced, and both versions are in the files. So everything up to the
 * first entry of its term is read once, to find out which versions are valid.
 */
export class LeaderWalReader {
  readonly #follower: WalTailReader;
  readonly #state: WalSummary;
  readonly #term: bigint;
  readonly #frames = new WalFrameBuffer(0);
  #next: bigint;
  #waiting: RawRaftEntry | undefined;

  private constructor(follower: WalTailReader, state: WalSummary, term: bigint, next: bigint) {
    this.#follower = follower;
    this.#state = state;
    this.#term = term;
    this.#next = next;
  }

  /** Opens the log at an entry; undefined if no entry of the leader's term is written yet. */
  static async open(
    folder: string,
    term: bigint,
    from: bigint,
  ): Promise<LeaderWalReader | undefined> {
    // Start one entry earlier, to learn that entry's term.
    const start = from > 1n ? from - 1n : from;
    const scout = await WalTailReader.at(folder, start);
    const state = new WalSummary(scout.before);
    try {
      while (state.term !== term) {
        const record = await scout.next();
        if (record === undefined) return undefined;
        state.add(record);
      }
    } finally {
      await scout.close();
    }
    return new LeaderWalReader(await WalTailReader.at(folder, start), state, term, from);
  }

  /** Index of the entry after the last chunk that was read. */
  get next(): bigint {
    return this.#next;
  }

  /**
   * Whether an earlier entry matches this WAL's term at its index; true if the WAL no longer
   * reaches back that far.
   */
  has({ term, index }: { readonly term: number; readonly index: number }): boolean {
    return (this.#state.termAt(BigInt(index)) ?? BigInt(term)) === BigInt(term);
  }

  /**
   * Reads the next committed entries, up to index `commit`; undefined if there are none. If etcd
   * has deleted the next entries, the chunk starts after the gap. The chunk's bytes are valid until
   * the next call.
   *
   * @param reading is stored in the chunk if that ends with the reading's entry
   * @param committedAfter is stored in the chunk, unless it is 0
   */
  async piece(
    commit: bigint,
    reading?: RevisionReading,
    committedAfter = 0,
  ): Promise<LogChunk | undefined> {
    const frames = this.#frames;
    frames.clear();
    let first: RawRaftEntry | undefined;
    for (;;) {
      const entry = this.#waiting ?? (await this.#entry());
      this.#waiting = entry;
      if (entry === undefined || entry.index > commit) break;
      if (first !== undefined) {
        const goesOn = entry.index === this.#next && entry.term === first.term;
        if (!goesOn || frames.length >= targetChunkBytes) break;
      }
      frames.add(walRecordTypes.entry, entry.message);
      if (first === undefined && committedAfter > 0) appendCommittedAfter(frames, committedAfter);
      first ??= entry;
      this.#next = entry.index + 1n;
      this.#waiting = undefined;
      if (entry.term === this.#term) this.#addLoaded(Number(commit));
    }
    if (first === undefined) return undefined;
    const last = this.#next - 1n;
    if (reading?.index === Number(last)) appendReading(frames, reading);
    return { term: first.term, first: first.index, last, bytes: frames.all.bytes };
  }

  async close(): Promise<void> {
    await this.#follower.close();
  }

  /**
   * Adds the following entries that are already in memory. They are from the leader's own term, so
   * none was overwritten.
   */
  #addLoaded(commit: number): void {
    const term = Number(this.#term);
    let next = Number(this.#next);
    this.#follower.offer((entry, end) => {
      if (next > commit || this.#frames.length >= targetChunkBytes) return false;
      const from = entry.at;
      // Skip the entry's type field, which may be absent.
      entry.after(0x08);
      if (entry.after(0x10) !== term || entry.after(0x18) !== next) return false;
      this.#frames.add(walRecordTypes.entry, entry.bytes, from, end);
      next += 1;
      return true;
    });
    this.#next = BigInt(next);
  }

  async #entry(): Promise<RawRaftEntry | undefined> {
    for (;;) {
      const record = await this.#follower.next();
      if (record === undefined) return undefined;
      const entry = this.#valid(record);
      if (entry !== undefined) return entry;
    }
  }

  /** Parses a record's entry; undefined if the entry was overwritten or is not needed. */
  #valid(record: WalRecord): RawRaftEntry | undefined {
    if (record.type !== walRecordTypes.entry) return undefined;
    const { type, term, index, data } = parseRaftEntry(record.data);
    const stays = term === this.#term || this.#state.termAt(index) === term;
    return stays && index >= this.#next
      ? { type, term, index, data, message: record.data }
      : undefined;
  }
}

/**
 * Parses a chunk's entries. Throws BadObjectError if the chunk is damaged or holds other entries
 * than its key says.
 */
export function* parseChunkEntries({
  term,
  first,
  last,
  bytes,
}: LogChunk): Generator<RawRaftEntry> {
  const cursor = new ProtobufCursor(bytes);
  let crc = 0;
  let offset = 0;
  let committedAfter: number | undefined;
  for (let index = first; index <= last; index += 1n) {
    const frame = bytes.length - offset < 8 ? "none" : parseFrameSize(bytes, offset);
    const length = typeof frame === "string" ? Infinity : frame.length;
    if (length > bytes.length - offset - 8) throw new BadObjectError(`entry ${index} is missing`);
    const start = (cursor.at = offset + 8);
    offset = start + length + ((8 - (length % 8)) % 8);
    const plain = PlainEntry.read(cursor, start + length, crc, term, index);
    if (plain !== undefined) {
      plain.committedAfter = committedAfter;
      yield plain;
      crc = plain.crc;
      continue;
    }
    const body = bytes.subarray(start, start + length);
    const record = verifyWalRecord(body, crc, { first: false, start: false });
    if (typeof record === "string") throw new BadObjectError(`entry ${index}: ${record}`);
    const entry = parseArchivedEntry(record.data, index);
    if (record.type !== walRecordTypes.entry || entry.index !== index || entry.term !== term) {
      throw new BadObjectError(
        `entry ${entry.index} of term ${entry.term} is in the place of ${index}`,
      );
    }
    const hasMoreFields = record.data.byteOffset + record.data.length < body.byteOffset + length;
    const added = hasMoreFields ? parseAddedFields(body, index) : undefined;
    committedAfter = added?.committedAfter ?? committedAfter;
    const { type, data } = entry;
    yield {
      type,
      term,
      index,
      data,
      message: record.data,
      reading: added?.reading,
      committedAfter,
    };
    crc = record.crc;
  }
  if (offset !== bytes.length) throw new BadObjectError(`something follows entry ${last}`);
}

function parseArchivedEntry(message: Buffer, index: bigint): RaftEntry {
  try {
    return parseRaftEntry(message);
  } catch (error) {
    throw new BadObjectError(`entry ${index}: ${describeError(error)}`);
  }
}
