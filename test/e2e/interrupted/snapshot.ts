/** Drops the connection of `etcdctl -- snapshot save` in the middle of its download. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { backupLockPath } from "../../../components/contract/names/machinePaths.ts";
import { requireMachine } from "../../../lab/cli/fault/members.ts";
import { memberNow } from "../faults/harness/machine.ts";
import { inside } from "../lab/support.ts";
import type { Computer, Drop } from "./computer.ts";
import { assertExit, type Scene } from "./scene.ts";

/** More than the buffers on the way hold, so that the member cannot finish sending. */
const databaseMebibytes = 20;

function saveSnapshot(computer: Computer, member: string): Computer {
  const file = join(computer.home, "snapshot.db");
  return computer.type(["etcdctl", "--member", member, "--", "snapshot", "save", file]);
}

/** Returns a computer that has received the first megabyte of a member's snapshot. */
async function startDownload(scene: Scene, member: string): Promise<Computer> {
  const computer = await scene.startComputer({ shape: { rttMs: 80, downMbit: 5 } });
  const isUnderWay = (): boolean =>
    globSync("snapshot.db.*.part", { cwd: computer.home }).some(
      (part) => statSync(join(computer.home, part)).size > 1e6,
    );
  await saveSnapshot(computer, member).runUntil("the download is under way", isUnderWay);
  return computer;
}

/** Whether the backup lock is free, and no process keeps the copy on the volume open. */
async function isSnapshotReleased({ cluster }: Scene, member: string): Promise<boolean> {
  const { pid = 0 } = requireMachine(await memberNow(cluster, member));
  const findOpenCopy = ["find", "/proc", "-maxdepth", "3", "-lname", "*/snapshot.db*"];
  if ((await inside(pid, findOpenCopy)).stdout !== "") return false;
  return (await inside(pid, ["flock", "--nonblock", backupLockPath, "true"])).code === 0;
}

export async function dropSnapshot(scene: Scene, drop: Drop): Promise<void> {
  await scene.ensureBulk(databaseMebibytes);
  await scene.startWriter();
  const first = await startDownload(scene, "m1");
  assert.equal(await isSnapshotReleased(scene, "m1"), false);
  scene.dropNetwork(first, drop);
  await scene.assertReleased("the snapshot", async () => isSnapshotReleased(scene, "m1"));
  await scene.assertReport(first, 255, {
    known: /^the snapshot was not saved/,
    next: /^run the same command again/,
  });
  assert.deepEqual(globSync("snapshot.db*", { cwd: first.home }), []);
  const second = saveSnapshot(await scene.startComputer(), "m1");
  await assertExit(second, 0, /Snapshot saved at/);
  const bytes = readFileSync(join(second.home, "snapshot.db"));
  const hash = createHash("sha256").update(bytes.subarray(0, -32)).digest();
  assert.deepEqual(bytes.subarray(-32), hash);
  await scene.judgeWriter();
}

/** Stalls a download from every member, because the restore chooses which one takes its backup. */
export async function stallSnapshot(scene: Scene): Promise<void> {
  const { cluster } = scene;
  await scene.ensureBulk(databaseMebibytes);
  await scene.startWriter();
  const answer = await scene.runEtcdctl("put", "/app/config", "bad", "-w", "fields");
  const accident = /"Revision" : (\d+)/.exec(answer)?.[1] ?? assert.fail(answer);
  const stallDownload = async ({ name }: { readonly name: string }): Promise<void> => {
    scene.dropNetwork(await startDownload(scene, name), "silent");
  };
  await Promise.all(cluster.declared.map(stallDownload));
  const backup = await scene.type(["backup", "create", "--member", "m1"]);
  const words = ["restore", "--before-revision", accident, "--confirm", cluster.name];
  const restore = await scene.type(words);
  await assertExit(backup, 0, /^backups\/m1\//m);
  await assertExit(restore, 0, /the present data is in backups/, /all 3 members verified/);
  const oldClusterId = scene.listAcknowledged()[0]?.clusterId;
  await scene.judgeWriter(
    ({ clusterId, revision }) => clusterId === oldClusterId && BigInt(revision) > BigInt(accident),
  );
}
