/** Makes the members read their databases from volumes that are as slow as gp3. */

import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { etcdDataDirectory } from "../../../../components/contract/names/machinePaths.ts";
import {
  requireMachine,
  resolveMachinePath,
  type LabMember,
} from "../../../../lab/cli/fault/members.ts";
import { getCgroupFolders, limitDeviceReads } from "../../../../lab/host/cgroups.ts";
import { listLabLoopDevices, type LoopDevice } from "../../../../lab/machines/disks.ts";
import { must } from "../../../e2e/lab/support.ts";
import { eventually } from "../../../support/poll.ts";
import { requireEtcdPid } from "./machines.ts";

const gp3PerSecond = { reads: 1300, bytes: 125 * 2 ** 20 } as const;

/** The writer brings the pages that it touches back at once. */
const maxCachedMiB = 8;

function findLoopDevice({ machine }: LabMember): LoopDevice | undefined {
  return listLabLoopDevices().find(({ file }) => file === machine?.volumeFile);
}

function requireLoopDevice(member: LabMember): LoopDevice {
  return findLoopDevice(member) ?? assert.fail(`${member.name} has no volume`);
}

function readDeviceFile(member: LabMember, name: string): string {
  return readFileSync(
    join("/sys/dev/block", requireLoopDevice(member).number, name),
    "utf8",
  ).trim();
}

function getDatabasePath(member: LabMember): string {
  return resolveMachinePath(member, join(etcdDataDirectory, "member/snap/db"));
}

/** The bytes that were read from a member's volume so far. */
export function countReadBytes(member: LabMember): number {
  return 512 * Number(readDeviceFile(member, "stat").split(/\s+/)[2]);
}

/** The bytes that were written to a member's volume so far. */
export function countWrittenBytes(member: LabMember): number {
  return 512 * Number(readDeviceFile(member, "stat").split(/\s+/)[6]);
}

export class ReadLimits {
  readonly #limited = new Map<string, readonly [instanceId: string, device: string]>();

  /** Limits each volume once, because setting a limit again resets the kernel's accounting. */
  limitVolume(member: LabMember): void {
    const loop = findLoopDevice(member);
    if (loop === undefined) return;
    const target = [requireMachine(member).instanceId, loop.number] as const;
    if (this.#limited.has(target.join())) return;
    limitDeviceReads(...target, gp3PerSecond);
    this.#limited.set(target.join(), target);
  }

  liftAll(): void {
    for (const [instanceId, device] of this.#limited.values()) {
      if (getCgroupFolders(instanceId).every((folder) => existsSync(folder)))
        limitDeviceReads(instanceId, device, undefined);
    }
  }
}

/** Reads one second's worth of each limit from within etcd's cgroup, and fails if that is faster. */
export async function assertReadsLimited(member: LabMember): Promise<void> {
  const { instanceId } = requireMachine(member);
  const groups = readFileSync(`/proc/${requireEtcdPid(member)}/cgroup`, "utf8");
  const group = (/:blkio:(.*)/.exec(groups) ?? /^0::(.*)/m.exec(groups))?.[1] ?? "";
  const below = group.split(instanceId)[1];
  const folder = getCgroupFolders(instanceId).find((each) =>
    ["io.max", "blkio.throttle.read_iops_device"].some((name) => existsSync(join(each, name))),
  );
  assert.ok(folder !== undefined && below !== undefined, `${member.name}: etcd is in ${group}`);
  const joinCgroup = ["-c", 'echo $$ >"$0" && exec "$@"', join(folder, below, "cgroup.procs")];
  const read = ["dd", `if=${requireLoopDevice(member).device}`, "of=/dev/null", "iflag=direct"];
  for (const amount of [
    ["bs=4K", `count=${gp3PerSecond.reads}`],
    ["bs=1M", `count=${gp3PerSecond.bytes / 2 ** 20}`],
  ]) {
    const { seconds } = await must("sh", [...joinCgroup, ...read, ...amount]);
    // The kernel grants a tenth of a second's reads at once.
    assert.ok(seconds >= 0.8, `${member.name} read ${amount.join(" ")} in ${seconds} s`);
  }
}

/** Evicts a running etcd's database from the page cache, and says how much of it has stayed. */
export async function evictDatabase(member: LabMember): Promise<string> {
  assert.equal(
    readDeviceFile(member, "loop/dio"),
    "1",
    `the host caches the backing file of ${member.name}'s volume`,
  );
  const file = getDatabasePath(member);
  return eventually(
    async () => {
      await must("python3", [
        join(import.meta.dirname, "evict.py"),
        String(requireEtcdPid(member)),
        file,
      ]);
      const { stdout } = await must("fincore", ["--bytes", "--noheadings", "--output=RES", file]);
      const cachedMiB = Number.parseInt(stdout) / 2 ** 20;
      const summary = `${member.name}: ${cachedMiB.toFixed(1)} of ${(statSync(file).size / 2 ** 20).toFixed(0)} MiB`;
      assert.ok(cachedMiB <= maxCachedMiB, `${summary} are still cached`);
      return summary;
    },
    30,
    1000,
  );
}
