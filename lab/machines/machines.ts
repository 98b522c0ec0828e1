/** Starts and stops the lab's machines. */

import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runIpCommand } from "../network/host.ts";
import { parseNetworkLinks } from "../network/links.ts";
import type { DesiredMachine, ObservedMachine } from "../world.ts";
import {
  createCgroup,
  getCgroupFolders,
  isInCgroup,
  killCgroup,
  limitCgroupMemory,
  listCgroupPids,
  removeCgroup,
  signalProcess,
} from "../host/cgroups.ts";
import { getLabMarkers } from "../host/markers.ts";

const supervisorScriptPath = fileURLToPath(new URL("guard.sh", import.meta.url));

/** The machines' supervisors (guard.sh) have their own cgroup, so they survive to record a kill. */
const supervisorCgroup = "guards";

/** The space that Debian takes on an EC2 root disk; the lab subtracts it from the disk size. */
const debianImageMiB = 1024;

/** How long a machine may take to shut down before it is killed. */
const shutdownGraceSeconds = 20;

/** Returns the name of a machine's network namespace. */
export function getMachineNamespace(id: string): string {
  return getLabMarkers().prefix + id;
}

/** Returns the name that Debian on EC2 gives the network interface at a device index. */
export function getGuestLinkName(index: number): string {
  return `ens${5 + index}`;
}

/** A machine's state, cached only to save reads from /proc. */
interface CachedMachineState {
  initPid?: number;
  stopRequestedAt?: number;
}

/**
 * Runs each machine as a systemd-nspawn container with a supervisor process (guard.sh). All state
 * is in the machine's folder and in the kernel, so a restarted daemon finds the machines again.
 */
export class ContainerManager {
  readonly #folder: string;
  readonly #layers: readonly string[];
  readonly #cachedStates = new Map<string, CachedMachineState>();

  readonly #log: (line: string) => void;

  /** `folder` holds the machines' state. `layers` are the read-only root layers, topmost first. */
  constructor(folder: string, layers: readonly string[], log: (line: string) => void) {
    this.#log = log;
    this.#folder = folder;
    this.#layers = layers;
    mkdirSync(folder, { recursive: true });
  }

