/**
 * Decides whether a log ends in a torn write or in damage. A write that was never completed was
 * never acknowledged, and etcd drops it when it starts. This follows etcd's rule, except where etcd
 * would silently drop complete records after a changed length: that is damage.
 */

import { parseWalRecord, walRecordTypes } from "./protobuf.ts";
import { MalformedProtobuf } from "./wireFormat.ts";
import { parseFrameSize, type BufferedSegmentReader } from "./reader.ts";

/** How a segment ends: cleanly, in an unfinished write, or damaged. */
export type SegmentEnding =
  | { readonly kind: "clean" }
  | { readonly kind: "torn" }
  | { readonly kind: "damage"; readonly reason: string };

/** Disks write a sector whole or not at all. */
const diskSectorBytes = 512;

/**
 * Judges the end of a segment.
 *
 * @param offset where the last good record ends
 * @param size size of what looks like the next record, 8 when there is none
 * @param problem what is wrong with that record, if it is complete
 */
export async function classifySegmentEnd(
  window: BufferedSegmentReader,
  offset: number,
  size: number,
  last: boolean,
  problem: string | undefined,
): Promise<SegmentEnding> {
  if (problem === undefined && size <= 8) {
    return classifyUnusedSpace(window, offset, last);
  }
  const reason = problem ?? "a record is longer than its segment";
  if (!last) {
    return { kind: "damage", reason };
  }
  const torn =
    problem === undefined
      ? await isSegmentTruncated(window, offset)
      : await hasZeroSector(window, offset + 8, offset + size);
  // An interrupted write has no complete record inside it. A changed length hides the complete
  // records after it.
  if (
    !torn ||
    (await containsWalRecord(window, offset + 16, Math.min(offset + size, window.size)))
  ) {
    return { kind: "damage", reason };
  }
  return { kind: "torn" };
}

/**
 * Classifies a segment's rest: preallocated space is all zero, and the hole of a torn write starts
 * with a whole zero sector.
 */
async function classifyUnusedSpace(
  window: BufferedSegmentReader,
  offset: number,
  last: boolean,
): Promise<SegmentEnding> {
  const sectorEnd = Math.ceil((offset + 8) / diskSectorBytes) * diskSectorBytes;
  const lengthIsWiped = !isAllZero(await window.bytes(offset, sectorEnd - offset));
  if (lengthIsWiped) {
    // A file that was cut off may end in less than a length word.
    return last && window.size - offset < 8
      ? { kind: "torn" }
      : { kind: "damage", reason: "a record's length is zero" };
  }
  if (!last) {
    return { kind: "clean" };
  }
  return (await isZeroFromOffset(window, sectorEnd)) ? { kind: "clean" } : { kind: "torn" };
}

async function isZeroFromOffset(window: BufferedSegmentReader, offset: number): Promise<boolean> {
  for (let at = offset; at < window.size; at += 2 ** 20) {
    if (!isAllZero(await window.bytes(at, 2 ** 20))) {
      return false;
    }
  }
  return true;
}

/**
 * A truncated file ends inside the record. If the file ends in preallocated zeros instead, the
 * record's length is wrong.
 */
async function isSegmentTruncated(window: BufferedSegmentReader, offset: number): Promise<boolean> {
  const from = Math.max(offset, window.size - diskSectorBytes);
  const end = await window.bytes(from, window.size - from);
  return end.length < diskSectorBytes || !isAllZero(end);
}

async function hasZeroSector(
  window: BufferedSegmentReader,
  from: number,
  to: number,
): Promise<boolean> {
  for (let at = from; at < to;) {
    const next = Math.min((Math.floor(at / diskSectorBytes) + 1) * diskSectorBytes, to);
    if (isAllZero(await window.bytes(at, next - at))) {
      return true;
    }
    at = next;
  }
  return false;
}

/** Whether the bytes between two offsets contain what looks in every way like a record. */
async function containsWalRecord(
  window: BufferedSegmentReader,
  from: number,
  to: number,
): Promise<boolean> {
  for (let at = from; at + 16 <= to; at += 8) {
    const head = window.loaded(at, 16) ?? (await window.bytes(at, 16));
    // Check the tags of a record's first two fields first, which rules out nearly all other bytes.
    if (head[8] !== 0x08 || head[10] !== 0x10) {
      continue;
    }
    const frame = parseFrameSize(head);
    if (typeof frame === "string" || 8 + frame.length + frame.padding > window.size - at) {
      continue;
    }
    if (isWalRecord(await window.bytes(at + 8, frame.length))) {
      return true;
    }
  }
  return false;
}

function isWalRecord(bytes: Buffer): boolean {
  try {
    const { type } = parseWalRecord(bytes);
    return type >= walRecordTypes.metadata && type <= walRecordTypes.snapshot;
  } catch (error) {
    if (error instanceof MalformedProtobuf) {
      return false;
    }
    throw error;
  }
}

const zeroMebibyte = Buffer.alloc(2 ** 20);

/**
 * Whether a buffer of up to a mebibyte is all zero. Compared in one call, because a segment often
 * has 64 MiB of preallocated space.
 */
function isAllZero(bytes: Buffer): boolean {
  return bytes.equals(zeroMebibyte.subarray(0, bytes.length));
}
