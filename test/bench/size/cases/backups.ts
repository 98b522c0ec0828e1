/** Scheduled backups and their drills on large databases, under their systemd unit. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { z } from "zod";
import { resolveMachinePath, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { runOnMember } from "../../../../lab/cli/fault/processes.ts";
import {
  drillResultSchema,
  hasDrillPassed,
  type DrillResult,
} from "../../../../scripts/agent/decisions/backup/drill.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { eventually } from "../../../support/poll.ts";
import { measureComparison } from "../harness/comparisonCost.ts";
import { suitePrefix } from "../harness/data.ts";
import { clusterSettings } from "../harness/lab.ts";
import { addCase, type Stage } from "../harness/measure.ts";
import { scaleSize } from "../harness/options.ts";
import { defaultLabEtcdVersion, findBuiltEtcdFolder } from "../../../../lab/toolchain/artifacts.ts";
import { must } from "../../../e2e/lab/support.ts";

const stateFile = "/run/etcd-cluster/upkeep.json";

/** A follower drills once it has no record of an earlier drill, as after a reboot. */
async function forgetDrills(member: LabMember): Promise<void> {
  await on(member, ["flock", "/run/etcd-cluster/upkeep-run.lock", "rm", "-f", stateFile], 1800);
}

export async function runDrill(member: LabMember): Promise<DrillResult> {
  await forgetDrills(member);
  return eventually(
    async () => {
      await on(member, ["systemctl", "start", "etcd-upkeep.service"], 1800);
      const text = readFileSync(resolveMachinePath(member, stateFile), "utf8");
      const { drilled } = z
        .object({ drilled: drillResultSchema.optional() })
        .parse(JSON.parse(text));
      return drilled ?? assert.fail(`${member.name} has not drilled: ${text}`);
    },
    15,
    5000,
  );
}

/** A gap in the log archive makes a backup due, which the leader then takes in upkeep's unit. */
async function runScheduledBackup({ cluster, note }: Stage): Promise<string> {
  const { leader } = await cluster.roles();
  const older = await cluster.bucketView().keys("backups/");
  const gap = "/run/etcd-cluster/journal-gap";
  const script = `while :; do touch ${gap}; sleep 0.05; done & systemctl start --no-block etcd-upkeep
until test -d /var/lib/etcd/upkeep/backup; do sleep 0.2; done; kill $!; rm -f ${gap}; systemctl start etcd-upkeep`;
  const { seconds } = await on(leader, ["sh", "-c", script], 3600);
  const keys = (await cluster.bucketView().keys("backups/")).filter((key) => !older.includes(key));
  note("backup", { keys, seconds: Math.round(seconds) });
  return keys.at(-1) ?? assert.fail("there is no new backup");
}

async function backUpAndDrill(stage: Stage): Promise<void> {
  const { cluster, note } = stage;
  const older = await cluster.bucketView().keys("backups/");
  await runScheduledBackup(stage);
  // Followers that were launched together also drill together.
  const drills = await Promise.all((await cluster.roles()).followers.map(runDrill));
  note("drills", drills);
  for (const drill of drills) {
    assert.ok(hasDrillPassed(drill) && drill.log?.kind === "restored", "a drill has not passed");
    assert.ok(!older.includes(drill.newest), "a drill has restored an older backup");
  }
}

/** Plain etcdutl is the judge, on the host, which has the memory for it. */
async function assertRestorable({ cluster, note }: Stage, key: string): Promise<void> {
  const etcdutl = join(findBuiltEtcdFolder(defaultLabEtcdVersion) ?? assert.fail(), "etcdutl");
  const folder = mkdtempSync(join(tmpdir(), "size-backup-"));
  const [file, limit] = [join(folder, "backup.db"), { timeoutSeconds: 600 }];
  try {
    await cluster.bucketView().download(key, file);
    note("etcdutl", (await must(etcdutl, ["snapshot", "status", file], limit)).stdout);
    await must(etcdutl, ["snapshot", "restore", file, `--data-dir=${join(folder, "data")}`], limit);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function backUpBeyondMemory(stage: Stage): Promise<void> {
  await assertRestorable(stage, await runScheduledBackup(stage));
  const [follower = assert.fail()] = (await stage.cluster.roles()).followers;
  await forgetDrills(follower);
  await eventually(
    async () => {
      const { stdout } = await on(follower, ["etcd-agent", "status"]);
      assert.match(stdout, /of memory that a drill can use: set a larger instanceType/);
    },
    120,
    5000,
  );
}

/** Has plain etcdctl renew a lease of 2 s through a member. The result checks that it still lives. */
async function keepShortLease(member: LabMember): Promise<() => Promise<void>> {
  const script = `id=$(etcdctl lease grant 2 | cut -d " " -f 2)
etcdctl lease keep-alive "$id" >/dev/null 2>&1 & echo "$id"`;
  const id = await runOnMember(member, ["sh", "-c", script]);
  return async () => {
    assert.equal(
      await runOnMember(member, ["etcdctl", "lease", "revoke", id]),
      `lease ${id} revoked`,
    );
  };
}

async function backUpAndCompare(stage: Stage): Promise<void> {
  const { leader } = await stage.cluster.roles();
  const since = `--since=@${Math.floor(Date.now() / 1000)}`;
  const cost = await measureComparison(leader, async () => runScheduledBackup(stage));
  stage.note("the comparison", cost);
  const { stdout } = await on(leader, ["journalctl", "--unit=etcd-upkeep", since]);
  assert.doesNotMatch(stdout, /is not compared|gives no hash|no hash is recorded/);
  assert.ok(cost.diskMiB > 0, "the snapshot was not restored");
}

export function addComparedBackupCase(): void {
  addCase({
    name: "full-compare",
    settings: clusterSettings.dev,
    coldGiB: 0.9,
    maxWriteGapMs: 1000,
    act: backUpAndCompare,
  });
}

export function addFullBackupCase(): void {
  addCase({ name: "full-backup", settings: clusterSettings.dev, coldGiB: 1, act: backUpAndDrill });
}

export function addOversizedBackupCase(): void {
  addCase({
    name: "oversized-backup",
    settings: clusterSettings.dev,
    coldGiB: 1.8,
    maxWriteGapMs: Infinity,
    act: backUpBeyondMemory,
  });
}

export function addMillionKeysCase(): void {
  const keys = scaleSize(1_000_000);
  const load = { keys, puts: keys, valueBytes: 900, clients: 6, putsPerRequest: 128 };
  addCase({
    name: "million-backup",
    settings: clusterSettings.large,
    maxWriteGapMs: 1000,
    load: { ...load, prefix: `${suitePrefix}million/` },
    act: async (stage) => {
      const leases = await Promise.all(stage.members.map(keepShortLease));
      await runScheduledBackup(stage);
      for (const assertAlive of leases) await assertAlive();
    },
  });
}
