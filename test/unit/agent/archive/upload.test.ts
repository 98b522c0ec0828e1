/** Tests that the log archive's upload stops with etcd, and with its term. */

import { join } from "node:path";
import timers from "node:timers/promises";

import { readWal } from "../../../../scripts/agent/adapters/datadir/wal/log.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { listedBucket } from "../listedBucket.ts";
import { Scratch } from "../walFixture.ts";

const scratch = new Scratch();
afterAll(() => {
  scratch.remove();
});

it("the upload ends soon after etcd, however rarely it looks: the attestation waits 5 seconds for it", async () => {
  const data = scratch.fixture("3.6", "voter");
  const { term } = await readWal(data);
  const leading = { id: "a", leader: "a", raftTerm: term, raftAppliedIndex: 0n };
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
        return Promise.resolve({ id: "a", leader: "a", raftTerm, raftAppliedIndex: commit });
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
