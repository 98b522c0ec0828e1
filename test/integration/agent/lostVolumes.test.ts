/**
 * Tests which backup is restored when all volumes are lost. The new volumes are not formatted yet,
 * and the root disks are too small for a trial restore.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { LoopVolumeManager } from "../../../lab/machines/disks.ts";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-lost-"));

const hashOf = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");
process.env["ETCD_LAB_NAME"] = "lost";

describe("when all volumes are lost", { timeout: scaleDeadline(600_000) }, () => {
  let takeStubsAway: () => void;
  let etcdFolder: string;
  /** Two snapshots of the same etcd, the older one first. */
  const snapshots: { readonly key: string; readonly bytes: Buffer }[] = [];
  let s3: FakeS3;
  let disks: LoopVolumeManager;
  let machine: AgentMachine;

  const record = (): ClusterRecord => s3.json("control/cluster.json") as ClusterRecord;
  const rootDisk = (): string => machine.at("var/cache");

  /**
   * A machine whose volume is new and has this size, as EC2 attaches it; on its root disk there is
   * room for the file, and not for a trial.
   */
  const boot = async (sizeGiB: number, programs = etcdFolder): Promise<void> => {
    machine = new AgentMachine(base, "m1", s3.client, programs);
    rmSync(machine.at("dev"), { recursive: true });
    mkdirSync(machine.at("dev"));
    const disk = { id: machine.volumeId, sizeGiB, encrypted: true };
    disks = new LoopVolumeManager(join(machine.root, "disks"));
    await disks.ensure(disk);
    await disks.attach(disk, "/dev/sdf", machine.root);
    mkdirSync(rootDisk(), { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=4m", "tmpfs", rootDisk()]);
    const attest = await machine.round();
    assert.equal(attest.kind, "attest", JSON.stringify(attest));
  };

  before(async () => {
    etcdFolder = await ensureDefaultEtcd();
    const etcds = new EtcdProcesses(join(base, "cluster"), etcdFolder);
    try {
      const [member] = await etcds.form(["a"]);
      assert.ok(member);
      for (const key of ["older", "newer"]) {
        await etcds.put(member, key, "acknowledged");
        const file = join(base, `${key}.db`);
        await etcds.etcdctl(member, "snapshot", "save", file);
        const bytes = readFileSync(file);
        const { term, consistentIndex, revision } = await readDatabase(file);
        const about = {
          member: "m1",
          revision: Number(revision),
          takenAt: Date.now(),
          rank: { generation: 1, term: Number(term), index: Number(consistentIndex) },
          sha256: hashOf(bytes),
        };
        snapshots.push({ key: buildBackupKey(about), bytes });
      }
    } finally {
      await etcds.end();
    }
    takeStubsAway = installStubs(base);
  });

  after(() => {
    takeStubsAway();
    rmSync(base, { recursive: true, force: true });
  });

  beforeEach(async () => {
    s3 = new FakeS3();
    await s3.start();
    for (const { key, bytes } of snapshots) s3.objects.set(key, bytes);
    const roster = buildRollCallRecord().roster.slice(0, 1);
    const alone = buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster });
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(alone)));
  });

  afterEach(async () => {
    execFileSync("umount", [rootDisk()]);
    const mounts = readFileSync("/proc/self/mounts", "utf8");
    if (mounts.includes(machine.at("var/lib/etcd"))) {
      execFileSync("umount", [machine.at("var/lib/etcd")]);
    }
    await disks.remove(machine.volumeId);
    await s3.stop();
  });

  const mounted = (): RegExp => new RegExp(` ${machine.at("var/lib/etcd")} ext4 `);
  const newest = (): string => hashOf(snapshots[1]?.bytes ?? Buffer.alloc(0));

  it("the newest backup is tried on the new volume, not on the root disk", async () => {
    await boot(1);
    const action = await machine.round();
    assert.equal(action.kind, "propose", JSON.stringify(action));
    assert.equal(record().generation, 2);
    assert.equal((record().source as { sha256: string }).sha256, newest());
    assert.equal((await machine.round()).kind, "restore");
  });

  it("a backup that cannot be tested for lack of space is not a bad one, and no older one is used instead", async () => {
    // Room for the file, and not for the log that etcd makes beside it.
    await boot(1 / 16);
    await assert.rejects(machine.round(), /no space left on device/i);
    assert.deepEqual([...machine.processState.unreadable], []);
    assert.equal(record().generation, 1);
  });

  /** etcd's programs on a machine with a fault: a line of shell before each of them. */
  const faulty = (name: string, line: string): string => {
    const programs = join(base, name);
    mkdirSync(programs, { recursive: true });
    for (const program of ["etcd", "etcdctl", "etcdutl"]) {
      const text = `#!/bin/sh\n${line}\nexec ${join(etcdFolder, program)} "$@"\n`;
      writeFileSync(join(programs, program), text, { mode: 0o755 });
    }
    return programs;
  };

  it("nor is one whose test was killed", async () => {
    await boot(1, faulty("killed", '[ "$2" != restore ] || kill -9 $$'));
    await assert.rejects(machine.round(), /restore|ended with -1/);
    assert.deepEqual([...machine.processState.unreadable], []);
    assert.equal(record().generation, 1);
  });

  for (const [what, seek] of [
    ["some that are in use", 4096],
    ["some that are not in use", 16],
  ] as const) {
    it(`nor is one of which the volume gives back other bytes than were written: ${what}`, async () => {
      const flips = `printf broken | dd of="$3" bs=1 seek=${seek} conv=notrunc 2> /dev/null`;
      await boot(1, faulty(`flips-${seek}`, `[ "$2" != status ] || ${flips}`));
      await assert.rejects(machine.round(), /reads back as|BadDigest/);
      assert.deepEqual([...machine.processState.unreadable], []);
      assert.equal(record().generation, 1);
      assert.deepEqual(
        [...s3.objects.keys()].filter((key) => key.includes("sources")),
        [],
      );
    });
  }

  it("nor is one of which the volume could not be read for a moment", async () => {
    const once = `[ "$2" != status ] || [ -e ${base}/read ] || {
      touch ${base}/read; echo "unexpected fault address 0x7fc7f1118000" >&2; exit 2; }`;
    await boot(1, faulty("once", once));
    assert.equal((await machine.round()).kind, "propose");
    assert.equal((record().source as { sha256: string }).sha256, newest());
  });

  it("one that S3 lists but cannot deliver yet is waited for", async () => {
    await boot(1);
    const [, { key } = { key: "" }] = snapshots;
    s3.hidden.add(key);
    await assert.rejects(machine.round(), /S3 lists .* but does not find it yet/);
    assert.deepEqual([...machine.processState.unreadable], []);
    s3.hidden.clear();
    assert.equal((await machine.round()).kind, "propose");
    assert.equal((record().source as { sha256: string }).sha256, newest());
  });

  it("a volume that was in use is never formatted for a test", async () => {
    await boot(1);
    const before = record();
    const roster = before.roster.map((entry) => ({ ...entry, used: true }));
    const used = { ...before, roster };
    const [backup = assert.fail()] = await machine.agent.listBackupFacts(machine.bucket, 1);
    const action = { kind: "propose", record: used, source: { kind: "backup", backup } } as const;
    const disk = { kind: "blank", formatted: false, setAside: [] } as const;
    await assert.rejects(machine.round({ disk, action }), /it is not formatted again/);
    assert.doesNotMatch(readFileSync("/proc/self/mounts", "utf8"), mounted());
    assert.equal(
      (await machine.round({ disk, action: { ...action, record: before } })).kind,
      "propose",
    );
    assert.match(readFileSync("/proc/self/mounts", "utf8"), mounted());
  });

  const olderWins = async (bad: string): Promise<void> => {
    assert.equal((await machine.round()).kind, "propose");
    assert.deepEqual([...machine.processState.unreadable], [bad]);
    assert.equal((await machine.round()).kind, "propose");
    assert.equal(
      (record().source as { sha256: string }).sha256,
      hashOf(snapshots[0]?.bytes ?? Buffer.alloc(0)),
    );
  };

  it("one with other bytes than were uploaded is a bad one, and the older one is used", async () => {
    await boot(1);
    s3.objects.set(snapshots[1]?.key ?? "", Buffer.from("something else"));
    await olderWins(newest());
  });

  it("so is one whose pages were damaged before it was hashed", async () => {
    await boot(1);
    const { key, bytes } = snapshots[1] ?? { key: "", bytes: Buffer.alloc(0) };
    const damaged = Buffer.from(bytes).fill(0, 2 * 4096);
    s3.objects.delete(key);
    s3.objects.set(key.replace(newest(), hashOf(damaged)), damaged);
    await olderWins(hashOf(damaged));
  });
});
