/** Tests that the log archive's upload stops with etcd, and with its term. */

import assert from "node:assert/strict";
import { join } from "node:path";
import timers from "node:timers/promises";

import { parseChunkEntries } from "../../../../scripts/agent/adapters/datadir/wal/entries.ts";
import { readWal } from "../../../../scripts/agent/adapters/datadir/wal/log.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import type { RevisionReading } from "../../../../scripts/agent/cluster/revisionReadings.ts";
import { listedBucket } from "../listedBucket.ts";
import { Scratch } from "../walFixture.ts";

const scratch = new Scratch();
afterAll(() => {
  scratch.remove();
});

/** The status of a leader that has applied all that is committed. */
const leadingAt = (raftTerm: bigint, index: bigint, revision = 1n) => ({
  id: "a",
  leader: "a",
  raftTerm,
  raftIndex: index,
  raftAppliedIndex: index,
  revision,
});

it("the upload ends soon after etcd, however rarely it looks: the attestation waits 5 seconds for it", async () => {
  const data = scratch.fixture("3.6", "voter");
  const { term } = await readWal(data);
  const leading = leadingAt(term, 0n);
  const leader = { member: "m1", generation: 1, term: Number(term), leader: "m1" };
  let isStopped = false;
  const sleep = jest.spyOn(timers, "setTimeout");
  await uploadLogArchive({
    member: "m1",
    generation: 1,
    roster: ["m1"],
    logFolder: join(data, "member", "wal"),
    bucket: listedBucket([buildLeaderReportKey(leader)]),
    status: () => Promise.resolve(isStopped ? undefined : leading),
    seconds: 60,
    say: () => undefined,
    reached: () => {
      isStopped = true;
      return Promise.resolve();
    },
  });
  const sleptMs = sleep.mock.calls.reduce((sum, [ms = 0]) => sum + ms, 0);
  sleep.mockRestore();
  expect(sleptMs).toBeGreaterThan(0);
  expect(sleptMs).toBeLessThan(4000);
});

describe("entries up to an applied index", () => {
  /**
   * The last entry that is uploaded, if etcd gives this many answers as the leader, and then is in
   * the next term.
   */
  async function uploaded(answers: number): Promise<{ last: number; commit: number }> {
    const data = scratch.fixture("3.6", "voter");
    const { term, commit } = await readWal(data);
    const bucket = listedBucket([]);
    let [left, last] = [answers, 0];
    jest.spyOn(bucket, "create").mockImplementation((key) => {
      last = Math.max(last, parseArchiveKey(key)?.rank.index ?? 0);
      return Promise.resolve("done");
    });
    await uploadLogArchive({
      member: "m1",
      generation: 1,
      roster: ["m1"],
      logFolder: join(data, "member", "wal"),
      bucket,
      status: () => {
        left -= 1;
        const raftTerm = left >= 0 ? term : term + 1n;
        return Promise.resolve(leadingAt(raftTerm, commit));
      },
      seconds: 0,
      say: () => undefined,
    });
    return { last, commit: Number(commit) };
  }

  it("are uploaded while the term lasts", async () => {
    const { last, commit } = await uploaded(20);
    expect(last).toBe(commit);
  });

  // The first answer begins the upload, and the second has the index.
  it("are not uploaded if the next answer has another term: a new leader may have replaced them", async () => {
    expect((await uploaded(2)).last).toBe(0);
  });
});

it.each([
  ["an idle leader", [7n, 7n], { min: 7, max: 7 }],
  ["a leader that pauses between writes", [7n, 8n, 8n], { min: 8, max: 8 }],
  ["a leader that never pauses", [7n, 8n, 9n, 11n], { min: 9, max: 11 }],
])("the uploaded log has the revision of %s", async (_, revisions, bounds) => {
  const data = scratch.fixture("3.6", "voter");
  const { term, commit } = await readWal(data);
  const bucket = listedBucket([]);
  const stored: RevisionReading[] = [];
  let [answers, isUploaded] = [[...revisions], false];
  jest.spyOn(bucket, "create").mockImplementation((key, bytes) => {
    const { rank, first, isRecent = false } = parseArchiveKey(key) ?? assert.fail(key);
    const chunk = { term: BigInt(rank.term), first: BigInt(first), last: BigInt(rank.index) };
    const entries = [...parseChunkEntries({ ...chunk, bytes })];
    if (isRecent) {
      stored.push(...entries.flatMap((each) => each.reading ?? []));
      // The log has several terms, and the round of each gets the same answers.
      [answers, isUploaded] = [[...revisions], rank.index === Number(commit)];
    }
    return Promise.resolve("done");
  });
  await uploadLogArchive({
    member: "m1",
    generation: 1,
    roster: ["m1"],
    logFolder: join(data, "member", "wal"),
    bucket,
    status: () =>
      Promise.resolve(isUploaded ? undefined : leadingAt(term, commit, answers.shift())),
    seconds: 0,
    say: () => undefined,
  });
  expect(stored).toEqual([{ index: Number(commit), ...bounds }]);
});
