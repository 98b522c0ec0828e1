/** Takes this machine's member from one desired state to another. */

import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { enableOrCancelDowngrade } from "../adapters/etcd/etcdctl.ts";
import { describeAgentState } from "../adapters/machine/agentState.ts";
import {
  fetchArtifacts,
  findWrongArchitectureBinary,
  installAgent,
  installArtifacts,
  removeOldArtifacts,
  checkEtcdBinary,
} from "../adapters/machine/artifacts.ts";
import {
  loadDesiredState,
  type DesiredState,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { renderEtcdEnvironment, getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { installPki, findFutureNotBefore } from "../adapters/machine/tlsFiles.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { queryEtcdServiceState, restartEtcd, startEtcd } from "../adapters/os/systemd.ts";
import { readVolumeIdInUse } from "../adapters/volume/device.ts";
import { growToDesiredSize } from "../adapters/volume/grow.ts";
import { writeUnenforcedMarker } from "../adapters/volume/unenforcedMarker.ts";
import { takeBackup } from "../backup/take.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import {
  requiresEtcdStop,
  decideMemberUpdate,
  type MemberChange,
  type MemberUpdateDecision,
} from "../decisions/rollout/rollingUpdate.ts";
import { approveStateIfNew } from "./approveChange.ts";
import { requireSuccessor } from "./bootObjects.ts";
import { refuseBadCaRotation, checkDroppedCaUnused } from "./caRotation.ts";
import { withUpdateLock, type UpdateBlocked } from "./updateLock.ts";
import { takeOutOfService } from "./outOfService.ts";
import { gatherUpdateFacts } from "./observe.ts";
import {
  requestMachineReplacement,
  readReplacementRequest,
  requireTerminatePermission,
  findReplacementReason,
} from "./replaceMachine.ts";
import { snapshotPastV2Requests } from "./v2Requests.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { rejoinLoadBalancer } from "./balancer.ts";

/** The result of one attempt to apply a desired state. */
export type ConvergeOutcome =
  /** The member is at the desired state; `changed` if it was not before. */
  | { readonly kind: "done"; readonly changed: boolean }
  /** The member cannot be updated now, but perhaps within seconds. */
  | UpdateBlocked
  /** `repair` did nothing, because etcd is running. */
  | { readonly kind: "runs" }
  /** This machine terminates itself; its replacement starts with the desired state. */
  | { readonly kind: "leaves"; readonly because: string };

/** The agent command that applies the desired state; each may do different things. */
export type ConvergeMode =
  /**
   * Changes the member only if its etcd is down. This runs on all members at once, before any of
   * them takes its turn, because a broken member would block the others.
   */
  | "repair"
  /** Updates the member in its turn of the rolling update. */
  | "converge"
  /** As `converge`, on a machine that has just replaced another one. */
  | "bootstrap"
  /** Replaces the machine in the member's turn; the desired state stays the same. */
  | "replace";

/** Hash of the desired state that etcd's current settings were made from. */
async function readAppliedStateHash(): Promise<string | undefined> {
  return (await readFileIfExists(paths.applied))?.trim();
}

/**
 * Takes this machine's member to a desired state, if it is its turn. The caller holds the machine's
 * lock. After an interruption the next call does everything again.
 *
 * The order matters. Nothing changes before the turn is granted and everything needed is on the
 * machine. A backup is taken before etcd's version changes. The desired state is approved before
 * the first effect, so that a machine that dies from here on boots with it.
 */
export async function convergeMember(
  machine: Machine,
  desired: DesiredState,
  mode: ConvergeMode,
): Promise<ConvergeOutcome> {
  const because = await readReplacementRequest();
  if (because !== undefined) {
    return { kind: "leaves", because };
  }
  const running = (await queryEtcdServiceState()) === "active";
  if (mode === "repair" && running) {
    return { kind: "runs" };
  }
  const before = await readAppliedStateHash();
  const approved = (await readFileIfExists(paths.approved))?.trim() ?? "";
  const replaced =
    mode === "replace" ? "requested by an operator" : await findReplacementReason(desired.config);
  // Both hashes must match: if another state was approved and half applied since, going back is a
  // change too.
  if (before === desired.sha256 && approved === desired.sha256 && replaced === undefined) {
    return { kind: "done", changed: false };
  }
  if (before === undefined && approved === desired.sha256) {
    // This machine has never started etcd, and the main loop is about to start it with this state.
    throw new Error(
      `${machine.member}: the agent is applying the desired state: ${await describeAgentState()}`,
    );
  }
  if (mode === "bootstrap" && replaced !== undefined) {
    throw new NonRetryableError(
      `${machine.member}: the new machine does not match the desired state either: ${replaced}`,
    );
  }
  const { config: old } = await loadDesiredState(machine, before ?? approved);
  refuseIdentityChange(old, desired.config, await readVolumeIdInUse());
  refuseBadCaRotation(old, desired.config);
  const { record } = await requireClusterRecord(machine.bucket);
  await checkDroppedCaUnused(old, desired.config, record);
  // An earlier attempt was left half applied, so etcd's current settings match neither state.
  const unfinished = before !== undefined && approved !== before && approved !== desired.sha256;
  const configChange = diffDesiredStates(old, desired.config, replaced);
  const validFrom = findFutureNotBefore(desired.config.certificates, Date.now());
  const change = {
    ...configChange,
    restart: configChange.restart || unfinished,
    ...(validFrom === undefined ? {} : { validFrom }),
  };
  const look = async (): Promise<UpdateBlocked | UpdateApproval> =>
    actOnUpdateDecision(
      desired.config,
      decideMemberUpdate(await gatherUpdateFacts(desired.config, record, change, running)),
    );
  const update = { machine, desired, record, change };
  const act = async (apply: () => Promise<ConvergeOutcome>): Promise<ConvergeOutcome> => {
    await prepareUpdate(update, running);
    // The agent that ran until now may be an older one, which writes no marker.
    const isNewAgent = old.artifacts.agent.sha256 !== desired.config.artifacts.agent.sha256;
    if (running && isNewAgent && !old.access.enabled) await writeUnenforcedMarker("wasOff");
    const outcome = await apply();
    if (outcome.kind === "done") {
      await removeOldArtifacts(desired.config, old);
    }
    return outcome;
  };
  const first = await look();
  if (first.kind === "wait") {
    return first;
  }
  if (!running || !requiresEtcdStop(change)) {
    return act(async () => {
      // An interrupted update may have left the load balancer.
      await rejoinLoadBalancer();
      await installUpdate(update);
      return activateUpdate(update, running);
    });
  }
  return withUpdateLock(
    desired.config,
    (renewLock) => act(() => updateServingMember(update, look, renewLock)),
    // In an upgrade, a lock without an owner may be that of an older agent's job on this machine.
    { inherits: mode !== "converge" },
  );
}

/** A change of this member that has been decided. */
interface MemberUpdate {
  readonly machine: Machine;
  readonly desired: DesiredState;
  readonly record: ClusterRecord;
  readonly change: MemberChange;
}

/** The decision that the member may be updated now. */
type UpdateApproval = Extract<MemberUpdateDecision, { readonly kind: "apply" }>;

/** Throws on a refusal, and enables or cancels a downgrade if the decision asks for that first. */
async function actOnUpdateDecision(
  { member, address }: MemberConfig,
  decision: MemberUpdateDecision,
): Promise<UpdateBlocked | UpdateApproval> {
  switch (decision.kind) {
    case "wait":
      return decision;
    case "refuse":
      throw new NonRetryableError(`${member}: refused, nothing was changed: ${decision.reason}`);
    case "apply": {
      const { first } = decision;
      if (first === undefined) {
        return decision;
      }
      await runOrRefuse("etcd refuses the downgrade", () =>
        enableOrCancelDowngrade(address, first),
      );
      return { kind: "wait", needs: `etcd to finish ${first.kind}` };
    }
  }
}

/**
 * Compares two desired states, and returns what the member has to do to get from one to the other.
 */
export function diffDesiredStates(
  old: MemberConfig,
  desired: MemberConfig,
  replaced: string | undefined,
): MemberChange {
  // A new root CA needs a restart: etcd reads those only at its start, but all other certificates
  // at every handshake.
  const read = ({ etcd, artifacts, certificates }: MemberConfig): string =>
    toCanonicalJson([etcd, artifacts.etcd, certificates.clientCa, certificates.peerCa]);
  return {
    restart: read(old) !== read(desired),
    ...(replaced === undefined ? {} : { machine: replaced }),
    version: { from: old.artifacts.etcd.version, to: desired.artifacts.etcd.version },
    moreQuota: getQuotaBytes(desired) > getQuotaBytes(old),
    ...(getQuotaBytes(desired) < getQuotaBytes(old) ? { lowerQuota: getQuotaBytes(desired) } : {}),
    grows: desired.volume.sizeGiB > old.volume.sizeGiB,
    certificates: toCanonicalJson(old.certificates) !== toCanonicalJson(desired.certificates),
  };
}

/** Does the slow part of an update, while the member serves as before. */
async function prepareUpdate(
  { machine, desired, change }: MemberUpdate,
  running: boolean,
): Promise<void> {
  const { config } = desired;
  if (change.machine !== undefined) {
    await requireTerminatePermission(machine);
    if (running) await requireSuccessor(machine, desired);
  }
  await fetchArtifacts(machine, config);
  const foreign = await findWrongArchitectureBinary(config);
  if (foreign !== undefined) {
    throw new NonRetryableError(
      `${config.member}: refused, nothing was changed: the archive in artifacts.${foreign} is for another processor than ${config.machine?.instanceType ?? "this machine"} has`,
    );
  }
  const failure = await checkEtcdBinary(machine, config);
  if (failure !== undefined) {
    throw new NonRetryableError(
      `${config.member}: refused, nothing was changed: the etcd of artifacts.etcd does not start: ${failure}`,
    );
  }
  if (change.grows) {
    await runOrRefuse(`${config.member}: its file system cannot be grown`, () =>
      withFailpoints("converge:grow", () => growToDesiredSize(config)),
    );
  }
  if (running && change.version.from !== change.version.to) {
    // Back up before a version change: the old etcd may be unable to read what the new one writes.
    await withFailpoints("converge:backup", () => takeBackup(machine, "planned"));
    if (change.version.to.startsWith("3.7.")) await snapshotPastV2Requests(config.address);
  }
}

async function updateServingMember(
  update: MemberUpdate,
  look: () => Promise<UpdateBlocked | UpdateApproval>,
  renewLock: () => Promise<void>,
): Promise<ConvergeOutcome> {
  const { record, change } = update;
  const { config } = update.desired;
  const installBetweenChecks = async (): Promise<string | undefined> => {
    const still = await look();
    if (still.kind === "wait") return still.needs;
    if (still.outage) logLine("this is the only member: etcd is unavailable while it restarts");
    await installUpdate(update);
    // Before a machine is replaced, the main loop makes the last check.
    if (change.machine !== undefined) return undefined;
    // Check once more, as the calls to AWS may have been slow.
    const version = { from: change.version.to, to: change.version.to };
    const last = decideMemberUpdate(
      await gatherUpdateFacts(config, record, { ...change, version }, true),
    );
    if (last.kind === "apply") return undefined;
    return last.kind === "wait" ? last.needs : last.reason;
  };
  return takeOutOfService({
    config,
    roster: record.roster,
    because: `a rolling update has reached ${config.member}`,
    renewLock,
    findBlocker: installBetweenChecks,
    stop: () => activateUpdate(update, true),
  });
}

/** Approves the desired state and, unless the machine is replaced, installs its files. */
async function installUpdate({ machine, desired, record, change }: MemberUpdate): Promise<void> {
  const { config } = desired;
  await installAgent(config);
  await withFailpoints("converge:approve", () => approveStateIfNew(machine, desired));
  if ((await readAppliedStateHash()) === undefined) {
    throw new Error(
      `${machine.member}: the desired state is approved, and the agent is applying it`,
    );
  }
  if (change.machine !== undefined) return;
  await withFailpoints("converge:install", async () => {
    await installArtifacts(machine, config);
    await installPki(machine.clients, config);
    await writeFileDurably(
      paths.etcdEnvironment,
      renderEtcdEnvironment(config, record, "existing"),
    );
  });
}

async function activateUpdate(
  { desired: { config, sha256 }, change }: MemberUpdate,
  running: boolean,
): Promise<ConvergeOutcome> {
  if (change.machine !== undefined) {
    await requestMachineReplacement(change.machine);
    return { kind: "leaves", because: change.machine };
  }
  if (change.restart) {
    recordEvent("change", `restarts etcd ${change.version.to} with the changed settings`);
    await restartWithNewSettings(config, running);
  }
  await withFailpoints("converge:applied", () => writeFileDurably(paths.applied, `${sha256}\n`));
  return { kind: "done", changed: true };
}

async function restartWithNewSettings(config: MemberConfig, running: boolean): Promise<void> {
  if (running) {
    await runOrRefuse(`${config.member}: the restart with the desired state failed`, () =>
      withFailpoints("converge:restart", restartEtcd),
    );
  } else if ((await readFileIfExists(paths.permit)) !== undefined) {
    // etcd has its start permit but is down, perhaps because of the old settings. Without the
    // permit, starting it is left to the main loop.
    await withFailpoints("converge:restart", startEtcd);
  }
}

/** Runs an action whose failure needs a change of configuration, not a retry. */
async function runOrRefuse(message: string, action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    throw new NonRetryableError(`${message}: ${describeError(error)}`);
  }
}

/**
 * A member's identity cannot change with its desired state: another address or volume means another
 * member, or a different operation.
 */
function refuseIdentityChange(
  old: MemberConfig,
  desired: MemberConfig,
  usedVolume: string | undefined,
): void {
  for (const field of ["cluster", "region", "bucket", "member", "zone", "address"] as const) {
    if (old[field] !== desired[field]) {
      throw new NonRetryableError(
        `${old.member}: its ${field} cannot change from ${old[field]} to ${desired[field]}`,
      );
    }
  }
  // The volume in use may differ from the configured one, because a replacement for a lost volume
  // is configured afterwards.
  const used = usedVolume ?? old.volume.id;
  if (desired.volume.id !== old.volume.id && desired.volume.id !== used) {
    throw new NonRetryableError(
      `${old.member}: its volume ${used} is in use, and can be replaced by ${desired.volume.id} only while etcd is stopped`,
    );
  }
}
