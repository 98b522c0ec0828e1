/** The agent's main loop: gather facts, decide, act. */

import { setTimeout as sleep } from "node:timers/promises";

import { recordVolumeFirstUse } from "../adapters/aws/firstUse.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import { areClientsBlocked } from "../adapters/machine/clientBlock.ts";
import {
  loadApprovedState,
  matchesLocalArchitecture,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { dropRestoreRequest } from "../adapters/machine/restoreRequest.ts";
import { readInstalledRelease } from "../adapters/machine/selfUpdate.ts";
import { startSshServer, logToConsole } from "../adapters/machine/sshd.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { withLock } from "../adapters/os/lock.ts";
import { createDedupingLogger, describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { removeVolumeClaim } from "../adapters/volume/claim.ts";
import { removeJoinIntent } from "../adapters/volume/filesystem.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { nextAction } from "../decisions/member/nextAction.ts";
import {
  requestMachineReplacement,
  drainAndTerminate,
  readReplacementRequest,
} from "../rollout/replaceMachine.ts";
import { CommitIndexRecorder, CommitIndexReporter } from "./commitIndex.ts";
import { LogArchiver } from "../archive/logArchiver.ts";
import { listBackgroundTasks } from "./backgroundTasks.ts";
import { EarlyWorker } from "./earlyWork.ts";
import { FactGatherer, type GatheredFacts } from "./observe.ts";
import { noteResourceLosses } from "./resourceLosses.ts";
import { runAction } from "./runAction.ts";
import { createTaskRunner, type SetTaskCondition } from "./taskRunner.ts";
import { recordActionEvent, recordObservedEvents } from "./roundEvents.ts";
import { startFromDisks } from "./startFromDisks.ts";

/**
 * Seconds to wait for the lock: `bootstrap` may hold it for as long as etcd takes to stop and
 * start.
 */
const lockTimeoutSeconds = 300;

/** Seconds between two rounds while etcd runs and has a quorum. */
const healthyPollSeconds = 5;

/**
 * Round interval without a quorum or during a roll call. It is short at first, because each step
 * waits for another member's.
 */
const chooseOutagePollSeconds = (waited: number): number => (waited < 240 ? 0.5 : 1.5);

/** Seconds until the next round after an action, or while etcd writes its first log. */
const afterActionPollSeconds = 0.2;

/** Seconds until the next round after a step of a roll call, for which writes are stopped. */
const afterRollCallStepSeconds = 0.02;

/** Round interval for all other waits. It is short at first, as a volume may be about to attach. */
const chooseWaitPollSeconds = (waited: number): number => (waited < 120 ? 0.5 : 5);

/**
 * The agent's main loop, which agent-boot.service runs for the machine's whole life. Every round
 * takes the lock, gathers the facts, decides, acts, and releases the lock.
 *
 * The process exits, and systemd restarts it, when another agent release is installed. It also
 * exits once the member is healthy after an action, to free the memory that the action took (the
 * EC2 client, logs, databases).
 */
export async function runMainLoop(saveStatus: () => Promise<unknown>): Promise<string> {
  const release = await readInstalledRelease();
  const machine = await loadMachineIdentity();
  const archiver = new LogArchiver(machine);
  const setTaskCondition = createTaskRunner(listBackgroundTasks(machine, archiver, saveStatus));
  const agent = new MemberAgent(machine, archiver, setTaskCondition);
  setTaskCondition("booted", true);
  await publishAgentState({ state: "starting" });
  let waited = 0;
  for (;;) {
    let pace: PollPace = "waiting";
    try {
      pace = await withLock(() => agent.round(), lockTimeoutSeconds);
    } catch (error) {
      await publishAgentState({ state: "failing", reason: describeError(error) });
    }
    if ((await readInstalledRelease()) !== release) {
      // The next agent claims the volume again, unless it is too old to remove a claim.
      await removeVolumeClaim();
      // Exit after a failed round too: an older agent may not parse a newer desired state.
      return "another agent was installed; systemd starts it";
    }
    if (pace === "calm" && agent.isUpAfterAction) {
      return "the member is up; systemd starts an agent that only watches";
    }
    waited = pace === "waiting" || pace === "alert" ? waited + 1 : 0;
    const seconds = {
      calm: healthyPollSeconds,
      alert: chooseOutagePollSeconds(waited),
      soon: afterActionPollSeconds,
      now: afterRollCallStepSeconds,
      waiting: chooseWaitPollSeconds(waited),
    };
    await sleep(1000 * seconds[pace]);
  }
}

/**
 * How soon the next round comes. `calm`: etcd runs and has a quorum. `alert`: there is no quorum,
 * or a roll call is open. `soon`: after an action. `now`: after a step of a roll call. `waiting`: for
 * something outside this member.
 */
type PollPace = "calm" | "alert" | "soon" | "now" | "waiting";

class MemberAgent {
  readonly #machine: Machine;
  readonly #gatherer: FactGatherer;
  readonly #commits = new CommitIndexRecorder();
  readonly #reach: CommitIndexReporter;
  readonly #journal: LogArchiver;
  readonly #early: EarlyWorker;
  readonly #setTaskCondition: SetTaskCondition;
  readonly #logFailure = createDedupingLogger();
  #sshIsOpen = false;
  #hasEtcdStarted = false;
  #hasActed = false;
  #isServing = false;
  /** The volume whose first use is in the bucket, and when writing that was last tried. */
  #firstUse = { volumeId: "", triedAt: -Infinity };

  constructor(machine: Machine, archiver: LogArchiver, setTaskCondition: SetTaskCondition) {
    this.#machine = machine;
    this.#gatherer = new FactGatherer(machine, { comparesKeys: true });
    this.#journal = archiver;
    this.#early = new EarlyWorker(machine);
    this.#setTaskCondition = setTaskCondition;
    this.#reach = new CommitIndexReporter(machine.bucket, this.#gatherer.processState);
  }

  /** Whether this process has done more than observe, and etcd now serves its clients. */
  get isUpAfterAction(): boolean {
    return this.#hasActed && this.#isServing;
  }

  async round(): Promise<PollPace> {
    const because = await readReplacementRequest();
    if (because !== undefined) {
      const { config } = await loadApprovedState(this.#machine);
      await drainAndTerminate(this.#machine, config, because);
      return "waiting";
    }
    if (await this.#tryStartFromDisks()) return "soon";
    // Most tasks await etcd's first start: a machine that was never a member must not raise alarms.
    this.#hasEtcdStarted ||= (await readFileIfExists(paths.applied)) !== undefined;
    this.#setTaskCondition("etcdStarted", this.#hasEtcdStarted);
    const basis = await this.#gatherer.readStartState();
    // Replace a machine of the wrong architecture at once only if etcd is down. A serving member
    // waits for its turn in the rolling update.
    if (basis.service.state !== "active" && !matchesLocalArchitecture(basis.desired.config)) {
      await requestMachineReplacement(
        "the desired state needs a machine with another processor architecture",
      );
      return "soon";
    }
    await this.#openSshOnce();
    this.#journal.config = basis.desired.config;
    const hasArchive = basis.desired.config.backup.journalSeconds !== undefined;
    this.#setTaskCondition("archiveOn", this.#hasEtcdStarted && hasArchive);
    const gathered = await this.#gatherer.gather(basis);
    const { facts, live, desired } = gathered;
    this.#isServing = facts.live.quorum && live.status !== undefined && !areClientsBlocked();
    await noteResourceLosses(facts);
    const savedCommitIndex = await this.#keep(gathered);
    await recordObservedEvents(gathered);
    const action = nextAction(facts);
    await this.#early.advance(facts, action);
    if (action.kind === "idle") {
      await publishIdleState(gathered);
      await this.#sayReached(gathered, savedCommitIndex);
      if (facts.self.restoreRequest?.isAbandoned === true) await dropRestoreRequest();
    }
    await runAction(action, {
      machine: this.#machine,
      processState: this.#gatherer.processState,
      status: live.status,
      desired,
      facts,
    });
    await recordActionEvent(action);
    return this.#after(action, gathered);
  }

  /** After a failure the round goes on, because the bucket may have what the disks lack. */
  async #tryStartFromDisks(): Promise<boolean> {
    try {
      const local = await this.#gatherer.gatherFromDisks();
      if (local === undefined || !(await startFromDisks(local, nextAction))) return false;
      this.#gatherer.recordDiskStart(local.desired);
      this.#hasActed = true;
      return true;
    } catch (error) {
      this.#logFailure(`cannot start etcd from the disks alone: ${describeError(error)}`);
      return false;
    }
  }

  /** While etcd runs, drops the intent and saves the commit index. Returns the saved index. */
  async #keep({ facts, live }: GatheredFacts): Promise<bigint | undefined> {
    if (!facts.live.running || facts.disk.kind !== "data") {
      this.#commits.forget();
      return undefined;
    }
    await removeJoinIntent();
    return live.status === undefined ? undefined : this.#commits.update(live.status);
  }

  /** Reports the commit index to the bucket, where it survives the loss of the volume. */
  async #sayReached(
    { facts, live }: GatheredFacts,
    savedCommitIndex: bigint | undefined,
  ): Promise<void> {
    const { self, record } = facts;
    if (
      facts.live.quorum &&
      record.kind === "present" &&
      live.status &&
      savedCommitIndex !== undefined
    ) {
      const reached = { id: live.status.id, index: Number(savedCommitIndex) };
      await this.#reach.update({ self, record: record.record, reached });
      await this.#noteFirstUse(self.volumeId);
    }
  }

  /** Records when the volume was first used. A failure only delays replacing it if it is lost. */
  async #noteFirstUse(volumeId: string): Promise<void> {
    if (this.#firstUse.volumeId === volumeId || performance.now() - this.#firstUse.triedAt < 60_000)
      return;
    this.#firstUse.triedAt = performance.now();
    try {
      await recordVolumeFirstUse(this.#machine.bucket, this.#machine.member, volumeId);
      this.#firstUse.volumeId = volumeId;
    } catch (error) {
      logLine(`cannot note since when ${volumeId} is in use: ${describeError(error)}`);
    }
  }

  #after(action: AgentAction, { facts }: GatheredFacts): PollPace {
    // Poll fast during an operator's restore: writes stop once a majority has stopped, and resume
    // only after the last member has stopped too.
    if (facts.self.restoreRequest?.isAbandoned === false) {
      if (action.kind === "idle") return "alert";
      if (action.kind === "wait") return "soon";
    }
    switch (action.kind) {
      case "idle":
        // Keep polling fast while etcd does not answer: it may be a learner that awaits promotion.
        return this.#isServing || facts.record.kind !== "present" ? "calm" : "alert";
      case "wait":
        return action.name === "starting"
          ? "soon"
          : fastPolledWaits.includes(action.name)
            ? "alert"
            : "waiting";
      case "refuse":
      case "promote":
        return "waiting";
      case "correctRecord":
        // Do not set `hasActed`: an attacker could force corrections repeatedly, and a process that
        // exits after each would never run upkeep.
        this.#gatherer.dropCachedRecord();
        return "soon";
      default:
        this.#hasActed = true;
        this.#gatherer.dropCachedRecord();
        return rollCallSteps.includes(action.kind) ? "now" : "soon";
    }
  }

  /** SSH is opened first, so that people can log in whatever fails later. */
  async #openSshOnce(): Promise<void> {
    if (this.#sshIsOpen) {
      return;
    }
    try {
      await startSshServer(this.#machine);
      this.#sshIsOpen = true;
    } catch (error) {
      // Carry on, because etcd must not wait for SSH. After a reboot sshd has its key anyway.
      await logToConsole(`cannot fetch the SSH host key: ${describeError(error)}`);
    }
  }
}

const rollCallSteps: readonly AgentAction["kind"][] = [
  "callRoll",
  "hold",
  "attest",
  "propose",
  "setAside",
];

const fastPolledWaits: readonly Extract<AgentAction, { kind: "wait" }>["name"][] = [
  "rollCall",
  "quorum",
  "network",
  "damaged",
  "survivor",
  "replayDiffers",
  "noSource",
  "operator",
];

async function publishIdleState({ facts, live }: GatheredFacts): Promise<void> {
  if (facts.live.quorum && live.status !== undefined) {
    const reason = "blocks clients until etcd enforces access control";
    return publishAgentState(
      areClientsBlocked()
        ? { state: "waiting", wait: "accessControl", reason }
        : { state: "running" },
    );
  }
  const reason =
    live.status === undefined
      ? "etcd has started but does not answer yet"
      : "etcd runs but has no quorum";
  return publishAgentState({ state: "waiting", wait: "quorum", reason });
}
