/** Orderly reboots: into a new kernel, without the metadata service, and with work for cloud-init. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { execa } from "execa";
import { readMachineScript } from "../../../../components/artifacts/machineFiles.ts";
import { formatCloudInitCommand } from "../../../../components/plan/machine/remoteCommands.ts";
import { renderUserData } from "../../../../components/plan/machine/userData.ts";
import { cluster } from "../harness/cloud.ts";
import { Guest } from "../harness/guest.ts";
import { bootScriptLog, type Member } from "../harness/member.ts";
import { runUnderWriter } from "../harness/writer.ts";

/** Drops the metadata service's answers in the following boots, before cloud-init starts. */
const silenceMetadata = `mkdir -p /etc/systemd/system/cloud-init-main.service.d
printf '[Service]\\nExecStartPre=iptables -A INPUT -s 169.254.169.254 -j DROP\\n' \\
  > /etc/systemd/system/cloud-init-main.service.d/silence.conf`;

/** Compares a unit's start with that in the current boot. Every login checks the host key. */
async function rebootWithoutMetadata(guest: Guest, unit: string): Promise<object> {
  const usualSeconds = await guest.readStartSeconds(unit);
  await guest.run(silenceMetadata);
  await guest.reboot();
  await guest.run(`timeout 120 sh -c 'until systemctl is-active ${unit}; do sleep 2; done'`);
  const times = { usualSeconds, silentSeconds: await guest.readStartSeconds(unit) };
  assert.ok(times.silentSeconds - usualSeconds <= 30, JSON.stringify(times));
  const curlTimedOut = { exitCode: 28 };
  await assert.rejects(guest.run("curl -sm 2 http://169.254.169.254/latest/"), curlTimedOut);
  return times;
}

export async function rebootMemberWithoutMetadata(member: Member): Promise<object> {
  let times = {};
  const writes = await runUnderWriter(member, async () => {
    times = await rebootWithoutMetadata(member, "etcd");
  });
  return { writes, ...times };
}

export async function rebootBastionWithoutMetadata({
  folder,
  cloud,
  files,
}: Member): Promise<object> {
  const values = { CLUSTER: cluster.name, REGION: cluster.region };
  const userData = renderUserData(readMachineScript("bastion.sh"), values);
  const bastion = new Guest(join(folder, "bastion"), cloud, userData);
  await bastion.create("bastion", files.imageFolder);
  try {
    await bastion.powerOn();
    await bastion.run(formatCloudInitCommand());
    await bastion.reboot();
    const cached = await rebootWithoutMetadata(bastion, "ssh");
    // A crash or a full disk can leave cloud-init's cache empty.
    await bastion.run(": > /var/lib/cloud/instance/obj.pkl");
    return { cached, uncached: await rebootWithoutMetadata(bastion, "ssh") };
  } finally {
    await bastion.cutPower();
  }
}

/** The first boot is left as if it had ended just after the agent's start. */
export async function repeatFirstBoot(member: Member): Promise<object> {
  const marker = "/etc/etcd-cluster/booted";
  const writes = await runUnderWriter(member, async () => {
    await member.run(`rm ${marker} /usr/local/bin/etcd-agent`);
    await member.shutDown();
    await execa({ cwd: member.folder })`qemu-img resize disks/root.qcow2 6G`;
    await member.powerOn();
  });
  const facts = await member.run(`ls ${marker}; cat ${bootScriptLog}; df -BG --output=size /`);
  assert.deepEqual(facts.split(/\s+/), [marker, "ran", "1G-blocks", "6G"]);
  return { writes };
}

export async function updateKernel(member: Member): Promise<object> {
  const old = await member.run("uname -r");
  const newest = /^linux-image-(\d[^_]+)_/m.exec(await member.run("ls /srv/updates"))?.[1];
  assert.notEqual(newest, old, "Debian had only one kernel; after its next, run `make clean`");
  const writes = await runUnderWriter(member, () =>
    // This is the unit that apt's timer starts. The agent has to reboot by itself.
    member.waitForBootAfter(() =>
      member.run("systemctl start apt-daily-upgrade.service; ls /run/reboot-required"),
    ),
  );
  assert.equal(await member.run("uname -r"), newest);
  return { writes, old, newest };
}
