/**
 * Reads the records of etcd's write-ahead log: segments of records, each with its length, padded to
 * eight bytes, and a checksum over the data of all records so far. Only a chunk and one record are
 * in memory at a time.
 */

import { open, readdir } from "node:fs/promises";
import { join } from "node:path";

import { crc32c } from "./crc32c.ts";
import { describeError } from "../../os/log.ts";
import { parseWalRecord, walRecordTypes, type WalRecord } from "./protobuf.ts";
import { MalformedProtobuf } from "./wireFormat.ts";
import { classifySegmentEnd, type SegmentEnding } from "./tail.ts";
import { parseFrameSize, BufferedSegmentReader } from "./reader.ts";

/** A complete record with a correct checksum. */
export interface SegmentRecord extends WalRecord {
  /** Name of its segment. */
  readonly segment: string;
}

/** Where a log ends, and why. */
export interface WalEnd {
  /** Name of the last segment that was read, and where its last good record ends. */
  readonly segment: string;
  readonly offset: number;
  /** The rolling checksum after the last good record. */
  readonly crc: number;
  readonly tornTail: boolean;
  readonly damage?: string;
}

/** Thrown by a visitor when a record's content is impossible. */
export class WalDamageError extends Error {}

export async function listWalSegments(folder: string): Promise<string[]> {
  const names = await readdir(folder);
  return names.filter((name) => /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/.test(name)).sort();
}

/**
 * Larger than any record that etcd writes: a request is 1.5 MiB unless etcd is configured
 * otherwise.
 */
export const maxWalRecordBytes = 256 * 2 ** 20;

/**
 * Passes every good record to a visitor, in order; returns where and why it stopped. Throws only
 * for errors of the file system.
 */
export async function walkWalRecords(
  folder: string,
  visit: (record: SegmentRecord) => void | Promise<void>,
): Promise<WalEnd> {
  const names = await listWalSegments(folder);
  const [first] = names;
  if (first === undefined) {
    throw new Error(`there is no write-ahead log in ${folder}`);
  }
  let end: WalEnd = { segment: first, offset: 0, crc: 0, tornTail: false };
  for (const [place, name] of names.entries()) {
    if (parseSegmentSequence(name) !== parseSegmentSequence(first) + BigInt(place)) {
      return { ...end, damage: `the segment before ${name} is missing` };
    }
    const last = place === names.length - 1;
    end = await walkSegment(folder, name, end.crc, place === 0, last, visit);
    if (end.damage !== undefined) {
      break;
    }
  }
  return end;
}

/** Index of the last entry before the first segment that is still there. */
export async function readIndexBeforeWal(folder: string): Promise<bigint> {
  const [first] = await listWalSegments(folder);
  const index = first === undefined ? 0n : BigInt(`0x${first.slice(17, 33)}`);
  return index === 0n ? 0n : index - 1n;
}

function parseSegmentSequence(name: string): bigint {
  return BigInt(`0x${name.slice(0, 16)}`);
}

async function walkSegment(
  folder: string,
  name: string,
  crcBefore: number,
  first: boolean,
  last: boolean,
  visit: (record: SegmentRecord) => void | Promise<void>,
): Promise<WalEnd> {
  const file = await open(join(folder, name), "r");
  try {
    const window = new BufferedSegmentReader(file, (await file.stat()).size);
    let crc = crcBefore;
    let offset = 0;
    const stop = (ending: SegmentEnding): WalEnd => ({
      segment: name,
      offset,
      crc,
      tornTail: ending.kind === "torn",
      ...(ending.kind === "damage"
        ? { damage: `${ending.reason} at byte ${offset} of segment ${name}` }
        : {}),
    });
    for (;;) {
      const head = window.loaded(offset, 8) ?? (await window.bytes(offset, 8));
      const frame = head.length < 8 ? undefined : parseFrameSize(head);
      if (frame === undefined || frame === "none") {
        return stop(await classifySegmentEnd(window, offset, 8, last, undefined));
      }
      if (frame === "malformed") {
        return stop({ kind: "damage", reason: "a record has an impossible length" });
      }
      const size = 8 + frame.length + frame.padding;
      if (size > window.size - offset || size > maxWalRecordBytes) {
        return stop(await classifySegmentEnd(window, offset, size, last, undefined));
      }
      const body =
        window.loaded(offset + 8, size - 8) ?? (await window.bytes(offset + 8, size - 8));
      const read = verifyWalRecord(body.subarray(0, frame.length), crc, {
        first,
        start: offset === 0,
      });
      if (typeof read === "string") {
        return stop(await classifySegmentEnd(window, offset, size, last, read));
      }
      try {
        const visited = visit({ ...read, segment: name });
        if (visited !== undefined) await visited;
      } catch (error) {
        if (error instanceof WalDamageError || error instanceof MalformedProtobuf) {
          return stop({ kind: "damage", reason: error.message });
        }
        throw error;
      }
      crc = read.crc;
      offset += size;
    }
  } finally {
    await file.close();
  }
}

/**
 * Parses and verifies a WAL record, or returns what is wrong with it. A segment must start with the
 * checksum of everything before it.
 */
export function verifyWalRecord(
  bytes: Buffer,
  crc: number,
  place: { readonly first: boolean; readonly start: boolean },
): WalRecord | string {
  let record: WalRecord;
  try {
    record = parseWalRecord(bytes);
  } catch (error) {
    return `a record cannot be read (${describeError(error)})`;
  }
  if (record.type === walRecordTypes.crc) {
    const fits = (place.first && place.start) || record.crc === crc;
    return fits ? record : "a segment does not continue from the end of the one before it";
  }
  if (place.start) {
    return "a segment does not start with a checksum";
  }
  return crc32c(crc, record.data) === record.crc ? record : "a record has a wrong checksum";
}
