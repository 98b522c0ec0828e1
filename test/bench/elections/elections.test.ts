/**
 * Measures what the election timeout costs and what it prevents; docs/reference/measurements.md has
 * the figures. `KILLS` is 50 by default.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";

const kills = Number(process.env["KILLS"] || 50);

/** etcd's default, which clusters run with, in milliseconds. */
const timeoutMs = 1000;

const pressureSeconds = 120;

/** Three members with an election timeout, and the default heartbeat if it allows that. */
async function cluster(t: TestContext, milliseconds: number) {
  const folder = mkdtempSync(join(tmpdir(), "etcd-elections-"));
  const programs = await ensureDefaultEtcd();
  const etcd = new EtcdProcesses(folder, programs);
  t.after(async () => {
    await etcd.end();
    rmSync(folder, { recursive: true, force: true });
  });
  const flags = [
    `--election-timeout=${milliseconds}`,
    `--heartbeat-interval=${Math.min(100, milliseconds / 5)}`,
  ];
  return { etcd, flags, members: await etcd.form(["m1", "m2", "m3"], flags) };
}

/**
 * Begins a write every 50 ms until one is acknowledged: one that was passed on to the dead leader
 * is never answered.
 */
async function firstWrite(etcd: EtcdProcesses, member: Member): Promise<void> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, AbortSignal.timeout(30_000)]);
  const acknowledged = (): void => {
    done.abort();
  };
  while (!signal.aborted) {
    etcd.put(member, "key", "value", AbortSignal.any([signal])).then(acknowledged, () => undefined);
    await sleep(50, undefined, { signal }).catch(() => undefined);
  }
  assert.ok(done.signal.aborted, "no write was acknowledged for 30 s");
}

/** The write gaps after kills of the leader, in seconds. */
async function gapsWith(t: TestContext, milliseconds: number): Promise<number[]> {
  const { etcd, flags, members } = await cluster(t, milliseconds);
  const gaps: number[] = [];
  while (gaps.length < kills) {
    const leader = await etcd.leading(members);
    const follower = members.find((each) => each !== leader);
    assert.ok(follower);
    await firstWrite(etcd, follower);
    const killedAt = performance.now();
    await etcd.stop(leader, "SIGKILL");
    await firstWrite(etcd, follower);
    gaps.push((performance.now() - killedAt) / 1000);
    etcd.start(leader, members, "existing", flags);
    await firstWrite(etcd, leader);
  }
  await etcd.end();
  return gaps;
}

it(`the write gap after kill -9 of the leader, ${kills} times, by timeout`, async (t) => {
  const means: number[] = [];
  for (const milliseconds of [timeoutMs, 500]) {
    const gaps = await gapsWith(t, milliseconds);
    const mean = gaps.reduce((sum, gap) => sum + gap) / kills;
    means.push(mean);
    t.diagnostic(
      `${milliseconds} ms: mean ${mean.toFixed(2)} s, maximum ${Math.max(...gaps).toFixed(2)} s`,
    );
  }
  const [usual = 0, short = Infinity] = means;
  t.diagnostic(`ratio ${(short / usual).toFixed(2)}`);
  // A follower waits between one and two timeouts; only a split vote takes longer.
  assert.ok(usual < (2 * timeoutMs) / 1000 && short < usual);
});

it("needless elections under disk and processor pressure, by timeout", async (t) => {
  const timeouts = [100, 250, 500, timeoutMs];
  const clusters = await Promise.all(timeouts.map((each) => cluster(t, each)));
  const terms = () =>
    Promise.all(
      clusters.map(async ({ etcd, members }) => {
        const status = await etcd.call(await etcd.leading(members), "maintenance/status", {});
        return Number((status as { raftTerm: string }).raftTerm);
      }),
    );
  const before = await terms();
  const end = AbortSignal.timeout(pressureSeconds * 1000);
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (!end.aborted)
      await work()
        .catch(() => undefined)
        .then(() => sleep(100));
  };
  const run = (file: string, ...args: string[]) =>
    repeat(() => execa(file, args, { cancelSignal: end }));
  // As a defragmentation does: a large file beside the log, synced at its end.
  const large = join(clusters[0]?.etcd.folder ?? "", "large");
  await Promise.all([
    run("dd", "if=/dev/zero", `of=${large}`, "bs=1M", "count=256", "conv=fsync"),
    ...Array.from({ length: 4 * availableParallelism() }, () => run("sha256sum", "/dev/zero")),
    ...clusters.flatMap(({ etcd, members }) =>
      members.map((member) => repeat(() => etcd.put(member, "key", "value"))),
    ),
  ]);
  const elections = (await terms()).map((term, at) => term - (before[at] ?? 0));
  t.diagnostic(timeouts.map((each, at) => `${each} ms: ${elections[at]} elections`).join("; "));
  assert.equal(
    elections.at(-1),
    0,
    "the timeout that clusters run with is too short for this host",
  );
});
