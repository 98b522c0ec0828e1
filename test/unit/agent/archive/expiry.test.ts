/** Tests the expiry of the log archive. */

import type { Bucket } from "../../../../scripts/agent/adapters/aws/s3.ts";
import { tagArchiveForExpiry, tagLateObject } from "../../../../scripts/agent/archive/list.ts";
import { buildArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { listedBucket } from "../listedBucket.ts";

/** One entry of m1's log. */
function entry(generation: number, index: number, member = "m1", isRecent = false): string {
  const rank = { generation, term: 2, index };
  return buildArchiveKey({
    member,
    rank,
    first: index,
    committedAt: 0,
    sha256: "a".repeat(64),
    isRecent,
  });
}

describe("the log's expiry", () => {
  const keys = new Set([...[1, 2, 3, 4, 5].map((index) => entry(2, index)), entry(1, 9)]);
  keys.add(entry(2, 1, "m2"));
  // These expire by age.
  for (const index of [1, 2, 3]) keys.add(entry(2, index, "m1", true));
  const tagged: string[] = [];
  const bucket = {
    list: (...range: Parameters<Bucket["list"]>) => listedBucket(keys).list(...range),
    tag: (key: string, tag: object) => {
      expect(tag).toEqual({ key: "etcd-cluster:expire", value: "thinned" });
      return Promise.resolve(tagged.push(key));
    },
    create: (key: string) => Promise.resolve(keys.add(key)),
  } as unknown as Bucket;
  const marked = async (index: number): Promise<string[]> => {
    tagged.length = 0;
    expect(await tagArchiveForExpiry(bucket, "m1", { generation: 2, term: 2, index })).toBe(true);
    return tagged;
  };

  it("goes up to the proven backup, and on from there the next time", async () => {
    expect(await marked(3)).toEqual([entry(1, 9), entry(2, 1), entry(2, 2), entry(2, 3)]);
    expect(await marked(3)).toEqual([]);
    expect(await marked(4)).toEqual([entry(2, 4)]);
  });

  it("includes a backfilled object that it has passed", async () => {
    await marked(4);
    tagged.length = 0;
    for (const key of [entry(1, 8), entry(2, 6)]) await tagLateObject(bucket, "m1", key);
    expect(tagged).toEqual([entry(1, 8)]);
  });
});
