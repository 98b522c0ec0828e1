/**
 * Tests how soon NOSPACE ends, with three real etcds and the agents' own loops and timers.
 * `QUOTA_MIB=2048` measures it at the default quota.
 */

import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it, type TestContext } from "node:test";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually, waitFor } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const quotaMiB = Number(process.env["QUOTA_MIB"] ?? 32);
const quotaBytes = quotaMiB * 2 ** 20;
const value = "v".repeat(1_000_000);
const names = ["m1", "m2", "m3"];

/** On an idle host, writes are back this long after NOSPACE can be cleared. */
const boundSeconds = 30;

let cluster: UpkeepCluster;
const agents = new Map<string, BootedAgent>();

function startAgents(members = names): void {
  for (const name of members)
    agents.set(name, new BootedAgent(cluster, name, { runsUpkeep: true }));
}

async function restart(name: string, ...flags: readonly string[]): Promise<void> {
  await cluster.kill(name);
  cluster.startEtcd(name, undefined, ...flags);
  agents.get(name)?.setEtcdUnitState("active", cluster.pidOf(name));
  await cluster.serving(name);
}

async function findFollower(): Promise<string> {
  return (await cluster.leader()) === "m1" ? "m2" : "m1";
}

/** Writes until etcd takes no more. */
async function fill(through: string, keyOf: (at: number) => string): Promise<void> {
  for (let at = 0; at < 3 * quotaMiB; at += 1) {
    try {
      await cluster.write(through, keyOf(at), value);
    } catch (error) {
      if (/database space exceeded/.test(String(error))) return;
      assert.match(String(error), /deadline exceeded|timed out|leader changed/);
    }
  }
  assert.fail("etcd has no quota");
}

/** Fills the database until this member's own file is full. */
async function fillWithHistory(name: string): Promise<void> {
  // The same key again and again: nothing but history.
  await fill(name, () => "history");
  // The members' files differ a little, and another may have been full first.
  await eventually(async () => {
    await cluster.etcdctl(name, "alarm", "disarm");
    await fill(name, () => "history");
    const text = await cluster.etcdctl(name, "endpoint", "status", "-w", "json");
    const [{ Status }] = JSON.parse(text) as [{ Status: { dbSize: number } }];
    assert.ok(Status.dbSize + value.length >= quotaBytes);
  });
}

/**
 * Fills the database with keys that are all wanted, and waits until the leader's agent has found
 * that out.
 */
async function fillWithLiveData(): Promise<void> {
  startAgents();
  // Again whenever a defragmentation has made room.
  await untilProblem(/is used up by live data, even after defragmentation: m\d has \d+ MiB/, () =>
    fill("m1", (at) => `kept-${at % 2}-${Date.now()}`),
  );
}

async function upkeepOf(name: string): Promise<{
  problems?: Record<string, string>;
  failedCures?: number;
  defragmentation?: { said: string };
}> {
  const text = (await agents.get(name)?.askStatus()) ?? "";
  return (JSON.parse(text) as { upkeep?: object }).upkeep ?? {};
}

async function untilProblem(problem: RegExp, meanwhile?: () => Promise<void>): Promise<void> {
  await waitFor(
    `the problem ${problem.source}`,
    120 + quotaMiB / 2,
    async () => {
      await meanwhile?.();
      const { problems } = await upkeepOf(await cluster.leader());
      return problem.test(problems?.["defragmentation"] ?? "") || undefined;
    },
    1000,
  );
}

/** Waits for a write through each of these members, and reports how long that took. */
async function writesAreBack(context: TestContext, after: string, through = names): Promise<void> {
  const began = performance.now();
  await waitFor(`a write after ${after}`, boundSeconds, async () => {
    for (const name of through) await cluster.write(name, "beat", "1");
    return true;
  });
  context.diagnostic(`${((performance.now() - began) / 1000).toFixed(1)} s after ${after}`);
  assert.equal(await cluster.etcdctl(through[0] ?? "", "alarm", "list"), "");
}

/**
 * Makes a member's first snapshot stop half-way, as if it were large. Returns a file that exists
 * from then on.
 */
function stallSnapshots(name: string): string {
  const current = join(cluster.root(name), "opt/etcd-cluster/etcd/current");
  const real = readlinkSync(current);
  rmSync(current);
  mkdirSync(current);
  for (const program of ["etcd", "etcdutl"])
    symlinkSync(join(real, program), join(current, program));
  const script = `#!/bin/sh
case "$*" in *"snapshot save"*)
  for file; do :; done
  if [ -e "$0.begun" ]; then
    rm -f "$file.part"
  else
    mkfifo "$file.part"
    {
      head -c 1 > "$0.byte"
      : > "$0.begun"
      while [ -p "$file.part" ]; do sleep 1; done
    } < "$file.part" > /dev/null 2>&1 &
  fi
esac
exec '${real}/etcdctl' "$@"
`;
  writeFileSync(join(current, "etcdctl"), script, { mode: 0o755 });
  return join(current, "etcdctl.begun");
}

