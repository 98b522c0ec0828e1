/** Reads the two meta pages with which a bbolt database begins. */

import type { FileHandle } from "node:fs/promises";

export const bboltMagic = 0xed0cdaed;
export const bboltFormatVersion = 2;
export const pageHeaderBytes = 16;
const metaPageBytes = 64;

export interface BboltMeta {
  readonly pageSize: number;
  readonly root: bigint;
  /** The page of the freelist. etcd stores none, and this is then beyond all pages. */
  readonly freelist: bigint;
  /** The high-water mark: all page ids are below it. */
  readonly highWater: bigint;
  readonly transaction: bigint;
}

/** The 64-bit FNV-1a hash, which bbolt uses as its meta pages' checksum. */
export function hashFnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}

export function parseMetaPage(page: Buffer): BboltMeta | string {
  if (page.length < pageHeaderBytes + metaPageBytes) {
    return "the file is too short";
  }
  const meta = page.subarray(pageHeaderBytes, pageHeaderBytes + metaPageBytes);
  if (meta.readUInt32LE(0) !== bboltMagic || meta.readUInt32LE(4) !== bboltFormatVersion) {
    return "not a bbolt meta page";
  }
  if (hashFnv1a(meta.subarray(0, 56)) !== meta.readBigUInt64LE(56)) {
    return "a meta page has a wrong checksum";
  }
  const pageSize = meta.readUInt32LE(8);
  if (pageSize < 512 || pageSize > 65536 || (pageSize & (pageSize - 1)) !== 0) {
    return `pages of ${pageSize} bytes`;
  }
  return {
    pageSize,
    root: meta.readBigUInt64LE(16),
    freelist: meta.readBigUInt64LE(32),
    highWater: meta.readBigUInt64LE(40),
    transaction: meta.readBigUInt64LE(48),
  };
}

export async function readFileRange(
  file: FileHandle,
  offset: number,
  length: number,
): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, offset + filled);
    if (bytesRead === 0) {
      break;
    }
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}

/**
 * The newer of the two valid meta pages. If one is damaged, bbolt silently uses the other. A crash
 * cannot cause that, because a meta page fits into a sector, and sectors are written whole.
 * Returns what is wrong with the first if neither is valid.
 */
export async function readNewestMetaPage(
  file: FileHandle,
): Promise<{ meta: BboltMeta; damaged: string | undefined } | string> {
  const first = parseMetaPage(await readFileRange(file, 0, pageHeaderBytes + metaPageBytes));
  if (typeof first !== "string") {
    const second = parseMetaPage(
      await readFileRange(file, first.pageSize, pageHeaderBytes + metaPageBytes),
    );
    if (typeof second === "string") {
      return { meta: first, damaged: second };
    }
    return { meta: first.transaction > second.transaction ? first : second, damaged: undefined };
  }
  // The damaged first meta page held the page size, so try every size to find the second.
  for (let pageSize = 512; pageSize <= 65536; pageSize *= 2) {
    const second = parseMetaPage(
      await readFileRange(file, pageSize, pageHeaderBytes + metaPageBytes),
    );
    if (typeof second !== "string" && second.pageSize === pageSize) {
      return { meta: second, damaged: first };
    }
  }
  return first;
}
