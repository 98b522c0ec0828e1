/** The tasks of upkeep, and the check whether one is due. */

import { setTimeout as sleep } from "node:timers/promises";

import { withRetries } from "../../../components/contract/util/retry.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { requestPreload } from "../adapters/etcd/preloadRequests.ts";
import {
  loadApprovedState,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { listDivergedCopies } from "../adapters/volume/divergedCopies.ts";
import { isBackupCopied } from "../backup/store.ts";
import { takeBackup, UnprovenBackupError } from "../backup/take.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import { trackLogGrowth } from "../decisions/backup/backupSchedule.ts";
import {
  isBackupUrgent,
  planArchiveExpiry,
  planBackup,
  planDefragmentation,
  runsRegularDrills,
  shouldRunDrill,
  trackDefragWaits,
  trackRole,
} from "../decisions/upkeep/upkeepPlan.ts";
import { isUpdateLockHeld, withUpdateLock } from "../rollout/updateLock.ts";
import { syncAuthIfDue, isAuthSyncDue } from "./accessTask.ts";
import { runDefragAction } from "./defragment.ts";
import { drillIfDue } from "./drillTask.ts";
import { requireSpaceToDefragment } from "./freeSpace.ts";
import {
  confirmCopiedProof,
  expireArchivedLog,
  expireSources,
  readKeepDays,
  thinOutBackups,
  updateDrillTimes,
} from "./retention.ts";
import { readUpkeepState, writeUpkeepState, type UpkeepState } from "./upkeepState.ts";
import { trackBackupCopy, type BackupCopyState } from "./backupCopy.ts";
import { deleteExpiredFolders } from "./setAsideExpiry.ts";
import { checkSourceIfDue, findDueSourceCheck } from "./sourceCheck.ts";
import { hasFoundDamagedValues, trackDataLoss } from "./dataLoss.ts";
import { computeMetricValues, publishMetrics } from "./metrics.ts";
import { observeForUpkeep, type UpkeepObservation, readTlsIfInstalled } from "./observe.ts";
import { listUnprovenBackups } from "../backup/unproven.ts";

const minuteMs = 60_000;

/** A run has work that is due, and the lowest share of a busy CPU, so it waits longer for etcd. */
const runLookTimeoutMs = 10_000;

/** How often a run looks for an urgent backup during its drill. */
const urgentBackupCheckMs = 10_000;

/** The result of an upkeep run. */
export interface UpkeepResult {
  readonly member: string;
  /** A description of each completed task. */
  readonly done: readonly string[];
  /** What failed, by task. The next run tries again. */
  readonly problems: Readonly<Record<string, string>>;
}

/** Seconds to wait for the upkeep lock, which the agent holds during its minutely check. */
const upkeepLockTimeoutSeconds = 60;

/**
 * What etcd-upkeep.service runs when something is due: metrics, users and roles, a backup,
 * defragmentation, a restore drill. A task that fails does not affect the others, and none stops or
 * starts etcd.
 */
export async function runUpkeep(): Promise<UpkeepResult> {
  const machine = await loadMachineIdentity();
  return withLock(
    async () => new UpkeepRun(machine, await readUpkeepState()).runDueTasks(),
    upkeepLockTimeoutSeconds,
    paths.upkeepLock,
  );
}

/**
 * The agent's minutely check: gathers the facts, sends metrics, and returns whether an upkeep task
 * is due. It does nothing while upkeep runs, because upkeep then sends the metrics itself.
 */
export async function checkUpkeepDue(machine: Machine): Promise<boolean> {
  return withLock(
    async () => new UpkeepRun(machine, await readUpkeepState()).checkDue(),
    0,
    paths.upkeepLock,
  );
}

class UpkeepRun {
  readonly #machine: Machine;
  readonly #done: string[] = [];
  readonly #problems: Record<string, string> = {};
  #state: UpkeepState;
  #newest: BackupInfo | undefined;

  constructor(machine: Machine, state: UpkeepState) {
    this.#machine = machine;
    this.#state = { ...state, newestSeen: { ...state.newestSeen } };
  }

  async checkDue(): Promise<boolean> {
    const hasFailedBefore = this.#state.lookProblem !== undefined;
    const view = await this.#look();
    // `status` has better words for a member that does not serve, and a restart needs no warning.
    if (view.lookProblem !== undefined && hasFailedBefore && view.agent?.state === "running") {
      this.#problems["look"] = view.lookProblem;
    }
    await this.#part("metrics", () => this.#publish(view));
    if (view.bucketProblem !== undefined) {
      this.#problems["backup"] = view.bucketProblem.slice(0, 2000);
    }
    this.#remember(await updateDrillTimes(view, this.#state));
    this.#remember(await confirmCopiedProof(view, this.#state));
    const accessIsDue = await this.#part("access", () => isAuthSyncDue(view, this.#state.access));
    const due =
      accessIsDue === true ||
      planBackup(view, this.#state) !== undefined ||
      planDefragmentation(view, this.#state).kind !== "idle" ||
      (await findDueSourceCheck(view)) !== undefined ||
      shouldRunDrill(view, this.#state) ||
      planArchiveExpiry(view, this.#state) !== undefined;
    // While a task is due, keep the earlier problems: only the upkeep run can resolve them.
    const problems = due ? { ...this.#state.problems, ...this.#problems } : this.#problems;
    await writeUpkeepState({ ...this.#state, at: Date.now(), problems });
    return due;
  }

  async runDueTasks(): Promise<UpkeepResult> {
    // Giving up would delay what is due by a minute, and a busy machine is when it matters.
    const view = await withRetries(
      { pausesMs: [1000, 1000], isPending: ({ lookProblem }) => lookProblem !== undefined },
      () => this.#look(runLookTimeoutMs),
    );
    if (view.lookProblem !== undefined) this.#problems["look"] = view.lookProblem;
    await this.#part("metrics", () => this.#publish(view));
    const ended = new AbortController();
    // Repeat metrics and access control during tasks that take minutes: missing metrics raise
    // alarms, and wrong access control locks clients out.
    const meanwhile: Promise<unknown>[] = [
      this.#everyMinute("metrics", (now) => this.#publish(now), ended.signal),
    ];
    try {
      await this.#part("access", () => this.#access(view));
      meanwhile.push(this.#everyMinute("access", (now) => this.#access(now), ended.signal));
      await this.#part("backup", () => this.#backup(view));
      if (planDefragmentation(view, this.#state).kind !== "idle") {
        // Observe again, because leadership may have moved during a long backup.
        await this.#part("defragmentation", async () => this.#defragmentInTurn());
      }
      // The process ends with the run, and these tasks with it. They survive a kill at any step.
      const urgent = this.#waitForUrgentBackup(ended.signal);
      meanwhile.push(urgent);
      if ((await Promise.race([this.#drillAndExpire(view), urgent])) === "urgent") {
        this.#did("gave way to a backup that is due: the next run takes it");
      }
    } finally {
      ended.abort();
      await Promise.all(meanwhile);
    }
    // The agent skips its check during a run, so a change of access could wait for two minutes.
    if (Date.now() - view.now > minuteMs / 2) {
      await this.#part("access", async () => this.#access(await this.#look()));
    }
    await writeUpkeepState({ ...this.#state, at: Date.now(), problems: this.#problems });
    return { member: this.#machine.member, done: this.#done, problems: this.#problems };
  }

  async #drillAndExpire(view: UpkeepObservation): Promise<undefined> {
    await this.#part("source", () => checkSourceIfDue(view));
    await this.#part("drill", () => this.#drill(view));
    await this.#part("thinning", async () => {
      // The task `backup` reports a bucket that does not answer.
      if (view.bucketProblem === undefined) this.#remember(await readKeepDays(view));
      this.#remember(await confirmCopiedProof(view, this.#state));
      this.#remember(await thinOutBackups(view, this.#state));
      this.#remember(await expireSources(view, this.#state));
    });
    await this.#part("journal", async () => {
      this.#remember(await expireArchivedLog(view, this.#state));
    });
    await this.#part("cleanup", () => deleteExpiredFolders(view, this.#state));
  }

  async #waitForUrgentBackup(signal: AbortSignal): Promise<"urgent" | undefined> {
    while (await sleep(urgentBackupCheckMs, true, { signal }).catch(() => false)) {
      // The minutely tasks report a look that throws.
      const view = await this.#look(runLookTimeoutMs).catch(() => undefined);
      if (view !== undefined && isBackupUrgent(view, this.#state)) return "urgent";
    }
    return undefined;
  }

  async #look(ownTimeoutMs?: number): Promise<UpkeepObservation> {
    const { config } = await loadApprovedState(this.#machine);
    const view = await observeForUpkeep(
      this.#machine,
      config,
      await readTlsIfInstalled(),
      this.#state.newestSeen,
      ownTimeoutMs,
    );
    const { newest, counters, lookProblem } = view;
    if (lookProblem !== undefined && this.#state.lookProblem === undefined) {
      logLine(`upkeep cannot look: ${lookProblem}`);
    }
    this.#newest = newest;
    this.#state = {
      ...this.#state,
      ...(newest === undefined ? {} : { newest: { key: newest.key, takenAt: newest.takenAt } }),
      lookProblem,
      ...trackRole(view, this.#state),
      ...trackDefragWaits(view, this.#state),
    };
    if (newest !== undefined && counters?.logBytes !== undefined) {
      const { startedAt, logBytes: written } = counters;
      const reading = { after: newest.key, startedAt, written };
      this.#state.logGrowth = trackLogGrowth(this.#state.logGrowth, reading);
    }
    return view;
  }

  async #part<T>(name: string, action: () => Promise<T>): Promise<T | undefined> {
    try {
      return await action();
    } catch (error) {
      const reason = describeError(error).slice(0, 2000);
      this.#problems[name] = reason;
      logLine(`${name}: ${reason}`);
      return undefined;
    }
  }

  async #publish(view: UpkeepObservation): Promise<void> {
    const copy = view.config.backup.hasCopy && (await this.#trackCopy(view));
    const dataLoss = await trackDataLoss(this.#state.dataLoss, view, await listDivergedCopies());
    const unproven = (await listUnprovenBackups()).find(
      ({ key }) => key === view.newest?.key && key !== this.#state.drilled?.proven,
    )?.reason;
    this.#state = { ...this.#state, copy, dataLoss, unproven };
    if (view.config.metrics === false) return;
    const { since = view.now, counters, newest, own, drilled } = this.#state;
    const earlier = { since, counters, newestAt: newest?.takenAt, ownAt: own?.at, copy, dataLoss };
    const drills = runsRegularDrills(view, this.#state) ? { drilled } : undefined;
    const values = computeMetricValues(view, { ...earlier, unproven }, drills);
    const valuesDamaged = await hasFoundDamagedValues(view.now);
    await publishMetrics(this.#machine.clients, { ...values, valuesDamaged });
    const seen = view.counters === undefined ? {} : { counters: view.counters };
    this.#state = { ...this.#state, ...seen };
  }

  async #trackCopy({ config, newest, now }: UpkeepObservation): Promise<BackupCopyState> {
    const { copyDestinations = [] } = config.backup;
    const destinations = copyDestinations.join(" ");
    const before = this.#state.copy?.destinations === destinations ? this.#state.copy : {};
    const after = await trackBackupCopy(before, newest, now, (key) =>
      isBackupCopied(this.#machine.bucket, key, copyDestinations),
    );
    return { ...after, destinations };
  }

  /** Repeats a task every minute with fresh facts, until the signal aborts. */
  async #everyMinute(
    name: string,
    task: (view: UpkeepObservation) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    while (await sleep(minuteMs, true, { signal }).catch(() => false)) {
      await this.#part(name, async () => task(await this.#look()));
    }
  }

  async #backup(view: UpkeepObservation): Promise<void> {
    if (view.bucketProblem !== undefined) {
      throw new Error(view.bucketProblem);
    }
    const due = planBackup(view, this.#state);
    if (due === undefined) {
      return;
    }
    const attempt = { startedAt: Date.now(), inUseBytes: view.own.status?.dbInUseBytes ?? 0 };
    const backup = await takeBackup(this.#machine, due)
      .catch((error: unknown) => {
        if (!(error instanceof UnprovenBackupError)) throw error;
        logLine(error.message);
        return error.backup;
      })
      .finally(() => {
        this.#remember({ lastAttempt: { ...attempt, endedAt: Date.now() } });
      });
    this.#newest = backup;
    this.#did(`backup ${backup.key}`);
    this.#state.newestSeen[backup.member] = backup.key;
    const { key, takenAt, rank } = backup;
    const own = { at: takenAt, generation: rank.generation };
    // Reset the log counter even if another member's falsely named backup stays the newest.
    const logGrowth = this.#state.logGrowth && { ...this.#state.logGrowth, after: key, bytes: 0 };
    this.#state = { ...this.#state, own, logGrowth, newest: { key, takenAt } };
  }

  async #access(view: UpkeepObservation): Promise<void> {
    const access = await syncAuthIfDue(view, this.#state.access, (what) => {
      this.#did(what);
    });
    if (access !== undefined) this.#state = { ...this.#state, access };
  }

  /**
   * Takes the update lock in the name of the member to defragment, because updates, reboots and a
   * defragmentation near the quota may be due at the same moment.
   */
  async #defragmentInTurn(): Promise<void> {
    const view = await this.#look();
    const { address } = view.config;
    const action = planDefragmentation(view, this.#state);
    if (action.kind === "idle" || (await isUpdateLockHeld(address))) return;
    if (action.kind === "handOver") return this.#defragment(view);
    await withUpdateLock({ address, member: action.member }, async () => {
      const target = view.members.find(({ name }) => name === action.member);
      if (target?.status)
        await requestPreload(target, target.status.dbSizeBytes, await readAgentTls());
      await this.#defragment(await this.#look());
      return { kind: "done" };
    });
  }

  async #defragment(view: UpkeepObservation): Promise<void> {
    const action = planDefragmentation(view, this.#state);
    const tls = await readTlsIfInstalled();
    if (action.kind === "idle" || tls === undefined) {
      return;
    }
    // Record the attempt first, or one that fails would hold up clients every minute.
    const member = action.kind === "defragment" ? action.member : this.#machine.member;
    this.#state.defragmentedAt = { ...this.#state.defragmentedAt, [member]: Date.now() };
    if (action.kind === "defragment") {
      const { status } = view.members.find(({ name }) => name === action.member) ?? {};
      await requireSpaceToDefragment(this.#machine, action.member, status?.dbInUseBytes ?? 0);
    }
    const said = await runDefragAction(action, {
      self: this.#machine.member,
      tls,
      targets: view.members.flatMap(({ name, address, status }) =>
        status === undefined ? [] : [{ name, address, id: status.id, dbBytes: status.dbSizeBytes }],
      ),
    });
    this.#done.push(said);
    this.#state = { ...this.#state, defragmentation: { at: Date.now(), said } };
  }

  async #drill(view: UpkeepObservation): Promise<void> {
    const state = { read: () => this.#state, remember: this.#remember.bind(this) };
    // The newest backup may be one that this run has taken since the observation.
    const said = await drillIfDue({ ...view, newest: this.#newest }, state);
    if (said !== undefined) this.#did(`drill: ${said}`);
  }

  #remember(changes: Partial<UpkeepState>): void {
    this.#state = { ...this.#state, ...changes };
  }

  #did(what: string): void {
    this.#done.push(what);
    logLine(what);
  }
}
