/** Runs in the guest: takes a lab machine through everything that the lab does with cgroups. */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as cgroups from "../../../../lab/host/cgroups.ts";
import { ContainerManager, getMachineNamespace } from "../../../../lab/machines/machines.ts";
import { poll, until } from "../../../support/poll.ts";
import { instance } from "../harness/qemu.ts";

const read = (path: string) => readFileSync(path, "utf8").trim();
assert.equal(read("/sys/class/dmi/id/board_asset_tag"), instance.id, "this is not the guest");
assert.match(read("/proc/self/cgroup"), /^0::.*$/);

// With swap, a memory limit alone kills nothing.
execFileSync("sh", ["-ec", "mkswap -q --size 64M --file /swap; swapon /swap"]);
const lone =
  spawn("sh", ["-c", "while :; do text=$text.; done"], { stdio: "ignore", timeout: 30_000 }).pid ??
  assert.fail();
cgroups.moveToCgroup("lone", lone);
cgroups.forceOutOfMemory("lone", lone);
await until("the process is killed", () => cgroups.hasProcessExited(lone), 5);
console.log("a kill in a cgroup that had no limit");

// The machine is the guest's own file system, with a systemd that starts one service.
const units = "layer/etc/systemd/system";
const unit = "[Unit]\nDefaultDependencies=no\n";
mkdirSync(units, { recursive: true });
writeFileSync(`${units}/default.target`, `${unit}Wants=idle.service\nAllowIsolate=yes\n`);
writeFileSync(
  `${units}/idle.service`,
  `${unit}[Service]\nExecStart=sleep infinity\nRestart=always\nRestartSec=3\n`,
);
const id = "i-1";
const service = `${id}/payload/system.slice/idle.service`;
const [folder = ""] = cgroups.getCgroupFolders(id);
const machines = new ContainerManager(resolve("machines"), [resolve("layer"), "/"], console.error);
const size = { memoryMiB: 256, rootGiB: 2 };
const startMachine = () => {
  machines.start({ id, vpcId: "", interfaceIds: [], hostname: "m", desired: "running", ...size });
};
const waitForService = (old?: number) =>
  poll(
    () => {
      assert.notEqual(machines.observe(id).state, "exited");
      return cgroups
        .listCgroupPids(service)
        .find((pid) => pid !== old && read(`/proc/${pid}/comm`) === "sleep");
    },
    15,
    300,
  );

execFileSync("ip", ["netns", "add", getMachineNamespace(id)]);
startMachine();
let pid = await waitForService();
// SIGRTMIN+5 asks systemd for a reboot.
process.kill(machines.observe(id).leaderPid ?? assert.fail(), 39);
pid = await waitForService(pid);
execFileSync("systemctl", ["daemon-reload"]);
assert.equal(Number(read(`${folder}/memory.max`)), size.memoryMiB * 2 ** 20);
console.log("a reboot, which keeps the memory limit");

const liftLimit = cgroups.forceOutOfMemory(id, pid);
await until("the service is killed", () => cgroups.hasProcessExited(pid), 5);
// systemd removes the service's cgroup until the restart.
await sleep(1000);
liftLimit();
await waitForService(pid);
console.log("a kill of a service");

const device = read("/sys/block/loop0/dev");
const startReader = () => {
  const script =
    'echo $$ > "$0/cgroup.procs" && exec dd if=/dev/loop0 of=/dev/null iflag=direct bs=4K count=4';
  return spawn("sh", ["-c", script, ...cgroups.getCgroupFolders(service)]);
};
cgroups.setDeviceStalled(id, device, true);
const reader = startReader();
await sleep(3000);
assert.equal(reader.exitCode, null);
cgroups.setDeviceStalled(id, device, false);
await until("the read has finished", () => reader.exitCode === 0, 5);
cgroups.limitDeviceReads(id, device, { reads: 100, bytes: 4096 });
assert.equal(read(`${folder}/io.max`), `${device} rbps=4096 wbps=max riops=100 wiops=max`);
console.log("a stalled disk, and a slow one");

const killMachine = async () => {
  await machines.kill(id);
  await until("the machine is off", () => machines.observe(id).state === "exited", 5);
};
cgroups.setDeviceStalled(id, device, true);
const blocked = startReader();
await sleep(1000);
assert.equal(blocked.exitCode, null);
await killMachine();
startMachine();
await waitForService();
await killMachine();
await cgroups.killCgroup("");
cgroups.removeCgroup("");
assert.deepEqual(cgroups.listLabCgroupFolders(), []);
console.log("a kill during a stall, a new start, and the cleanup");
