/** The table of the tasks that run beside the main loop, in the order in which they start. */

import { createPreloadTick } from "../adapters/etcd/preloadRequests.ts";
import { configureCloudInit } from "../adapters/machine/cloudInit.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { uploadSpooledEvents } from "../adapters/machine/eventUpload.ts";
import { logUploadIntervalMs, tickLogUpload } from "../adapters/machine/logUpload.ts";
import { applyRevokedClients } from "../adapters/machine/revokedClients.ts";
import { createLoginsTick } from "../adapters/machine/sshd.ts";
import type { LogArchiver } from "../archive/logArchiver.ts";
import { frozenEtcdProbePolicy } from "../decisions/member/frozenEtcd.ts";
import { NoSpaceClearer } from "../upkeep/noSpace.ts";
import { accessCheckIntervalMs, tickAccessCheck, tickAdmission } from "./accessTasks.ts";
import { createFrozenEtcdTick } from "./frozenWatch.ts";
import { connectLeaderSources, createLeaderTick } from "./leaderWatch.ts";
import { createMemoryTick } from "./memoryWatch.ts";
import { InstanceNoticeHandler } from "./notices.ts";
import { createOsUpdateTick } from "./rebootWatch.ts";
import { reportResourceLosses } from "./resourceLosses.ts";
import { createSuccessorTick } from "./successorWatch.ts";
import type { BackgroundTask } from "./taskRunner.ts";
import { tickUpkeep, upkeepIntervalMs } from "./upkeepTimer.ts";
import { probeVolumeOnce } from "./volumeWatch.ts";
import { memoizeAsync } from "../adapters/os/memoize.ts";
import { createArchiveWatchTick } from "./archiveWatch.ts";
import { createCrashTick } from "./crashWatch.ts";
import { EtcdServiceWatch } from "../adapters/os/systemd.ts";

export function listBackgroundTasks(
  machine: Machine,
  archiver: LogArchiver,
  saveStatus: () => Promise<unknown>,
): BackgroundTask[] {
  const noSpace = new NoSpaceClearer(machine);
  const notices = new InstanceNoticeHandler(machine);
  const service = new EtcdServiceWatch();
  const probeMs = 1000 * frozenEtcdProbePolicy.everySeconds;
  const readSelf = memoizeAsync(async () => ({
    name: machine.member,
    address: (await loadCachedApprovedState(machine)).config.address,
  }));
  const leaderSources = connectLeaderSources(readSelf);
  // Columns: name, condition, first delay (ms), interval (ms), tick.
  return [
    ["watch the volume", "booted", 0, 5000, () => probeVolumeOnce(machine)],
    ["upload events", "booted", 3000, 3000, () => uploadSpooledEvents(machine)],
    ["upload logs", "booted", 10_000, logUploadIntervalMs, () => tickLogUpload(machine), "logOnce"],
    ["update the SSH keys", "booted", 0, 60_000, createLoginsTick(machine)],
    ["configure cloud-init", "booted", 0, 600_000, configureCloudInit, "logOnce"],
    ["report losses", "booted", 0, 5000, () => reportResourceLosses(machine), "logOnce"],
    ["admit clients", "booted", 0, 250, () => tickAdmission(machine), "logOnce"],
    ["send clients to the other members", "etcdStarted", 500, 500, () => noSpace.redirectClients()],
    ["clear NOSPACE", "etcdStarted", 0, 5000, (pause) => noSpace.tick(pause)],
    ["check for a frozen etcd", "etcdStarted", probeMs, probeMs, createFrozenEtcdTick(machine)],
    ["preload the database", "etcdStarted", 0, 1000, createPreloadTick(readSelf), "logOnce"],
    ["watch the memory", "etcdStarted", 0, 3000, createMemoryTick(machine, service), "logOnce"],
    ["record crashes", "etcdStarted", 0, 3000, createCrashTick(machine, service), "logOnce"],
    ["record elections", "etcdStarted", 0, 1000, createLeaderTick(leaderSources), "logOnce"],
    ["revoke clients", "etcdStarted", 10_000, 60_000, () => applyRevokedClients(machine)],
    [
      "check the clients' access",
      "etcdStarted",
      0,
      accessCheckIntervalMs,
      (pause) => tickAccessCheck(machine, pause),
      "logOnce",
    ],
    ["do upkeep", "etcdStarted", 5000, upkeepIntervalMs, (pause) => tickUpkeep(machine, pause)],
    ["follow AWS's notices", "etcdStarted", 0, 60_000, (pause) => notices.tick(pause), "logOnce"],
    ["check for a successor", "etcdStarted", 60_000, 120_000, createSuccessorTick(), "logOnce"],
    ["update and reboot the OS", "etcdStarted", 0, 60_000, createOsUpdateTick(machine)],
    ["save the status", "etcdStarted", 60_000, 60_000, saveStatus, "logOnce"],
    ["archive the log", "archiveOn", 0, 1000, () => archiver.tick(), "logOnce"],
    [
      "watch the log archive",
      "archiveOn",
      5000,
      30_000,
      createArchiveWatchTick(machine),
      "logOnce",
    ],
  ];
}
