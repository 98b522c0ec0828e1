/**
 * Measures how long a machine with 2 GiB of memory needs to recover from a small backup and a long
 * log, compared with copying the same bytes. `GIB=0.1,1,4` are the log's sizes. The log overwrites
 * `KEYS=1000` keys; with `KEYS=Infinity` all are distinct. `WORKLOAD=puts` writes values of 8,000
 * bytes, and `WORKLOAD=swaps` values of 250 bytes by compare-and-swap, as Patroni does.
 */

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import {
  createCgroup,
  getCgroupFolders,
  killCgroup,
  limitCgroupMemory,
  removeCgroup,
} from "../../../lab/host/cgroups.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import { buildRollCallRecord } from "../../support/agent/agentMachine.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import {
  generateLongLog,
  putBackup,
  swapOverheadBytes,
} from "../../support/agent/archiveSupport.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import type { Done } from "./harness/machine.ts";

process.env["ETCD_LAB_NAME"] = "jrnl";

const sizes = (process.env["GIB"] ?? "0.1,1,4").split(",").map(Number);
const keys = Number(process.env["KEYS"] ?? 1000);
const memoryMiB = 2048;
const workload = process.env["WORKLOAD"] ?? "puts";
assert.ok(["puts", "swaps"].includes(workload), `WORKLOAD=${workload}: expected puts or swaps`);
const swaps = workload === "swaps";
const valueBytes = swaps ? 250 : 8000;
const entryBytes = valueBytes + (swaps ? swapOverheadBytes : 0);

/**
 * Objects of 4 MiB between two compactions. A cluster cannot write more than its quota without one.
 * `COMPACT_MIB=Infinity` leaves them out.
 */
const compactEvery = Number(process.env["COMPACT_MIB"] ?? 512) / 4;

/** Makes a group whose processes have so much memory together; returns its folder. */
function groupWithMemory(group: string): string {
  createCgroup(group);
  assert.ok(limitCgroupMemory(group, memoryMiB), "this host cannot limit memory");
  const folder = getCgroupFolders(group).find((each) => existsSync(join(each, "memory.stat")));
  assert.ok(folder !== undefined);
  return folder;
}

/** Memory of a group's processes without the pages of their files, MiB. */
function usedMiB(folder: string): number {
  const stat = readFileSync(join(folder, "memory.stat"), "utf8");
  return Number(/^(?:total_rss|anon) (\d+)$/m.exec(stat)?.[1]) / 2 ** 20;
}

for (const gibibytes of sizes) {
  it(`${gibibytes} GiB of ${workload}`, { timeout: 3_600_000 }, async (t) => {
    const base = mkdtempSync(join(tmpdir(), "etcd-journal-size-"));
    const group = `size-${gibibytes}`;
    const etcdFolder = await ensureDefaultEtcd();
    const etcd = new EtcdProcesses(join(base, "before"), etcdFolder);
    const s3 = new FakeS3();
    s3.folder = join(base, "bucket");
    mkdirSync(s3.folder);
    await s3.start();
    const program = fileURLToPath(new URL("harness/machine.ts", import.meta.url));
    const machine = fork(program, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    t.after(async () => {
      machine.kill("SIGKILL");
      await killCgroup(group);
      removeCgroup(group);
      await etcd.end();
      await s3.stop();
      rmSync(base, { recursive: true, force: true });
    });
    const [only] = await etcd.form(["m1"]);
    assert.ok(only !== undefined);
    const backup = await putBackup(etcd, only, 1, s3);
    await etcd.end();
    const { generation, term } = backup.rank;
    const word = buildLeaderReportKey({ member: "m1", generation, term, leader: "m1" });
    s3.objects.set(word, Buffer.alloc(0));
    const roster = buildRollCallRecord().roster.slice(0, 1);
    const record = buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster });
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(record)));
    const puts = Math.ceil((gibibytes * 2 ** 30) / entryBytes);
    const log = generateLongLog(backup, puts, valueBytes, compactEvery, keys, swaps);
    for (const { key, bytes } of log) {
      const file = join(s3.folder, String(s3.files.size));
      writeFileSync(file, bytes);
      s3.files.set(key, file);
    }

    const limits = groupWithMemory(group);
    writeFileSync(join(limits, "cgroup.procs"), String(machine.pid));
    let most = 0;
    const look = setInterval(() => {
      most = Math.max(most, usedMiB(limits));
    }, 500);
    const ended = once(machine, "exit").then(([code, signal]) => {
      throw new Error(`the machine's agent ended with ${code ?? signal}`);
    });
    const answer = once(machine, "message") as Promise<[Done]>;
    machine.send({ base, endpoint: s3.endpoint, etcdFolder, keys: [...s3.files.keys()] });
    const [{ seconds, processorSeconds, clientUrl }] = await Promise.race([answer, ended]).finally(
      () => {
        clearInterval(look);
      },
    );
    const { copy = 0, ...parts } = seconds;
    const toService = Object.values(parts).reduce((a, b) => a + b, 0);
    t.diagnostic(
      `in service after ${toService.toFixed(1)} s (${JSON.stringify(parts)}), ${(toService / copy).toFixed(2)} times the copy of ${copy.toFixed(1)} s; ${processorSeconds.toFixed(1)} s of processor time for ${puts} writes; ${Math.round(most)} MiB of memory`,
    );
    const found = await etcd.call({ ...only, clientUrl }, "kv/range", {
      key: "AA==",
      range_end: "AA==",
      count_only: true,
    });
    const { header, count } = found as {
      readonly header: { readonly revision: string };
      readonly count: string;
    };
    assert.equal(Number(count), Math.min(keys, puts) + 1);
    const { source } = s3.json("control/cluster.json") as { source: { bump: number } };
    assert.equal(Number(header.revision), source.bump + backup.revision + puts + 1);
  });
}
