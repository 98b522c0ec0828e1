/**
 * Packs the log archive's chunks into fewer objects for its long-term copy, where each object costs
 * two requests: the put, and the tag for expiry.
 */

import { createHash } from "node:crypto";

import { targetChunkBytes } from "../../../components/contract/stored/archiveKey.ts";
import {
  appendCommittedAfter,
  appendReading,
  parseChunkEntries,
  type LogChunk,
} from "../adapters/datadir/wal/entries.ts";
import { WalFrameBuffer } from "../adapters/datadir/wal/frame.ts";
import { walRecordTypes } from "../adapters/datadir/wal/protobuf.ts";

/** A chunk of the log, with the hash and commit time that its S3 key needs. */
export interface StampedLogChunk extends LogChunk {
  readonly sha256: string;
  /** When the chunk's last entry was known to be committed, in milliseconds since 1970. */
  readonly committedAt: number;
}

export function addHashAndCommitTime(chunk: LogChunk, committedAt: number): StampedLogChunk {
  return { ...chunk, committedAt, sha256: createHash("sha256").update(chunk.bytes).digest("hex") };
}

/** A pack that is not full is uploaded at this interval. */
const packIntervalMs = 60_000;

/**
 * A chunk this large is uploaded unpacked: etcd is busy, and needs the CPU that packing would take.
 */
const unpackedChunkBytes = 2 ** 20;

/**
 * Buffers entries for the log archive's long-term copy. If the buffer is lost, the next leader
 * reads the entries from its own WAL.
 */
export class LogChunkPacker {
  readonly #put: (chunk: StampedLogChunk) => Promise<void>;
  readonly #frames = new WalFrameBuffer(0);
  #held: Omit<StampedLogChunk, "bytes" | "sha256"> | undefined;
  #putAt = -Infinity;
  #upload: Promise<void> = Promise.resolve();

  /** @param put stores an object, and must not keep the bytes: their buffer is reused */
  constructor(put: (chunk: StampedLogChunk) => Promise<void>) {
    this.#put = put;
  }

  /**
   * Adds the next chunk. An object holds consecutive entries of one term, so a gap or a new term
   * ends a pack.
   */
  async add(chunk: StampedLogChunk): Promise<void> {
    const { term, first, last, committedAt } = chunk;
    const isLarge = chunk.bytes.length >= unpackedChunkBytes;
    const held = this.#held;
    const endsPack = held !== undefined && (held.term !== term || held.last + 1n !== first);
    if (isLarge || endsPack) await this.#flush();
    if (isLarge) return this.#upload.then(async () => this.#put(chunk));
    for (const { index, message, reading, committedAfter } of parseChunkEntries(chunk)) {
      this.#frames.add(walRecordTypes.entry, message);
      if (index === first && committedAfter !== undefined)
        appendCommittedAfter(this.#frames, committedAfter);
      if (reading !== undefined) appendReading(this.#frames, reading);
    }
    this.#held = { term, first: this.#held?.first ?? first, last, committedAt };
    if (this.#frames.length >= targetChunkBytes) await this.#flush();
  }

  /** Waits for the upload that is under way. Throws if it has failed. */
  async finishUpload(): Promise<void> {
    await this.#upload;
  }

  /**
   * Starts to upload the pending entries if the last pack is a minute old, or will be within the
   * given time.
   */
  async putIfDueWithin(milliseconds: number): Promise<void> {
    if (performance.now() + milliseconds - this.#putAt >= packIntervalMs) await this.#flush();
  }

  async #flush(): Promise<void> {
    await this.#upload;
    const held = this.#held;
    if (held === undefined) return;
    this.#putAt = performance.now();
    // Upload the pack in the background, so that the one-second objects are not delayed.
    const bytes = Buffer.from(this.#frames.all.bytes);
    this.#upload = this.#put(addHashAndCommitTime({ ...held, bytes }, held.committedAt));
    // After a failure the next flush is due at once, and throws the error.
    this.#upload.catch(() => (this.#putAt = -Infinity));
    this.#held = undefined;
    this.#frames.clear();
  }
}
