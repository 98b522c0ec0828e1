/**
 * Terminates this machine, so that its Auto Scaling group launches a replacement. A command only
 * writes a request file; the main loop does the work, and resumes it after any interruption.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  isOperationalError,
  NonRetryableError,
  withRetries,
} from "../../../components/contract/util/retry.ts";
import { readInstanceId, readAmiAndInstanceType } from "../adapters/aws/imds.ts";
import { collectMemberAnswers, withEtcdClient } from "../adapters/etcd/client.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { stopEarlySource } from "../adapters/volume/earlySource.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow, runProgram } from "../adapters/os/process.ts";
import { queryEtcdServiceState, stopEtcd } from "../adapters/os/systemd.ts";
import { removeVolumeClaim } from "../adapters/volume/claim.ts";
import { readVolumeIdInUse } from "../adapters/volume/device.ts";
import { isEc2Error } from "../adapters/volume/ec2Volumes.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { isNeededForQuorum } from "../decisions/rollout/rollingUpdate.ts";
import { hasLeftLoadBalancer, rejoinLoadBalancer } from "./balancer.ts";
import { takeLockForNextMachine, type UpdateBlocked } from "./updateLock.ts";
import { takeOutOfService } from "./outOfService.ts";
import type { RosterMember } from "../cluster/record.ts";
import { recordEventIfChanged } from "../adapters/machine/eventSpool.ts";
import { flushEvents } from "../adapters/machine/eventUpload.ts";
import { flushLogs } from "../adapters/machine/logUpload.ts";

/**
 * Seconds for which a machine that is about to shut down waits for another member's turn to end.
 */
const updateLockWaitSeconds = 60;

/**
 * Why this machine must be replaced to match the desired state; undefined when it matches. A
 * changed boot script is no reason: the next machine gets it from the launch template.
 */
export function describeMachineDrift(
  is: Awaited<ReturnType<typeof readAmiAndInstanceType>>,
  wanted: MemberConfig["machine"],
): string | undefined {
  if (wanted === undefined) {
    return undefined;
  }
  const differences = [
    is.instanceType === wanted.instanceType
      ? undefined
      : `instance type ${is.instanceType} to ${wanted.instanceType}`,
    is.imageId === wanted.imageId ? undefined : `image ${is.imageId} to ${wanted.imageId}`,
  ].filter((each) => each !== undefined);
  return differences.length === 0 ? undefined : differences.join(", ");
}

/** How this machine differs from the desired instance type and image; undefined if it matches. */
export async function findReplacementReason(config: MemberConfig): Promise<string | undefined> {
  return config.machine === undefined
    ? undefined
    : describeMachineDrift(await readAmiAndInstanceType(), config.machine);
}

/**
 * Throws unless the role may terminate this machine. Checked before anything changes, because a
 * member that has stopped and cannot terminate would stay down.
 */
