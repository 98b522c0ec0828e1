/** Members that diverge after a refused transaction are found, and members that agree are not. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { findEtcdPid, killEtcd } from "../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../lab/cli/fault/members.ts";
import type { PossibleDataLoss } from "../../../scripts/cli/status/dataLoss.ts";
import { Benchmark } from "../../bench/cost/harness/benchmark.ts";
import { eventually, until, waitFor } from "../../support/poll.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { makeFault } from "../faults/harness/kind.ts";
import { etcdctl, memberNow, on } from "../faults/harness/machine.ts";
import { assertWhole } from "../faults/harness/whole.ts";
import { now } from "../faults/writer/clock.ts";
import { judge } from "../faults/writer/judge.ts";
import type { WriterProcess } from "../faults/writer/process.ts";
import { must, run } from "../lab/support.ts";
import type { RollStack } from "../rolls/harness/stack.ts";
import {
  compactNow,
  findMissingPuts,
  listAppliedPuts,
  putFiveKeys,
  readKeys,
  readRevision,
  sendCompactedRead,
  sendForbiddenRead,
  updateKeys,
} from "./refusedTransaction.ts";

/** Above 500, because etcd's benchmark does not make up for the writes that it sends late. */
const busyWritesPerSecond = 800;

function buildPlace({ environment }: Cluster) {
  return { env: environment, timeoutSeconds: 900 };
}

async function untilHealthy(cluster: Cluster): Promise<void> {
  await eventually(async () => cluster.verify(), 120, 5000);
}

function formatWriteRate(writer: WriterProcess, since: number): string {
  const acks = writer.journal.read().filter((line) => line.kind === "ack" && line.at >= since);
  return `${Math.round((1000 * acks.length) / (now() - since))} writes a second`;
}

/** On the default version, a refused transaction leaves no trace on any member. */
export async function keepsWritesAfterRefusals(cluster: Cluster): Promise<void> {
  const m1 = await memberNow(cluster, "m1");
  await eventually(
    async () => {
      assert.match(await etcdctl(m1, "auth", "status"), /Status: true/);
    },
    90,
    2000,
  );
  const updates: [string, string][] = [];
  for (const [prefix, send] of [
    ["/shop/compacted/", async (under: string) => sendCompactedRead(m1, under)],
    ["/shop/forbidden/", async (under: string) => sendForbiddenRead(cluster, under)],
  ] as const) {
    await putFiveKeys(m1, prefix);
    await send(prefix);
    updates.push(...(await updateKeys(m1, prefix)));
  }
  assert.equal(updates.length, 60);
  const assertAllKept = async () => {
    await untilHealthy(cluster);
    for (const member of await cluster.members()) {
      assert.deepEqual(await readKeys(member, "/shop/"), Object.fromEntries(updates), member.name);
    }
  };
  await assertAllKept();
  await killEtcd(await cluster.members());
  await assertAllKept();
  await etcdctl(m1, "put", "/shop/after", "1");
  const restore = ["restore", "--before-revision", String(await readRevision(m1))];
  await must("etcd-cluster", [...restore, "--confirm", "etcd-defaults"], buildPlace(cluster));
  await assertAllKept();
}

