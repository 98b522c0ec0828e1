/**
 * Creates a WAL for a data directory that has only a database. The WAL starts where the database
 * ends, as on a member that received a snapshot from its leader, and etcd then applies the added
 * entries. Without a database, the WAL starts at a cluster's first entry.
 */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { appendFile, mkdir } from "node:fs/promises";
import { join } from "node:path";

import { readDatabase, type DatabaseFacts } from "../database.ts";
import { buildV2Store } from "../v2Store.ts";
import { WalFrameBuffer } from "./frame.ts";
import { getWalFolder } from "./log.ts";
import { encodeHardState, encodeWalMetadata, walRecordTypes, type ConfState } from "./protobuf.ts";
import { encodeSnapshotRecord, writeSnapFile } from "./raftSnapshot.ts";

interface EncodedRaftEntry {
  readonly term: bigint;
  readonly index: bigint;
  readonly message: Buffer;
}

const unusedRaftId = 1n;

const writeBufferBytes = 2 ** 20;

const firstSegmentName = `${"0".repeat(16)}-${"0".repeat(16)}.wal`;

/** Writes a new write-ahead log, entry by entry. */
export class WalWriter {
  readonly #file: string;
  readonly #frames = new WalFrameBuffer(0);
  #term: bigint;
  #index: bigint;
  #bytes = 0;

  private constructor(file: string, database: DatabaseFacts | undefined) {
    this.#file = file;
    this.#term = database?.term ?? 0n;
    this.#index = database?.consistentIndex ?? 0n;
  }

  /** Starts a log after a database, if the data directory has one. */
  static async behind(dataDirectory: string): Promise<WalWriter> {
    const folder = getWalFolder(dataDirectory);
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const file = join(dataDirectory, "member", "snap", "db");
    const database = existsSync(file) ? await readDatabase(file) : undefined;
    const log = new WalWriter(join(folder, firstSegmentName), database);
    // Use a random member id, so that no entry adds or removes this member: real ids are hashes.
    const owner = randomBytes(8).readBigUInt64LE();
    log.#frames.add(walRecordTypes.crc, Buffer.alloc(0));
    log.#frames.add(
      walRecordTypes.metadata,
      encodeWalMetadata({ memberId: owner, clusterId: unusedRaftId }),
    );
    const position = { term: log.#term, index: log.#index };
    const conf = database && buildReplayConfState(database);
    if (conf !== undefined) {
      const store = Buffer.from(await buildV2Store(file));
      await writeSnapFile(dataDirectory, { ...position, conf, store });
    }
    log.#frames.add(walRecordTypes.snapshot, encodeSnapshotRecord(position, conf));
    return log;
  }

  /** Index of the last entry added. */
  get index(): bigint {
    return this.#index;
  }

  /** Total size of the entries added. */
  get bytes(): number {
    return this.#bytes;
  }

  async add({ term, index, message }: EncodedRaftEntry): Promise<void> {
    if (index !== this.#index + 1n || term < this.#term) {
      throw new Error(`entry ${index} of term ${term} cannot follow ${this.#index}`);
    }
    this.#frames.add(walRecordTypes.entry, message);
    this.#term = term;
    this.#index = index;
    this.#bytes += message.length;
    if (this.#frames.length >= writeBufferBytes) await this.#flush();
  }

  /** Marks all entries as committed, and closes the WAL. */
  async close(): Promise<void> {
    const state = { term: this.#term, vote: 0n, commit: this.#index };
    this.#frames.add(walRecordTypes.state, encodeHardState(state));
    await this.#flush();
  }

  /** Writes without fsync: after a power failure the WAL is made again. */
  async #flush(): Promise<void> {
    const { bytes, crc } = this.#frames.all;
    await appendFile(this.#file, bytes, { mode: 0o600 });
    this.#frames.clear(crc);
  }
}

/**
 * The database's members, and one voter that does not exist: a restored database has no voters
 * until the members change, and etcd panics if entries remove the last voter. The extra voter also
 * keeps the replaying etcd from winning an election.
 */
function buildReplayConfState({ conf }: DatabaseFacts): ConfState {
  const parseIds = (list: readonly string[] = []): bigint[] => list.map((id) => BigInt(`0x${id}`));
  const voters = new Set([unusedRaftId, ...parseIds(conf?.voters)]);
  return { voters: [...voters], learners: parseIds(conf?.learners) };
}
