/** Removes the lab's machines, mounts and networks from the host. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { runIpCommand, runIpBatch, listLabRoutes } from "../network/host.ts";
import { labStateFolder } from "../paths.ts";
import { moveToCgroup, listLabCgroups, killCgroup, removeCgroup } from "../host/cgroups.ts";
import { listLabLoopDevices } from "./disks.ts";
import { takeLabInventory, type LabHostInventory } from "./inventory.ts";
import { removeNspawnMountFolder } from "./machines.ts";

/** The cgroup of the daemon and its children. Machines and helper processes have their own. */
export const daemonCgroup = "daemon";

/** Moves a process into the daemon's cgroup, so that cleanup finds and kills it. */
export function joinDaemonCgroup(pid: number = process.pid): void {
  moveToCgroup(daemonCgroup, pid);
}

/**
 * Stops and removes all of the lab's resources on this host, and returns how many it found. It
 * finds them by their markers rather than by records, so it also works after a crash. The daemon
 * passes its own cgroup as one to keep.
 */
export async function removeLabFromHost(
  log: (line: string) => void = () => undefined,
  keptCgroups: readonly string[] = [],
): Promise<number> {
  const before = takeLabInventory();
  // Kill processes first: supervisors and helpers would react, and machines hold the other
  // resources.
  const cgroupsToRemove = listLabCgroups().filter((name) => !keptCgroups.includes(name));
  await Promise.all(cgroupsToRemove.map((name) => killCgroup(name)));
  // Detach loop devices before unmounting, or a device would remain under a different path.
  for (const { device } of listLabLoopDevices()) {
    await execa("losetup", ["--detach", device], { reject: false });
  }
  for (const place of takeLabInventory().mounts.reverse()) {
    if (place.startsWith("/run/netns/")) continue;
    await execa("umount", ["--lazy", place], { reject: false });
  }
  // Delete routes before namespaces: the kernel removes a deleted namespace's links in the
  // background, and a route that has gone with its link would fail the batch.
  await runIpBatch((await listLabRoutes()).map((route) => `route del ${route}`));
  for (const name of takeLabInventory().namespaces) await runIpCommand("netns", "del", name);
  for (const name of takeLabInventory().links) {
    // The link may be gone already: deleting a namespace deletes both ends of its veth pairs.
    await execa("ip", ["link", "del", name], { reject: false });
  }
  for (const name of takeLabInventory().propagation) removeNspawnMountFolder(name);
  await removeCgroupsWithRetry(cgroupsToRemove, keptCgroups);
  // The lab's parent cgroup stays as long as it contains a cgroup that is kept.
  removeCgroup("");
  const found =
    countInventoryItems(before) -
    (keptCgroups.length === 0 ? 0 : countInventoryItems(takeLabInventory()));
  if (found > 0) log(`removed ${found} lab resources from this host`);
  return found;
}

function countInventoryItems(items: LabHostInventory): number {
  const lists: readonly unknown[][] = Object.values(items);
  return lists.reduce((sum, { length }) => sum + length, 0);
}

/** Retries for two seconds, because a dying process briefly keeps its cgroup busy. */
async function removeCgroupsWithRetry(
  names: readonly string[],
  keptCgroups: readonly string[],
): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt++) {
    for (const name of names) removeCgroup(name);
    const left = listLabCgroups().filter((name) => !keptCgroups.includes(name));
    if (left.length === 0) return;
    await sleep(20);
  }
}

/** Removes the machines' root disks and the volumes' backing files from a lab's state folder. */
export function removeLabStateFolders(state: string): void {
  for (const name of ["machines", "disks", "vpcs", "layers"]) {
    const folder = join(state, name);
    rmSync(folder, { recursive: true, force: true });
  }
}

if (import.meta.main) {
  const started = performance.now();
  const found = await removeLabFromHost();
  removeLabStateFolders(labStateFolder);
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  console.log(
    found === 0 ? "no lab on this host" : `the lab is gone (${found} resources, ${seconds} s)`,
  );
}