/** How often the members have been defragmented since they started. */
async function defragmentations(): Promise<number[]> {
  return Promise.all(
    cluster.members.map(async ({ address }) => {
      const text = await (await fetch(`http://${address}:2381/metrics`)).text();
      return Number(/^etcd_disk_backend_defrag_duration_seconds_count (\d+)$/m.exec(text)?.[1]);
    }),
  );
}

describe("NOSPACE", { timeout: scaleDeadline(600_000 + 1000 * quotaMiB) }, () => {
  beforeEach(async () => {
    cluster = new UpkeepCluster(3, quotaBytes);
    await cluster.start();
  });
  afterEach(async () => {
    for (const agent of agents.values()) await agent.stop();
    agents.clear();
    await cluster.stop();
  });

  it("ends without a silent member, and again when that one answers", async (context) => {
    const leader = await cluster.leader();
    const [silent = "", other = ""] = names.filter((name) => name !== leader);
    await fillWithHistory(silent);
    process.kill(cluster.pidOf(silent), "SIGSTOP");
    try {
      // The silent member's own agent would prevent the second alarm.
      startAgents([leader, other]);
      await writesAreBack(context, "the agents started", [leader, other]);
    } finally {
      process.kill(cluster.pidOf(silent), "SIGCONT");
    }
    // Its file is still full, so it raises the alarm for all.
    await cluster.serving(silent);
    await assert.rejects(cluster.write(silent, "history", value), /database space exceeded/);
    await writesAreBack(context, "the silent member answered");
    assert.equal((await defragmentations())[names.indexOf(silent)], 1);
    assert.equal(
      (await upkeepOf(await cluster.leader())).defragmentation?.said,
      `the quota was used up: compacted, defragmented ${silent}; etcd accepts writes again`,
    );
  });

  it(
    "stays for live data, without defragmenting again and again, and ends when keys are deleted",
    beforeRelease,
    async (context) => {
      await fillWithLiveData();
      const leader = await cluster.leader();
      const before = await defragmentations();
      const { failedCures = 0 } = await upkeepOf(leader);
      await eventually(async () => {
        assert.ok(((await upkeepOf(leader)).failedCures ?? 0) >= failedCures + 2);
      });
      assert.deepEqual(await defragmentations(), before);
      assert.match(await cluster.etcdctl("m1", "alarm", "list"), /NOSPACE/);
      // Every second key.
      await cluster.etcdctl("m1", "del", "--prefix", "kept-0-");
      await writesAreBack(context, "keys were deleted");
      assert.equal((await upkeepOf(leader)).problems?.["defragmentation"], undefined);
    },
  );

  it(
    "ends when the last member has a larger quota, not before, and without a defragmentation",
    beforeRelease,
    async (context) => {
      await fillWithLiveData();
      const larger = `--quota-backend-bytes=${2 * quotaBytes}`;
      await restart("m1", larger);
      await restart("m2", larger);
      await untilProblem(/used up by live data, even after defragmentation: m3 has/);
      assert.match(await cluster.etcdctl("m1", "alarm", "list"), /NOSPACE/);
      // A round that began before a restart may have defragmented that member.
      const [m1, m2] = await defragmentations();
      await restart("m3", larger);
      await writesAreBack(context, "the last restart");
      assert.deepEqual(await defragmentations(), [m1, m2, 0]);
    },
  );

  for (const role of ["the leader", "a follower"]) {
    it(
      `ends although ${role} is taking a snapshot, and that backup is completed`,
      role === "the leader" ? {} : beforeRelease,
      async (context) => {
        const member = role === "the leader" ? await cluster.leader() : await findFollower();
        await fillWithHistory(member);
        const begun = stallSnapshots(member);
        const backup = cluster.agent(member, "backup", "--reason", "asked");
        await waitFor("the snapshot", 90, () => Promise.resolve(existsSync(begun) || undefined));
        startAgents();
        await writesAreBack(context, "the agents started");
        const { exitCode, stdout, stderr } = await backup;
        assert.equal(exitCode, 0, stderr);
        assert.match(stderr, /^a defragmentation has interrupted the snapshot; taking it again$/m);
        assert.equal((JSON.parse(stdout) as { member: string }).member, member);
      },
    );
  }

  it(
    "ends when a member that has failed to defragment can do it",
    beforeRelease,
    async (context) => {
      // etcd would end if it looked for old snapshots while their folder is gone.
      await restart("m2", "--max-snapshots=0");
      await fillWithHistory("m2");
      // Defragmentation writes its copy into this folder.
      const folder = join(cluster.root("m2"), "var/lib/etcd/data/member/snap");
      renameSync(folder, `${folder}.away`);
      try {
        startAgents();
        await untilProblem(/no such file or directory/);
      } finally {
        renameSync(`${folder}.away`, folder);
      }
      await writesAreBack(context, "the failure ended");
    },
  );
});
