/** Tests reading committed entries for the journal. */

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { BadObjectError } from "../../../../../../scripts/agent/adapters/aws/objectStore.ts";
import {
  appendReading,
  parseChunkEntries,
  LeaderWalReader,
  type LogChunk,
} from "../../../../../../scripts/agent/adapters/datadir/wal/entries.ts";
import {
  encodeWalFrame,
  WalFrameBuffer,
} from "../../../../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { readWal } from "../../../../../../scripts/agent/adapters/datadir/wal/log.ts";
import {
  parseRaftEntry,
  parseWalRecord,
  walRecordTypes,
} from "../../../../../../scripts/agent/adapters/datadir/wal/protobuf.ts";
import { parseFrameSize } from "../../../../../../scripts/agent/adapters/datadir/wal/reader.ts";
import { walkWalRecords } from "../../../../../../scripts/agent/adapters/datadir/wal/records.ts";
import { cases, minors, Scratch, segmentsOf, withoutReserve } from "../../../walFixture.ts";

const scratch = new Scratch();
afterAll(() => {
  scratch.remove();
});

const walOf = (data: string): string => join(data, "member", "wal");

/** The entries that stay, by index: the last one written under each, without what it cut off. */
async function staying(data: string): Promise<Map<bigint, string>> {
  const entries = new Map<bigint, string>();
  await walkWalRecords(walOf(data), ({ type, data: message }) => {
    if (type !== walRecordTypes.entry) return;
    const { index } = parseRaftEntry(message);
    for (let later = index; entries.has(later); later += 1n) entries.delete(later);
    entries.set(index, message.toString("hex"));
  });
  return entries;
}

function inPieces(pieces: readonly LogChunk[]): Map<bigint, string> {
  return new Map(
    pieces
      .flatMap((piece) => [...parseChunkEntries(piece)])
      .map(({ index, message }) => [index, message.toString("hex")]),
  );
}

async function all(log: LeaderWalReader, commit: bigint): Promise<LogChunk[]> {
  const pieces: LogChunk[] = [];
  for (let next = await log.piece(commit); next; next = await log.piece(commit)) {
    pieces.push({ ...next, bytes: Buffer.from(next.bytes) });
  }
  return pieces;
}

describe.each(minors)("the committed entries of a log of etcd %s", (minor) => {
  test.each(cases)("%s: each once, and none that was replaced", async (name) => {
    const data = scratch.fixture(minor, name);
    const { term, index } = await readWal(data);
    const log = await LeaderWalReader.open(walOf(data), term, 1n);
    expect(log).toBeDefined();
    const pieces = await all(log as LeaderWalReader, index);
    await log?.close();
    expect(inPieces(pieces)).toEqual(await staying(data));
  });

  test("nothing beyond what is committed, and the rest when it is", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readWal(data);
    const log = (await LeaderWalReader.open(walOf(data), term, 1n)) as LeaderWalReader;
    const first = await all(log, index - 2n);
    expect(first.at(-1)?.last).toBe(index - 2n);
    expect(await log.piece(index - 2n)).toBeUndefined();
    expect(await log.piece(index)).toMatchObject({ first: index - 1n, last: index });
    await log.close();
  });

  test("nothing from an entry on whose checksum is wrong", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readWal(data);
    const message = Buffer.from((await staying(data)).get(index) ?? "", "hex");
    for (const [name, bytes] of Object.entries(segmentsOf(data))) {
      const at = bytes.indexOf(message);
      if (at < 0) continue;
      bytes[at + message.length - 1] = (message.at(-1) ?? 0) ^ 1;
      writeFileSync(join(walOf(data), name), bytes);
    }
    const log = (await LeaderWalReader.open(walOf(data), term, 1n)) as LeaderWalReader;
    expect((await all(log, index)).at(-1)?.last).toBe(index - 1n);
    await log.close();
  });

  test("the same from a log that grows while it is read, wherever a write stands still", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readWal(data);
    const segments = Object.entries(segmentsOf(data)).sort(([a], [b]) => (a < b ? -1 : 1));
    const grown = join(scratch.place(), "member", "wal");
    mkdirSync(grown, { recursive: true });
    let log: LeaderWalReader | undefined;
    const pieces: LogChunk[] = [];
    for (const [name, bytes] of segments) {
      const used = withoutReserve(bytes);
      // A segment has its first records when it gets its name.
      const start = Math.min(used.length, 512);
      writeFileSync(join(grown, name), used.subarray(0, start));
      const step = Math.ceil(used.length / 97);
      for (let at = start; at < used.length + step; at += step) {
        log ??= await LeaderWalReader.open(grown, term, 1n);
        if (log !== undefined) pieces.push(...(await all(log, index)));
        appendFileSync(join(grown, name), used.subarray(at, at + step));
      }
    }
    if (log !== undefined) pieces.push(...(await all(log, index)));
    await log?.close();
    expect(inPieces(pieces)).toEqual(await staying(data));
  });
});

describe("a piece of the log", () => {
  const whole = async (): Promise<LogChunk> => {
    const data = scratch.fixture("3.6", "voter");
    const { term, index } = await readWal(data);
    const log = (await LeaderWalReader.open(walOf(data), term, 1n)) as LeaderWalReader;
    const piece = (await all(log, index)).at(-1);
    await log.close();
    if (piece === undefined) throw new Error("no piece");
    return piece;
  };

  test.each<[string, (piece: LogChunk) => LogChunk, RegExp]>([
    ["is cut off", (piece) => ({ ...piece, bytes: piece.bytes.subarray(0, -8) }), /is missing/],
    ["has more", (piece) => ({ ...piece, last: piece.last - 1n }), /something follows/],
    ["begins elsewhere", (piece) => ({ ...piece, first: piece.first + 1n }), /in the place of/],
    ["is of another term", (piece) => ({ ...piece, term: piece.term + 1n }), /in the place of/],
    [
      "has a flipped bit",
      (piece) => {
        const bytes = Buffer.from(piece.bytes);
        bytes[bytes.length - 12] = (bytes.at(-12) ?? 0) ^ 1;
        return { ...piece, bytes };
      },
      /checksum|cannot be read|is missing|in the place of/,
    ],
  ])("that %s is none", async (_, change, message) => {
    const piece = await whole();
    expect(() => [...parseChunkEntries(change(piece))]).toThrow(message);
  });

  it("whose checksum is right is still damaged if an entry cannot be read: any other error would be tried again for ever", () => {
    const { bytes } = encodeWalFrame(walRecordTypes.entry, Buffer.from([0xff]), 0);
    const piece = { term: 2n, first: 1n, last: 1n, bytes };
    expect(() => [...parseChunkEntries(piece)]).toThrow(BadObjectError);
  });
});

// Earlier releases read a chunk as whole frames with one record each, and skip unknown fields.
test.each([0, 1, 2, 3, 4, 5, 6, 7])(
  "a reading leaves one frame with the same record, for data of %i bytes",
  (length) => {
    const frames = new WalFrameBuffer(0);
    const data = Buffer.alloc(length, 0xff);
    frames.add(walRecordTypes.entry, data);
    appendReading(frames, { index: 1, min: 300, max: 301 });
    const { bytes, crc } = frames.all;
    const frame = parseFrameSize(bytes);
    if (typeof frame === "string") throw new Error(frame);
    expect(8 + frame.length + frame.padding).toBe(bytes.length);
    const record = parseWalRecord(bytes.subarray(8, 8 + frame.length));
    expect(record).toEqual({ type: walRecordTypes.entry, crc, data });
    expect(crc).toBe(encodeWalFrame(walRecordTypes.entry, data, 0).crc);
  },
);