  /** Starts a machine. Its network namespace must already exist. */
  start(machine: DesiredMachine): void {
    const { id } = machine;
    const folder = join(this.#folder, id);
    for (const part of ["disk", "root"]) {
      mkdirSync(join(folder, part), { recursive: true });
    }
    rmSync(join(folder, "exit"), { force: true });
    rmSync(join(folder, "stopped"), { force: true });
    rmSync(join(folder, "guard"), { force: true });
    // Recreate the machine's cgroup: one that was killed also kills new processes.
    removeCgroup(id);
    createCgroup(id);
    createCgroup(supervisorCgroup);
    if (!limitCgroupMemory(id, machine.memoryMiB))
      this.#log(`${id} has no memory limit: this host's cgroups do not offer that controller`);
    writeFileSync(join(folder, "started"), new Date().toISOString());
    const console = openSync(join(folder, "console.log"), "a", 0o600);
    const guard = spawn(
      "setsid",
      ["unshare", "--mount", "--propagation", "slave", "/bin/bash", supervisorScriptPath],
      {
        detached: true,
        stdio: ["ignore", console, console],
        env: {
          PATH: "/usr/sbin:/usr/bin:/sbin:/bin",
          FOLDER: folder,
          LOWER: this.#layers.join(":"),
          ROOT_MIB: String(machine.rootGiB * 1024 - debianImageMiB),
          NAMESPACE: getMachineNamespace(id),
          LINKS: machine.interfaceIds.map((_, index) => getGuestLinkName(index)).join(" "),
          NAME: getMachineNamespace(id),
          INSTANCE_ID: id,
          HOST: machine.hostname,
          GUARD_GROUPS: getCgroupFolders(supervisorCgroup).join(" "),
          MACHINE_GROUPS: getCgroupFolders(id).join(" "),
        },
      },
    );
    guard.unref();
    closeSync(console);
    this.#cachedStates.set(id, {});
  }

  /** Lists the ids of the machines that have a folder on disk. */
  list(): string[] {
    return readdirSync(this.#folder).filter((id) => this.exists(id));
  }

  /** Whether the machine has ever been started and is still on disk. */
  exists(id: string): boolean {
    return existsSync(join(this.#folder, id, "started"));
  }

  /** Only a machine that was stopped on request may be started again. */
  wasStoppedOnRequest(id: string): boolean {
    return existsSync(join(this.#folder, id, "stopped"));
  }

  /** Returns a machine's actual state. */
  observe(id: string): ObservedMachine {
    const folder = join(this.#folder, id);
    const exit = tryReadFile(join(folder, "exit"));
    if (exit !== undefined) {
      this.#cachedStates.delete(id);
      return { state: "exited", exitedAt: (JSON.parse(exit) as { at: string }).at };
    }
    const guard = Number(tryReadFile(join(folder, "guard")) ?? 0);
    if (guard > 0 && isInCgroup(guard, supervisorCgroup)) {
      const leaderPid = this.#findInitPid(id, guard);
      if (leaderPid === undefined) return { state: "booting" };
      return { state: "running", leaderPid, rootFolder: `/proc/${leaderPid}/root` };
    }
    const started = Date.parse(tryReadFile(join(folder, "started")) ?? "");
    // Allow the supervisor five seconds to write its pid. After that, assume that it was killed.
    if (guard === 0 && Date.now() - started < 5000) return { state: "booting" };
    const at = new Date().toISOString();
    writeFileSync(join(folder, "exit"), JSON.stringify({ code: 137, at }));
    this.#switchOff(id);
    return { state: "exited", exitedAt: at };
  }

  /** Requests a clean shutdown, as EC2 does, and kills the machine after the grace period. */
  stop(id: string, skipOsShutdown = false): void {
    writeFileSync(join(this.#folder, id, "stopped"), "");
    const { leaderPid, state } = this.observe(id);
    if (state === "exited") return;
    const cached = this.#cachedStates.get(id) ?? {};
    this.#cachedStates.set(id, cached);
    if (skipOsShutdown) {
      this.kill(id).catch((error: unknown) => {
        this.#log(String(error));
      });
    } else if (cached.stopRequestedAt === undefined && leaderPid !== undefined) {
      cached.stopRequestedAt = Date.now();
      requestPowerOff(leaderPid);
    } else if (Date.now() - (cached.stopRequestedAt ?? 0) > shutdownGraceSeconds * 1000) {
      // Also kill a machine without an init process, which cannot receive a shutdown request.
      this.#switchOff(id);
    }
  }

  /**
   * Kills a machine like a power failure of its host. Its links go down first; otherwise the kernel
   * would close the dying processes' connections, and their peers would notice at once.
   */
  async kill(id: string): Promise<void> {
    const namespace = getMachineNamespace(id);
    for (const { name } of parseNetworkLinks(
      await runIpCommand("-n", namespace, "-j", "addr", "show"),
    )) {
      if (name !== "lo") await runIpCommand("-n", namespace, "link", "set", name, "down");
    }
    await killCgroup(id);
  }

  /** Deletes a machine that has exited, including its root disk. */
  remove(id: string): void {
    this.#cachedStates.delete(id);
    removeCgroup(id);
    rmSync(join(this.#folder, id), { recursive: true, force: true });
    removeNspawnMountFolder(getMachineNamespace(id));
  }

  /** Whether all of a machine's processes have exited. */
  isDead(id: string): boolean {
    return listCgroupPids(id).length === 0;
  }

  /** Kills a machine in the background. A later `observe` shows when it is off. */
  #switchOff(id: string): void {
    killCgroup(id).catch((error: unknown) => {
      this.#log(String(error));
    });
  }

  /** Finds the child of systemd-nspawn that is pid 1 in the machine's pid namespace. */
  #findInitPid(id: string, guard: number): number | undefined {
    const cached = this.#cachedStates.get(id) ?? {};
    if (cached.initPid !== undefined && isMachineInitProcess(cached.initPid, id))
      return cached.initPid;
    this.#cachedStates.set(id, cached);
    for (const manager of listChildPids(guard)) {
      for (const child of listChildPids(manager)) {
        if (isMachineInitProcess(child, id)) return (cached.initPid = child);
      }
    }
    delete cached.initPid;
    return undefined;
  }
}

/** Removes the mount propagation folder that systemd-nspawn leaves behind when it is killed. */
export function removeNspawnMountFolder(name: string): void {
  try {
    rmdirSync(`/run/systemd/nspawn/propagate/${name}`);
  } catch {
    // systemd-nspawn has already removed the folder.
  }
}

/** Sends SIGRTMIN+4, systemd's signal for a clean power-off, like a VM's power button. */
function requestPowerOff(initPid: number): void {
  const realtimeMinimum = 34;
  try {
    process.kill(initPid, realtimeMinimum + 4);
  } catch {
    signalProcess(initPid, "SIGKILL");
  }
}

function isMachineInitProcess(pid: number, group: string): boolean {
  const status = tryReadFile(`/proc/${pid}/status`) ?? "";
  // Check the name too: pid 1 is still systemd-nspawn while it prepares the root file system.
  return (
    /^NSpid:.*\t1$/m.test(status) && /^Name:\tsystemd$/m.test(status) && isInCgroup(pid, group)
  );
}

function listChildPids(pid: number): number[] {
  const list = tryReadFile(`/proc/${pid}/task/${pid}/children`) ?? "";
  return list.split(" ").filter(Boolean).map(Number);
}

function tryReadFile(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
