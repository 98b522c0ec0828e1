/** Distinguishes processes, also after a reboot, and from processes with the same number on another machine or container. */

import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { hostname } from "node:os";
import type { Process } from "../settings.ts";

const isLinux = process.platform === "linux";

/** This machine, and on Linux the container in it: both may have the same name and share a checkout. */
export function thisHost(): string {
  return isLinux ? `${hostname()} ${readlinkSync("/proc/self/ns/pid")}` : hostname();
}

/** When a process began: on Linux in ticks of a certain boot. Undefined when there is none. */
export function startOf(pid: number): string | undefined {
  try {
    if (isLinux) {
      const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
      // The program's name comes before the last bracket and may have spaces.
      const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
        .replace(/^.*\) /s, "")
        .split(" ");
      // A zombie has ended, but its parent has not read its exit code.
      return fields[0] === "Z" ? undefined : `${boot} ${fields[19] ?? ""}`;
    }
    const env = { ...process.env, LC_ALL: "C", TZ: "UTC" };
    return execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], {
      encoding: "utf8",
      env,
    }).trim();
  } catch {
    return undefined;
  }
}

/** This process. */
export function thisProcess(): Process {
  return { host: thisHost(), pid: process.pid, started: startOf(process.pid) ?? "" };
}
