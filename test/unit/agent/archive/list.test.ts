/** Tests listings of a log that has more objects than one listing may return. */

import { maxListedKeys } from "../../../../scripts/agent/adapters/aws/listing.ts";
import { listArchiveAfter } from "../../../../scripts/agent/archive/list.ts";
import { findGaplessLog } from "../../../../scripts/agent/cluster/logArchive.ts";
import { buildArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { listLeaderArchive } from "../../../../scripts/agent/history/logWindow.ts";
import { listedBucket } from "../listedBucket.ts";

const at = (index: number) => ({ generation: 1, term: 2, index });
const piece = (first: number, last: number, isRecent: boolean): string =>
  buildArchiveKey({
    member: "m1",
    rank: at(last),
    first,
    committedAt: last * 1000,
    sha256: "a".repeat(64),
    isRecent,
  });

describe("a write a second, and no backup for two and a half days", () => {
  const seconds = 216_030;
  const cluster = { roster: [{ name: "m1", address: "10.0.0.1", volumeId: "vol-1" }] };
  const bucket = listedBucket([
    buildLeaderReportKey({ member: "m1", generation: 1, term: 2, leader: "m1" }),
    ...Array.from({ length: seconds }, (_, n) => piece(n + 1, n + 1, true)),
    ...Array.from({ length: 3600 }, (_, n) => piece(60 * n + 1, 60 * n + 60, false)),
  ]);

  it("a recovery finds the last seconds, which are in no lasting object yet", async () => {
    expect(findGaplessLog(at(0), await listArchiveAfter(bucket, at(0))).end).toEqual(at(seconds));
  });

  it("a listing of all seconds says that it is truncated", async () => {
    const { objects, isTruncated } = await listLeaderArchive(bucket, cluster, at(0));
    expect([objects.length, isTruncated]).toEqual([maxListedKeys, true]);
  });

  it("a listing ends with the page that passes what is needed", async () => {
    const listing = await listLeaderArchive(bucket, cluster, at(0), ({ first }) => first > 1500);
    expect([listing.objects.length, listing.isTruncated, listing.hasMore]).toEqual([
      2000,
      false,
      true,
    ]);
  });
});

it("short pages, as S3 sends them where many objects have expired, do not end a listing", async () => {
  const keys = Array.from({ length: 500 }, (_, n) => `backups/m1/${1000 + n}`);
  expect(await listedBucket(keys, 2).keys("backups/m1/")).toEqual(keys);
});
