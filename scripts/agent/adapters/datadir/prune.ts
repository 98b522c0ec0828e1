/**
 * Rewrites a database without its overwritten and deleted revisions. Unlike a compaction, this does
 * not change what later log entries do: a transaction that reads an old revision still succeeds.
 */

import { rename, stat } from "node:fs/promises";

import { BboltReader, type BboltBucket } from "./bbolt.ts";
import { openBuckets, writeBboltDatabase, type BboltKeyValue } from "./bboltWriter.ts";
import { readDatabase } from "./database.ts";
import { encodeRevisionKey, parseKeyValue, tombstoneKeyBytes } from "./revisions.ts";
import { ProtobufCursor } from "./wal/wireFormat.ts";

/** Limits the memory for keys whose old revisions are dropped. Further keys keep theirs. */
const maxSupersededBytes = 32 * 2 ** 20;
const setEntryBytes = 64;

/** What the earlier batches of one replay have done. */
export interface PruneState {
  /** The database's size after it was last examined. */
  readonly bytes: number;
  readonly wasPruned: boolean;
}

/**
 * Prunes a database that is not in use, if that halves it. Between batches it is examined only when
 * it has doubled, so that all passes together read it about twice.
 *
 * @param isFinal no more entries follow. A pruned database is then marked as compacted, so that
 * etcd refuses to read the revisions that it lacks
 */
export async function pruneDatabase(
  file: string,
  last: PruneState,
  isFinal: boolean,
): Promise<PruneState> {
  const { size } = await stat(file);
  if (!isFinal && size < 2 * last.bytes) return last;
  const { revision } = await readDatabase(file);
  return BboltReader.with(file, async (bolt) => {
    const keys = await bolt.bucket("key");
    if (keys === undefined || revision === undefined) return last;
    const maxBytes = isFinal && last.wasPruned ? Infinity : size / 2;
    const kept = await selectLiveRevisions(keys, revision, maxBytes);
    if (kept === undefined) return { ...last, bytes: size };
    const buckets = await openBuckets(bolt);
    buckets.set("key", readSelectedRevisions(keys, kept));
    if (isFinal) {
      const mark = { key: Buffer.from("scheduledCompactRev"), value: encodeRevisionKey(revision) };
      const meta = (await (await bolt.bucket("meta"))?.items()) ?? [];
      const marked = [mark, ...meta.filter(({ key }) => !key.equals(mark.key))];
      buckets.set(
        "meta",
        marked.sort((a, b) => a.key.compare(b.key)),
      );
    }
    await writeBboltDatabase(`${file}.pruned`, buckets);
    await rename(`${file}.pruned`, file);
    return { bytes: (await stat(file)).size, wasPruned: true };
  });
}

interface RevisionSelection {
  /** Positions of the selected items, counted from the bucket's last item, which is 1. */
  readonly places: number[];
  /** The key of the oldest selected item. */
  readonly oldest: Buffer;
}

/**
 * Selects each live key's newest revision. Whatever else stays of a key is the unbroken end of its
 * history, because etcd counts a key's version up from the oldest revision that it finds.
 *
 * @returns undefined as soon as the selection exceeds `maxBytes`
 */
async function selectLiveRevisions(
  keys: BboltBucket,
  lastRevision: bigint,
  maxBytes: number,
): Promise<RevisionSelection | undefined> {
  const superseded = new Set<string>();
  const places: number[] = [];
  let [count, bytes, supersededBytes] = [0, 0, 0];
  let oldest: Buffer = Buffer.of();
  for await (const page of keys.backwards()) {
    for (const item of page) {
      count += 1;
      const key = parseKeyName(item.value);
      if (superseded.has(key)) continue;
      const { version, changed } = parseKeyValue(item.value);
      const isTombstone = item.key.length === tombstoneKeyBytes;
      // The last item stays even if it is a tombstone: etcd takes the current revision from it.
      if ((isTombstone ? count > 1 : version > 1n) && supersededBytes < maxSupersededBytes) {
        superseded.add(key);
        supersededBytes += key.length + setEntryBytes;
        if (isTombstone) continue;
      }
      // The file is marked as compacted at its last revision, where etcd would drop a put that
      // follows a tombstone of its key (etcd#22376). So that tombstone goes, whatever the limit.
      if (!isTombstone && changed === lastRevision) superseded.add(key);
      places.push(count);
      oldest = item.key;
      bytes += item.key.length + item.value.length;
    }
    if (bytes > maxBytes) return undefined;
  }
  return { places, oldest };
}

/** Reads only the key of an `mvccpb.KeyValue`, which is all that most revisions are needed for. */
function parseKeyName(bytes: Buffer): string {
  const cursor = new ProtobufCursor(bytes);
  const length = cursor.after(0x0a);
  const isFirstField = length >= 0 && cursor.at + length <= bytes.length;
  return isFirstField
    ? bytes.toString("latin1", cursor.at, cursor.at + length)
    : parseKeyValue(bytes).key;
}

async function* readSelectedRevisions(
  keys: BboltBucket,
  { places, oldest }: RevisionSelection,
): AsyncGenerator<BboltKeyValue> {
  let [place, next] = [places.at(-1) ?? 0, places.length - 1];
  for await (const page of keys.pagesFrom(oldest)) {
    for (const item of page) {
      if (places[next] === place) {
        next -= 1;
        yield item;
      }
      place -= 1;
    }
  }
}
