/**
 * Writes a new bbolt database in one pass, from sorted keys. Like etcd's databases, it stores no
 * freelist.
 */

import { open, type FileHandle } from "node:fs/promises";

import { bucketLeafFlag, bboltPageFlags, type BboltReader } from "./bbolt.ts";
import { hashFnv1a, bboltFormatVersion, bboltMagic, pageHeaderBytes } from "./bboltMeta.ts";

const bboltPageBytes = 4096;
const pageElementBytes = 16;
const noFreelistPageId = 2n ** 64n - 1n;

export interface BboltKeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** A bucket's keys, in ascending order. */
export type SortedKeyValues = AsyncIterable<BboltKeyValue> | Iterable<BboltKeyValue>;

/** A page that has been written, and its first key. */
interface ChildPageRef {
  readonly key: Buffer;
  readonly id: bigint;
}

/** Opens all buckets of a database, to be written into a new one. */
export async function openBuckets(bolt: BboltReader): Promise<Map<string, SortedKeyValues>> {
  const buckets = new Map<string, SortedKeyValues>();
  for (const name of await bolt.names()) {
    buckets.set(name, (await bolt.bucket(name))?.from(Buffer.of()) ?? []);
  }
  return buckets;
}

/** Writes a bbolt database to a file that must not exist yet. */
export async function writeBboltDatabase(
  path: string,
  buckets: ReadonlyMap<string, SortedKeyValues>,
): Promise<void> {
  const file = await open(path, "wx", 0o600);
  try {
    const writer = new BboltPageWriter(file);
    const roots: BboltKeyValue[] = [];
    for (const [name, pairs] of buckets) {
      // The bucket's root page, and its sequence, which etcd does not use.
      const value = Buffer.alloc(16);
      value.writeBigUInt64LE(await writer.tree(pairs, 0));
      roots.push({ key: Buffer.from(name), value });
    }
    roots.sort((a, b) => a.key.compare(b.key));
    await writer.end(await writer.tree(roots, bucketLeafFlag));
  } finally {
    await file.close();
  }
}

function writePageHeader(page: Buffer, id: bigint, kind: number, count: number): Buffer {
  page.writeBigUInt64LE(id, 0);
  page.writeUInt16LE(kind, 8);
  page.writeUInt16LE(count, 10);
  page.writeUInt32LE(page.length / bboltPageBytes - 1, 12);
  return page;
}

const getElementBytes = (item: BboltKeyValue | ChildPageRef): number =>
  pageElementBytes + item.key.length + ("value" in item ? item.value.length : 0);

class BboltPageWriter {
  readonly #file: FileHandle;
  /** Pages not flushed yet. The first two are the meta pages, which are filled in last. */
  #unwritten: Buffer[] = [Buffer.alloc(2 * bboltPageBytes)];
  #next = 2n;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Writes a B+ tree, and returns its root. */
  async tree(pairs: SortedKeyValues, itemFlags: number): Promise<bigint> {
    let level: ChildPageRef[] = [];
    let leaf: BboltKeyValue[] = [];
    let size = pageHeaderBytes;
    let last: Buffer | undefined;
    for await (const pair of pairs) {
      if (last !== undefined && last.compare(pair.key) >= 0)
        throw new Error("keys are out of order");
      last = pair.key;
      // Like bbolt, put at least two keys into a leaf: large values then waste less of their last
      // page.
      if (leaf.length >= 2 && size + getElementBytes(pair) > bboltPageBytes) {
        level.push(await this.#page(leaf, itemFlags));
        [leaf, size] = [[], pageHeaderBytes];
      }
      // Copy the pair, because a view keeps many pages of another database in memory.
      leaf.push({ key: Buffer.from(pair.key), value: Buffer.from(pair.value) });
      size += getElementBytes(pair);
    }
    let root = await this.#page(leaf, itemFlags);
    level.push(root);
    while (level.length > 1) {
      const children = level;
      // bbolt needs two children in every branch, so they are spread evenly.
      const branches = Math.ceil(children.length / 100);
      const edge = (at: number): number => Math.floor((at * children.length) / branches);
      level = [];
      for (let at = 0; at < branches; at += 1) {
        root = await this.#page(children.slice(edge(at), edge(at + 1)), 0);
        level.push(root);
      }
    }
    return root.id;
  }

  /** Writes a leaf or a branch, in as many pages as it takes. */
  async #page(
    items: readonly (BboltKeyValue | ChildPageRef)[],
    itemFlags: number,
  ): Promise<ChildPageRef> {
    const pages = Math.ceil(
      items.reduce((sum, item) => sum + getElementBytes(item), pageHeaderBytes) / bboltPageBytes,
    );
    const id = this.#next;
    const kind = items.some((item) => "id" in item) ? bboltPageFlags.branch : bboltPageFlags.leaf;
    const page = writePageHeader(Buffer.alloc(pages * bboltPageBytes), id, kind, items.length);
    let data = pageHeaderBytes + items.length * pageElementBytes;
    for (const [place, item] of items.entries()) {
      const at = pageHeaderBytes + place * pageElementBytes;
      const sizes = [data - at, item.key.length];
      const numbers = "id" in item ? sizes : [itemFlags, ...sizes, item.value.length];
      for (const [index, number] of numbers.entries()) page.writeUInt32LE(number, at + 4 * index);
      data += item.key.copy(page, data);
      if ("id" in item) page.writeBigUInt64LE(item.id, at + 8);
      else data += item.value.copy(page, data);
    }
    this.#next += BigInt(pages);
    this.#unwritten.push(page);
    if (this.#unwritten.length * pages >= 256) await this.#flush();
    // This key stays until the tree is complete, so it must not hold on to Node's buffer pool.
    const first = items[0]?.key ?? Buffer.of();
    return { key: Buffer.alloc(first.length, first), id };
  }

  async #flush(): Promise<void> {
    await this.#file.writeFile(Buffer.concat(this.#unwritten.splice(0)));
  }

  /** Writes the meta pages. */
  async end(root: bigint): Promise<void> {
    await this.#flush();
    for (const id of [0n, 1n]) {
      const page = writePageHeader(Buffer.alloc(bboltPageBytes), id, bboltPageFlags.meta, 0);
      const meta = page.subarray(pageHeaderBytes);
      meta.writeUInt32LE(bboltMagic, 0);
      meta.writeUInt32LE(bboltFormatVersion, 4);
      meta.writeUInt32LE(bboltPageBytes, 8);
      meta.writeBigUInt64LE(root, 16);
      meta.writeBigUInt64LE(noFreelistPageId, 32);
      meta.writeBigUInt64LE(this.#next, 40);
      // The transaction's number decides which meta page bbolt writes next.
      meta.writeBigUInt64LE(id, 48);
      meta.writeBigUInt64LE(hashFnv1a(meta.subarray(0, 56)), 56);
      await this.#file.write(page, 0, bboltPageBytes, Number(id) * bboltPageBytes);
    }
  }
}
