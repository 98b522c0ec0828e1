/**
 * Tests that NOSPACE is prevented, with real etcds and the agents' own loops. Overwrites fill the
 * quota in 128 s, so `QUOTA_MIB=256 WRITE_SECONDS=360` writes 2 MiB/s for six minutes.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { describe, it, mock, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import { buildMachineIdentity } from "../../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../../support/agent/usageCommand.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually, until, waitFor } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const quotaBytes = Number(process.env["QUOTA_MIB"] ?? 64) * 2 ** 20;
const writeSeconds = Number(process.env["WRITE_SECONDS"] ?? 70);
const putsPerSecond = 8;
const value = Buffer.alloc(quotaBytes / 128 / putsPerSecond - 200);

const compactRevision = "etcd_debugging_mvcc_compact_revision";
const defragmentations = "etcd_disk_backend_defrag_duration_seconds_count";

interface Stage {
  readonly cluster: UpkeepCluster;
  readonly client: Etcd3;
  readonly readMetric: (metric: string) => Promise<number[]>;
  /** Overwrites keys until the smallest file has this share of the quota; returns the revision. */
  readonly fillTo: (share: number) => Promise<number>;
  readonly startAgents: () => Promise<void>;
  readonly readAgentLogs: () => string;
  /** With compaction off, m2's volume is small enough to be filled. */
  readonly smallVolume: string;
}

/** Starts a cluster in which a tenth of the quota is live. Its third member, if any, is dead. */
async function startStage(context: TestContext, size: number, compacts: boolean): Promise<Stage> {
  // The members' files differ by a few percent. To fill all of them without NOSPACE when
  // compaction is off, etcd gets a larger quota than the agents know.
  const etcdQuotaBytes = compacts ? quotaBytes : 1.25 * quotaBytes;
  const cluster = new UpkeepCluster(size, etcdQuotaBytes, { journalSeconds: 1 });
  cluster.desiredEnvironment["ETCD_QUOTA_BACKEND_BYTES"] = String(quotaBytes);
  if (compacts) cluster.desiredEnvironment["ETCD_AGENT_RETENTION_MINUTES"] = "60";
  const agents: BootedAgent[] = [];
  let agentLogs = "";
  const smallVolume = join(cluster.root("m2"), "var/lib/etcd");
  const hasSmallVolume = !compacts;
  if (hasSmallVolume) {
    mkdirSync(smallVolume, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${10 * quotaBytes}`, "tmpfs", smallVolume]);
  }
  context.after(async () => {
    for (const agent of agents) await agent.stop();
    if (hasSmallVolume) execFileSync("umount", ["--lazy", smallVolume]);
    await cluster.stop();
  });
  await cluster.start();
  const client = connectToFirstMember(cluster);
  context.after(() => {
    client.close();
  });
  if (size === 3) await cluster.kill("m3");
  await cluster.serving("m1");
  const living = cluster.members.slice(0, 2);
  // systemd creates the folder in which events wait for their upload.
  for (const { name } of living)
    mkdirSync(join(cluster.root(name), "var/cache/etcd-cluster"), { recursive: true });
  const readMetric = (metric: string): Promise<number[]> =>
    Promise.all(
      living.map(async ({ address }) => {
        const text = await (await fetch(`http://${address}:2381/metrics`)).text();
        return Number(new RegExp(`^${metric} (.+)$`, "m").exec(text)?.[1]);
      }),
    );
  const fillTo = async (share: number): Promise<number> => {
    for (let at = 0; ;) {
      // A hash commits the pending writes, which the size leaves out.
      await client.maintenance.hash();
      const sizes = await readMetric("etcd_mvcc_db_total_size_in_bytes");
      const missing = (share * quotaBytes - Math.min(...sizes)) / value.length;
      if (missing <= 0) return Number((await client.maintenance.status()).header.revision);
      for (const end = at + missing / 2; at < end; at += 1)
        await client.put(`key-${at % 100}`).value(value);
    }
  };
  const startAgents = async (): Promise<void> => {
    agents.push(
      ...living.map(({ name }) => new BootedAgent(cluster, name, { runsUpkeep: compacts })),
    );
    for (const { process } of agents)
      process.stderr?.on("data", (text) => (agentLogs += String(text)));
    await waitFor("the agents' metrics", 180, () =>
      Promise.resolve(cluster.cloud.calls.length >= living.length || undefined),
    );
  };
  const readAgentLogs = (): string => agentLogs;
  return { cluster, client, readMetric, fillTo, startAgents, readAgentLogs, smallVolume };
}

function readEvents({ cloud }: UpkeepCluster): string {
  return [...cloud.objects]
    .map(([key, body]) => (key.includes("events/") ? String(body) : ""))
    .join();
}

/**
 * Runs the agent's round on m1 and m2 in this process. Its return shows that both have decided,
 * which an agent that decides to wait does not show.
 */
