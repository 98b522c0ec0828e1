/** Adds up the keys and revisions in a database file by prefix. */

import {
  usageResponseLimits,
  type KeyspaceUsage,
  type UsageCounts,
} from "../../../../components/contract/api/usage.ts";
import type { BboltReader } from "./bbolt.ts";
import { parseRevisionKey, readCompaction, readHighestRevision } from "./database.ts";
import { parseKeyValue, tombstoneKeyBytes } from "./revisions.ts";

/** Limits the memory that the counters take, for keys such as `/jobs/<id>/state`. */
const maxCountedPrefixes = 100_000;

type PrefixCounts = UsageCounts & { readonly prefix: string; readonly direct: boolean };

const zeroCounts: Readonly<UsageCounts> = { keys: 0, liveBytes: 0, oldBytes: 0, writes: 0 };

const toBase64 = (latin1: string): string => Buffer.from(latin1, "latin1").toString("base64");

/**
 * Measures the keys under a prefix (a Latin-1 byte string), grouped `depth` slashes below it, or
 * fewer if that gives too many groups.
 */
export async function measureUsage(
  bolt: BboltReader,
  prefix: string,
  depth: number,
): Promise<KeyspaceUsage> {
  const counted = await countRevisions(bolt, prefix, depth);
  if (counted === undefined) return measureUsage(bolt, prefix, depth - 1);
  const { groups, largest, compactRevision } = counted;
  const total = { ...zeroCounts };
  for (const group of groups) {
    for (const name of ["keys", "liveBytes", "oldBytes", "writes"] as const) {
      total[name] += group[name];
    }
  }
  groups.sort(
    (a, b) => b.liveBytes + b.oldBytes - a.liveBytes - a.oldBytes || (a.prefix < b.prefix ? -1 : 1),
  );
  const listed = groups.slice(0, usageResponseLimits.prefixes);
  return {
    revision: Number((await readHighestRevision(bolt)) ?? 1n),
    compactRevision,
    depth,
    total,
    leases: await countLeases(bolt),
    prefixes: listed.map((group) => ({ ...group, prefix: toBase64(group.prefix) })),
    omitted: groups.length - listed.length,
    largestKeys: largest.map(({ key, bytes }) => ({ key: toBase64(key), bytes })),
  };
}

async function countLeases(bolt: BboltReader): Promise<KeyspaceUsage["leases"]> {
  const leases = { count: 0, bytes: 0 };
  for await (const page of (await bolt.bucket("lease"))?.backwards() ?? []) {
    for (const { key, value } of page) {
      leases.count += 1;
      leases.bytes += key.length + value.length;
    }
  }
  return leases;
}

interface RevisionCounts {
  readonly groups: PrefixCounts[];
  readonly largest: KeyspaceUsage["largestKeys"];
  readonly compactRevision: number;
}

/**
 * Reads the revisions from the newest to the oldest, so that a key's first entry is its live one.
 * Returns undefined if there are too many prefixes.
 */
async function countRevisions(
  bolt: BboltReader,
  prefix: string,
  depth: number,
): Promise<RevisionCounts | undefined> {
  const { finished, compactRevision } = await readCompaction(bolt);
  const groups = new Map<string, PrefixCounts>();
  const largest: KeyspaceUsage["largestKeys"] = [];
  // The keys whose older revisions may still follow. A key that was only created, or has not
  // changed since the compaction, has none, so memory does not grow with the number of such keys.
  const superseded = new Set<string>();
  for await (const page of (await bolt.bucket("key"))?.backwards() ?? []) {
    for (const item of page) {
      const { key, value, version } = parseKeyValue(item.value);
      const revision = Number(parseRevisionKey(item.key));
      const isTombstone = item.key.length === tombstoneKeyBytes;
      // A restore marks its raised revision with an entry that has no key.
      if (key === "" || !key.startsWith(prefix)) continue;
      // etcd keeps a tombstone at the compaction's own revision, for watchers only.
      if (isTombstone && revision <= finished) continue;
      const found = findKeyGroup(key, prefix.length, depth);
      const group = groups.get(found.prefix) ?? { ...found, ...zeroCounts };
      if (groups.set(found.prefix, group).size > maxCountedPrefixes) return undefined;
      const bytes = key.length + value.length;
      if (revision > compactRevision) group.writes += 1;
      if (superseded.delete(key) || isTombstone) {
        group.oldBytes += bytes;
      } else {
        group.keys += 1;
        group.liveBytes += bytes;
        if (bytes > (largest[usageResponseLimits.keys - 1]?.bytes ?? 0)) {
          largest.push({ key, bytes });
          largest.sort((a, b) => b.bytes - a.bytes).splice(usageResponseLimits.keys);
        }
      }
      if (revision > finished && (isTombstone || version > 1n)) superseded.add(key);
    }
  }
  return { groups: [...groups.values()], largest, compactRevision };
}

/**
 * Cuts a key after the `depth`th slash beyond `start`, or after its last one. A slash right at
 * `start` does not count, so `/app` is grouped like `/app/`.
 */
function findKeyGroup(
  key: string,
  start: number,
  depth: number,
): Pick<PrefixCounts, "prefix" | "direct"> {
  let end = start;
  for (let level = 0; level < depth; level += 1) {
    const slash = key.indexOf("/", level === 0 ? end + 1 : end);
    if (slash === -1) return { prefix: key.slice(0, end), direct: true };
    end = slash + 1;
  }
  return { prefix: key.slice(0, end), direct: false };
}
