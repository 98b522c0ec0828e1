/**
 * Reads bbolt's file format, as far as a look-up of keys needs it: two meta pages, of which the
 * newer valid one counts, and B+ trees of pages. Only the meta pages have a checksum; impossible
 * values elsewhere are refused.
 */

import { open, type FileHandle } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";

import { pageHeaderBytes, readFileRange, readNewestMetaPage, type BboltMeta } from "./bboltMeta.ts";

/** Bytes that are not a bbolt database, or a damaged one. */
export class MalformedDatabase extends Error {}

export const bboltPageFlags = { branch: 1, leaf: 2, meta: 4 } as const;
/** Marks a key whose value is a bucket. */
export const bucketLeafFlag = 1;
/** A page may hold the largest value that etcd accepts; this limit is far above that. */
const maxPageBytes = 256 * 2 ** 20;
/** A page has at least two keys, so a tree of this depth has more pages than a disk. */
const maxTreeDepth = 64;
/** Reading this many pages in vain costs less than another call. */
const maxPagesBetweenReads = 8n;

/** A key and its value in a bbolt leaf page. */
interface BboltLeafItem {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The value's offset in the file. */
  readonly at: number;
  readonly isBucket: boolean;
}

interface BboltPage {
  readonly isLeaf: boolean;
  readonly count: number;
  readonly bytes: Buffer;
  /** The page's offset in the file. */
  readonly offset: number;
}

/** A bbolt database. Except in `withLive`, its pages must not be written to meanwhile. */
export class BboltReader {
  readonly #file: FileHandle;
  readonly #size: number;
  readonly #meta: BboltMeta;
  /** What is wrong with one of the two meta pages, if the other is good. */
  readonly damagedMeta: string | undefined;

  private constructor(
    file: FileHandle,
    size: number,
    meta: BboltMeta,
    damagedMeta: string | undefined,
  ) {
    this.#file = file;
    this.#size = size;
    this.#meta = meta;
    this.damagedMeta = damagedMeta;
  }

  /**
   * Opens a bbolt database for the duration of an action.
   * @param pinned the meta page of an open read transaction, to use in place of the file's
   */
  static async with<T>(
    path: string,
    action: (bolt: BboltReader) => Promise<T>,
    pinned?: BboltMeta,
  ): Promise<T> {
    const file = await open(path, "r");
    try {
      const newest = pinned ? { meta: pinned, damaged: undefined } : await readNewestMetaPage(file);
      if (typeof newest === "string") throw new MalformedDatabase(newest);
      const { meta, damaged } = newest;
      // bbolt grows the file before it writes the meta page, so the size has to be read second.
      const { size } = await file.stat();
      if (meta.highWater * BigInt(meta.pageSize) > BigInt(size)) {
        throw new MalformedDatabase("the file is shorter than its meta page says");
      }
      return await action(new BboltReader(file, size, meta, damaged));
    } finally {
      await file.close();
    }
  }

