/** The machine stops without a shutdown, or its data disk stops answering. */

import assert from "node:assert/strict";
import type { Member } from "../harness/member.ts";
import { gp3Limits, stalledLimits } from "../harness/qemu.ts";
import { runUnderWriter } from "../harness/writer.ts";

async function crashMachine(member: Member, crash: () => Promise<void>): Promise<object> {
  const writes = await runUnderWriter(member, () => member.waitForBootAfter(crash));
  assert.match(await member.run("cat /run/initramfs/fsck.log"), /recovering journal/);
  return { writes, bootSeconds: await member.readStartSeconds("etcd") };
}

export function resetMachine(member: Member): Promise<object> {
  return crashMachine(member, () => member.monitor.send("system_reset"));
}

/** Only the `kernel.panic` that the agent's unit sets makes the machine boot again. */
export function panicKernel(member: Member): Promise<object> {
  return crashMachine(member, () => member.runDetached("sh -c 'echo c > /proc/sysrq-trigger'"));
}

export async function stallDataDisk(member: Member): Promise<object> {
  let startSeconds = 0;
  const writes = await runUnderWriter(member, async (countWrites) => {
    startSeconds = await member.readStartSeconds("etcd");
    await member.throttleDisk("data", stalledLimits);
    await member.run(
      "timeout 60 sh -c 'until test -e /run/etcd-cluster/hang.json; do sleep 1; done'",
    );
    const before = countWrites();
    await member.run("sleep 90");
    assert.equal(countWrites(), before);
    await member.throttleDisk("data", gp3Limits);
  });
  assert.doesNotMatch(await member.run("dmesg"), /I\/O error|nvme nvme.*timeout|EXT4-fs error/);
  assert.equal(await member.readStartSeconds("etcd"), startSeconds, "etcd was restarted");
  return { writes };
}
