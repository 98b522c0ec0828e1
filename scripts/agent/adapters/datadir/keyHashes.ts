/** Hashes the keys in the database of an etcd that is stopped. */

import { crc32 } from "node:zlib";

import type { RevisionRangeHash, RevisionRange } from "../../cluster/memberReports.ts";
import { isErrno } from "../os/files.ts";
import { BboltReader, MalformedDatabase } from "./bbolt.ts";
import { readDatabase, parseRevisionKey } from "./database.ts";
import { parseKeyValue, tombstoneKeyBytes } from "./revisions.ts";
import { MalformedProtobuf } from "./wal/wireFormat.ts";

/** Reads a database's compacted and current revision; both are 0 if the database is malformed. */
export async function readRevisionRange(file: string): Promise<RevisionRange> {
  return fallBackIfMalformed({ compacted: 0, revision: 0 }, async () => {
    const { revision = 1n } = await readDatabase(file);
    const scheduled = await BboltReader.with(file, async (bolt) =>
      (await bolt.bucket("meta"))?.get("scheduledCompactRev"),
    );
    return {
      compacted: scheduled ? Number(parseRevisionKey(scheduled)) : 0,
      revision: Number(revision),
    };
  });
}

/**
 * Hashes the keys at each revision of `ranges`, as they would be after each compaction of `ranges`,
 * as far as this database has them. So members at different revisions, or in the middle of a
 * compaction, have hashes to compare. These are not the hashes of `etcdctl endpoint hashkv`.
 */
export async function hashKeys(
  file: string,
  ranges: readonly RevisionRange[],
): Promise<RevisionRangeHash[]> {
  const own = await readRevisionRange(file);
  return fallBackIfMalformed([], async () => {
    const hashes: RevisionRangeHash[] = [];
    for (const compacted of new Set(ranges.map((range) => range.compacted))) {
      const revisions = [...new Set(ranges.map((range) => range.revision))].filter(
        (revision) =>
          own.compacted <= compacted && compacted <= revision && revision <= own.revision,
      );
      if (revisions.length > 0) hashes.push(...(await sumChecksums(file, compacted, revisions)));
    }
    return hashes;
  });
}

/** Adds up the checksums of the changes that a compaction leaves, up to each of the revisions. */
async function sumChecksums(
  file: string,
  compacted: number,
  revisions: readonly number[],
): Promise<RevisionRangeHash[]> {
  const sums = revisions.map((revision) => ({ revision, sum: 0 }));
  const kept = new Map<string, number>();
  await BboltReader.with(file, async (bolt) => {
    for await (const item of (await bolt.bucket("key"))?.from(Buffer.alloc(0)) ?? []) {
      // A restore bumps the revision with an empty record, which is not a key.
      if (item.value.length === 0) continue;
      const changed = Number(parseRevisionKey(item.key));
      const checksum = crc32(item.value, crc32(item.key));
      if (changed > compacted) {
        for (const each of sums)
          if (changed <= each.revision) each.sum = (each.sum + checksum) >>> 0;
      } else if (item.key.length === tombstoneKeyBytes) {
        kept.delete(parseKeyValue(item.value).key);
      } else {
        kept.set(parseKeyValue(item.value).key, checksum);
      }
    }
  });
  let base = 0;
  for (const checksum of kept.values()) base = (base + checksum) >>> 0;
  return sums.map(({ revision, sum }) => ({
    compacted,
    revision,
    hash: String((base + sum) >>> 0),
  }));
}

/**
 * A malformed database is left out of the comparison. etcd fails on it, and the member then detects
 * the damage.
 */
async function fallBackIfMalformed<T>(fallback: T, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const isMalformed = error instanceof MalformedDatabase || error instanceof MalformedProtobuf;
    if (isMalformed || isErrno(error, "ENOENT")) return fallback;
    throw error;
  }
}
