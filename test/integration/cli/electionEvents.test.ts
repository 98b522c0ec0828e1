/** Tests the way of an election from etcd's log into the bucket, and to the command of 0.5.0. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test, type TestContext } from "node:test";
import { execa } from "execa";
import { readClusterEvents } from "../../../scripts/cli/aws/events.ts";
import { buildMachineIdentity } from "../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";

const earlierCommit = "0bea9462";
const repository = join(import.meta.dirname, "../../..");
const root = mkdtempSync(join(tmpdir(), "etcd-elections-"));
const agent = loadAgentAtRoot(root);
const s3 = new FakeS3();
const start = Date.now();

before(async () => {
  await s3.start();
  agent.enableEventSpool();
});
beforeEach(() => {
  s3.objects.clear();
  rmSync(root, { recursive: true, force: true });
  mkdirSync(join(root, "var/cache/etcd-cluster"), { recursive: true });
});
after(async () => {
  await s3.stop();
  rmSync(root, { recursive: true });
});

/** Stands for m1's etcd, which begins as a follower of m2, and for its agent. */
function createMember(t: TestContext, logLevel: "info" | "warn") {
  t.mock.timers.enable({ apis: ["Date"], now: start });
  let view: { leader: string | undefined; term: number } = { leader: undefined, term: 1 };
  const journal: { ts: Date; logger: string; msg: string }[] = [];
  let reads = 0;
  const sources = {
    poll: () => Promise.resolve({ self: "a1", ...view }),
    readNames: () => Promise.resolve({ a1: "m1", b2: "m2", c3: "m3" }),
    readRaftLines: (since: number) => {
      reads += 1;
      const lines = journal.filter(({ ts }) => Number(ts) >= since);
      return Promise.resolve(lines.map((line) => JSON.stringify(line)));
    },
  };
  let tick = agent.createLeaderTick(sources);
  const member = {
    /** Changes the leader 100 ms from now. */
    see(leader: string | undefined, term: number) {
      t.mock.timers.tick(100);
      const what = leader ? `elected leader ${leader}` : `lost leader ${view.leader}`;
      const msg = `raft.node: a1 ${what} at term ${term}`;
      if (logLevel === "info") journal.push({ ts: new Date(), logger: "raft", msg });
      view = { leader, term };
    },
    /** etcd's status has the term of the last entry that it has applied. */
    showTerm: (term: number) => (view = { ...view, term }),
    async watch(seconds: number) {
      for (let second = 0; second < seconds; second += 1) {
        t.mock.timers.tick(1000);
        await tick();
      }
    },
    restartAgent: () => (tick = agent.createLeaderTick(sources)),
    countReads: () => reads,
  };
  member.see("b2", 2);
  return member;
}

async function readRows(read = readClusterEvents): Promise<string[]> {
  await agent.flushEvents(buildMachineIdentity(agent, "m1", s3.client));
  const { events, problems } = await read(s3.client, "bucket", 0);
  return [...events.map(({ at, text }) => `${at - start} ${text}`), ...problems];
}

async function watchElections(t: TestContext): Promise<string[]> {
  const member = createMember(t, "info");
  await member.watch(5);
  // Two elections pass between two polls, and while no agent runs.
  member.see(undefined, 2);
  member.see("c3", 3);
  member.see(undefined, 4);
  member.see("a1", 4);
  member.restartAgent();
  await member.watch(1);
  member.restartAgent();
  await member.watch(5);
  member.see(undefined, 4);
  await member.watch(5);
  const reads = member.countReads();
  await member.watch(120);
  assert.equal(member.countReads() - reads, 2, "a calm member reads its journal once a minute");
  return [
    "100 follows m2 in term 2 of generation 0",
    "5300 follows m3 in term 3 of generation 0, 0.100 s after it lost its leader m2",
    "5500 leads in term 4 of generation 0, 0.100 s after it lost its leader m3",
    "11600 stopped leading",
  ];
}

test("each change of leader is stored once, with the time of etcd's line", async (t) => {
  const expected = await watchElections(t);
  assert.deepEqual(await readRows(), expected);
});

test("polls stand in for a log without raft's lines, and say so", async (t) => {
  const member = createMember(t, "warn");
  await member.watch(5);
  member.see(undefined, 2);
  await member.watch(2);
  member.see("a1", 3);
  await member.watch(5);
  member.restartAgent();
  await member.watch(5);
  assert.deepEqual(await readRows(), [
    "1100 follows m2 in term 2 of generation 0 (since before its agent first looked)",
    "6200 lost its leader m2 (dated when noticed)",
    "8300 leads in term 3 of generation 0, 2.100 s after it lost its leader m2 (dated when noticed)",
  ]);
});

for (const logLevel of ["info", "warn"] as const) {
  test(`a status with the new leader and the old term is no election, at ${logLevel}`, async (t) => {
    const member = createMember(t, logLevel);
    await member.watch(5);
    member.see("a1", 3);
    member.showTerm(2);
    await member.watch(1);
    member.showTerm(3);
    await member.watch(5);
    const won = "leads in term 3 of generation 0; before, m2 led";
    assert.deepEqual((await readRows()).slice(1), [
      logLevel === "info" ? `5200 ${won}` : `7200 ${won} (dated when noticed)`,
    ]);
  });
}

test("the reader of 0.5.0 reads the new keys and fields", async (t) => {
  const [checkout, archive] = [join(root, "release"), join(root, "release.tar")];
  const files = ["package.json", "components/contract", "scripts"];
  await execa("git", ["archive", "--output", archive, earlierCommit, ...files], {
    cwd: repository,
  });
  mkdirSync(checkout);
  await execa("tar", ["-xf", archive], { cwd: checkout });
  symlinkSync(join(repository, "node_modules"), join(checkout, "node_modules"));
  const earlier = (await import(join(checkout, "scripts/cli/aws/events.ts"))) as {
    readClusterEvents: typeof readClusterEvents;
  };
  const expected = await watchElections(t);
  agent.recordEvent("crash", "at a fraction of a millisecond", start + 20_000.5);
  assert.deepEqual(await readRows(earlier.readClusterEvents), [
    ...expected,
    "20000 at a fraction of a millisecond",
  ]);
});
