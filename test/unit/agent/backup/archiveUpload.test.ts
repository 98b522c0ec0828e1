/** Tests that the log archive's upload stops with etcd. */

import { join } from "node:path";

import { readLog } from "../../../../scripts/agent/adapters/datadir/wal/log.ts";
import { archiveLog } from "../../../../scripts/agent/backup/archiveUpload.ts";
import { leaderKey } from "../../../../scripts/agent/cluster/leaders.ts";
import { listedBucket } from "../listedBucket.ts";
import { Scratch } from "../walFixture.ts";

const scratch = new Scratch();
afterAll(() => {
  scratch.remove();
});

it("the upload ends soon after etcd, however rarely it looks: the attestation waits 5 seconds for it", async () => {
  const data = scratch.fixture("3.6", "voter");
  const { term } = await readLog(data);
  const leading = { id: "a", leader: "a", raftTerm: term, raftAppliedIndex: 0n };
  const leader = { member: "m1", generation: 1, term: Number(term), leader: "m1" };
  let isStopped = false;
  const began = performance.now();
  await archiveLog({
    member: "m1",
    generation: 1,
    roster: ["m1"],
    logFolder: join(data, "member", "wal"),
    bucket: listedBucket([leaderKey(leader)]),
    status: () => Promise.resolve(isStopped ? undefined : leading),
    seconds: 60,
    say: () => undefined,
    reached: () => {
      isStopped = true;
      return Promise.resolve();
    },
  });
  expect(performance.now() - began).toBeLessThan(4000);
});
