/** etcd needs more memory than the machine has, or only its database is larger. */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Etcd3 } from "etcd3";
import { execa } from "execa";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { until, waitFor } from "../../../support/poll.ts";
import { stepSeconds } from "../harness/guest.ts";
import { backendQuotaGiB, type Member } from "../harness/member.ts";
import { instance } from "../harness/qemu.ts";
import { runUnderWriter } from "../harness/writer.ts";

/** The units whose processes the kernel has killed in this boot, in order. */
async function listKilledUnits(member: Member): Promise<string[]> {
  const log = await member.run("dmesg");
  return [...new Set(log.match(/(?<=oom-kill:.*task_memcg=\S*\/)[^/,]+(?=,task=)/g))];
}

/** Keeps the unit of backups and drills running, with the smallest process that it could have. */
const occupyUpkeepUnit = `mkdir -p /run/systemd/system/etcd-upkeep.service.d
printf '[Service]\\nExecStart=\\nExecStart=sleep infinity\\n' > /run/systemd/system/etcd-upkeep.service.d/test.conf
systemctl daemon-reload
systemctl stop etcd-upkeep
systemctl start --no-block etcd-upkeep`;

/** One transaction that reads 2.3 GiB stands for a burst of large lists. */
export async function exhaustMemory(member: Member): Promise<object> {
  let beganSeconds = 0;
  const writes = await runUnderWriter(member, async () => {
    for (let key = 0; key < 13; key += 1)
      await member.etcdctl(["put", `/big/${key}`], "x".repeat(1_450_000));
    beganSeconds = parseFloat(await member.run(`${occupyUpkeepUnit}\ncat /proc/uptime`));
    const patience = ["--command-timeout=15m", "--keepalive-timeout=15m"];
    const reads = `\n${"get /big/ /big0\n".repeat(128)}\n\n`;
    await assert.rejects(member.etcdctl([...patience, "txn"], reads));
  });
  const seconds = (await member.readStartSeconds("etcd")) - beganSeconds;
  assert.ok(seconds > 0 && seconds <= 120, `etcd served again after ${seconds} s`);
  assert.deepEqual(await listKilledUnits(member), ["etcd-upkeep.service", "etcd.service"]);
  const hasEvent = () => member.cloud.readEvents().includes("etcd has crashed: out of memory");
  await until("an event names the memory", hasEvent, 30, 500);
  return { writes, seconds };
}

/** An etcd on the host fills the data disk while the guest is off, which is many times faster. */
async function fillDatabase({ folder }: Member, mebibytes: number): Promise<void> {
  const script = `mount disks/data.img /mnt &&
    exec setpriv --reuid=2379 --regid=2379 --clear-groups --pdeathsig=KILL "$@"`;
  const command = [
    join(await ensureDefaultEtcd(), "etcd"),
    "--name=m1",
    "--data-dir=/mnt/data",
    "--snapshot-count=10",
    "--snapshot-catchup-entries=10",
    "--max-wals=1",
    "--log-level=fatal",
    `--quota-backend-bytes=${backendQuotaGiB * 2 ** 30}`,
  ];
  const options = { cwd: folder, reject: false, stderr: "inherit" } as const;
  const etcd = execa("unshare", ["--mount", "sh", "-c", script, "sh", ...command], options);
  const client = new Etcd3();
  try {
    await waitFor("etcd on the host", 15, () => fetch("http://127.0.0.1:2379/health"));
    const value = Buffer.alloc(2 ** 16, "x");
    for (let key = 0; key < 16 * mebibytes; key += 16) {
      const puts = Array.from({ length: 16 }, (_, at) => ({
        request_put: { key: Buffer.from(`/fill/${key + at}`), value },
      }));
      await client.kv.txn({ success: puts });
    }
    // The agent would read a gigabyte of log, which takes long under emulation.
    const logFolder = `/proc/${String(etcd.pid)}/root/mnt/data/member/wal`;
    const isPurged = () =>
      readdirSync(logFolder).filter((name) => name.endsWith(".wal")).length <= 2;
    await until("etcd has purged its log", isPurged, 60, 500);
  } finally {
    client.close();
    etcd.kill();
    await etcd;
  }
}

/** The log archive lacks what the host has written, so the agent takes a backup by itself. */
export async function backUpLargeDatabase(member: Member): Promise<object> {
  await fillDatabase(member, instance.memoryMiB);
  await member.powerOn();
  await member.waitUntilServing(2 * stepSeconds);
  const writes = await runUnderWriter(member, async () => {
    const hasBackup = () =>
      [...member.cloud.files.keys()].some((key) => key.startsWith("backups/"));
    await until("a large backup is uploaded", hasBackup, 3 * stepSeconds, 1000);
    // Starting the running unit waits for its end, which follows the check of the upload.
    await member.run("systemctl start etcd-upkeep; test ! -e /var/lib/etcd/upkeep/unproven.json");
  });
  assert.deepEqual(await listKilledUnits(member), []);
  assert.equal(await member.run("systemctl show -P NRestarts etcd"), "0");
  const databaseMiB =
    Number(await member.run("stat -c %s /var/lib/etcd/data/member/snap/db")) / 2 ** 20;
  assert.ok(databaseMiB > instance.memoryMiB);
  return { writes, databaseMiB, bootSeconds: await member.readStartSeconds("etcd") };
}
