/**
 * Chooses the ranges in which all keys are read. Pure.
 *
 * etcd counts the whole range for every page, whatever the limit, so pages that all reach to the last key take quadratic time. Here a range
 * ends with the keys that share a prefix. The prefix gets longer when etcd counts many keys, and shorter when it finds few.
 */

/** Keys from the first one up to, but without, the end. An end of one zero byte is behind all keys. */
export interface KeyRange {
  readonly key: Buffer;
  readonly range_end: Buffer;
}

/** Where the next page begins, and what is known of the keys there. */
export interface Cursor {
  readonly key: Buffer;
  /** The end of all that is read. */
  readonly end: Buffer;
  /** The page's most keys. */
  readonly limit: number;
  /** Length of the prefix of `key` that all keys of the page have. */
  readonly depth: number;
  /** Keys read under this prefix. */
  readonly seen: number;
  /** Prefixes in a row without a key. */
  readonly empty: number;
}

/** What etcd has answered. */
export interface Page {
  readonly kvs: readonly { readonly key: Buffer; readonly value: Buffer }[];
  readonly more: boolean;
  readonly count: string;
}

/** A page aims at a size in bytes, estimated from the page before. */
const page = { firstKeys: 100, mostKeys: 2000, bytes: 2 * 2 ** 20 };

/** The number of keys that a prefix should have. */
const perPrefix = { least: 1000, most: 20_000 };

const zero = Buffer.of(0);

/** The start of a range. */
export function firstCursor({ key, range_end: end }: KeyRange): Cursor {
  return { key, end, limit: page.firstKeys, depth: 0, seen: 0, empty: 0 };
}

/** The range to ask for. */
export function rangeAt({ key, end, depth }: Cursor): KeyRange {
  const last = key.subarray(0, depth).findLastIndex((byte) => byte < 0xff);
  if (last === -1) return { key, range_end: end };
  const behind = Buffer.concat([key.subarray(0, last), Buffer.of(key.readUInt8(last) + 1)]);
  return { key, range_end: end.equals(zero) || behind.compare(end) < 0 ? behind : end };
}

/** The cursor after a page; undefined at the end. */
export function nextCursor(cursor: Cursor, { kvs, more, count }: Page): Cursor | undefined {
  const [first, last] = [kvs[0], kvs.at(-1)];
  const size = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  const fitting = Math.floor((kvs.length * page.bytes) / size);
  const limit = size === 0 ? cursor.limit : Math.max(1, Math.min(page.mostKeys, fitting));
  const seen = cursor.seen + kvs.length;
  if (more && first !== undefined && last !== undefined) {
    const next = { ...cursor, key: Buffer.concat([last.key, zero]), limit, seen, empty: 0 };
    if (Number(count) <= perPrefix.most) return next;
    return { ...next, depth: Math.max(cursor.depth + 1, shared(first.key, last.key)), seen: 0 };
  }
  const { range_end: key } = rangeAt(cursor);
  if (key.equals(cursor.end)) return undefined;
  const shorter = seen === 0 ? 2 ** cursor.empty : seen < perPrefix.least ? 1 : 0;
  const depth = Math.max(0, key.length - shorter);
  return { ...cursor, key, limit, depth, seen: 0, empty: seen === 0 ? cursor.empty + 1 : 0 };
}

function shared(one: Buffer, other: Buffer): number {
  const differs = one.findIndex((byte, at) => byte !== other[at]);
  return differs === -1 ? one.length : differs;
}
