/** Prevents NOSPACE on this member while writes flow, as decisions/space/nearQuota.ts decides. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { ensureDatabaseCached, preloadDatabase } from "../adapters/datadir/preload.ts";
import { readAgentTls, withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { readCompactionState } from "../adapters/etcd/metrics.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import { parseRetention } from "../cluster/retention.ts";
import {
  addSizeSample,
  chooseCompactionStep,
  chooseOwnDefragStep,
  forecastSpace,
  shouldCompactEarly,
  type SizeSample,
  type SpaceForecast,
} from "../decisions/space/nearQuota.ts";
import { formatMebibytes, hasNoSpaceAlarm } from "../decisions/space/noSpace.ts";
import { isUpdateLockHeld, withUpdateLock } from "../rollout/updateLock.ts";
import { compactAndWait, defragmentMember } from "./defragment.ts";
import { requireSpaceToDefragment } from "./freeSpace.ts";
import { queryQuotaUsage, readRoster } from "./quotaUsage.ts";
import { findSafeRevision } from "./safeCompaction.ts";
import { updateNoSpaceState } from "./upkeepState.ts";

const etcdCallTimeoutMs = 5000;

/** The least time before each of these is repeated. */
const repeatAfterMs = {
  readQuota: 60_000,
  preload: 300_000,
  uncached: 60_000,
  event: 600_000,
  // The room may last only seconds, so a failed hand-over or check must not cause a long pause.
  failedPreparation: 5000,
  failedDefrag: 60_000,
} as const;

/** After this time, steps that have made room go on only if a new forecast asks for them. */
const forecastLifetimeMs = 10_000;

type PacedAction = keyof typeof repeatAfterMs;