async function runDefragmentingRounds(cluster: UpkeepCluster): Promise<void> {
  for (const name of ["m1", "m2"]) {
    const agent = loadAgentAtRoot(cluster.root(name));
    const machine = buildMachineIdentity(agent, name, cluster.cloud.client);
    const status = await agent.withEtcdClient(
      cluster.addressOf(name),
      scaleDeadline(5000),
      (etcd) => etcd.status(),
    );
    const preventer = new agent.NoSpacePreventer(machine);
    // A forecast needs a sample that is ten seconds old.
    const earlier = performance.now() - 10_000;
    mock.method(performance, "now", () => earlier, { times: 1 });
    await preventer.round(status);
    await preventer.round(status);
  }
}

describe("near the quota", { concurrency: true }, () => {
  for (const [size, what] of [
    [1, "a cluster of one"],
    [3, "a cluster with a dead member"],
  ] as const) {
    it(
      `${what} refuses no overwrite, and keeps most of the history`,
      size === 1 ? beforeRelease : {},
      async (context) => {
        const { cluster, client, readMetric, fillTo, startAgents } = await startStage(
          context,
          size,
          true,
        );
        await fillTo(0.55);
        await startAgents();
        const began = performance.now();
        let [longestMs, fewestKept] = [0, Infinity];
        for (let at = 0; at < writeSeconds * putsPerSecond; at += 1) {
          await sleep(Math.max(0, began + (1000 * at) / putsPerSecond - performance.now()));
          const sent = performance.now();
          const { header } = await client.put(`key-${at % 100}`).value(value);
          longestMs = Math.max(longestMs, performance.now() - sent);
          if (at % 16 !== 0) continue;
          const [compacted = 0] = await readMetric(compactRevision);
          if (compacted > 0) fewestKept = Math.min(fewestKept, Number(header.revision) - compacted);
        }
        const keptShare = (fewestKept * value.length) / quotaBytes;
        const sizes = await readMetric("etcd_mvcc_db_total_size_in_bytes");
        context.diagnostic(
          `longest put: ${longestMs.toFixed(0)} ms; of the quota, least history: ${keptShare.toFixed(2)}, largest file: ${(Math.max(...sizes) / quotaBytes).toFixed(2)}`,
        );
        assert.ok(keptShare > 1 / 3 && keptShare < 1, `history took ${keptShare} of the quota`);
        assert.deepEqual(
          await readMetric(defragmentations),
          sizes.map(() => 0),
        );
        assert.match(readEvents(cluster), /compacted before their retention ends/);
        assert.doesNotMatch(readEvents(cluster), /NOSPACE/);
      },
    );
  }

  it(
    "full files are defragmented beside a dead member, as soon as no snapshot, lock or full volume prevents it",
    beforeRelease,
    async (context) => {
      const stage = await startStage(context, 3, false);
      const { cluster, client, readMetric, fillTo, startAgents, readAgentLogs, smallVolume } =
        stage;
      const compacted = Math.floor((await fillTo(0.985)) / 3);
      await client.put("etcd-cluster/turn").value("m3");
      await client.kv.compact({ revision: compacted, physical: true });
      await eventually(async () => {
        await client.put("beat").value("");
        const inUse = await readMetric("etcd_mvcc_db_total_size_in_use_in_bytes");
        assert.ok(Math.max(...inUse) < 0.85 * quotaBytes);
      });
      const id = BigInt((await client.maintenance.status()).header.member_id).toString(16);
      await cluster.etcdctl(await cluster.leader(), "move-leader", id);
      await startAgents();
      await runDefragmentingRounds(cluster);
      assert.deepEqual(await readMetric(defragmentations), [0, 0]);

      const snapshot = (await client.maintenance.snapshot()) as unknown as NodeJS.ReadableStream;
      await once(snapshot, "data");
      snapshot.on("error", () => undefined).pause();
      const { bavail, bsize } = statfsSync(smallVolume);
      const ballast = join(smallVolume, "ballast");
      execFileSync("fallocate", ["-l", String(bavail * bsize - 72 * 2 ** 20), ballast]);
      await client.delete().key("etcd-cluster/turn");
      await until("m2 lacks the space", () => /defragmenting m2 needs/.test(readAgentLogs()), 30);
      rmSync(ballast);
      await eventually(async () => {
        assert.deepEqual(await readMetric(defragmentations), [0, 1]);
        // While m2 has the lock, m1 would wait for that, and not for the snapshot.
        assert.equal(await client.get("etcd-cluster/turn"), null);
      });
      await runDefragmentingRounds(cluster);
      assert.deepEqual(await readMetric("etcd_disk_defrag_inflight"), [0, 0]);
      assert.equal(await cluster.leader(), "m1");

      snapshot.resume();
      await eventually(async () => {
        assert.deepEqual(await readMetric(defragmentations), [1, 1]);
      });
      assert.equal(await cluster.leader(), "m2");
      assert.deepEqual(await readMetric(compactRevision), [compacted, compacted]);
    },
  );
});
