/** Finds, limits and kills the lab's processes through cgroups. */

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
  type Dirent,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { getLabMarkers } from "./markers.ts";

/**
 * The host's cgroup mounts: v1, v2 or hybrid. Every machine and helper process gets its own cgroup
 * in each hierarchy, through which its processes are found, limited and killed.
 */
interface CgroupHierarchies {
  /** The cgroup v2 mount point. Only v2 can kill a whole cgroup atomically. */
  unified: string | undefined;
  /** The cgroup v1 mount points, by controller. */
  legacy: Map<string, string>;
}

let cachedCgroupHierarchies: CgroupHierarchies | undefined;

function getCgroupHierarchies(): CgroupHierarchies {
  if (cachedCgroupHierarchies) return cachedCgroupHierarchies;
  const legacy = new Map<string, string>();
  let unified: string | undefined;
  for (const line of readFileSync("/proc/self/mounts", "utf8").split("\n")) {
    const [, folder, type, options] = line.split(" ");
    if (folder === undefined || !folder.startsWith("/sys/fs/cgroup")) continue;
    if (type === "cgroup2") unified = folder;
    if (type !== "cgroup") continue;
    const controller = /(?:^|,)(name=systemd|memory|pids|freezer|blkio|devices|cpuacct|cpu)(?:,|$)/;
    const name = controller.exec(options ?? "")?.[1];
    // Skip cpuset: a new cpuset cgroup accepts no process until it is configured.
    if (name !== undefined) legacy.set(name, folder);
  }
  cachedCgroupHierarchies = { unified, legacy };
  return cachedCgroupHierarchies;
}

/** Returns a lab cgroup's folder in each hierarchy. */
export function getCgroupFolders(name: string): string[] {
  const { unified, legacy } = getCgroupHierarchies();
  const roots = [...(unified === undefined ? [] : [unified]), ...new Set(legacy.values())];
  return roots.map((root) => join(root, getLabMarkers().group, name));
}

export function createCgroup(name: string): void {
  for (const folder of getCgroupFolders(name)) mkdirSync(folder, { recursive: true });
}

/** Moves a process into a cgroup. Children that it starts later inherit the cgroup. */
export function moveToCgroup(name: string, pid: number): void {
  createCgroup(name);
  for (const folder of getCgroupFolders(name))
    writeFileSync(join(folder, "cgroup.procs"), `${pid}`);
}

/** In cgroup v2, a cgroup has a controller's files only if all its ancestors enable it. */
function enableController(unified: string, controller: "memory" | "io"): void {
  for (const folder of [unified, join(unified, getLabMarkers().group)]) {
    writeFileSync(join(folder, "cgroup.subtree_control"), `+${controller}`);
  }
}

/**
 * Limits a cgroup's memory from the host, because limits set inside a container are not always
 * enforced. Returns false if the host does not support it.
 */
export function limitCgroupMemory(name: string, mebibytes: number): boolean {
  const { unified, legacy } = getCgroupHierarchies();
  const bytes = `${mebibytes * 1024 * 1024}`;
  const { group } = getLabMarkers();
  const memory = legacy.get("memory");
  try {
    if (memory !== undefined) {
      writeFileSync(join(memory, group, name, "memory.limit_in_bytes"), bytes);
      return true;
    }
    if (unified === undefined) return false;
    enableController(unified, "memory");
    writeFileSync(join(unified, group, name, "memory.max"), bytes);
    return true;
  } catch {
    return false;
  }
}

/** Returns the folder that has a cgroup's I/O limits. */
function enableIoController(name: string): { folder: string; isUnified: boolean } {
  const { unified = "", legacy } = getCgroupHierarchies();
  const blkio = legacy.get("blkio");
  const { group } = getLabMarkers();
  if (blkio === undefined) enableController(unified, "io");
  return { folder: join(blkio ?? unified, group, name), isUnified: blkio === undefined };
}

/**
 * Limits a cgroup's reads from a block device; undefined lifts the limit.
 * @param device major and minor number, such as `7:3`
 */
export function limitDeviceReads(
  name: string,
  device: string,
  perSecond: { readonly reads: number; readonly bytes: number } | undefined,
): void {
  const { folder, isUnified } = enableIoController(name);
  const unlimited = isUnified ? "max" : 0;
  const { reads, bytes } = perSecond ?? { reads: unlimited, bytes: unlimited };
  if (isUnified) {
    writeFileSync(join(folder, "io.max"), `${device} riops=${reads} rbps=${bytes}`);
  } else {
    writeFileSync(join(folder, "blkio.throttle.read_iops_device"), `${device} ${reads}`);
    writeFileSync(join(folder, "blkio.throttle.read_bps_device"), `${device} ${bytes}`);
  }
}

const stalledDevicesByCgroup = new Map<string, Set<string>>();

/**
 * Makes a cgroup's I/O on a block device hang by throttling it to one byte per second, or lifts the
 * limit. A process blocked on the device cannot be killed until the limit is lifted.
 * @param device major and minor number, such as `7:3`
 */
export function setDeviceStalled(name: string, device: string, hangs: boolean): void {
  const stalled = stalledDevicesByCgroup.get(name) ?? new Set();
  if (stalled.has(device) === hangs) return;
  const { folder, isUnified } = enableIoController(name);
  if (isUnified) {
    // The lowest limit that cgroup v2 accepts is 2 bytes per second.
    const limit = hangs ? "2" : "max";
    writeFileSync(join(folder, "io.max"), `${device} rbps=${limit} wbps=${limit}`);
  } else {
    for (const way of ["read", "write"]) {
      const file = join(folder, `blkio.throttle.${way}_bps_device`);
      writeFileSync(file, `${device} ${hangs ? 1 : 0}`);
    }
  }
  if (hangs) stalled.add(device);
  else stalled.delete(device);
  stalledDevicesByCgroup.set(name, stalled);
}

