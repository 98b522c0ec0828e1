/** The command `status`. */

import { existsSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import type { ConnectionsAtLimit } from "../../../components/contract/api/agentResponses.ts";
import {
  describeOversizedDatabase,
  lowMemoryPercent,
} from "../../../components/contract/limits/memory.ts";
import { findConnectionsAtLimit } from "../adapters/etcd/connectionLimit.ts";
import { type AgentState, readAgentState } from "../adapters/machine/agentState.ts";
import { readBootScriptNotice } from "../adapters/machine/bootScript.ts";
import { areClientsBlocked } from "../adapters/machine/clientBlock.ts";
import { readVolumeIdInUse } from "../adapters/volume/device.ts";
import { listDivergedCopies } from "../adapters/volume/divergedCopies.ts";
import { inspectSetAsideFolders } from "../adapters/volume/setAsideFolders.ts";
import { isErrno, readFileIfExists } from "../adapters/os/files.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { readMachineMemoryMiB, readMemoryPeak } from "../adapters/machine/memory.ts";
import { readSuccessorProblem } from "../adapters/machine/successorProblem.ts";
import { readEarliestCertificateExpiry } from "../adapters/machine/tlsFiles.ts";
import { readInstanceId } from "../adapters/aws/imds.ts";
import { paths } from "../adapters/os/paths.ts";
import { describeError } from "../adapters/os/log.ts";
import { cacheAsync, memoizeAsync } from "../adapters/os/memoize.ts";
import { ProgramFailed, runProgram } from "../adapters/os/process.ts";
import { EtcdServiceWatch, type ServiceState } from "../adapters/os/systemd.ts";
import { describeStalledExpiry } from "../decisions/backup/proof.ts";
import { describeCopyBehind } from "../upkeep/backupCopy.ts";
import { describeKeptFolders } from "../decisions/recovery/setAsideExpiry.ts";
import { hasDefragmentationFile } from "../upkeep/defragment.ts";
import { readNoSpaceState, readUpkeepState, type UpkeepState } from "../upkeep/upkeepState.ts";
import { queryEtcdStatus } from "./etcdStatus.ts";
import { probeHeartbeatPorts } from "./rootDiskWatchStatus.ts";
import { getDnsFailure } from "../adapters/aws/dns.ts";
import { fullRootDiskMessage, isRootDiskFull } from "../adapters/os/rootDisk.ts";
import { readCrashHistory } from "../adapters/machine/crashes.ts";
import { findCrashLoop } from "../cluster/crashHistory.ts";
import { describeRecoveryStep } from "../adapters/machine/recoveryStep.ts";

type StatusAnswer = AgentResponse<"status">;

/** The contract's fields of `status`, and extra ones for an operator who runs it on the machine. */
interface MachineStatus extends StatusAnswer {
  readonly name: string;
  readonly zone: string;
  readonly address: string;
  readonly service: ServiceState;
  readonly configSha256: string | undefined;
  readonly agent: AgentState | undefined;
  readonly upkeep?: UpkeepState;
}

const factTimeoutSeconds = 5;

/** `status --watch` asks every few seconds, so costly facts that seldom change are kept. */
const costlyFactLifetimeMs = 30_000;

const readOwnInstanceId = memoizeAsync(readInstanceId);
const readCertificateExpiry = cacheAsync(readEarliestCertificateExpiry, costlyFactLifetimeMs);
const readEtcdFailure = cacheAsync(findEtcdProgramFailure, costlyFactLifetimeMs);
const serviceWatch = new EtcdServiceWatch();

/** One read at a time: on a hung volume, each would keep one of the agent's threads. */
const readVolume = cacheAsync(
  async () => ({
    facts: { ...(await readVolumeFacts()), ...(await readDivergedCopies()) },
    setAside: await inspectSetAsideFolders(),
    // A starting etcd does not report its size.
    database: await stat(paths.database).catch(() => undefined),
  }),
  0,
);

/**
 * Collects what `status` prints about this machine and its member, whatever state they are in. A
 * fact that cannot be read in time is left out, and `unknown` has the reason.
 */
export async function collectMachineStatus(): Promise<MachineStatus> {
  const { config } = await loadCachedApprovedState(await loadMachineIdentity());
  const unknown: Record<string, string> = {};
  const settle = async <T>(fact: string, read: Promise<T>): Promise<T | undefined> => {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(reject, 1000 * factTimeoutSeconds, "no answer in time");
    });
    try {
      return await Promise.race([read, late]);
    } catch (error) {
      unknown[fact] = describeError(error);
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  };
  const agent = await settle("agent", readAgentState());
  const isHanging = agent?.wait === "volumeHangs";
  const [instanceId, notice, bootScript, applied, volumeId, volume, upkeep, expiry, etcd] =
    await Promise.all([
      settle("instanceId", readOwnInstanceId()),
      settle("notice", readFileIfExists(paths.notice)),
      settle("bootScript", readBootScriptNotice()),
      settle("configSha256", readFileIfExists(paths.applied)),
      settle(
        "volumeId",
        readVolumeIdInUse().then((id) => id ?? config.volume.id),
      ),
      isHanging ? undefined : settle("volume", readVolume()),
      settle("upkeep", readUpkeepStatus()),
      settle("certificates", readCertificateExpiry()),
      queryEtcdStatus(config.address),
    ]);
  // The cached state would make an etcd that is stopping look frozen.
  const watch = etcd.role === undefined ? new EtcdServiceWatch() : serviceWatch;
  const service = await settle("service", watch.look());
  const isRestarting = service?.state === "activating" && service.restarts > 0;
  const etcdFailure = isRestarting ? await settle("etcdFailure", readEtcdFailure()) : undefined;
  // An etcd that serves since a requested start, as after a restore, has left its crash loop.
  const isCured = service?.state === "active" && service.restarts === 0;
  const crashes = isCured ? undefined : await settle("crashLoop", readCrashHistory());
  const memoryPercent = (await settle("memory", readMemoryPeak())) ?? 0;
  const isMemoryLow = memoryPercent > lowMemoryPercent;
  const updateFailure = await settle("osUpdate", readFileIfExists(paths.osUpdateFailure));
  const turn = config.maintenanceWindow === undefined ? "its turn" : "the maintenance window";
  const reboot =
    config.rebootForUpdates === true
      ? `an update asks for a reboot, which follows in ${turn}, when all members are healthy`
      : "an update asks for a reboot: set rebootForUpdates, and run `pulumi up`";
  const isRootFull = (await settle("rootDisk", isRootDiskFull())) === true;
  const successorProblem = await settle("successor", readSuccessorProblem());
  const failedPid = await settle("connections", readFileIfExists(paths.failedDisconnect));
  const connectionLimit =
    etcd.role && (await settle("connectionLimit", findConnectionsAtLimit(config.address)));
  // Without a quorum, the status is slow already, and the peers are silent for another reason.
  const peers = etcd.health === "healthy" ? etcd.etcdMembers : [];
  const rootDiskWatch = await probeHeartbeatPorts(config.address, peers);
  const notices = [
    connectionLimit === undefined ? [] : describeConnectionLimit(connectionLimit),
    failedPid === String(service?.pid)
      ? `clients that have lost access may still be connected, because its agent cannot close connections: \`etcd-cluster restart ${config.member}\` ends them`
      : [],
    (await settle("recoveryStep", describeRecoveryStep())) ?? [],
    isRootFull ? fullRootDiskMessage : [],
    getDnsFailure() ?? [],
    notice?.trim() ?? [],
    successorProblem ? `it could not be replaced: ${successorProblem.reason}` : [],
    existsSync(paths.rebootRequired) ? reboot : [],
    updateFailure === undefined ? [] : `Debian's last updates failed: ${updateFailure}`,
    bootScript ?? [],
    describeStalledExpiry(upkeep?.drillTimes, config.backup.drillEveryHours, Date.now()) ?? [],
    describeCopyBehind(upkeep?.copy, Date.now()) ?? [],
    describeKeptFolders(volume?.setAside ?? [], upkeep?.keepDays, Date.now()) ?? [],
    isMemoryLow ? `its memory in use has reached ${memoryPercent} %` : [],
    describeOversizedDatabase(volume?.database?.size ?? 0, readMachineMemoryMiB(config)) ?? [],
  ].flat();
  return {
    name: config.member,
    zone: config.zone,
    address: config.address,
    instanceId,
    volumeId,
    agent,
    ...(notices.length === 0 ? {} : { notice: notices.join("; ") }),
    service: service?.state ?? "unknown",
    etcdFailure,
    crashLoop: crashes && findCrashLoop(crashes),
    configSha256: applied?.trim(),
    ...(upkeep === undefined ? {} : { upkeep }),
    quotaBytes: getQuotaBytes(config),
    isCertificateExpired: expiry === undefined ? undefined : expiry < Date.now(),
    ...(isRootFull && { isRootDiskFull: true }),
    ...(successorProblem && { hasNoSuccessor: true }),
    ...(rootDiskWatch && { rootDiskWatch }),
    ...(isMemoryLow && { isMemoryLow }),
    ...(areClientsBlocked() && { areClientsBlocked: true }),
    ...volume?.facts,
    ...etcd,
    connectionLimit,
    // A hung volume overrides etcd's health, because etcd may still answer reads.
    ...(isHanging ? { health: "its volume hangs" } : {}),
    ...(Object.keys(unknown).length === 0 ? {} : { unknown }),
  };
}

