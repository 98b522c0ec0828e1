/**
 * The commands with which Pulumi updates a member: `repair`, `converge`, `bootstrap` and `replace`.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import { readInstanceId } from "../adapters/aws/imds.ts";
import { readClusterRecord } from "../adapters/aws/recordStore.ts";
import { createTransientCheck, retryWhileBooting } from "../adapters/aws/throttling.ts";
import {
  readAgentState,
  describeAgentState,
  AgentRefusalWatch,
} from "../adapters/machine/agentState.ts";
import {
  loadDesiredState,
  loadMachineIdentity,
  type DesiredState,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { applyRevokedClients } from "../adapters/machine/revokedClients.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { withLock } from "../adapters/os/lock.ts";
import { createDedupingLogger, describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { getRoster, type RosterMember } from "../cluster/record.ts";
import { convergeMember, type ConvergeMode, type ConvergeOutcome } from "./converge.ts";
import { releaseInheritedLock } from "./updateLock.ts";
import { MemberReadinessCheck } from "./readiness.ts";
import { readReplacementRequest } from "./replaceMachine.ts";

/** The output of `bootstrap`. */
export type MemberUpdateResult =
  | {
      readonly member: string;
      readonly id: string;
      readonly clusterId: string;
      readonly role: "leader" | "follower";
      readonly version: string;
      readonly configSha256: string;
      readonly changed: boolean;
    }
  /**
   * The output of `repair`: the member may be unchanged or still down, which later commands check.
   */
  | {
      readonly member: string;
      readonly configSha256: string;
      readonly changed: boolean;
      readonly state: string;
    }
  /** The machine terminates itself; its replacement answers the next command. */
  | {
      readonly member: string;
      readonly configSha256: string;
      readonly changed: true;
      readonly leaves: { readonly instanceId: string; readonly because: string };
    };

/** Time to wait for the machine's lock; longer than a main loop round that waits for a device. */
const lockTimeoutSeconds = 60;

/**
 * Seconds to wait for the other members to elect a leader, come back or catch up before the turn is
 * refused.
 */
const unhealthyGraceSeconds = 60;

/**
 * Seconds for a repaired member to come back before the other members' turns continue without it.
 */
const repairTimeoutSeconds = 60;

/**
 * Takes this member to a desired state, and waits until the next member may change. Does nothing if
 * it is there already. It waits for a quorum, not for every member, because members that come later
 * in Pulumi's order may still be down.
 */
export async function updateMember(
  mode: ConvergeMode,
  sha256: string,
  timeoutSeconds: number,
): Promise<MemberUpdateResult> {
  const end = performance.now() + timeoutSeconds * 1000;
  const left = (): number => Math.max(0, (end - performance.now()) / 1000);
  const machine = await retryWhileBooting(left(), loadMachineIdentity);
  const desired = await retryWhileBooting(left(), () => loadDesiredState(machine, sha256));
  const answer = { member: machine.member, configSha256: sha256 };
  if (mode === "repair") {
    // Only `repair` runs on every member even if another one is down.
    await applyRevokedClients(machine);
    return {
      ...answer,
      ...(await repairIfDown(machine, desired, Math.min(left(), repairTimeoutSeconds))),
    };
  }
  const outcome = await convergeWhenAllowed(machine, desired, mode, left);
  if (outcome.kind === "runs") {
    throw new Error(`${machine.member}: was not changed, and no reason was given`);
  }
  if (outcome.kind === "leaves") {
    if (mode === "bootstrap") {
      throw new Error(`${machine.member}: this is still the old machine, which is shutting down`);
    }
    const leaves = { instanceId: await readInstanceId(), because: outcome.because };
    return { ...answer, changed: true, leaves };
  }
  const member = new MemberReadinessCheck(desired.config);
  const refusal = new AgentRefusalWatch(machine.member);
  const checkReady = async (): Promise<MemberStatus> => {
    await refusal.look();
    return member.check(await readCurrentRoster(machine, desired));
  };
  const status = await withRetries(
    {
      timeoutSeconds: left(),
      onRetry: createDedupingLogger(),
      isTransient: createTransientCheck(),
    },
    checkReady,
  );
  if (mode === "bootstrap") {
    // Release the update lock that the previous machine took. If this machine has been told to shut
    // down since, it holds the lock itself and keeps it. The main loop may still be hashing.
    await withLock(
      async () => {
        if ((await readReplacementRequest()) === undefined) {
          await releaseInheritedLock(desired.config);
        }
      },
      Math.max(lockTimeoutSeconds, Math.ceil(left())),
    );
  }
  return {
    ...answer,
    id: status.id,
    clusterId: status.clusterId,
    role: status.leader === status.id ? "leader" : "follower",
    version: status.version,
    changed: outcome.changed,
  };
}

