/**
 * Tests a volume that is force-detached from a running machine and attached again, on a real
 * device.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { LoopVolumeManager, listLoopDevices } from "../../../lab/machines/disks.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { installStubs } from "../../support/agent/agentMachine.ts";
import { scaleDeadline } from "../../support/deadline.ts";

process.env["ETCD_LAB_NAME"] = "torn";
const base = mkdtempSync(join(tmpdir(), "etcd-torn-"));
const root = join(base, "machine");
const mount = join(root, "var/lib/etcd");
const disk = { id: "vol-0000abcd", sizeGiB: 1, encrypted: false };
const device = "/dev/sdf";

describe("a volume that was detached by force", { timeout: scaleDeadline(600_000) }, () => {
  const disks = new LoopVolumeManager(join(base, "disks"));
  const agent = loadAgentAtRoot(root);
  let takeStubsAway: () => void;

  const holds = (): string[] =>
    listLoopDevices()
      .filter(({ file }) => file.includes(disk.id))
      .map(({ number }) => number);

  before(async () => {
    takeStubsAway = installStubs(base);
    mkdirSync(join(root, "dev"), { recursive: true });
    mkdirSync(mount, { recursive: true });
    await disks.ensure(disk);
    assert.equal(await disks.attach(disk, device, root), true);
    await agent.formatAndMountBlankVolume(disk.id);
  });

  after(async () => {
    takeStubsAway();
    while (execFileSync("findmnt", ["-n", "-o", "TARGET"], { encoding: "utf8" }).includes(mount)) {
      execFileSync("umount", ["--lazy", mount]);
    }
    await disks.remove(disk.id);
    rmSync(base, { recursive: true, force: true });
  });

  it("is mounted again when it comes back as another device, without a reboot", async () => {
    const file = join(mount, "kept");
    writeFileSync(file, "acknowledged");
    execFileSync("sync", [file]);
    const before = holds();
    await disks.forceDetach(disk.id);
    disks.detach(disk.id, device, root);
    assert.throws(
      () => {
        writeFileSync(join(mount, "lost"), "x");
        execFileSync("sync", [join(mount, "lost")], { stdio: "pipe" });
      },
      /input\/output error|EIO|EROFS/i,
      "what is mounted leads nowhere",
    );
    assert.equal(await disks.attach(disk, device, root), true);
    assert.notDeepEqual(holds(), before);
    assert.equal(await agent.isVolumeMounted(disk.id), false);
    const found = await agent.mountAndInspectVolume(disk.id);
    assert.equal(found?.kind, "notAttachable", JSON.stringify(found));
    assert.match(readFileSync(join(base, "calls.log"), "utf8"), /systemctl stop etcd\.service/);
    // A file that no marker belongs to: it is looked at, so it was mounted.
    assert.equal((await agent.mountAndInspectVolume(disk.id))?.kind, "unknown");
    assert.equal(await agent.isVolumeMounted(disk.id), true);
    assert.equal(readFileSync(file, "utf8"), "acknowledged");
  });

  it("is remounted after a failed write, and shows what is really on it", async () => {
    const file = join(mount, "log");
    writeFileSync(file, "old");
    execFileSync("sync", [file]);
    execFileSync("chattr", ["+i", disks.file(disk.id)]);
    try {
      writeFileSync(file, "new");
      assert.throws(
        () => execFileSync("sync", ["--file-system", file], { stdio: "pipe" }),
        // The second, if the failed write has aborted the journal before the sync gets to it.
        /Input\/output error|Read-only file system/,
      );
    } finally {
      execFileSync("chattr", ["-i", disks.file(disk.id)]);
    }
    assert.equal(readFileSync(file, "utf8"), "new", "what no disk has is shown");
    const found = await agent.mountAndInspectVolume(disk.id, true);
    assert.ok(found && "reason" in found);
    assert.match(found.reason, /is read-only; mounts vol/);
    // A file that no marker belongs to: it is looked at, so it was mounted.
    assert.equal((await agent.mountAndInspectVolume(disk.id, true))?.kind, "unknown");
    assert.equal(readFileSync(file, "utf8"), "old");
    writeFileSync(file, "newer");
    execFileSync("sync", [file]);
  });

  it("is unmounted before an ordinary detachment, also while a file is open", async () => {
    const open = openSync(join(mount, "kept"), "r");
    await agent.releaseVolume(disk.id);
    closeSync(open);
    assert.equal(await agent.isVolumeMounted(disk.id), false);
    await agent.releaseVolume(disk.id);
  });

  it("is not confused with something that an operator has mounted there", async () => {
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", mount]);
    const found = await agent.mountAndInspectVolume(disk.id);
    assert.ok(found && "reason" in found);
    assert.match(found.reason, /a device other than vol-0000abcd is mounted/);
    execFileSync("umount", [mount]);
  });

  const editFileSystem = (request: string): string =>
    execFileSync("debugfs", ["-w", "-R", request, agent.getDevicePath(disk.id)], {
      encoding: "utf8",
      stdio: "pipe",
    });
  const readState = (): string | undefined =>
    /^Filesystem state: +(.*)$/m.exec(editFileSystem("stats -h"))?.[1];

  it("loses its recorded errors before it is mounted, which would keep it from growing", async () => {
    editFileSystem("ssv state 3");
    assert.equal(readState(), "clean with errors");
    await agent.mountAndInspectVolume(disk.id);
    assert.equal(readFileSync(join(mount, "kept"), "utf8"), "acknowledged");
    execFileSync("umount", [mount]);
    assert.equal(readState(), "clean");
  });

  it("is mounted without a check while a file of its last mount is open", async () => {
    await agent.mountAndInspectVolume(disk.id);
    const open = openSync(join(mount, "kept"), "r");
    await agent.releaseVolume(disk.id);
    await agent.mountAndInspectVolume(disk.id).finally(() => {
      closeSync(open);
    });
    assert.equal(await agent.isVolumeMounted(disk.id), true);
    execFileSync("umount", [mount]);
  });

  it("is found if udev makes only the link with the namespace", async (t) => {
    const link = agent.getDevicePath(disk.id);
    renameSync(link, `${link}_1`);
    t.after(() => {
      renameSync(`${link}_1`, link);
    });
    await agent.mountAndInspectVolume(disk.id);
    assert.equal(await agent.isVolumeMounted(disk.id), true);
    execFileSync("umount", [mount]);
  });

  it("is mounted with errors that need an operator, which are reported", async (t) => {
    editFileSystem("unlink kept");
    editFileSystem("ssv state 3");
    const { mock } = t.mock.method(process.stderr, "write", () => true);
    await agent.mountAndInspectVolume(disk.id);
    assert.match(
      mock.calls.map((call) => String(call.arguments[0])).join(""),
      /cannot repair.*ended with 4: .*Unattached inode/,
    );
    assert.equal(await agent.isVolumeMounted(disk.id), true);
  });
});