export class NoSpacePreventer {
  /** Whether the database should be watched closely. */
  isNearQuota = false;
  readonly #machine: Machine;
  readonly #lastAt = new Map<PacedAction, number>();
  #samples: readonly SizeSample[] = [];
  #quotaBytes = 0;
  #exhaustedRoomBytes: number | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Takes note of this member's status, and makes room if NOSPACE is imminent. */
  async round(status: MemberStatus | undefined): Promise<void> {
    this.isNearQuota = false;
    if (status === undefined) return;
    // The leader is about to compact and defragment, and cannot write a request to preload.
    if (hasNoSpaceAlarm(status)) void this.#preload();
    if (status.errors.length > 0 || status.isLearner) return;
    this.#samples = addSizeSample(this.#samples, { ...status, at: performance.now() });
    if (this.#startIfDue("readQuota")) await this.#readConfig();
    const forecast = forecastSpace(this.#samples, this.#quotaBytes);
    if (forecast === undefined) return;
    if (forecast.roomBytes > 2 * forecast.reserveBytes) this.#exhaustedRoomBytes = undefined;
    if (!forecast.isNear && forecast.defragmentation === "needless") return;

    const config = await this.#readConfig();
    if (forecast.quotaBytes !== this.#quotaBytes) return;
    this.isNearQuota = forecast.isNear;
    // Every member gets here at about the same time, and a compaction scans all their databases.
    await this.#preload();
    const hasRetention = parseRetention(config.etcd.environment) !== undefined;
    if (forecast.defragmentation !== "needless" && (await this.#defragment(config, forecast)))
      return;
    if (
      shouldCompactEarly(forecast, hasRetention, this.#exhaustedRoomBytes) &&
      (await this.#isDatabaseCached())
    ) {
      await withEtcdClient(config.address, etcdCallTimeoutMs, (etcd) =>
        this.#compact(etcd, config, forecast),
      );
    }
  }

  #isDue(action: PacedAction): boolean {
    return performance.now() - (this.#lastAt.get(action) ?? -Infinity) >= repeatAfterMs[action];
  }

  #startIfDue(action: PacedAction): boolean {
    const isDue = this.#isDue(action);
    if (isDue) this.#lastAt.set(action, performance.now());
    return isDue;
  }

  async #readConfig(): Promise<MemberConfig> {
    const { config } = await loadCachedApprovedState(this.#machine);
    this.#quotaBytes = getQuotaBytes(config);
    return config;
  }

  async #preload(): Promise<void> {
    if (!this.#startIfDue("preload")) return;
    await preloadDatabase().catch((error: unknown) => {
      logLine(`cannot preload the database: ${describeError(error)}`);
    });
  }

  /** A compaction from disk stops all members at once, for a NOSPACE that may never come. */
  async #isDatabaseCached(): Promise<boolean> {
    if (!this.#isDue("uncached")) return false;
    if (await ensureDatabaseCached()) return true;
    this.#lastAt.set("uncached", performance.now());
    logLine("not compacting before NOSPACE, because the database does not fit in memory");
    return false;
  }

  /** Compacts the oldest revisions in steps, until there is room or only recent ones are left. */
  async #compact(etcd: EtcdEndpoint, config: MemberConfig, forecast: SpaceForecast): Promise<void> {
    const { quotaBytes } = forecast;
    const startedAt = performance.now();
    const fruitlessStepsMs: number[] = [];
    let last: { readonly roomBytes: number; readonly at: number } | undefined;
    for (;;) {
      const { compactRevision, isSnapshotOpen } = await readCompactionState(config.address);
      // An open snapshot keeps freed pages in use, so the steps would go through all the history.
      if (isSnapshotOpen) return;
      // Let the last compaction take effect, whoever started it.
      if (compactRevision > 0n) await compactAndWait(etcd, compactRevision, quotaBytes);
      const { dbInUseBytes, errors } = await etcd.status();
      if (errors.length > 0) return;
      const [roomBytes, at] = [quotaBytes - dbInUseBytes, performance.now()];
      if (last !== undefined && roomBytes <= last.roomBytes) fruitlessStepsMs.push(at - last.at);
      else if (at - startedAt > forecastLifetimeMs) return;
      last = { roomBytes, at };
      const goal = chooseCompactionStep(forecast, { compactRevision, roomBytes, fruitlessStepsMs });
      const range = { after: compactRevision, upTo: forecast.recent.from };
      const step =
        typeof goal === "bigint"
          ? ((await findSafeRevision(config.address, goal, range)) ?? "exhausted")
          : goal;
      if (typeof step !== "bigint") {
        this.#exhaustedRoomBytes = step === "exhausted" ? roomBytes : undefined;
        return;
      }
      const usage = `${formatMebibytes(dbInUseBytes)} of ${formatMebibytes(quotaBytes)} are in use`;
      logLine(`${usage}: compacting up to revision ${step}`);
      if (this.#startIfDue("event")) {
        recordEvent(
          "alarm",
          `near the quota: ${usage}, so the oldest revisions are compacted before their retention ends. Remedy: raise backendQuotaGiB, or shorten compaction`,
        );
      }
      await compactAndWait(etcd, step, quotaBytes);
    }
  }

  /** Defragments this member if it is its turn, and returns whether it did. */
  async #defragment(config: MemberConfig, forecast: SpaceForecast): Promise<boolean> {
    const { member: name, address } = config;
    const isPaused = !this.#isDue("failedPreparation") || !this.#isDue("failedDefrag");
    if (isPaused || (await isUpdateLockHeld(address))) return false;
    const [roster, tls] = await Promise.all([readRoster(this.#machine, config), readAgentTls()]);
    const usage = await queryQuotaUsage(roster, tls);
    const step = chooseOwnDefragStep(name, forecast, usage, roster.length);
    if (step.kind === "wait") return false;
    // A defragmentation would wait for the snapshot, and the member would serve nothing meanwhile.
    if ((await readCompactionState(address)).isSnapshotOpen) return false;
    // This member cannot renew the lock through its own etcd while that defragments.
    const holder = {
      member: name,
      address: step.kind === "handOver" ? address : step.leader.address,
    };
    let failure: PacedAction = "failedPreparation";
    const act = async (etcd: EtcdEndpoint): Promise<{ readonly kind: "done" | "wait" }> => {
      const { id, leader, dbSizeBytes: dbBytes, dbInUseBytes } = await etcd.status();
      await requireSpaceToDefragment(this.#machine, name, dbInUseBytes);
      if (step.kind === "handOver") {
        const because = `${name} is near its quota, and has to be defragmented`;
        await moveLeadership(etcd, { from: name, to: step.to, because });
        return { kind: "wait" };
      }
      if (leader === id && roster.length > 1) return { kind: "wait" };
      failure = "failedDefrag";
      const { said } = await defragmentMember({ name, address, dbBytes }, tls);
      await updateNoSpaceState(() => ({ defragmentation: { at: Date.now(), said } }));
      return { kind: "done" };
    };
    try {
      const { kind } = await withUpdateLock(holder, () =>
        withEtcdClient(address, etcdCallTimeoutMs, act, tls),
      );
      return kind === "done";
    } catch (error) {
      this.#lastAt.set(failure, performance.now());
      throw error;
    }
  }
}