/** Replaces this machine, in the member's turn; the desired state stays the same. */
export async function replaceThisMachine(timeoutSeconds: number): Promise<MemberUpdateResult> {
  const approved = (await readFileIfExists(paths.approved))?.trim();
  if (approved === undefined) {
    throw new Error(
      "this machine has no desired state yet; `etcd-cluster status` shows what its agent is waiting for",
    );
  }
  return updateMember("replace", approved, timeoutSeconds);
}

/**
 * Applies the desired state if etcd is down here. If the member stays down, the other members'
 * turns report that. A refusal fails this command only before the cluster has formed, or has
 * admitted this member: the steps that follow would wait in vain.
 */
async function repairIfDown(
  machine: Machine,
  desired: DesiredState,
  seconds: number,
): Promise<{ changed: boolean; state: string }> {
  let changed = false;
  const refusal = new AgentRefusalWatch(machine.member);
  const attempt = async (): Promise<void> => {
    await refusal.look();
    // The member is not in the roster yet; `resize` adds it later, so stop retrying.
    if ((await readAgentState())?.wait === "roster") {
      throw new NonRetryableError(await describeAgentState());
    }
    const outcome = await withLock(
      () => convergeMember(machine, desired, "repair"),
      lockTimeoutSeconds,
    );
    changed ||= outcome.kind === "done" && outcome.changed;
    if (outcome.kind === "done") {
      await new MemberReadinessCheck(desired.config).check(
        await readCurrentRoster(machine, desired),
      );
    }
  };
  try {
    await withRetries(
      {
        timeoutSeconds: seconds,
        onRetry: createDedupingLogger(),
        isTransient: createTransientCheck(),
      },
      attempt,
    );
  } catch (error) {
    if ((await readAgentState())?.state === "refused" && !(await isMemberInService(machine))) {
      throw error;
    }
    return { changed, state: describeError(error) };
  }
  return { changed, state: await describeAgentState() };
}

/**
 * Whether the cluster has formed and this member is in the roster. True unless the record says
 * otherwise.
 */
async function isMemberInService({ bucket, member }: Machine): Promise<boolean> {
  const view = await readClusterRecord(bucket);
  return view.kind === "present"
    ? view.record.formed && view.record.roster.some(({ name }) => name === member)
    : view.kind === "unreachable";
}

async function convergeWhenAllowed(
  machine: Machine,
  desired: DesiredState,
  mode: ConvergeMode,
  left: () => number,
): Promise<Exclude<ConvergeOutcome, { kind: "wait" }>> {
  const logProgress = createDedupingLogger();
  const refusal = new AgentRefusalWatch(machine.member);
  const attempt = async (): Promise<ConvergeOutcome> => {
    await refusal.look();
    return withLock(() => convergeMember(machine, desired, mode), lockTimeoutSeconds);
  };
  let deadline: number | undefined;
  for (;;) {
    const outcome = await withRetries(
      { timeoutSeconds: left(), onRetry: logProgress, isTransient: createTransientCheck() },
      attempt,
    );
    if (outcome.kind !== "wait") {
      return outcome;
    }
    logProgress(`waiting for ${outcome.needs}`);
    if (outcome.others === true) {
      deadline = undefined;
      await sleep(1000);
      continue;
    }
    deadline ??= performance.now() + 1000 * Math.min(unhealthyGraceSeconds, left());
    if (performance.now() >= deadline) {
      throw new NonRetryableError(
        `${machine.member}: refused, nothing was changed: it waited for ${outcome.needs}. Remedy: \`etcd-cluster status\` shows which member is not healthy and why; repair it and run ${mode === "replace" ? "this command again" : "`pulumi up` again, which continues here"}`,
      );
    }
    await sleep(1000);
  }
}

/** The current members; without the bucket, the configured ones. */
async function readCurrentRoster(
  { bucket }: Machine,
  { config }: DesiredState,
): Promise<readonly RosterMember[]> {
  const view = await readClusterRecord(bucket);
  if (view.kind === "unreachable") {
    logLine(describeError(view.reason));
  }
  return getRoster(config, view);
}
