/** Reads the members' processes and memory from the host, which works when a machine thrashes. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { requireMachine, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { getInstanceMemoryMiB } from "../../../../lab/front/instanceTypes.ts";
import { getCgroupFolders, listCgroupPids } from "../../../../lab/host/cgroups.ts";

/** Empty if the process has ended. */
function readProcessStatus(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/status`, "utf8");
  } catch {
    return "";
  }
}

export function listUnitPids({ machine }: LabMember, unit: string): number[] {
  return machine ? listCgroupPids(join(machine.instanceId, "payload/system.slice", unit)) : [];
}

function findEtcdPid(member: LabMember): number | undefined {
  return listUnitPids(member, "etcd.service").find((pid) =>
    readProcessStatus(pid).startsWith("Name:\tetcd\n"),
  );
}

export function requireEtcdPid(member: LabMember): number {
  return findEtcdPid(member) ?? assert.fail(`${member.name}: etcd does not run`);
}

/** Reads whichever of these files the host's version of cgroups has. */
function readCgroupFile(member: LabMember, ...names: string[]): string {
  const file = getCgroupFolders(requireMachine(member).instanceId)
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find((path) => existsSync(path));
  return readFileSync(file ?? assert.fail(`${member.name} has no ${names.join(" or ")}`), "utf8");
}

export function assertMachineMemory(member: LabMember, instanceType: string): void {
  const limitMiB = Number(readCgroupFile(member, "memory.limit_in_bytes", "memory.max")) / 2 ** 20;
  assert.equal(limitMiB, getInstanceMemoryMiB(instanceType), `${member.name} has ${limitMiB} MiB`);
}

export function countOutOfMemoryKills(member: LabMember): number {
  return Number(
    /^oom_kill (\d+)$/m.exec(readCgroupFile(member, "memory.oom_control", "memory.events"))?.[1],
  );
}

/** The processor time that a member's machine has used so far. */
export function countCpuSeconds(member: LabMember): number {
  return Number(/^usage_usec (\d+)$/m.exec(readCgroupFile(member, "cpu.stat"))?.[1]) / 1e6;
}

/** The etcd processes that each member has had. */
export class EtcdHistory {
  readonly #peakMiBByPid = new Map<string, Map<number, number>>();

  addSample(member: LabMember): void {
    const pid = findEtcdPid(member);
    if (pid === undefined) return;
    const peaks = this.#peakMiBByPid.get(member.name) ?? new Map<number, number>();
    const kibibytes = Number(/^RssAnon:\s+(\d+)/m.exec(readProcessStatus(pid))?.[1] ?? 0);
    peaks.set(pid, Math.max(peaks.get(pid) ?? 0, Math.round(kibibytes / 1024)));
    this.#peakMiBByPid.set(member.name, peaks);
  }

  /** By member, each process's peak memory without the pages of its files. */
  listPeakMiB(): Record<string, number[]> {
    return Object.fromEntries(
      [...this.#peakMiBByPid].map(([name, peaks]) => [name, [...peaks.values()]]),
    );
  }
}
