/**
 * Measures the data of a migration, identically for a running etcd and for a database file that an
 * agent reads.
 */

import { createHash } from "node:crypto";
import { z } from "zod";

/** Prefix of the agents' own etcd keys, which a migration never copies. */
export const agentKeyPrefix = "etcd-cluster/";

/**
 * How far a migration bumps the revision above the source's: more than a day's worth at 10,000
 * writes a second.
 */
export const migrationRevisionBump = 1_000_000_000;

const countSchema = z.int().min(0);

const nameSampleSchema = z.object({ count: countSchema, some: z.array(z.string()).max(5) });

/** A count of items, with the first few names as examples. */
export type NameSample = z.infer<typeof nameSampleSchema>;

/** Truncates a long key or name for use in a message. */
function truncateName(name: Buffer | string): string {
  const text = name.toString();
  return text.length > 200 ? `${text.slice(0, 200)}...` : text;
}

export function sampleNames(names: readonly (Buffer | string)[]): NameSample {
  return { count: names.length, some: names.slice(0, 5).map(truncateName) };
}

const keyspaceStatsSchema = z.object({
  keys: countSchema,
  /** Size of a database with these keys and no history. */
  bytes: countSchema,
  /** The largest key-value pair: its key, and the size of key plus value. */
  largest: z.object({ key: z.string(), bytes: countSchema }),
});

/** Count and size of the keys to migrate. */
export type KeyspaceStats = z.infer<typeof keyspaceStatsSchema>;

const boltPageBytes = 4096;

/**
 * Estimates a key's size in etcd's bbolt database. Pages are filled to 90% and hold at least two
 * keys, growing by whole pages to fit them.
 */
function estimateStoredBytes(bytes: number): number {
  const record = bytes + 64;
  const perPage = Math.floor((0.9 * boltPageBytes) / record);
  return perPage >= 2
    ? boltPageBytes / perPage
    : (Math.ceil((2 * record) / boltPageBytes) * boltPageBytes) / 2;
}

/** Accumulates the count, estimated database size and largest entry of a set of keys. */
export class KeyspaceStatsCounter {
  #keys = 0;
  #bytes = 0;
  #largest: KeyspaceStats["largest"] = { key: "", bytes: 0 };

  add(key: Buffer, value: Buffer): void {
    const bytes = key.length + value.length;
    this.#keys += 1;
    this.#bytes += estimateStoredBytes(bytes);
    if (bytes > this.#largest.bytes) this.#largest = { key: truncateName(key), bytes };
  }

  get contents(): KeyspaceStats {
    return { keys: this.#keys, bytes: Math.ceil(this.#bytes), largest: this.#largest };
  }
}

/**
 * An order-independent hash of a set of keys: a database file stores keys by revision, but etcd
 * serves them by name.
 */
export class KeyspaceFingerprint {
  readonly #sum = Buffer.alloc(32);

  /** @param numbers the key's lease, create revision, mod revision and version, in decimal */
  add(key: Buffer, value: Buffer, numbers: readonly (bigint | string)[]): void {
    const hash = createHash("sha256").update(`${numbers.join()},${key.length},`);
    const digest = hash.update(key).update(value).digest();
    for (let at = 0; at < digest.length; at += 4) {
      this.#sum.writeInt32LE(this.#sum.readInt32LE(at) ^ digest.readInt32LE(at), at);
    }
  }

  /** The hash of all keys added so far, in hexadecimal. */
  get value(): string {
    return this.#sum.toString("hex");
  }
}

export const databaseFileSummarySchema = z.object({
  /** Version of the etcd cluster that wrote the file, such as 3.4.0. */
  version: z.string(),
  revision: countSchema,
  /** Revision of the newest migrated key. The restore adds its revision bump to this. */
  newest: countSchema,
  contents: keyspaceStatsSchema,
  fingerprint: z.string().regex(/^[0-9a-f]{64}$/),
  leases: z.array(z.object({ id: z.string().regex(/^-?\d{1,19}$/), seconds: countSchema })),
  users: nameSampleSchema,
  roles: nameSampleSchema,
  ownKeys: nameSampleSchema,
  /** Keys whose lease is not in the file, in Latin-1. Older agents omit it. */
  orphans: nameSampleSchema.optional(),
  /** The member ids of the file's CORRUPT alarms, in decimal. Older agents omit it. */
  corruptMembers: z.array(z.string().regex(/^\d{1,20}$/)).optional(),
});

/** An agent's summary of an etcd database file that was uploaded for a migration. */
export type DatabaseFileSummary = z.infer<typeof databaseFileSummarySchema>;
