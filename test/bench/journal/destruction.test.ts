/**
 * Measures how many writes are lost with all disks. Three etcds with their agents are killed at a
 * random moment under load, and the data is recovered from the bucket alone. RUNS (30) says how
 * often.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { attachArchivedLog } from "../../../scripts/agent/archive/list.ts";
import { recoverFromArchive } from "../../../scripts/agent/archive/replay.ts";
import { listBackups } from "../../../scripts/agent/backup/store.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import { rankRestoreCandidates } from "../../../scripts/agent/decisions/recovery/restoreSources.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { requestsLeft } from "./harness/left.ts";
import { Writer } from "./harness/writer.ts";

const runs = Number(process.env["RUNS"] ?? 30);
const clients = 6;

/** Milliseconds that S3 takes for an answer, about as on AWS. */
const storeTakes = 40;

/** The bounds of how old a lost write was, milliseconds: of 99 in a hundred, and of all. */
const nearlyAllMs = 1000;
const allMs = 2000;

const base = mkdtempSync(join(tmpdir(), "etcd-destruction-"));

describe("everything is destroyed under writers", { timeout: 7_200_000 }, () => {
  const cluster = new UpkeepCluster(3, 2 ** 30, { journalSeconds: 1 });
  const names = cluster.members.map(({ name }) => name);
  const agents: BootedAgent[] = [];
  /** Ages of the writes that each run has lost, milliseconds. */
  const lost: number[][] = [];
  let writer: Writer;
  let etcdFolder: string;

  before(async () => {
    etcdFolder = await ensureDefaultEtcd();
    cluster.cloud.pageOfKeys = 1000;
    await cluster.start();
    cluster.cloud.storeTakes = storeTakes;
    for (const name of names) agents.push(new BootedAgent(cluster, name));
    const addresses = cluster.members.map(({ address }) => address);
    writer = new Writer(addresses, join(cluster.root("m1"), "etc/etcd/pki"), clients);
  });
  after(async () => {
    await writer.end();
    for (const each of agents) await each.stop();
    await cluster.stop();
    rmSync(base, { recursive: true, force: true });
  });

  /** Waits until the leader's agent says that the log is in the bucket up to now. */
  const uploads = async (): Promise<void> => {
    const from = Date.now();
    const reached = (each: BootedAgent): number =>
      statSync(each.at("run/etcd-cluster/journal"), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    while (!agents.some((each) => reached(each) > from)) {
      assert.ok(Date.now() - from < 150_000, "the log does not reach the bucket");
      await sleep(20);
    }
  };

  /**
   * Makes a database of what is left in the bucket, as the agent that begins the next generation
   * does.
   */
  const recovered = async (s3: FakeS3, folder: string): Promise<string> => {
    const { bucket } = s3;
    const record = s3.json("control/cluster.json") as ClusterRecord;
    const listed = await listBackups(bucket, record.generation);
    const backups = await attachArchivedLog(bucket, listed, new Set(), record);
    const [best] = rankRestoreCandidates(
      { ...record, source: { kind: "new" }, earlierSources: [] },
      { unreadable: [], attestations: [], backups },
    );
    assert.ok(
      best?.source.kind === "backup" && best.source.upTo !== undefined,
      "no log follows the backup",
    );
    const { backup, upTo } = best.source;
    const workshop = { folder, etcdFolder, log: () => undefined };
    const found = await recoverFromArchive(bucket, backup, upTo, workshop);
    assert.deepEqual(found.problems, []);
    assert.ok(found.recovered !== undefined);
    return found.recovered.file;
  };

  for (let run = 1; run <= runs; run += 1) {
    it(`run ${run}: only the last moment is lost`, async (t) => {
      await uploads();
      // Some have a backup behind them, others only the log since the cluster began.
      if (run % 5 === 3) {
        const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
        assert.equal(exitCode, 0, stderr);
        await uploads();
      }
      await sleep(1000 + 3000 * Math.random());

      const at = performance.now();
      for (const name of names) process.kill(cluster.pidOf(name), "SIGKILL");
      const s3 = new FakeS3();
      for (const [key, body] of cluster.cloud.objects) s3.objects.set(key, body);
      const acknowledged = writer.acknowledged.map((times) => [...times]);

      await s3.start();
      const folder = mkdtempSync(join(base, "run-"));
      const etcd = new EtcdProcesses(folder, etcdFolder);
      try {
        const file = await recovered(s3, folder);
        const member = etcd.member("next");
        await etcd.restore(file, member);
        etcd.start(member, [member], "new");
        await etcd.serving(member);
        const counts = await requestsLeft(etcd, member, clients);
        const ages = acknowledged.flatMap((times, client) =>
          times.slice(counts[client]).map((time) => at - time),
        );
        lost.push(ages);
        const all = acknowledged.reduce((sum, { length }) => sum + length, 0);
        const oldest = Math.round(Math.max(0, ...ages));
        t.diagnostic(`${ages.length} of ${all} writes lost, the oldest of ${oldest} ms before`);
        assert.ok(oldest <= allMs, `a write of ${oldest} ms before is lost`);
      } finally {
        await etcd.end();
        await s3.stop();
        rmSync(folder, { recursive: true });
        for (const name of names) cluster.startEtcd(name);
      }
    });
  }

  it("nearly all that is lost was written in the last second", (t) => {
    const ages = lost.flat().sort((a, b) => a - b);
    const early = ages.filter((age) => age <= nearlyAllMs).length;
    const share = ages.length === 0 ? 1 : early / ages.length;
    const oldest = Math.round(ages.at(-1) ?? 0);
    t.diagnostic(
      `${lost.length} runs, ${ages.length} writes lost: ${(100 * share).toFixed(2)} % of the last ${nearlyAllMs} ms, the oldest of ${oldest} ms before`,
    );
    assert.equal(lost.length, runs);
    assert.ok(share >= 0.99, `${share}`);
  });
});