export async function requireTerminatePermission({ clients }: Machine): Promise<void> {
  const { TerminateInstancesCommand } = await import("../adapters/aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  const id = await readInstanceId();
  try {
    await ec2.send(new TerminateInstancesCommand({ InstanceIds: [id], DryRun: true }));
  } catch (error) {
    if (isEc2Error(error, "DryRunOperation")) return;
    const answer = errorMessage(error);
    throw isEc2Error(error, "UnauthorizedOperation")
      ? new NonRetryableError(`this machine's role does not let it terminate itself: ${answer}`)
      : new Error(`cannot check that this machine may terminate itself: ${answer}`);
  }
}

/**
 * Tells the agent to shut this machine down. sshd accepts no new connections from now on, so that
 * the next SSH login reaches the replacement.
 */
export async function requestMachineReplacement(because: string): Promise<void> {
  await withFailpoints("leave:ask", () => writeFileDurably(paths.leave, `${because}\n`));
  await runOrThrow("systemctl", ["mask", "--runtime", "--now", "ssh.socket", "ssh.service"]);
}

/** Why this machine is shutting down; undefined when it is not. */
export async function readReplacementRequest(): Promise<string | undefined> {
  return (await readFileIfExists(paths.leave))?.trim();
}

/**
 * Hands leadership over, stops etcd, detaches the volume and terminates the machine. Every step can
 * be repeated.
 */
export async function drainAndTerminate(
  machine: Machine,
  config: MemberConfig,
  because: string,
): Promise<void> {
  const isActive = (await queryEtcdServiceState()) === "active";
  const marker = isActive ? await readVolumeMarker() : undefined;
  const roster = (marker && (await readLastGoodRecord(marker)))?.roster ?? config.initialMembers;
  const findBlocker = async (): Promise<string | undefined> =>
    isActive ? findQuorumRisk(config.member, roster) : undefined;
  const first = await findBlocker();
  if (first !== undefined) return postponeTermination(first);
  await publishAgentState({
    state: "waiting",
    wait: "nextMachine",
    reason: `terminating this machine, so that its group launches a replacement: ${because}`,
  });
  const stop = async (): Promise<{ readonly kind: "leaves" } | UpdateBlocked> => {
    await runProgram("systemctl", ["stop", "etcd-upkeep.service"]);
    // Upkeep may take seconds to stop, and this member will be gone for minutes.
    const needs = await findBlocker();
    if (needs !== undefined) return { kind: "wait", needs };
    await withFailpoints("leave:stop", stopEtcd);
    return { kind: "leaves" };
  };
  // A rolling update has left the load balancer already, before its last health check.
  const isDrained = await hasLeftLoadBalancer();
  const renewLock = (): Promise<void> => tryTakeLock(config);
  const outcome = isActive
    ? await takeOutOfService({
        config,
        roster,
        because: `${config.member} gets a new machine: ${because}`,
        isDrained,
        renewLock,
        findBlocker,
        stop,
      })
    : await stop();
  if (outcome.kind === "wait") return postponeTermination(outcome.needs);
  await stopEarlySource();
  await removeVolumeClaim();
  await withFailpoints("leave:unmount", unmountDataVolume);
  await detachDataVolume(machine, config);
  await withFailpoints("leave:terminate", () => terminateThisMachine(machine, because));
}

/**
 * Continues without the lock if it cannot be had: there is none without a quorum, and the cluster
 * may need this machine's replacement to regain one.
 */
async function tryTakeLock(config: MemberConfig): Promise<void> {
  const policy = { timeoutSeconds: updateLockWaitSeconds, isTransient: isOperationalError };
  await withRetries(policy, () => takeLockForNextMachine(config)).catch((error: unknown) => {
    logLine(`stopping etcd without the lock: ${describeError(error)}`);
  });
}

/** What must happen before etcd can stop here without costing the quorum, if anything. */
async function findQuorumRisk(
  member: string,
  roster: readonly RosterMember[],
): Promise<string | undefined> {
  // Listing the alarms commits an entry, so a member whose disk hangs does not answer.
  const answers = await collectMemberAnswers(
    roster
      .filter(({ name }) => name !== member)
      .map(({ name, address }) => [name, withEtcdClient(address, 3000, (etcd) => etcd.alarms())]),
  );
  const down = [...answers].flatMap(([name, answer]) => ("failure" in answer ? [name] : []));
  if (!isNeededForQuorum(answers.size - down.length, roster.length)) return undefined;
  return `${down.join(", ")} to serve again, or replacing this machine would cost the quorum`;
}

async function postponeTermination(needs: string): Promise<void> {
  await rejoinLoadBalancer();
  const reason = `needs ${needs}; see \`etcd-cluster status\``;
  await publishAgentState({ state: "waiting", wait: "nextMachine", reason });
}

async function unmountDataVolume(): Promise<void> {
  if ((await runProgram("mountpoint", ["-q", paths.mount])).code === 0) {
    await runOrThrow("umount", [paths.mount]);
  }
}

/**
 * Detaches the volume early. A failure is only logged, as termination detaches it a little later.
 */
async function detachDataVolume({ clients }: Machine, config: MemberConfig): Promise<void> {
  const { DetachVolumeCommand } = await import("../adapters/aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  const volumeId = (await readVolumeIdInUse()) ?? config.volume.id;
  try {
    await withFailpoints("leave:detach", async () => {
      await ec2.send(
        new DetachVolumeCommand({ VolumeId: volumeId, InstanceId: await readInstanceId() }),
      );
    });
  } catch (error) {
    logLine(`cannot detach the volume before termination: ${describeError(error)}`);
  }
}

/** Terminates this EC2 instance; its Auto Scaling group launches a replacement. */
export async function terminateThisMachine(
  machine: Machine,
  because: string,
  how: { readonly SkipOsShutdown?: true } = {},
): Promise<void> {
  const { clients } = machine;
  const id = await readInstanceId();
  const text = `its agent terminates ${id}: ${because}`;
  logLine(text);
  await recordEventIfChanged("termination", ["machine", text]);
  await Promise.all([flushEvents(machine), flushLogs(machine)]);
  const { TerminateInstancesCommand } = await import("../adapters/aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  await ec2.send(new TerminateInstancesCommand({ ...how, InstanceIds: [id] }));
}
