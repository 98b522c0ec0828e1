/**
 * Tests etcd.service's commands with a real etcd on a real device that fails a write. The file
 * system is mounted without data_err=abort, as it behaves in Debian 13's kernel for etcd's files:
 * it goes on, and shows what no disk has.
 */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { LoopVolumeManager, toNvmeDevicePath } from "../../../lab/machines/disks.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";

process.env["ETCD_LAB_NAME"] = "fwrt";
const base = mkdtempSync(join(tmpdir(), "etcd-failed-write-"));
const root = join(base, "machine");
const mount = join(root, "var/lib/etcd");
const disk = { id: "vol-0000fa18", sizeGiB: 1, encrypted: false };
const unit = readFileSync(
  join(import.meta.dirname, "../../../scripts/machine/systemd/etcd.service"),
  "utf8",
);

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: "utf8", stdio: "pipe" });

/**
 * Runs the unit's commands of one kind, as systemd would after a result, except those whose failure
 * it ignores. Returns whether all have succeeded.
 */
function systemd(setting: "ExecStartPre" | "ExecStopPost", result = ""): boolean {
  return [...unit.matchAll(new RegExp(`^${setting}=([^-].*)$`, "gm"))].every(([, line = ""]) => {
    const command = line.replaceAll("/var/lib/etcd", mount).replaceAll("$$", "$");
    const env = { ...process.env, SERVICE_RESULT: result };
    return spawnSync("sh", ["-c", command], { env }).status === 0;
  });
}

describe("etcd after a write that its disk has failed", { timeout: scaleDeadline(600_000) }, () => {
  const disks = new LoopVolumeManager(join(base, "disks"));
  let etcd: EtcdProcesses;
  let member: Member;

  async function whileWritesFail(action: () => Promise<void> | void): Promise<void> {
    run("chattr", "+i", disks.file(disk.id));
    try {
      await action();
    } finally {
      run("chattr", "-i", disks.file(disk.id));
    }
  }

  before(async () => {
    for (const folder of [join(root, "dev"), join(mount)]) mkdirSync(folder, { recursive: true });
    await disks.ensure(disk);
    assert.equal(await disks.attach(disk, "/dev/sdf", root), true);
    const device = root + toNvmeDevicePath("/dev/sdf");
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", device);
    // The journal is not written meanwhile: that would fail too, and stop the file system.
    run("mount", "-o", "noatime,commit=300", device, mount);
    mkdirSync(join(mount, "data"));
    const programs = await ensureDefaultEtcd();
    etcd = new EtcdProcesses(join(base, "logs"), programs);
    member = { ...etcd.member("m1"), data: join(mount, "data") };
  });

  after(async () => {
    await etcd.end();
    run("umount", mount);
    await disks.remove(disk.id);
    rmSync(base, { recursive: true, force: true });
  });

  it("restarts on what the disk has, not on the page cache", async () => {
    // The database is written when etcd starts and stops, so that the log's write is the one that
    // fails.
    const options = ["--backend-batch-interval=1h"];
    assert.equal(systemd("ExecStartPre"), true, "a first start has no files");
    etcd.start(member, [member], "new", options);
    await etcd.serving(member);
    await etcd.put(member, "on-the-disk", "1");
    run("sync", "--file-system", mount);
    await whileWritesFail(async () => {
      await assert.rejects(etcd.put(member, "on-no-disk", "1"), /fetch failed/);
      assert.equal(await etcd.exit(member), 1);
    });
    assert.equal(systemd("ExecStopPost", "exit-code"), true);
    assert.equal(systemd("ExecStartPre"), true);
    etcd.start(member, [member], "existing", options);
    await etcd.serving(member);
    const keys = await etcd.etcdctl(member, "get", "on-", "--prefix", "--keys-only");
    assert.equal(keys.trim(), "on-the-disk");
    await etcd.stop(member, "SIGKILL");
  });

  it("does not start if what a killed etcd had not synced cannot be written", async () => {
    const file = join(member.data, "member", "wal", "unsynced");
    writeFileSync(file, "old", { flush: true });
    writeFileSync(file, "new", { flag: "r+" });
    assert.equal(systemd("ExecStopPost", "signal"), true);
    await whileWritesFail(() => {
      assert.equal(systemd("ExecStartPre"), false);
    });
    assert.equal(systemd("ExecStopPost", "exit-code"), true);
    assert.equal(systemd("ExecStartPre"), true);
    assert.equal(readFileSync(file, "utf8"), "old");
  });

  it("keeps the cache after any other end, because a large database takes a minute to read", async () => {
    const database = join(member.data, "member", "snap", "db");
    for (const result of ["success", "signal", "oom-kill"]) {
      // The kernel may reclaim a page at any time. A unit that drops the cache fails every attempt.
      await eventually(async () => {
        const { length } = await readFile(database);
        assert.equal(systemd("ExecStopPost", result) && systemd("ExecStartPre"), true);
        assert.equal(
          Number(run("fincore", "--bytes", "--noheadings", "--output=RES", database)),
          length,
        );
      }, 5);
    }
  });
});
