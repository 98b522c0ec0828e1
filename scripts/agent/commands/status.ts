/** The command `status`. */

import { existsSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";

import type { AgentResponse } from "../../../components/contract/agentApi.ts";
import { type AgentState, readAgentState } from "../adapters/machine/agentState.ts";
import { readBootScriptNotice } from "../adapters/machine/bootScript.ts";
import { readVolumeIdInUse } from "../adapters/volume/device.ts";
import { listDivergedCopies } from "../adapters/volume/divergedCopies.ts";
import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { readEarliestCertificateExpiry } from "../adapters/machine/tlsFiles.ts";
import { readInstanceId } from "../adapters/aws/imds.ts";
import { paths } from "../adapters/os/paths.ts";
import { describeError } from "../adapters/os/log.ts";
import { queryEtcdServiceState } from "../adapters/os/systemd.ts";
import { hasDefragmentationFile } from "../upkeep/defragment.ts";
import { readNoSpaceState, readUpkeepState, type UpkeepState } from "../upkeep/upkeepState.ts";

type StatusAnswer = AgentResponse<"status">;

/** The fields of `status` that come from etcd. */
type EtcdStatusFields = Pick<
  StatusAnswer,
  "memberId" | "clusterId" | "role" | "version" | "revision" | "dbSizeBytes" | "health"
>;

type UpkeepStatusFields = UpkeepState & { readonly budget: UpkeepState["defragmentation"] };

/** The contract's fields of `status`, and extra ones for an operator who runs it on the machine. */
interface MachineStatus extends StatusAnswer {
  readonly name: string;
  readonly zone: string;
  readonly address: string;
  readonly service: Awaited<ReturnType<typeof queryEtcdServiceState>>;
  readonly configSha256: string | undefined;
  readonly agent: AgentState | undefined;
  readonly upkeep?: UpkeepStatusFields;
}

/**
 * Collects what `status` prints about this machine and its member, whatever state they are in. A
 * value that is unknown is left out, or replaced by the reason.
 */
export async function collectMachineStatus(): Promise<MachineStatus> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  const [instance, agent, notice, service, applied, volume, upkeep, etcd] = await Promise.all([
    readInstanceId().catch(() => undefined),
    readAgentState(),
    readFileIfExists(paths.notice),
    queryEtcdServiceState(),
    readFileIfExists(paths.applied),
    readVolumeIdInUse(),
    readUpkeepStatus(),
    queryEtcdStatus(config.address),
  ]);
  const turn = config.maintenanceWindow === undefined ? "its turn" : "the maintenance window";
  const reboot =
    config.rebootForUpdates === true
      ? `an update asks for a reboot, which follows in ${turn}, when all members are healthy`
      : "an update asks for a reboot: set rebootForUpdates, and run `pulumi up`";
  const notices = [
    notice?.trim() ?? [],
    existsSync(paths.rebootRequired) ? reboot : [],
    (await readBootScriptNotice()) ?? [],
  ].flat();
  return {
    name: config.member,
    zone: config.zone,
    address: config.address,
    instanceId: instance,
    volumeId: volume ?? config.volume.id,
    agent,
    ...(notices.length === 0 ? {} : { notice: notices.join("; ") }),
    service,
    configSha256: applied?.trim(),
    ...(upkeep === undefined ? {} : { upkeep }),
    quotaBytes: getQuotaBytes(config),
    isCertificateExpired: ((await readEarliestCertificateExpiry()) ?? Infinity) < Date.now(),
    ...(agent?.wait === "volumeHangs"
      ? {}
      : { ...(await readVolumeFacts()), ...(await readDivergedCopies()) }),
    ...etcd,
    // A hung volume overrides etcd's health, because etcd may still answer reads.
    ...(agent?.wait === "volumeHangs" ? { health: "its volume hangs" } : {}),
  };
}

/** Returns no facts while the volume is unmounted or unreadable. */
async function readVolumeFacts(): Promise<Pick<StatusAnswer, "freeBytes" | "isDefragmenting">> {
  try {
    const [mount, root] = await Promise.all([stat(paths.mount), stat("/")]);
    if (mount.dev === root.dev) return {};
    const { bavail, bsize } = await statfs(paths.mount);
    return { freeBytes: bavail * bsize, isDefragmenting: await hasDefragmentationFile() };
  } catch {
    return {};
  }
}

async function readDivergedCopies(): Promise<Pick<StatusAnswer, "divergedCopies">> {
  const divergedCopies = (await listDivergedCopies()).map(({ folder, at }) => ({ folder, at }));
  return divergedCopies.length === 0 ? {} : { divergedCopies };
}

/** Merges the results of upkeep with those of clearing the NOSPACE alarm. */
async function readUpkeepStatus(): Promise<UpkeepStatusFields | undefined> {
  const [upkeep, { problem, ...noSpace }] = await Promise.all([
    readUpkeepState(),
    readNoSpaceState(),
  ]);
  const at = upkeep.at || noSpace.curedAt;
  const [defragmentation] = [upkeep.defragmentation, noSpace.defragmentation]
    .filter((each) => each !== undefined)
    .sort((a, b) => b.at - a.at);
  const problems = {
    ...upkeep.problems,
    ...(problem === undefined ? {} : { defragmentation: problem }),
  };
  // `budget` is the earlier name, which scripts may still read.
  return at === undefined
    ? undefined
    : { ...upkeep, ...noSpace, at, problems, defragmentation, budget: defragmentation };
}

async function queryEtcdStatus(address: string): Promise<EtcdStatusFields> {
  try {
    // One missed deadline on a busy machine must not look like a frozen etcd.
    return await withEtcdClient(address, 2000, readEndpointStatus).catch(async () =>
      withEtcdClient(address, 3000, readEndpointStatus),
    );
  } catch (error) {
    return { health: `etcd does not answer: ${describeError(error)}` };
  }
}

async function readEndpointStatus(endpoint: EtcdEndpoint): Promise<EtcdStatusFields> {
  const facts = await endpoint.status();
  const role = facts.isLearner ? "learner" : facts.leader === facts.id ? "leader" : "follower";
  // Listing members needs a quorum but no permission, so it works with access control on.
  const health = await endpoint.memberList().then(
    () => (facts.errors.length === 0 ? "healthy" : facts.errors.join("; ")),
    (error: unknown) => `no quorum: ${describeError(error)}`,
  );
  return {
    memberId: facts.id,
    clusterId: facts.clusterId,
    role: facts.leader === undefined && !facts.isLearner ? "no leader" : role,
    version: facts.version,
    revision: Number(facts.revision),
    dbSizeBytes: facts.dbSizeBytes,
    health,
  };
}
