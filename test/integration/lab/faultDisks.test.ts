/** Tests the disk faults of `make fault` on a real device. */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  failVolumeWrites,
  fillDisks,
  dropUnsyncedWrites,
  freezeDataFilesystems,
} from "../../../lab/cli/fault/disks.ts";
import type { LabMember } from "../../../lab/cli/fault/members.ts";
import {
  LoopVolumeManager,
  toNvmeDevicePath,
  getVolumeLinkPath,
} from "../../../lab/machines/disks.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { waitFor } from "../../support/poll.ts";

process.env["ETCD_LAB_NAME"] = "fdsk";
const base = mkdtempSync(join(tmpdir(), "etcd-fault-disks-"));
const root = join(base, "machine");
const mount = join(root, "var/lib/etcd");
const file = join(mount, "log");
const disk = { id: "vol-0000fa17", sizeGiB: 1, encrypted: false };
const device = "/dev/sdf";

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: "utf8", stdio: "pipe" });
/**
 * What is not synced stays in memory: the file system does not write it by itself within the time
 * of a test.
 */
const mountIt = (): string =>
  run("mount", "-o", "commit=300", root + toNvmeDevicePath(device), mount);

/** Writes, and waits until it is on the disk. */
const written = (content: string): void => {
  writeFileSync(file, content, { flush: true });
};

describe("a data volume", { timeout: scaleDeadline(60_000) }, () => {
  const disks = new LoopVolumeManager(join(base, "disks"));
  const members: readonly LabMember[] = [
    {
      name: "m1",
      zone: "a",
      address: "10.42.0.1",
      groupName: "m1",
      machine: {
        instanceId: "i-1",
        pid: undefined,
        root,
        volumeId: disk.id,
        volumeFile: disks.file(disk.id),
      },
    },
  ];

  before(async () => {
    for (const folder of ["dev", "var/lib/etcd", "var/tmp"]) {
      mkdirSync(join(root, folder), { recursive: true });
    }
    await disks.ensure(disk);
    assert.equal(await disks.attach(disk, device, root), true);
    run("mkfs.ext4", "-q", root + toNvmeDevicePath(device));
    mountIt();
  });

  after(async () => {
    run("umount", mount);
    await disks.remove(disk.id);
    rmSync(base, { recursive: true, force: true });
  });

  it("that stalls makes writers wait, and loses nothing", async () => {
    written("old");
    const goOn = await freezeDataFilesystems(members);
    const writer = spawn("bash", ["-c", 'echo new > "$1"; sync "$1"', "bash", file]);
    const ended = once(writer, "exit");
    try {
      await waitFor("a writer that waits for the disk", 10, () => {
        const status = readFileSync(`/proc/${String(writer.pid)}/status`, "utf8");
        return Promise.resolve(/^State:\tD/m.test(status) ? true : undefined);
      });
      assert.equal(writer.exitCode, null);
    } finally {
      await goOn();
    }
    assert.deepEqual(await ended, [0, null]);
    assert.equal(readFileSync(file, "utf8"), "new\n");
  });

  it("that hangs gets no device until it answers", async () => {
    const attachedTo = { machineId: "i-1", device: "/dev/sdg" };
    const second = { ...disk, id: "vol-0000fa18", attachedTo };
    const attach = async (hangsOn: string) => [
      await disks.attach({ ...second, hangsOn }, attachedTo.device, root),
      existsSync(root + getVolumeLinkPath(second.id)),
    ];
    await disks.ensure(second);
    try {
      assert.deepEqual(await attach("everywhere"), [false, false]);
      assert.deepEqual(await attach("i-1"), [false, false]);
      assert.deepEqual(await attach("i-2"), [true, true]);
    } finally {
      await disks.remove(second.id);
    }
  });

  it("that is full takes no byte, until there is space again", async () => {
    const makeRoom = await fillDisks(members, "data");
    try {
      assert.throws(() => {
        writeFileSync(join(mount, "more"), "x".repeat(4096));
      }, /ENOSPC/);
    } finally {
      await makeRoom();
    }
    written("x".repeat(100_000_000));
  });

  it("whose power fails keeps what was synced, and nothing else", async () => {
    written("acknowledged");
    writeFileSync(join(mount, "later"), "not synced");
    await dropUnsyncedWrites(members);
    assert.throws(() => {
      written("more");
    }, /EIO/);
    run("umount", mount);
    mountIt();
    assert.equal(readFileSync(file, "utf8"), "acknowledged");
    assert.throws(() => readFileSync(join(mount, "later")), /ENOENT/);
  });

  it("that fails to write returns errors, and works again once it is remounted", async () => {
    written("old");
    const repair = await failVolumeWrites(members);
    try {
      assert.throws(() => {
        written("new");
      }, /EIO|EROFS/);
    } finally {
      await repair();
    }
    run("umount", mount);
    mountIt();
    written("newer");
  });
});
