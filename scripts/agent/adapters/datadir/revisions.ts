/** Reads changes of keys from a database file. */

import type { KeyChange, Revision } from "../../cluster/keyHistory.ts";
import { Bolt } from "./bbolt.ts";
import { revisionIn } from "./database.ts";
import { Reader } from "./wal/protobuf.ts";
import { crc32c } from "./wal/crc32c.ts";

/**
 * Reads from etcd's database what the revisions after `after` have changed. They must not have been compacted.
 *
 * @param keeps whether to keep the values of a key
 */
export async function revisionsAfter(
  file: string,
  after: number,
  keeps: (key: string) => boolean = () => false,
): Promise<Revision[]> {
  return Bolt.with(file, async (bolt) => {
    const start = Buffer.alloc(8);
    start.writeBigInt64BE(BigInt(after) + 1n);
    const revisions: { revision: number; changes: KeyChange[] }[] = [];
    const leases = new Map<string, bigint>();
    for await (const item of (await bolt.bucket("key"))?.from(start) ?? []) {
      const revision = Number(revisionIn(item.key));
      const change = changeOf(item, leases, keeps);
      const last = revisions.at(-1);
      if (last?.revision === revision) last.changes.push(change);
      else revisions.push({ revision, changes: [change] });
    }
    return revisions;
  });
}

/** The key is a revision, which ends in a `t` for a deletion; the value is an `mvccpb.KeyValue`. */
function changeOf(
  item: { readonly key: Buffer; readonly value: Buffer },
  leases: Map<string, bigint>,
  keeps: (key: string) => boolean,
): KeyChange {
  let key = "";
  let value: Buffer = Buffer.alloc(0);
  let lease = 0n;
  const reader = new Reader(item.value);
  for (let tag = reader.next(); tag !== undefined; tag = reader.next()) {
    if (tag.field === 1) key = reader.bytes().toString("latin1");
    else if (tag.field === 5) value = reader.bytes();
    else if (tag.field === 6) lease = reader.uint64();
    else reader.skip(tag.wire);
  }
  if (item.key.length === 18) {
    const before = leases.get(key);
    leases.delete(key);
    return { key, deleted: true, ...(before === undefined ? {} : { lease: before }) };
  }
  leases.set(key, lease);
  // A copy, because the value is a view on a whole page.
  const kept = keeps(key) ? { value: Buffer.from(value) } : {};
  return { key, deleted: false, checksum: crc32c(0, value), lease, ...kept };
}