function describeConnectionLimit({ count, topAddresses }: ConnectionsAtLimit): string {
  const holders = topAddresses.map((each) => `${each.count} from ${each.address}`).join(", ");
  return `etcd is at its connection limit, with ${count} connections: ${holders}`;
}

/** The status from a process of its own, which the launcher starts if no agent answers. */
export async function collectStatusWithoutAgent(): Promise<MachineStatus> {
  const signal = AbortSignal.timeout(1000 * factTimeoutSeconds);
  const [status, unit] = await Promise.all([
    collectMachineStatus(),
    runProgram("systemctl", ["is-active", "agent-boot.service"], { signal }).catch(() => undefined),
  ]);
  const isAgentStopped = ["inactive", "failed"].includes(unit?.stdout.trim() ?? "");
  if (!isAgentStopped) return status;
  const notices = ["its agent is stopped, so it repairs and uploads nothing", status.notice ?? []];
  return { ...status, isAgentStopped, notice: notices.flat().join("; ") };
}

/** Runs the program, because systemd shows a failed start only until the next one, 0.3 s later. */
async function findEtcdProgramFailure(): Promise<string | undefined> {
  const program = `${paths.etcdFolder}/etcd`;
  const signal = AbortSignal.timeout(1000 * factTimeoutSeconds);
  try {
    const ran = await runProgram(program, ["--version"], { signal });
    return ran.code === 0 && ran.stdout !== ""
      ? undefined
      : new ProgramFailed(program, ran).message;
  } catch (error) {
    return signal.aborted ? undefined : describeError(error);
  }
}