/** On etcd 3.6, the member that refused the transaction stops, and its writes can be found. */
export async function stopsDivergedMember(
  cluster: Cluster,
  context: TestContext,
  isBusy: boolean,
): Promise<void> {
  const startedAt = Date.now();
  const prefix = `/diverged/${startedAt}/`;
  const [m1, ...others] = await cluster.members();
  assert.ok(m1);
  const pids = (await cluster.members()).map(findEtcdPid);
  const load = isBusy ? await Benchmark.of(cluster) : undefined;
  const compacted = await putFiveKeys(m1, prefix);
  let updates: [string, string][];
  try {
    load?.startWriting(busyWritesPerSecond);
    const isLoaded = async () => (await readRevision(m1)) > compacted + 3000;
    if (load) await until("the load runs", isLoaded, 60, 1000);
    const [revision, since] = [await readRevision(m1), now()];
    await sleep(5000);
    const writes = (await readRevision(m1)) - revision;
    context.diagnostic(`${Math.round((1000 * writes) / (now() - since))} writes a second`);
    await sendCompactedRead(m1, prefix);
    const hasStopped = () => Promise.resolve(findEtcdPid(m1) !== pids[0] || undefined);
    const [{ seconds }, acknowledged] = await Promise.all([
      waitFor("m1 to stop", 30, hasStopped, 100),
      updateKeys(m1, prefix),
    ]);
    updates = acknowledged;
    context.diagnostic(`m1 stopped after ${seconds.toFixed(1)} s and ${updates.length} updates`);
  } finally {
    load?.end();
  }
  await untilHealthy(cluster);
  assert.deepEqual(others.map(findEtcdPid), pids.slice(1), "the majority kept running");
  const status = await eventually(
    async () => {
      const { stdout } = await run("etcd-cluster", ["status"], buildPlace(cluster));
      assert.match(stdout, /^alarms raised: .*possible-data-loss/m);
      return stdout;
    },
    120,
    10_000,
  );
  context.diagnostic(status);
  assertOnlyToleratedAlarms(status, ["possible-data-loss", "quorum-at-risk"]);
  // The alarm may still be raised by an earlier scenario, so look for this scenario's own notice.
  const report = await run("etcd-cluster", ["status", "--json"], buildPlace(cluster));
  const { bucket } = JSON.parse(report.stdout) as {
    bucket: { possibleDataLoss: PossibleDataLoss[] };
  };
  const notices = bucket.possibleDataLoss.filter(({ at }) => at >= startedAt);
  assert.deepEqual(
    notices.map(({ cause, member }) => [cause, member]),
    [["divergence", "m1"]],
  );

  const applied = await listAppliedPuts(await memberNow(cluster, "m2"), prefix, compacted);
  const missing = updates.map((each) => each.join(" ")).filter((put) => !applied.includes(put));
  const [folder = assert.fail("status names no copy")] =
    status.match(/\/\S+set-aside-[\w.-]+Z/) ?? [];
  assert.deepEqual((await findMissingPuts(m1, folder, prefix)).sort(), missing.sort());
  context.diagnostic(`the runbook found all ${missing.length} missing updates`);
  await on(m1, ["rm", "-r", folder]);
  const after = await run("etcd-cluster", ["status"], buildPlace(cluster));
  assert.doesNotMatch(after.stdout, /set-aside/);
}

async function readAgentLog(member: LabMember): Promise<string> {
  const journal = ["journalctl", "--unit=agent-boot.service", "--output=cat", "--no-pager"];
  return (await on(member, journal)).stdout;
}

/** Compactions, leader changes, a slow member, a learner and an upgrade, under load. */
export async function stopsNoHealthyMember(stack: RollStack, context: TestContext): Promise<void> {
  const { cluster } = stack;
  const countVerdicts = async () =>
    (await Promise.all((await cluster.members()).map(readAgentLog))).map(
      (log) => log.match(/differ|CORRUPT/g)?.length ?? 0,
    );
  const before = await countVerdicts();
  const writer = await cluster.writer(`quiet/${Date.now()}/`, 6, { retrying: 2, changing: true });
  const since = now();
  const disturbUntil = async (minutes: number) => {
    for (let round = 0; now() < since + minutes * 60_000; round += 1) {
      await compactNow((await cluster.roles()).leader);
      await stack.leadBy(`m${(round % 3) + 1}`);
      const member = round % 2 === 0 ? "follower" : "leader";
      await makeFault(cluster, { kind: "slow", how: "100,5", member, seconds: 20 }, () => {});
      await sleep(20_000);
    }
  };
  try {
    await disturbUntil(5);
    // A member that is removed with plain etcdctl comes back as a learner.
    const [removed = assert.fail("no follower")] = (await cluster.roles()).followers;
    const list = (await etcdctl(removed, "member", "list")).split("\n");
    const [id = ""] = list.find((line) => line.includes(` ${removed.name},`))?.split(",") ?? [];
    const { leader } = await cluster.roles();
    await eventually(async () => etcdctl(leader, "member", "remove", id));
    await untilHealthy(cluster);
    await disturbUntil(9);
    stack.set({ "etcd-cluster:etcdVersion": defaultEtcdVersion });
    await stack.apply();
    await disturbUntil(15);
    context.diagnostic(formatWriteRate(writer, since));
    await writer.stop();
    assertWhole(judge(writer.journal.read(), (await writer.read()).stored), 1);
  } finally {
    await writer.end();
    await cluster.heal();
  }
  assert.deepEqual(await countVerdicts(), before);
  await cluster.verify();
}
