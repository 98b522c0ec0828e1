/** Reads changes of keys from a database file. */

import type { KeyTest } from "../../../../components/contract/api/keySelection.ts";
import type { StoredKeyChange, RevisionChanges } from "../../cluster/keyHistory.ts";
import { BboltReader, type BboltBucket } from "./bbolt.ts";
import { writeBboltDatabase, type BboltKeyValue } from "./bboltWriter.ts";
import { parseRevisionKey, readCompaction } from "./database.ts";
import { emptyBuffer, ProtobufReader } from "./wal/wireFormat.ts";
import { crc32c } from "./wal/crc32c.ts";
import type { AgentResponse } from "../../../../components/contract/api/agentApi.ts";
import { keysResponseLimits } from "../../../../components/contract/api/pastKeys.ts";
import { NonRetryableError } from "../../../../components/contract/util/retry.ts";

/**
 * Reads from etcd's database what the revisions after `after` have changed. They must not have been
 * compacted.
 *
 * @param keeps whether to keep the values of a key
 */
export async function readRevisionsAfter(
  file: string,
  after: number,
  keeps?: (key: string) => boolean,
): Promise<RevisionChanges[]> {
  return BboltReader.with(file, async (bolt) => {
    const revisions: RevisionChanges[] = [];
    for await (const each of streamRevisionsAfter(bolt, after, keeps)) revisions.push(each);
    return revisions;
  });
}

/** Limits the memory for the leases of recently written keys, which explain their deletion. */
const maxRememberedLeases = 100_000;

/**
 * Like `readRevisionsAfter`, one revision at a time.
 *
 * @param earlierLeases the leases that keys had at the revision `after`, as far as they are known
 */
export async function* streamRevisionsAfter(
  bolt: BboltReader,
  after: number,
  keeps: (key: string) => boolean = () => false,
  earlierLeases: ReadonlyMap<string, bigint> = new Map(),
): AsyncGenerator<RevisionChanges, undefined> {
  const start = encodeRevisionKey(BigInt(after) + 1n);
  const leases = new Map(earlierLeases);
  let current: { revision: number; changes: StoredKeyChange[] } | undefined;
  for await (const page of (await bolt.bucket("key"))?.pagesFrom(start) ?? []) {
    if (leases.size > maxRememberedLeases) leases.clear();
    for (const item of page) {
      const revision = Number(parseRevisionKey(item.key));
      const change = parseKeyChange(item, leases, keeps);
      if (current?.revision === revision) current.changes.push(change);
      else {
        if (current !== undefined) yield current;
        current = { revision, changes: [change] };
      }
    }
  }
  if (current !== undefined) yield current;
}

/** The revisions that follow `after`, up to and including `upTo`. */
export interface RevisionRange {
  readonly after: number;
  readonly upTo: number;
}

/** Writes a database that has only a range of another's revisions. Throws if any is compacted. */
export async function copyRevisions(
  bolt: BboltReader,
  { after, upTo }: RevisionRange,
  file: string,
): Promise<void> {
  const { compactRevision } = await readCompaction(bolt);
  if (compactRevision > after) throw new Error(`it is compacted up to revision ${compactRevision}`);
  const start = encodeRevisionKey(BigInt(after) + 1n);
  async function* streamItems(): AsyncGenerator<BboltKeyValue> {
    for await (const item of (await bolt.bucket("key"))?.from(start) ?? []) {
      if (parseRevisionKey(item.key) > upTo) return;
      yield item;
    }
  }
  await writeBboltDatabase(file, new Map([["key", streamItems()]]));
}

export interface RevisionInspection {
  /** Whether the revision deletes a key and then puts it again. */
  readonly hasRecreatedKey: boolean;
  /** Whether the changes that were read prove this, even if other pages of the file were reused. */
  readonly isProven: boolean;
}

export async function inspectRevision(
  bolt: BboltReader,
  revision: bigint,
): Promise<RevisionInspection> {
  // The puts are collected first: a transaction has few of them, but may delete millions of keys.
  const putAt = new Map<string, Buffer>();
  const hasAllPuts = await visitChanges(bolt, revision, ({ key, value }) => {
    if (key.length !== tombstoneKeyBytes)
      putAt.set(parseKeyValue(value, false).key, Buffer.from(key));
  });
  if (putAt.size === 0) return { hasRecreatedKey: false, isProven: hasAllPuts };
  const recreated: Buffer[] = [];
  const hasAllDeletes = await visitChanges(bolt, revision, ({ key, value }) => {
    if (key.length !== tombstoneKeyBytes) return;
    const put = putAt.get(parseKeyValue(value, false).key);
    if (put?.compare(key) === 1) recreated.push(put);
  });
  const hasRecreatedKey = recreated.length > 0;
  return { hasRecreatedKey, isProven: hasRecreatedKey || (hasAllPuts && hasAllDeletes) };
}

/**
 * Returns whether the visited changes are evidently all of the revision's: etcd numbers them from
 * 0, and the first change of the next revision follows them.
 */
async function visitChanges(
  bolt: BboltReader,
  revision: bigint,
  visit: (item: { readonly key: Buffer; readonly value: Buffer }) => void,
): Promise<boolean> {
  let [count, hasGap] = [0n, false];
  for await (const item of (await bolt.bucket("key"))?.from(encodeRevisionKey(revision)) ?? []) {
    const [main, sub] = [parseRevisionKey(item.key), item.key.readBigInt64BE(subRevisionOffset)];
    if (main !== revision) return count > 0n && !hasGap && main === revision + 1n && sub === 0n;
    hasGap ||= sub !== count;
    count += 1n;
    visit(item);
  }
  return false;
}