/** Lifts all I/O throttling of a cgroup, including limits that another process set. */
function clearIoLimits(name: string): void {
  stalledDevicesByCgroup.delete(name);
  for (const folder of getCgroupFolders(name)) {
    for (const file of [
      "blkio.throttle.read_bps_device",
      "blkio.throttle.write_bps_device",
      "io.max",
    ]) {
      try {
        const path = join(folder, file);
        for (const number of readFileSync(path, "utf8").match(/^\d+:\d+/gm) ?? []) {
          writeFileSync(path, file === "io.max" ? `${number} rbps=max wbps=max` : `${number} 0`);
        }
      } catch {
        // This hierarchy has no such throttle file, or the cgroup is gone.
      }
    }
  }
}

/**
 * Sets a process's memory limit to zero, so that the kernel OOM-kills it at its next allocation.
 * Returns a function that lifts the limit for the restarted process.
 */
export function forceOutOfMemory(name: string, pid: number): () => void {
  const { unified = "", legacy } = getCgroupHierarchies();
  const memory = legacy.get("memory");
  if (memory !== undefined) {
    const starved = join(memory, getLabMarkers().group, name, "starved");
    mkdirSync(starved, { recursive: true });
    writeFileSync(join(starved, "memory.limit_in_bytes"), "0");
    writeFileSync(join(starved, "cgroup.procs"), `${pid}`);
    return () => {
      try {
        rmdirSync(starved);
      } catch {
        // A dying process still occupies this cgroup; it is removed later with its parent.
      }
    };
  }
  // With cgroup v2, limit the cgroup that the machine's systemd put the process in.
  const own = /^0::(.+)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, "utf8"))?.[1] ?? "";
  enableController(unified, "memory");
  // With swap, the kernel would page the process out instead of killing it.
  const swapLimit = join(unified, own, "memory.swap.max");
  const limits = [...(existsSync(swapLimit) ? [swapLimit] : []), join(unified, own, "memory.max")];
  for (const limit of limits) writeFileSync(limit, "0");
  return () => {
    try {
      for (const limit of limits) writeFileSync(limit, "max");
    } catch {
      // systemd has removed the dead service's cgroup, and the limits with it.
    }
  };
}

/** Lists the processes of a cgroup in all hierarchies. The name `""` means the whole lab. */
export function listCgroupPids(name = ""): number[] {
  const found = new Set<number>();
  for (const folder of getCgroupFolders(name)) {
    for (const each of [folder, ...listSubfolders(folder)]) {
      try {
        for (const pid of readFileSync(join(each, "cgroup.procs"), "utf8").split("\n")) {
          if (pid !== "" && pid !== "0") found.add(Number(pid));
        }
      } catch {
        // The cgroup was removed between listing and reading.
      }
    }
  }
  return [...found].filter((pid) => !hasProcessExited(pid));
}

export function listLabCgroups(): string[] {
  const names = new Set<string>();
  for (const folder of getCgroupFolders("")) {
    for (const entry of listFolderEntries(folder)) if (entry.isDirectory()) names.add(entry.name);
  }
  return [...names].sort();
}

export function listLabCgroupFolders(): string[] {
  return getCgroupFolders("").filter((folder) => existsSync(folder));
}

/** Kills every process in a cgroup and waits until none is left. */
export async function killCgroup(name: string, deadlineSeconds = 10): Promise<void> {
  const deadline = performance.now() + deadlineSeconds * 1000;
  const { unified } = getCgroupHierarchies();
  const kill = unified && join(unified, getLabMarkers().group, name, "cgroup.kill");
  for (;;) {
    try {
      if (kill !== undefined && existsSync(kill)) writeFileSync(kill, "1");
    } catch {
      // The cgroup has already been removed.
    }
    const left = listCgroupPids(name);
    for (const pid of left) signalProcess(pid, "SIGKILL");
    for (const each of name === "" ? listLabCgroups() : [name]) clearIoLimits(each);
    if (left.length === 0) return;
    if (performance.now() > deadline) {
      throw new Error(`processes of ${name} survive SIGKILL: ${left.join(", ")}`);
    }
    await sleep(10);
  }
}

/** Removes a cgroup and its children, deepest first. A cgroup that still has processes stays. */
export function removeCgroup(name: string): void {
  // Lift I/O limits first: an exiting thread can hang in an unmount without being in cgroup.procs.
  clearIoLimits(name);
  for (const folder of getCgroupFolders(name)) {
    for (const each of [...listSubfolders(folder).reverse(), folder]) {
      try {
        rmdirSync(each);
      } catch {
        // The cgroup is already gone, or holds a dying process and is left for the next cleanup.
      }
    }
  }
}

/** Sends a signal, and ignores a process that no longer exists. */
export function signalProcess(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already exited.
  }
}

/** Whether a process is in the named lab cgroup. Guards against reused pids. */
export function isInCgroup(pid: number, name: string): boolean {
  try {
    const place = `/${getLabMarkers().group}/${name}`;
    return readFileSync(`/proc/${pid}/cgroup`, "utf8")
      .split("\n")
      .some((line) => line.endsWith(place) || line.includes(`${place}/`));
  } catch {
    return false;
  }
}

/** Whether a process is gone or a zombie. */
export function hasProcessExited(pid: number): boolean {
  try {
    return /^State:\s+[ZX]/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return true;
  }
}

/** Lists folders recursively, parents before children. */
function listSubfolders(folder: string): string[] {
  return listFolderEntries(folder)
    .filter((entry) => entry.isDirectory())
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return [path, ...listSubfolders(path)];
    });
}

function listFolderEntries(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}
