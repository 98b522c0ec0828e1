/** Applies a long raft log with etcd, in batches. */

import { existsSync } from "node:fs";
import { readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";

import { WalWriter } from "../adapters/datadir/wal/writer.ts";
import type { RawRaftEntry } from "../adapters/datadir/wal/entries.ts";
import { getWalFolder } from "../adapters/datadir/wal/log.ts";
import { parseRaftEntry, walRecordTypes } from "../adapters/datadir/wal/protobuf.ts";
import { walkWalRecords } from "../adapters/datadir/wal/records.ts";

/**
 * How much log is applied at once. Each batch costs a start of etcd, which reads the whole
 * database.
 */
export interface LogBatchOptions {
  readonly portionBytes?: number;
  readonly portionEntries?: number;
  /** Whether the entries before this one are applied first, however few they are. */
  readonly startsPortion?: (entry: RawRaftEntry) => boolean;
  /** Called after each batch, with the database file and its last applied index. */
  readonly afterPortion?: (database: string, index: number) => Promise<void>;
}

const maxLogBatch = { bytes: 128 * 2 ** 20, entries: 400_000 } as const;

/**
 * etcd applies an entry faster in a short batch, and starts quickly on a small database. So a batch
 * has one entry for so many bytes of database, and at least the minimum.
 */
const shortLogBatch = { databaseBytesPerEntry: 256, minEntries: 50_000 } as const;

/** A batch of many small entries on a small database, which etcd applies in little memory. */
const lightLogBatch = { minEntries: 10_000, maxBytes: 32 * 2 ** 20 } as const;

/**
 * A larger last batch is applied where it is. Making the snapshot would copy it, and have etcd read
 * it once more.
 */
const maxUnappliedBytes = 4 * 2 ** 20;

/** Applies the whole log of a data directory to its database. */
export type ApplyLogFunction = (
  dataDirectory: string,
  index: bigint,
  isLight: boolean,
) => Promise<void>;

/**
 * Writes a raft log of any length into a data directory. The log is applied to the database in
 * batches, because etcd loads a whole WAL into memory. A small last batch stays in the WAL.
 */
export class BatchedLogWriter {
  readonly #dataDirectory: string;
  readonly #apply: ApplyLogFunction;
  readonly #portions: LogBatchOptions;
  #log: WalWriter;
  #entries = 0;
  /** The database's size before this batch. */
  #databaseBytes: number;

  private constructor(
    dataDirectory: string,
    apply: ApplyLogFunction,
    batching: LogBatchOptions,
    log: WalWriter,
    databaseBytes: number,
  ) {
    this.#dataDirectory = dataDirectory;
    this.#apply = apply;
    this.#portions = batching;
    this.#log = log;
    this.#databaseBytes = databaseBytes;
  }

  /**
   * Continues after the database in a data directory, or starts at a cluster's first entry if there
   * is none.
   */
  static async behind(
    dataDirectory: string,
    apply: ApplyLogFunction,
    batching: LogBatchOptions = {},
  ): Promise<BatchedLogWriter> {
    return new BatchedLogWriter(
      dataDirectory,
      apply,
      batching,
      await WalWriter.behind(dataDirectory),
      await measureDatabaseBytes(dataDirectory),
    );
  }

  /** Index of the last entry added. */
  get index(): bigint {
    return this.#log.index;
  }

  async add(entry: RawRaftEntry): Promise<void> {
    const startsPortion = this.#portions.startsPortion?.(entry) === true && this.#entries > 0;
    if (startsPortion || this.#isFull()) await this.#applyAll();
    await this.#log.add(entry);
    this.#entries += 1;
  }

  #isFull(): boolean {
    const { portionBytes = maxLogBatch.bytes, portionEntries = this.#getEntryLimit() } =
      this.#portions;
    return this.#log.bytes >= portionBytes || this.#entries >= portionEntries;
  }

  #getEntryLimit(): number {
    const { databaseBytesPerEntry, minEntries } = shortLogBatch;
    const entries = Math.max(minEntries, this.#databaseBytes / databaseBytesPerEntry);
    return Math.min(entries, maxLogBatch.entries);
  }

  /** A caller that limits the entries itself does so to save memory, so its batches never count. */
  #isLight(): boolean {
    return (
      this.#portions.portionEntries === undefined &&
      this.#entries >= lightLogBatch.minEntries &&
      this.#log.bytes + this.#databaseBytes <= lightLogBatch.maxBytes
    );
  }

  /** Applies the last batch if it is large. */
  async finish(): Promise<void> {
    if (this.#log.bytes > maxUnappliedBytes) await this.#applyAll();
  }

  async close(): Promise<void> {
    await this.#log.close();
  }

  async #applyAll(): Promise<void> {
    const { index } = this.#log;
    await this.#log.close();
    await this.#apply(this.#dataDirectory, index, this.#isLight());
    const applied = join(this.#dataDirectory, "applied");
    await rename(getWalFolder(this.#dataDirectory), applied);
    const snapshots = join(this.#dataDirectory, "member", "snap");
    for (const name of await readdir(snapshots)) {
      if (name !== "db") await rm(join(snapshots, name));
    }
    this.#log = await WalWriter.behind(this.#dataDirectory);
    this.#entries = 0;
    await this.#portions.afterPortion?.(join(snapshots, "db"), Number(this.#log.index));
    this.#databaseBytes = await measureDatabaseBytes(this.#dataDirectory);
    // A stopped etcd may not have saved its last entries, so carry those over into the new WAL.
    if (this.#log.index < index)
      await walkWalRecords(applied, async ({ type, data }) => {
        if (type !== walRecordTypes.entry) return;
        const entry = parseRaftEntry(data);
        if (entry.index > this.#log.index) await this.#log.add({ ...entry, message: data });
      });
    await rm(applied, { recursive: true });
    if (this.#log.index !== index || this.#isFull()) {
      throw new Error(`etcd has not saved what it applied up to entry ${index}`);
    }
  }
}

async function measureDatabaseBytes(dataDirectory: string): Promise<number> {
  const file = join(dataDirectory, "member", "snap", "db");
  return existsSync(file) ? (await stat(file)).size : 0;
}
