/** Tests when the log archive's packs are uploaded. */

import {
  appendReading,
  parseChunkEntries,
} from "../../../../scripts/agent/adapters/datadir/wal/entries.ts";
import { WalFrameBuffer } from "../../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { walRecordTypes } from "../../../../scripts/agent/adapters/datadir/wal/protobuf.ts";
import { encodeVarint } from "../../../../scripts/agent/adapters/datadir/wal/wireFormat.ts";
import {
  LogChunkPacker,
  addHashAndCommitTime,
  type StampedLogChunk,
} from "../../../../scripts/agent/archive/pack.ts";

const readingAt = (index: number) => ({ index, min: 2 ** (7 * index), max: 2 ** (7 * index) + 1 });

/** A piece of one entry and its reading, committed at the time of its index. */
function piece(term: number, index: number, size = 3): StampedLogChunk {
  const frames = new WalFrameBuffer(0);
  const head = Buffer.of(0x10, term, 0x18, index, 0x22);
  frames.add(
    walRecordTypes.entry,
    Buffer.concat([head, encodeVarint(BigInt(size)), Buffer.alloc(size, 0xff)]),
  );
  appendReading(frames, readingAt(index));
  const at = BigInt(index);
  return addHashAndCommitTime(
    { term: BigInt(term), first: at, last: at, bytes: frames.all.bytes },
    index,
  );
}

let pack: LogChunkPacker;
/** The entries of each object that was put. */
let objects: string[];
const now = jest.spyOn(performance, "now");

beforeEach(() => {
  objects = [];
  now.mockReturnValue(0);
  pack = new LogChunkPacker((object) => {
    expect(object).toMatchObject({
      sha256: addHashAndCommitTime(object, 0).sha256,
      committedAt: Number(object.last),
    });
    const entries = [...parseChunkEntries(object)];
    for (const { index, reading } of entries) expect(reading).toEqual(readingAt(Number(index)));
    objects.push(entries.map(({ index }) => index).join());
    return Promise.resolve();
  });
});

afterAll(() => {
  now.mockRestore();
});

test.each<[string, StampedLogChunk[], string[]]>([
  ["a gap", [piece(1, 1), piece(1, 2), piece(1, 4)], ["1,2", "4"]],
  ["another term", [piece(1, 1, 50), piece(2, 2), piece(2, 3)], ["1", "2,3"]],
  ["a large piece", [piece(1, 1), piece(1, 2, 2 ** 20), piece(1, 3)], ["1", "2", "3"]],
  ["its size", [1, 2, 3, 4, 5, 6].map((index) => piece(1, index, 1e6)), ["1,2,3,4,5", "6"]],
])("a pack is ended by %s", async (_, pieces, expected) => {
  for (const each of pieces) await pack.add(each);
  await pack.putIfDueWithin(60_000);
  expect(objects).toEqual(expected);
});

test("the first pack is put at once, the next after a minute, and an empty one never", async () => {
  for (const [index, time] of [0, 1000, 59_000, 60_000].entries()) {
    now.mockReturnValue(time);
    await pack.add(piece(1, index + 1));
    await pack.putIfDueWithin(0);
  }
  await pack.putIfDueWithin(Infinity);
  expect(objects).toEqual(["1", "2,3,4"]);
});

test("a slow upload does not hold up the next pieces, and its failure is thrown", async () => {
  const upload = Promise.withResolvers<undefined>();
  const put = jest.fn(() => upload.promise);
  const slow = new LogChunkPacker(put);
  const twoSeconds = async () => {
    for (const index of [1, 2]) {
      await slow.add(piece(1, index));
      await slow.putIfDueWithin(0);
    }
    return "went on";
  };
  const nextTick = new Promise((resolve) => setImmediate(resolve, "held up"));
  expect(await Promise.race([twoSeconds(), nextTick])).toBe("went on");
  upload.reject(new Error("S3 is down"));
  await expect(slow.finishUpload()).rejects.toThrow("S3 is down");
  await expect(slow.putIfDueWithin(0)).rejects.toThrow("S3 is down");
  expect(put).toHaveBeenCalledTimes(1);
});