/** In a revision key, the change's number follows the revision and an underscore. */
const subRevisionOffset = 9;

/** The database's key for a revision's first change. */
export function encodeRevisionKey(revision: bigint): Buffer {
  const key = Buffer.alloc(17);
  key.write("_", key.writeBigInt64BE(revision));
  return key;
}

/**
 * Reads the selected keys at a revision that is not compacted. Refuses if they do not fit into one
 * answer.
 *
 * @param overlay another database, with the revisions that follow this one's
 */
export async function readSelectedKeys(
  file: string,
  selects: KeyTest,
  upTo = Infinity,
  overlay?: { readonly file: string; readonly after: number },
): Promise<AgentResponse<"keys">["keys"]> {
  return BboltReader.with(file, async (base) =>
    BboltReader.with(overlay?.file ?? file, async (later) =>
      collectNewestValues(selects, upTo, [
        { bucket: await base.bucket("key"), after: 0 },
        ...(overlay ? [{ bucket: await later.bucket("key"), after: overlay.after }] : []),
      ]),
    ),
  );
}

async function collectNewestValues(
  selects: KeyTest,
  upTo: number,
  ranges: readonly { readonly bucket: BboltBucket | undefined; readonly after: number }[],
): Promise<AgentResponse<"keys">["keys"]> {
  /** Where each key's last change is. Values are read afterwards, because most are overwritten. */
  const newest = new Map<string, Readonly<{ bucket: BboltBucket; place: string; bytes: number }>>();
  let bytes = 0;
  for (const { bucket, after } of ranges) {
    if (bucket === undefined) continue;
    pages: for await (const page of bucket.pagesFrom(encodeRevisionKey(BigInt(after) + 1n))) {
      for (const item of page) {
        if (Number(parseRevisionKey(item.key)) > upTo) break pages;
        const { key, value } = parseKeyValue(item.value, false);
        // A restore marks its raised revision with an entry that has no key.
        if (key === "" || !selects(key)) continue;
        bytes -= newest.get(key)?.bytes ?? 0;
        newest.delete(key);
        if (item.key.length === tombstoneKeyBytes) continue;
        const place = item.key.toString("latin1");
        newest.set(key, { bucket, place, bytes: key.length + value.length });
        bytes += key.length + value.length;
        if (newest.size > 5 * keysResponseLimits.keys)
          throw createTooManyKeysError(`more than ${newest.size - 1} keys`);
      }
    }
  }
  if (newest.size > keysResponseLimits.keys || bytes > keysResponseLimits.bytes) {
    throw createTooManyKeysError(`${newest.size} keys of ${Math.ceil(bytes / 2 ** 20)} MiB`);
  }
  const keys: AgentResponse<"keys">["keys"] = [];
  for (const [key, { bucket, place }] of [...newest].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const stored = await bucket.get(Buffer.from(place, "latin1"));
    const { value, lease, created } = parseKeyValue(stored ?? Buffer.alloc(0));
    keys.push({
      key: Buffer.from(key, "latin1").toString("base64"),
      value: value.toString("base64"),
      lease: String(BigInt.asIntN(64, lease)),
      ...(lease === 0n ? {} : { createRevision: Number(created) }),
    });
  }
  return keys;
}

function createTooManyKeysError(what: string): NonRetryableError {
  const { keys, bytes } = keysResponseLimits;
  return new NonRetryableError(
    `the prefix had ${what}, and the limit is ${keys} keys and ${bytes / 2 ** 20} MiB: take longer prefixes, one after another`,
  );
}

/** A revision key has 17 bytes, and a tombstone's has an extra `t`. */
export const tombstoneKeyBytes = 18;

/** An `mvccpb.KeyValue`, with its key as a Latin-1 byte string. */
interface MvccKeyValue {
  readonly key: string;
  readonly value: Buffer;
  readonly lease: bigint;
  readonly created: bigint;
  readonly changed: bigint;
  readonly version: bigint;
}

/** @param withRevisions without them, `created`, `changed` and `version` are 0, which is faster */
export function parseKeyValue(bytes: Buffer, withRevisions = true): MvccKeyValue {
  let key = "";
  let value = emptyBuffer;
  let [lease, created, changed, version] = [0n, 0n, 0n, 0n];
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1) key = reader.latin1();
    else if (tag.field <= 4 && !withRevisions) reader.skip(tag.wire);
    else if (tag.field === 2) created = reader.uint64();
    else if (tag.field === 3) changed = reader.uint64();
    else if (tag.field === 4) version = reader.uint64();
    else if (tag.field === 5) value = reader.bytes();
    else if (tag.field === 6) lease = reader.uint64();
    else reader.skip(tag.wire);
  }
  return { key, value, lease, created, changed, version };
}

function parseKeyChange(
  item: { readonly key: Buffer; readonly value: Buffer },
  leases: Map<string, bigint>,
  keeps: (key: string) => boolean,
): StoredKeyChange {
  const { key, value, lease } = parseKeyValue(item.value, false);
  if (item.key.length === tombstoneKeyBytes) {
    const before = leases.get(key);
    leases.delete(key);
    return { key, deleted: true, ...(before === undefined ? {} : { lease: before }) };
  }
  leases.set(key, lease);
  const change = { key, deleted: false, checksum: crc32c(0, value), lease };
  // Copy the value, because it is a view that keeps a whole page in memory.
  return keeps(key) ? Object.assign(change, { value: Buffer.from(value) }) : change;
}