  /**
   * Reads a database that etcd is writing to. After one more commit, bbolt may reuse the pages being
   * read, which then look damaged or, worse, valid. So a commit voids any error, and any result that
   * the action has not proven from what it read.
   */
  static async withLive<T extends { readonly isProven: boolean }>(
    path: string,
    action: (bolt: BboltReader) => Promise<T>,
  ): Promise<T | "overtaken"> {
    return BboltReader.with(path, async (bolt) => {
      const result = action(bolt);
      const [outcome] = await Promise.allSettled([result]);
      if (outcome.status === "fulfilled" && outcome.value.isProven) return result;
      const now = await readNewestMetaPage(bolt.#file);
      // A meta page that is being written can look damaged.
      const isUnchanged = isDeepStrictEqual(now, { meta: bolt.#meta, damaged: bolt.damagedMeta });
      return isUnchanged ? result : "overtaken";
    });
  }

  /** The names of all buckets. */
  async names(): Promise<string[]> {
    return (await this.#all(await this.#page(this.#meta.root))).map(({ key }) => key.toString());
  }

  /** Opens a bucket by name; undefined if there is none. */
  async bucket(name: string): Promise<BboltBucket | undefined> {
    const item = await this.#find(await this.#page(this.#meta.root), Buffer.from(name), 0);
    if (item === undefined) {
      return undefined;
    }
    if (!item.isBucket || item.value.length < 16) {
      throw new MalformedDatabase(`${name} is not a bucket`);
    }
    const root = item.value.readBigUInt64LE(0);
    // A small bucket is stored inline in its parent, after its header.
    const page =
      root === 0n ? this.#parse(item.value.subarray(16), 0n, item.at + 16) : await this.#page(root);
    return {
      get: async (key) => (await this.#find(page, Buffer.from(key), 0))?.value,
      find: async (key) => this.#find(page, Buffer.from(key), 0),
      lastKey: async () => (await this.#last(page, 0))?.key,
      items: async () => this.#all(page),
      from: (key) => this.#from(page, key),
      pagesFrom: (key) => this.#leaves(page, key, false, 0),
      backwards: () => this.#leaves(page, undefined, true, 0),
    };
  }

  /** The byte ranges of the pages that belong to no bucket; none if the file has a freelist. */
  async listFreeRanges(): Promise<{ readonly start: number; readonly end: number }[]> {
    const { pageSize, root, freelist, highWater } = this.#meta;
    if (freelist < highWater) return [];
    // The last element ends a range that reaches the end of the file.
    const isUsed = new Uint8Array(Number(highWater) + 1).fill(1, 0, 2).fill(1, -1);
    await this.#markPages([root], isUsed);
    const ranges = [];
    for (let first = isUsed.indexOf(0); first !== -1;) {
      const next = isUsed.indexOf(1, first);
      ranges.push({ start: first * pageSize, end: next * pageSize });
      first = isUsed.indexOf(0, next);
    }
    return ranges;
  }

  /** Marks these pages, and all that are below them. */
  async #markPages(ids: readonly bigint[], isUsed: Uint8Array): Promise<void> {
    const heads = await this.#heads(ids);
    for (const id of ids) {
      const first = Number(id);
      if (isUsed[first] === 1) throw new MalformedDatabase(`page ${id} is used twice`);
      const page = await this.#page(id, heads);
      isUsed.fill(1, first, first + page.bytes.length / this.#meta.pageSize);
      const below = Array.from({ length: page.count }, (_, place) => {
        if (!page.isLeaf) return this.#child(page, place).id;
        const { isBucket, value } = this.#item(page, place);
        return isBucket && value.length >= 16 ? value.readBigUInt64LE(0) : 0n;
      });
      // Neither a value nor a bucket that is stored inline has a page of its own.
      const pages = page.isLeaf ? below.filter((each) => each !== 0n) : below;
      if (pages.length > 0) await this.#markPages(pages, isUsed);
    }
  }

  /** Reads at least the start of each page. Pages that lie close together take one call. */
  async #heads(ids: readonly bigint[]): Promise<Map<bigint, Buffer>> {
    const { pageSize, highWater } = this.#meta;
    const runs: { first: bigint; last: bigint; ids: bigint[] }[] = [];
    for (const id of ids.toSorted((a, b) => Number(a - b))) {
      if (id < 2n || id >= highWater) {
        throw new MalformedDatabase(`page ${id} is outside of the file`);
      }
      const run = runs.at(-1);
      if (run === undefined || id - run.last > maxPagesBetweenReads)
        runs.push({ first: id, last: id, ids: [id] });
      else run.ids.push((run.last = id));
    }
    const toBytes = (pages: bigint): number => Number(pages) * pageSize;
    const heads = runs.map(async ({ first, last, ids: own }) => {
      const bytes = await readFileRange(this.#file, toBytes(first), toBytes(last + 1n - first));
      return own.map((id) => [id, bytes.subarray(toBytes(id - first))] as const);
    });
    return new Map((await Promise.all(heads)).flat());
  }

  async #page(id: bigint, heads?: ReadonlyMap<bigint, Buffer>): Promise<BboltPage> {
    const { pageSize } = this.#meta;
    const offset = Number(id) * pageSize;
    const head = (heads ?? (await this.#heads([id]))).get(id);
    if (head === undefined || head.length < pageHeaderBytes) {
      throw new MalformedDatabase(`page ${id} is outside of the file`);
    }
    const length = (head.readUInt32LE(12) + 1) * pageSize;
    if (length > maxPageBytes || offset + length > this.#size) {
      throw new MalformedDatabase(`page ${id} claims ${length} bytes`);
    }
    const bytes =
      length <= head.length
        ? head.subarray(0, length)
        : await readFileRange(this.#file, offset, length);
    return this.#parse(bytes, id, offset);
  }

  #parse(bytes: Buffer, id: bigint, offset: number): BboltPage {
    if (bytes.length < pageHeaderBytes || bytes.readBigUInt64LE(0) !== id) {
      throw new MalformedDatabase(`page ${id} has the wrong page number`);
    }
    const kind = bytes.readUInt16LE(8);
    const count = bytes.readUInt16LE(10);
    if (kind !== bboltPageFlags.branch && kind !== bboltPageFlags.leaf) {
      throw new MalformedDatabase(`page ${id} is neither a branch nor a leaf`);
    }
    if (
      pageHeaderBytes + count * 16 > bytes.length ||
      (kind === bboltPageFlags.branch && count === 0)
    ) {
      throw new MalformedDatabase(`page ${id} claims ${count} keys`);
    }
    return { isLeaf: kind === bboltPageFlags.leaf, count, bytes, offset };
  }

  /** Reads one element of a branch page: its key, and the id of the child page. */
  #child(page: BboltPage, place: number): { key: Buffer; id: bigint } {
    const at = pageHeaderBytes + place * 16;
    const key = slicePage(page, at + page.bytes.readUInt32LE(at), page.bytes.readUInt32LE(at + 4));
    return { key, id: page.bytes.readBigUInt64LE(at + 8) };
  }

  #item(page: BboltPage, place: number): BboltLeafItem {
    const at = pageHeaderBytes + place * 16;
    const start = at + page.bytes.readUInt32LE(at + 4);
    const keyLength = page.bytes.readUInt32LE(at + 8);
    return {
      isBucket: (page.bytes.readUInt32LE(at) & bucketLeafFlag) !== 0,
      key: slicePage(page, start, keyLength),
      value: slicePage(page, start + keyLength, page.bytes.readUInt32LE(at + 12)),
      at: page.offset + start + keyLength,
    };
  }

  async #find(page: BboltPage, key: Buffer, depth: number): Promise<BboltLeafItem | undefined> {
    assertTreeDepth(depth);
    if (page.isLeaf) {
      for (let place = 0; place < page.count; place += 1) {
        const item = this.#item(page, place);
        if (item.key.equals(key)) {
          return item;
        }
      }
      return undefined;
    }
    let id = this.#child(page, 0).id;
    for (let place = 1; place < page.count; place += 1) {
      const child = this.#child(page, place);
      if (child.key.compare(key) > 0) {
        break;
      }
      id = child.id;
    }
    return this.#find(await this.#page(id), key, depth + 1);
  }

  async #all(page: BboltPage): Promise<BboltLeafItem[]> {
    const items: BboltLeafItem[] = [];
    for await (const leaf of this.#leaves(page, undefined, false, 0)) items.push(...leaf);
    return items;
  }

  async *#from(page: BboltPage, first: Buffer): AsyncGenerator<BboltLeafItem> {
    for await (const leaf of this.#leaves(page, first, false, 0)) yield* leaf;
  }

  /** Yields the items of each leaf. A branch's children are read together, to wait only once. */
  async *#leaves(
    page: BboltPage,
    first: Buffer | undefined,
    isBackwards: boolean,
    depth: number,
  ): AsyncGenerator<BboltLeafItem[]> {
    assertTreeDepth(depth);
    if (page.isLeaf) {
      const items: BboltLeafItem[] = [];
      for (let place = 0; place < page.count; place += 1) {
        const item = this.#item(page, place);
        if (first === undefined || items.length > 0 || item.key.compare(first) >= 0)
          items.push(item);
      }
      yield isBackwards ? items.reverse() : items;
      return;
    }
    const all = Array.from({ length: page.count }, (_, place) => this.#child(page, place));
    // A branch holds each child's first key.
    const start = all.findLastIndex(({ key }) => first !== undefined && key.compare(first) <= 0);
    const ids = all.slice(Math.max(0, start)).map(({ id }) => id);
    if (isBackwards) ids.reverse();
    const heads = await this.#heads(ids);
    for (const id of ids) {
      yield* this.#leaves(await this.#page(id, heads), first, isBackwards, depth + 1);
    }
  }

  async #last(page: BboltPage, depth: number): Promise<BboltLeafItem | undefined> {
    assertTreeDepth(depth);
    if (page.isLeaf) {
      return page.count === 0 ? undefined : this.#item(page, page.count - 1);
    }
    return this.#last(await this.#page(this.#child(page, page.count - 1).id), depth + 1);
  }
}

export interface BboltBucket {
  get(key: string | Buffer): Promise<Buffer | undefined>;
  /** A value, and its offset in the file. */
  find(key: string): Promise<{ readonly value: Buffer; readonly at: number } | undefined>;
  /** The greatest key; undefined in an empty bucket. */
  lastKey(): Promise<Buffer | undefined>;
  /** All keys and values, of a bucket that is known to be small. */
  items(): Promise<{ readonly key: Buffer; readonly value: Buffer }[]>;
  /** The keys and values from a key on, in order. */
  from(key: Buffer): AsyncIterable<{ readonly key: Buffer; readonly value: Buffer }>;
  /** The keys and values from a key on, a page at a time, which is faster than one by one. */
  pagesFrom(
    key: Buffer,
  ): AsyncIterable<readonly { readonly key: Buffer; readonly value: Buffer }[]>;
  /** All keys and values from the last to the first, a page at a time. */
  backwards(): AsyncIterable<readonly { readonly key: Buffer; readonly value: Buffer }[]>;
}

function slicePage(page: BboltPage, start: number, length: number): Buffer {
  if (start + length > page.bytes.length) {
    throw new MalformedDatabase("a key is outside of its page");
  }
  return page.bytes.subarray(start, start + length);
}

function assertTreeDepth(depth: number): void {
  if (depth > maxTreeDepth) {
    throw new MalformedDatabase("an endless tree of pages");
  }
}

/** All keys and values of a bucket that is known to be small; none if it does not exist. */
export async function readBucketItems(
  bolt: BboltReader,
  name: string,
): Promise<{ readonly key: Buffer; readonly value: Buffer }[]> {
  return (await (await bolt.bucket(name))?.items()) ?? [];
}
