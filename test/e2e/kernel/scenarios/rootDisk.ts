/** The root disk stops answering, which resets the machine only while the others' disks answer. */

import assert from "node:assert/strict";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import { readHeartbeats } from "../../../support/heartbeats.ts";
import { until } from "../../../support/poll.ts";
import { stepSeconds } from "../harness/guest.ts";
import type { Member } from "../harness/member.ts";
import { expectVoters, runWithPeers, type Peers } from "../harness/peers.ts";
import { gp3Limits, instance, stalledLimits } from "../harness/qemu.ts";
import { runUnderWriter } from "../harness/writer.ts";

type Disks = readonly ("root" | "data")[];

const program = "/opt/etcd-cluster/agent/root-disk-watch.py";

/** Longer than a stall takes to reset the machine. */
const longStallSeconds = 170;

async function stallDisks(member: Member, disks: Disks, wait: () => Promise<void>): Promise<void> {
  // With an empty cache, whatever has not locked its memory blocks at once.
  await member.run("sync; echo 3 > /proc/sys/vm/drop_caches; echo '<2>stall' > /dev/kmsg");
  for (const disk of disks) await member.throttleDisk(disk, stalledLimits);
  await wait();
  for (const disk of disks) await member.throttleDisk(disk, gp3Limits);
}

/** The watch asks both peers in each round of a hang, which lasts ten seconds. */
async function waitForRounds(peers: Peers, rounds: number): Promise<void> {
  const wanted = peers.requests + 2 * rounds;
  await until(`${rounds} rounds have passed`, () => peers.requests >= wanted, stepSeconds);
}

/** The same process must still watch afterwards, so the machine has not reset. */
async function expectNoReset(member: Member, act: () => Promise<void>): Promise<object> {
  const readRun = () => member.run("systemctl show -p InvocationID,ActiveState etcd-root-disk");
  const before = await readRun();
  assert.match(before, /^ActiveState=active$/m);
  const writes = await runUnderWriter(member, act);
  assert.equal(await readRun(), before);
  return { writes };
}

/** The heartbeats that the guest shows to another member within ten seconds. */
async function countOwnHeartbeats(member: Member): Promise<number> {
  const before = await readHeartbeats("127.0.0.1");
  await member.run("sleep 10");
  return (await readHeartbeats("127.0.0.1")) - before;
}

/** A stalled guest cannot be asked, and its clock may run slower than the host's. */
async function startGuestTimer(member: Member, seconds: number): Promise<() => boolean> {
  const { length } = member.readFile("console.log");
  const hasPrinted = (text: string) => member.readFile("console.log").slice(length).includes(text);
  const script = `import ctypes, os, time
console = os.open("/dev/kmsg", os.O_WRONLY)
ctypes.CDLL(None).mlockall(3)
os.write(console, b"<2>the timer runs\\n")
time.sleep(${seconds})
os.write(console, b"<2>the timer rings\\n")`;
  await member.run(`systemd-run --quiet python3 -I -S -c '${script}'`);
  await until("the guest's timer runs", () => hasPrinted("] the timer runs"), stepSeconds);
  return () => hasPrinted("] the timer rings");
}

export function resetByStall(member: Member, disks: Disks): Promise<object> {
  return runWithPeers(member, async () => {
    const { length } = member.readFile("console.log");
    const findTime = (text: string): number =>
      Number(
        new RegExp(`([\\d.]+)\\] ${text}`).exec(member.readFile("console.log").slice(length))?.[1],
      );
    const hasReset = () => findTime("sysrq: Resetting") > 0;
    const writes = await runUnderWriter(member, () =>
      member.waitForBootAfter(() =>
        stallDisks(member, disks, () => until("the machine resets", hasReset, stepSeconds, 500)),
      ),
    );
    const resetSeconds = findTime("etcd-root-disk: resetting") - findTime("stall");
    assert.ok(resetSeconds > 120 && resetSeconds < longStallSeconds, `${resetSeconds} s`);
    assert.equal(await member.run("systemctl is-active etcd-root-disk"), "active");
    return { writes, resetSeconds };
  });
}

export async function stallSingleMember(member: Member): Promise<object> {
  await expectVoters(member, [instance.address]);
  assert.ok((await countOwnHeartbeats(member)) >= 2);
  const status = statusResponseSchema.parse(JSON.parse(await member.run("etcd-agent status")));
  assert.deepEqual(status.rootDiskWatch, { isListening: true, unreachableMembers: [] });
  const locked = await member.run(
    "grep VmLck /proc/$(systemctl show -P MainPID etcd-root-disk)/status",
  );
  const readUptime = async () => parseFloat(await member.run("cat /proc/uptime"));
  const stall = async () => {
    const start = await readUptime();
    const hasRung = await startGuestTimer(member, longStallSeconds + 20);
    await stallDisks(member, ["root"], () => until("the guest's timer rings", hasRung, 1800));
    assert.ok((await readUptime()) - start > longStallSeconds);
  };
  return { locked, ...(await expectNoReset(member, stall)) };
}

/** The guest's port answers from memory meanwhile, with a count that stands still. */
export function stallForMinute(member: Member): Promise<object> {
  return runWithPeers(member, (peers) =>
    expectNoReset(member, () =>
      stallDisks(member, ["root"], async () => {
        await waitForRounds(peers, 2);
        const before = await readHeartbeats("127.0.0.1");
        await waitForRounds(peers, 4);
        assert.equal(await readHeartbeats("127.0.0.1"), before);
      }),
    ),
  );
}

/** The peers stall a minute later than the guest, and recover a minute and a half earlier. */
export function stallAllMembers(member: Member): Promise<object> {
  return runWithPeers(member, (peers) =>
    expectNoReset(member, () =>
      stallDisks(member, ["root", "data"], async () => {
        await waitForRounds(peers, 6);
        peers.areStalled = true;
        await waitForRounds(peers, 8);
        peers.areStalled = false;
        await waitForRounds(peers, 9);
      }),
    ),
  );
}

export function fillRootAndStallData(member: Member): Promise<object> {
  return runWithPeers(member, (peers) =>
    expectNoReset(member, async () => {
      await member.run(`fallocate -l 1T /full || :; ! cat /dev/zero >> /full`);
      assert.ok((await countOwnHeartbeats(member)) >= 2);
      await stallDisks(member, ["data"], async () => {
        await member.run(`sleep ${longStallSeconds}`);
        assert.equal(await countOwnHeartbeats(member), 0);
      });
      await member.run("rm /full");
      assert.equal(peers.requests, 0);
    }),
  );
}

export async function changeRelease(member: Member): Promise<object> {
  const waitForUnit = (property: string, value: string): string =>
    `timeout 60 sh -c 'until systemctl show -P ${property} etcd-root-disk | grep -qx ${value}; do sleep 2; done'`;
  await member.run(`echo >> ${program}\n${waitForUnit("NRestarts", "1")}\nsleep 10`);
  await member.run(`mv ${program} /root/\n${waitForUnit("ActiveState", "inactive")}`);
  await member.run(`mv /root/root-disk-watch.py ${program}; systemctl restart agent-boot`);
  assert.equal(await member.run("systemctl is-active etcd-root-disk"), "active");
  return {};
}
