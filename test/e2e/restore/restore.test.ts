/**
 * Tests `etcd-cluster restore` on a cluster with default settings and 100 MiB of keys: under a
 * writer, killed, and without a quorum.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { agentBinaryPath } from "../../../components/contract/names/machinePaths.ts";
import { setZonePartitioned } from "../../../lab/cli/fault/actions.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { waitFor } from "../../support/poll.ts";
import { Cluster, defaultsStack } from "../faults/harness/cluster.ts";
import { on } from "../faults/harness/machine.ts";
import { now } from "../faults/writer/clock.ts";
import { judge, resumption } from "../faults/writer/judge.ts";
import { must, run } from "../lab/support.ts";

let cluster: Cluster;
const confirmed = ["--confirm", "etcd-defaults"];

const place = () => ({ env: cluster.environment, timeoutSeconds: 900 });
const command = async (...args: string[]) => (await must("etcd-cluster", args, place())).stdout;
const etcdctl = async (...args: string[]) => command("etcdctl", "--", ...args);
const valueOf = async (key: string) => etcdctl("get", key, "--print-value-only");
const generation = async () => (await cluster.bucketView().record()).generation;
const machines = async () => (await cluster.members()).map(({ machine }) => machine?.instanceId);

/** Writes a key, and returns its revision. */
async function put(key: string, value: string): Promise<string> {
  const answer = await etcdctl("put", key, value, "--write-out=fields");
  return /"Revision" : (\d+)/.exec(answer)?.[1] ?? assert.fail(answer);
}

before(async () => {
  cluster = await Cluster.up(defaultsStack);
  await command("connect", "--", "node", join(import.meta.dirname, "fill.ts"), "/bulk/", "100");
  await command("backup", "create");
});

after(async () => {
  await Cluster.down(defaultsStack);
});

test("a cluster that serves is not restored without a source, nor without its name", async () => {
  const began = await generation();
  const vague = await run("etcd-cluster", ["restore", ...confirmed], place());
  assert.match(vague.stderr, /etcd-defaults serves, so say what to go back to/);
  assert.equal(vague.code, 1);
  const key = await command("backup", "create");
  const unconfirmed = await run("etcd-cluster", ["restore", "--copy", key], place());
  assert.match(unconfirmed.stdout, /^lost: every write after 20/m);
  assert.equal(unconfirmed.code, 4);
  // The agent has its own check, for a quorum that returns while a restore is under way.
  const onMachine = ["sudo", "-n", agentBinaryPath, "restore", "--copy", key, ...confirmed];
  const direct = await run("etcd-cluster", ["ssh", "m1", "--", ...onMachine], place());
  assert.match(direct.stderr, /the cluster has a quorum, and nothing is restored while it serves/);
  assert.equal(await generation(), began);
});

test("going back under a writer takes one command, no machine, and on an idle host at most 30 s of writes", async (t) => {
  const [began, hosts] = [await generation(), await machines()];
  const writer = await cluster.writer(`restore/${Date.now()}/`, 3);
  t.after(async () => writer.end());
  await put("/app/config", "good");
  const accident = await put("/app/config", "bad");
  await sleep(3000);
  const startedAt = now();
  const outcome = await must(
    "etcd-cluster",
    ["restore", "--before-revision", accident, ...confirmed],
    place(),
  );
  t.diagnostic(`${outcome.stdout}\n${outcome.stderr}`);
  await writer.stop();
  const lines = writer.journal.read();
  const { stored } = await writer.read();
  const [first, second, ...more] = judge(lines, stored).clusterIds;
  assert.deepEqual([typeof second, more], ["string", []]);
  // Exactly the writes of the old cluster from the accident on are gone.
  const acknowledged = lines.filter((line) => line.kind === "ack");
  const kept = acknowledged.filter(
    ({ clusterId, revision }) => clusterId !== first || BigInt(revision) < BigInt(accident),
  );
  const found = new Set(stored.map(({ key }) => key));
  assert.deepEqual(
    acknowledged.filter(({ key }) => found.has(key)),
    kept,
  );
  assert.deepEqual(judge(lines, stored).violations, []);
  assert.equal(await valueOf("/app/config"), "good");
  assert.match(
    await etcdctl("get", "/bulk/", "--prefix", "--count-only", "-w", "fields"),
    /"Count" : 25600$/m,
  );
  assert.deepEqual([await generation(), await machines()], [began + 1, hosts]);
  // Even the member that stopped last, without a quorum, lets its old data expire.
  for (const member of await cluster.members()) {
    const script = `cd /var/lib/etcd/set-aside-${began}-* && grep -x "$(basename "$PWD")" etcd-cluster.expires`;
    await on(member, ["sh", "-c", script]);
  }
  const gap = resumption(lines, startedAt).silenceMs / 1000;
  t.diagnostic(
    `the command took ${outcome.seconds.toFixed(0)} s; writes stopped for ${gap.toFixed(1)} s`,
  );
  assert.ok(gap <= scaleDeadline(30), `writes stopped for ${gap} s`);
});

const isInRollCall = async () => (await cluster.bucketView().record()).phase === "rollCall";

/** What the command says when it is killed, and for some steps what must have happened since. */
const steps: readonly (readonly [string, RegExp, (() => Promise<boolean>)?])[] = [
  ["while it prepares", /^preparing the data/m],
  ["during the backup", /^taking a backup/m],
  ["before the roll call", /^stopping etcd/m],
  ["in the roll call", /^stopping etcd/m, isInRollCall],
  ["while the members restore", /has begun; the members/m],
];

for (const [when, said, holds] of steps) {
  test(`killed ${when}, it leaves a cluster that serves, and a second run ends with the right data`, async (t) => {
    const began = await generation();
    await put("/app/config", when);
    const key = await command("backup", "create");
    await put("/app/config", "bad");
    const args = ["restore", "--copy", key, ...confirmed];
    const child = execa("etcd-cluster", args, { env: cluster.environment, reject: false });
    let heard = "";
    child.stderr.on("data", (chunk: Buffer) => (heard += chunk.toString()));
    await waitFor(
      String(said),
      300,
      async () => (said.test(heard) && (await holds?.()) !== false) || undefined,
    );
    child.kill("SIGKILL");
    const back = await must("etcd-cluster", ["verify", "--timeout-seconds", "120"], place());
    const isSwitched = (await generation()) > began;
    assert.equal(await valueOf("/app/config"), isSwitched ? when : "bad");
    await put("/app/since", when);
    await command(...args);
    assert.deepEqual([await valueOf("/app/config"), await generation()], [when, began + 1]);
    // A restore that was complete is not repeated.
    assert.equal((await valueOf("/app/since")) === when, isSwitched);
    t.diagnostic(
      `${isSwitched ? "restored" : "the old cluster"}; verified after ${back.seconds.toFixed(0)} s`,
    );
  });
}

test("without a quorum, silent members are fenced only when they are named", async () => {
  const began = await generation();
  await put("/app/config", "newest");
  for (const { zone } of cluster.declared.slice(1)) await setZonePartitioned(zone, true);
  const unnamed = await run("etcd-cluster", ["restore", ...confirmed], place());
  assert.match(unnamed.stderr, /To restore: --fence m2,m3 --confirm etcd-defaults$/);
  assert.equal(unnamed.code, 4);
  const restored = command("restore", "--fence", "m2,m3", ...confirmed);
  await waitFor("the next generation", 600, async () => (await generation()) > began || undefined);
  await cluster.heal();
  assert.match(await restored, /all 3 members verified$/);
  assert.equal(await valueOf("/app/config"), "newest");
});
