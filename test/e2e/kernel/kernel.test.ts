/** `make test-kernel`: what containers cannot show, on a QEMU machine with Debian's cloud kernel. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { logToStderr } from "../../../lab/toolchain/progress.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { GuestCloud } from "./harness/cloud.ts";
import { Member } from "./harness/member.ts";
import { prepareGuestFiles } from "./harness/setup.ts";
import { runLabMachine } from "./scenarios/cgroups.ts";
import { panicKernel, resetMachine, stallDataDisk } from "./scenarios/crashes.ts";
import { backUpLargeDatabase, exhaustMemory } from "./scenarios/memory.ts";
import * as reboots from "./scenarios/reboots.ts";
import * as rootDisk from "./scenarios/rootDisk.ts";

/**
 * `act` returns its figures. A boot takes minutes, so it continues on the last scenario's guest, if
 * that has passed. `saved` starts from the saved disks instead, and `off` does not boot them.
 */
type Scenario = [
  name: string,
  result: string,
  act: (member: Member) => Promise<object>,
  start?: "saved" | "off",
];

const scenarios: Scenario[] = [
  ["stall", "etcd waits 90 s for its disk, without an I/O error", stallDataDisk],
  ["reset", "etcd starts on its own data", resetMachine],
  ["panic", "the machine reboots, and etcd starts on its own data", panicKernel],
  ["root-hang", "the machine resets", (member) => rootDisk.resetByStall(member, ["root"])],
  ["root-both", "the machine resets", (member) => rootDisk.resetByStall(member, ["root", "data"])],
  ["root-minute", "a short stall resets nothing", rootDisk.stallForMinute],
  ["root-region", "a staggered stall of all members resets nothing", rootDisk.stallAllMembers],
  ["root-full", "nothing resets, also while the data disk stalls", rootDisk.fillRootAndStallData],
  ["root-release", "the watch follows an upgrade and a rollback", rootDisk.changeRelease],
  ["root-alone", "a cluster of one is not reset", rootDisk.stallSingleMember],
  ["first-boot", "it is repeated, and a larger root disk is used", reboots.repeatFirstBoot],
  ["update", "the agent reboots into the new kernel", reboots.updateKernel],
  ["metadata-member", "a reboot does not need it", reboots.rebootMemberWithoutMetadata],
  ["cgroups", "the lab's machines work with only cgroup v2", runLabMachine],
  ["metadata-bastion", "a reboot does not need it", reboots.rebootBastionWithoutMetadata, "off"],
  [
    "memory-read",
    "the kernel kills backups, then etcd, which serves again",
    exhaustMemory,
    "saved",
  ],
  ["memory-database", "one larger than the memory is backed up", backUpLargeDatabase, "off"],
];
const names = chosen(
  scenarios.map(([name]) => name),
  process.env["FAULT"] ?? "",
);

const files = await prepareGuestFiles();
// With the downloads done, this restarts the process in a network namespace without a route out.
await import("../../../scripts/build/testNetwork.ts");

const folder = mkdtempSync(join(tmpdir(), "etcd-kernel-"));
const cloud = new GuestCloud();
const member = new Member(folder, cloud, files);
let hasFailed = false;

async function runOnGuest<T>(name: string, act: () => Promise<T>): Promise<T> {
  logToStderr(`== ${name}; the console is in ${folder}/console.log`);
  try {
    return await act();
  } catch (error) {
    hasFailed = true;
    await member.cutPower();
    throw error;
  }
}

before(async () => {
  cloud.folder = folder;
  await cloud.listen(files.imageFolder);
  await runOnGuest("a new member", () => member.saveFirstBoot());
});

after(async () => {
  await member.cutPower();
  if (hasFailed) logToStderr(`The consoles and disks stay in ${folder}.`);
  else rmSync(folder, { recursive: true });
});

for (const [name, result, act, start] of scenarios.filter(([name]) => names.includes(name))) {
  test(`${name}: ${result}`, (t) =>
    runOnGuest(name, async () => {
      if (start !== undefined) await member.cutPower();
      const isOff = member.monitor.hasExited();
      if (isOff) await member.restoreFirstBoot();
      if (isOff && start !== "off") {
        await member.powerOn();
        await member.waitUntilServing();
      }
      t.diagnostic(JSON.stringify(await act(member)));
    }));
}
