/** Tests reading committed entries for the journal. */

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { WrongContent } from "../../../../../../scripts/agent/adapters/aws/objectStore.ts";
import {
  entriesOf,
  LeaderLog,
  type Piece,
} from "../../../../../../scripts/agent/adapters/datadir/wal/entries.ts";
import { frameBytes } from "../../../../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { readLog } from "../../../../../../scripts/agent/adapters/datadir/wal/log.ts";
import {
  parseEntry,
  recordTypes,
} from "../../../../../../scripts/agent/adapters/datadir/wal/protobuf.ts";
import { walkRecords } from "../../../../../../scripts/agent/adapters/datadir/wal/records.ts";
import { cases, minors, Scratch, segmentsOf, withoutReserve } from "../../../walFixture.ts";

const scratch = new Scratch();
afterAll(() => {
  scratch.remove();
});

const walOf = (data: string): string => join(data, "member", "wal");

/** The entries that stay, by index: the last one written under each, without what it cut off. */
async function staying(data: string): Promise<Map<bigint, string>> {
  const entries = new Map<bigint, string>();
  await walkRecords(walOf(data), ({ type, data: message }) => {
    if (type !== recordTypes.entry) return;
    const { index } = parseEntry(message);
    for (let later = index; entries.has(later); later += 1n) entries.delete(later);
    entries.set(index, message.toString("hex"));
  });
  return entries;
}

function inPieces(pieces: readonly Piece[]): Map<bigint, string> {
  return new Map(
    pieces
      .flatMap((piece) => [...entriesOf(piece)])
      .map(({ index, message }) => [index, message.toString("hex")]),
  );
}

async function all(log: LeaderLog, commit: bigint): Promise<Piece[]> {
  const pieces: Piece[] = [];
  for (let next = await log.piece(commit); next; next = await log.piece(commit)) {
    pieces.push({ ...next, bytes: Buffer.from(next.bytes) });
  }
  return pieces;
}

describe.each(minors)("the committed entries of a log of etcd %s", (minor) => {
  test.each(cases)("%s: each once, and none that was replaced", async (name) => {
    const data = scratch.fixture(minor, name);
    const { term, index } = await readLog(data);
    const log = await LeaderLog.open(walOf(data), term, 1n);
    expect(log).toBeDefined();
    const pieces = await all(log as LeaderLog, index);
    await log?.close();
    expect(inPieces(pieces)).toEqual(await staying(data));
  });

  test("nothing beyond what is committed, and the rest when it is", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readLog(data);
    const log = (await LeaderLog.open(walOf(data), term, 1n)) as LeaderLog;
    const first = await all(log, index - 2n);
    expect(first.at(-1)?.last).toBe(index - 2n);
    expect(await log.piece(index - 2n)).toBeUndefined();
    expect(await log.piece(index)).toMatchObject({ first: index - 1n, last: index });
    await log.close();
  });

  test("nothing from an entry on whose checksum is wrong", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readLog(data);
    const message = Buffer.from((await staying(data)).get(index) ?? "", "hex");
    for (const [name, bytes] of Object.entries(segmentsOf(data))) {
      const at = bytes.indexOf(message);
      if (at < 0) continue;
      bytes[at + message.length - 1] = (message.at(-1) ?? 0) ^ 1;
      writeFileSync(join(walOf(data), name), bytes);
    }
    const log = (await LeaderLog.open(walOf(data), term, 1n)) as LeaderLog;
    expect((await all(log, index)).at(-1)?.last).toBe(index - 1n);
    await log.close();
  });

  test("the same from a log that grows while it is read, wherever a write stands still", async () => {
    const data = scratch.fixture(minor, "voter");
    const { term, index } = await readLog(data);
    const segments = Object.entries(segmentsOf(data)).sort(([a], [b]) => (a < b ? -1 : 1));
    const grown = join(scratch.place(), "member", "wal");
    mkdirSync(grown, { recursive: true });
    let log: LeaderLog | undefined;
    const pieces: Piece[] = [];
    for (const [name, bytes] of segments) {
      const used = withoutReserve(bytes);
      // A segment has its first records when it gets its name.
      const start = Math.min(used.length, 512);
      writeFileSync(join(grown, name), used.subarray(0, start));
      const step = Math.ceil(used.length / 97);
      for (let at = start; at < used.length + step; at += step) {
        log ??= await LeaderLog.open(grown, term, 1n);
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
  const whole = async (): Promise<Piece> => {
    const data = scratch.fixture("3.6", "voter");
    const { term, index } = await readLog(data);
    const log = (await LeaderLog.open(walOf(data), term, 1n)) as LeaderLog;
    const piece = (await all(log, index)).at(-1);
    await log.close();
    if (piece === undefined) throw new Error("no piece");
    return piece;
  };

  test.each<[string, (piece: Piece) => Piece, RegExp]>([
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
    expect(() => [...entriesOf(change(piece))]).toThrow(message);
  });

  it("whose checksum is right is still damaged if an entry cannot be read: any other error would be tried again for ever", () => {
    const { bytes } = frameBytes(recordTypes.entry, Buffer.from([0xff]), 0);
    const piece = { term: 2n, first: 1n, last: 1n, bytes };
    expect(() => [...entriesOf(piece)]).toThrow(WrongContent);
  });
});