/** Returns no facts while the volume is unmounted. */
async function readVolumeFacts(): Promise<Pick<StatusAnswer, "freeBytes" | "isDefragmenting">> {
  try {
    const [mount, root] = await Promise.all([stat(paths.mount), stat("/")]);
    if (mount.dev === root.dev) return {};
    const { bavail, bsize } = await statfs(paths.mount);
    return { freeBytes: bavail * bsize, isDefragmenting: await hasDefragmentationFile() };
  } catch (error) {
    if (isErrno(error, "ENOENT")) return {};
    throw error;
  }
}

async function readDivergedCopies(): Promise<Pick<StatusAnswer, "divergedCopies">> {
  const divergedCopies = (await listDivergedCopies()).map(({ folder, at }) => ({ folder, at }));
  return divergedCopies.length === 0 ? {} : { divergedCopies };
}

/** Merges the results of upkeep with those of clearing the NOSPACE alarm. */
async function readUpkeepStatus(): Promise<UpkeepState | undefined> {
  const [upkeep, { problem, ...noSpace }] = await Promise.all([
    readUpkeepState(),
    readNoSpaceState(),
  ]);
  const at = upkeep.at || noSpace.curedAt;
  const [defragmentation] = [upkeep.defragmentation, noSpace.defragmentation]
    .filter((each) => each !== undefined)
    .sort((a, b) => b.at - a.at);
  const problems = {
    ...(upkeep.unproven === undefined ? {} : { backup: upkeep.unproven }),
    ...upkeep.problems,
    ...(problem === undefined ? {} : { defragmentation: problem }),
  };
  return at === undefined ? undefined : { ...upkeep, ...noSpace, at, problems, defragmentation };
}
