/** Writes log segments, and copies a write-ahead log. */

import { mkdir, open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";

import { syncFolder } from "../../os/files.ts";
import { getWalFolder } from "./log.ts";
import { encodeWalFrame } from "./frame.ts";
import { encodeHardState, encodeWalMetadata, walRecordTypes } from "./protobuf.ts";
import { readIndexBeforeWal, WalDamageError, walkWalRecords } from "./records.ts";
import { WalSummary } from "./summary.ts";

/** Writes WAL segments one after another, buffering up to a mebibyte. */
class WalSegmentWriter {
  readonly #folder: string;
  #file: FileHandle | undefined;
  #segment: string | undefined;
  #pending: Buffer[] = [];
  #pendingBytes = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Appends bytes to a segment, and creates the segment's file on first use. */
  async write(segment: string, bytes: Buffer): Promise<void> {
    if (segment !== this.#segment) {
      await this.close();
      this.#segment = segment;
      this.#file = await open(join(this.#folder, segment), "wx", 0o600);
    }
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
    if (this.#pendingBytes >= 2 ** 20) {
      await this.#flush();
    }
  }

  /** Flushes and closes the segment without fsync: after a power failure the copy is made again. */
  async close(): Promise<void> {
    await this.#flush();
    await this.#file?.close();
    this.#file = undefined;
  }

  async #flush(): Promise<void> {
    await this.#file?.writeFile(Buffer.concat(this.#pending));
    this.#pending = [];
    this.#pendingBytes = 0;
  }
}

/** The hard state that commits a log up to an index. */
function encodeCommittedHardState(state: WalSummary, commit: bigint): Buffer {
  const { term, vote } = state.hard;
  const grown = state.term > term;
  return encodeHardState({
    term: grown ? state.term : term,
    vote: grown ? 0n : vote,
    commit,
  });
}

/**
 * Copies a write-ahead log into another data directory, with two changes: everything is committed,
 * and the log belongs to another member of the same cluster. The entries stay the same. A torn
 * tail, and anything after damage, is left out.
 *
 * @param upTo commits only the entries up to this index, so that etcd applies no later one
 * @returns the term of the last committed entry
 */
export async function copyWalAsCommitted(
  from: string,
  to: string,
  memberId: bigint,
  upTo?: bigint,
): Promise<bigint | undefined> {
  const source = getWalFolder(from);
  const target = getWalFolder(to);
  await mkdir(target, { recursive: true, mode: 0o700 });
  const state = new WalSummary(await readIndexBeforeWal(source));
  const writer = new WalSegmentWriter(target);
  let crc: number | undefined;
  try {
    const end = await walkWalRecords(source, async (record) => {
      state.add(record);
      let { data } = record;
      if (record.type === walRecordTypes.metadata) {
        if (state.metadata === undefined)
          throw new WalDamageError("the log has no member id and no cluster id");
        data = encodeWalMetadata({ ...state.metadata, memberId });
      }
      const frame = encodeWalFrame(record.type, data, crc ?? record.crc);
      crc = frame.crc;
      await writer.write(record.segment, frame.bytes);
    });
    const last = encodeWalFrame(
      walRecordTypes.state,
      encodeCommittedHardState(state, upTo ?? state.index),
      crc ?? end.crc,
    );
    await writer.write(end.segment, last.bytes);
  } finally {
    await writer.close();
  }
  await syncFolder(target);
  return state.termAt(upTo ?? state.index);
}
