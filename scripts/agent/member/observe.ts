/** Gathers the facts for the agent's decisions. */

import { existsSync } from "node:fs";

import { scaleStartWaitSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { readVolumeUsedSeconds } from "../adapters/aws/firstUse.ts";
import { readInstanceId as askInstanceId } from "../adapters/aws/imds.ts";
import { readClusterRecord } from "../adapters/aws/recordStore.ts";
import {
  loadApprovedState,
  loadCachedApprovedState,
  matchesLocalArchitecture,
  type DesiredState,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { readMachineMemoryMiB } from "../adapters/machine/memory.ts";
import { readRestoreRequest } from "../adapters/machine/restoreRequest.ts";
import { fetchRevokedClients } from "../adapters/machine/revokedClients.ts";
import { installPrivateKeys, loadPrivateKeys } from "../adapters/machine/tlsFiles.ts";
import { readFileIfExists, writeFileDurably, readFileSize } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { memoizeAsync } from "../adapters/os/memoize.ts";
import { paths } from "../adapters/os/paths.ts";
import {
  RecentRestartCounter,
  EtcdServiceWatch,
  type EtcdServiceStatus,
} from "../adapters/os/systemd.ts";
import { VolumeFinder } from "../adapters/volume/attach.ts";
import {
  findWalDamage,
  diagnoseCrashLoop,
  recordDataDamage,
  crashesBeforeDataCheck,
  type CrashCause,
} from "../adapters/volume/corruption.ts";
import { mountAndInspectVolume, readVolumeIdInUse } from "../adapters/volume/device.ts";
import { attachArchivedLog } from "../archive/list.ts";
import { listBackupFacts } from "../backup/store.ts";
import type { ReachedLogIndex } from "../cluster/memberReports.ts";
import { getRoster, unreadRecord, type RecordReadResult } from "../cluster/record.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { AgentFacts, OwnMemberFacts } from "../decisions/facts.ts";
import { isEtcdRunning } from "../decisions/member/liveFacts.ts";
import { isRestoreRequested } from "../decisions/recovery/operatorRestore.ts";
import { RecoveryCache } from "../recovery/context.ts";
import { RollCallObserver, unreadRollCall } from "../recovery/observe.ts";
import { LastGoodRecordKeeper } from "./goodRecord.ts";
import { EtcdObserver, type EtcdObservation } from "./observeEtcd.ts";
import { canPeersCommit } from "./peersCanCommit.ts";
import type { DiskStartContext } from "./startFromDisks.ts";
import { judgeUncheckedLog, noteUncheckedLog, readReachedIndex } from "./uncheckedLog.ts";

/** How long the cluster record is cached while etcd runs with a quorum. */
const recordCacheTtlMs = 10_000;

/** Milliseconds between two checks of the files of an etcd that keeps crashing. */
const crashCheckIntervalMs = 60_000;

/** The desired state and the state of etcd's unit, read at the start of each round. */
export interface RoundStartState {
  readonly desired: DesiredState;
  readonly service: EtcdServiceStatus;
  /** Whether etcd's systemd unit has its start permit and is not down. */
  readonly alive: boolean;
}

/** Everything that a round has found out. */
export interface GatheredFacts {
  readonly facts: AgentFacts;
  readonly desired: DesiredState;
  readonly live: EtcdObservation;
  readonly service: EtcdServiceStatus;
}

/**
 * Gathers the facts for one decision. Its only side effects are attaching and mounting the volume,
 * installing TLS keys, and recording damage and the last good record on the volume.
 */
export class FactGatherer {
  readonly processState = new RecoveryCache();
  readonly #machine: Machine;
  readonly #instanceId = memoizeAsync(askInstanceId);
  readonly #log = this.processState.wal;
  readonly #service = new EtcdServiceWatch();
  readonly #restarts = new RecentRestartCounter();
  readonly #observer: EtcdObserver;
  readonly #volumes: VolumeFinder;
  readonly #rolls: RollCallObserver;
  readonly #good = new LastGoodRecordKeeper();
  #desired: DesiredState | undefined;
  /**
   * The hash last read from the `approved` pointer. If that state is for another architecture,
   * `#desired` is an older state.
   */
  #asked: string | undefined;
  /**
   * Hash of the desired state whose TLS keys are installed, so that a waiting machine does not call
   * Parameter Store every second.
   */
  #keysOf: string | undefined;
  #record: { readonly view: RecordReadResult; readonly at: number } | undefined;
  /** Hash of the approved state at the last start from the disks. */
  #startedFor: string | undefined;
  #hadQuorum = false;
  /** Whether the last inspection of the volume failed or did not finish. */
  #unreadable = false;
  #examined = -Infinity;

  /**
   * `comparesKeys`: compare key hashes after each start of etcd. It is slow, so only the main loop
   * does it.
   */
  constructor(machine: Machine, { comparesKeys = false } = {}) {
    this.#machine = machine;
    this.#observer = new EtcdObserver(comparesKeys);
    this.#volumes = new VolumeFinder(machine.clients);
    this.#rolls = new RollCallObserver(machine.bucket, this.processState, async (record) => {
      // Read the log archive even if it is turned off: it may still be newer than the backups, and
      // all members have to choose the same copy.
      const backups = await listBackupFacts(machine.bucket);
      return attachArchivedLog(machine.bucket, backups, this.processState.unreadable, record);
    });
  }

  /**
   * Reads the desired state and etcd's unit. The desired state is cached while etcd runs and no
   * other state has been approved here.
   */
  async readStartState(): Promise<RoundStartState> {
    const { service, alive } = await this.#readUnit();
    const approved = (await readFileIfExists(paths.approved))?.trim();
    const isKnown = approved === this.#desired?.sha256 || approved === this.#asked;
    if (!alive || this.#desired === undefined || !isKnown) {
      this.#desired = await loadApprovedState(this.#machine);
      this.#asked = approved;
    }
    return { desired: this.#desired, service, alive };
  }

  async #readUnit(): Promise<Omit<RoundStartState, "desired">> {
    const service = await this.#service.look();
    const permitted = (await readFileIfExists(paths.permit)) !== undefined;
    const isUp = ["active", "activating", "deactivating"].includes(service.state);
    return { service, alive: permitted && isUp };
  }

  /**
   * Gathers the facts for `startFromDisks`, without the bucket. Undefined unless etcd is stopped on
   * a machine that has run it, and the volume is here with data that nothing casts doubt on.
   */
  async gatherFromDisks(): Promise<DiskStartContext | undefined> {
    const { service, alive } = await this.#readUnit();
    if (alive || this.#unreadable || this.#observer.hasMismatch) return undefined;
    const volumeId = await readVolumeIdInUse();
    const hasSettings = existsSync(paths.applied) && existsSync(paths.etcdEnvironment);
    if (!hasSettings || !volumeId || !(await this.#volumes.isUsableHere(volumeId)))
      return undefined;
    const desired = await loadCachedApprovedState(this.#machine);
    const { config } = desired;
    if (!matchesLocalArchitecture(config)) return undefined;
    const isCrashLooping = this.#restarts.recent(service) >= crashesBeforeDataCheck;
    const disk = await this.#inspectVolume(volumeId, isCrashLooping);
    if (disk?.kind !== "data" || disk.damage !== undefined) return undefined;
    const record = unreadRecord;
    const query = { config, volumeId, disk, record, service, unreadable: [], log: this.#log };
    const live = (await this.#observer.observe({ ...query, running: false })).facts;
    const self = await this.#self(config, volumeId, false);
    return {
      machine: this.#machine,
      processState: this.processState,
      status: undefined,
      desired,
      facts: { self, disk, record, live, roll: unreadRollCall },
      inspectData: async (report) => {
        const damage = await findWalDamage(this.#log, report?.reached);
        if (report === undefined) await noteUncheckedLog(await this.#log.facts());
        if (damage === undefined) return disk;
        await recordDataDamage(damage);
        return { ...disk, damage };
      },
    };
  }

  /** Keeps later rounds from restarting a starting etcd for settings that could not be installed. */
  recordDiskStart({ sha256 }: DesiredState): void {
    this.#startedFor = sha256;
    this.dropCachedRecord();
  }

  async gather({ desired, service, alive }: RoundStartState): Promise<GatheredFacts> {
    const { config } = desired;
    const restoreRequest = await readRestoreRequest();
    // An operator's restore is about to open a roll call, so do not use the cached record.
    if (restoreRequest !== undefined) this.dropCachedRecord();
    const keys = alive ? Promise.resolve() : this.#keys(desired);
    const isCrashLooping = this.#restarts.recent(service) >= crashesBeforeDataCheck;
    const [[record, { disk, volumeId }]] = await Promise.all([
      this.#recordAndDisk(config, alive, isCrashLooping || this.#unreadable),
      keys,
    ]);
    const isReady = service.state === "active";
    const hasApprovedSettings = alive && !isReady && (await this.#isApplied(desired));
    const unit = { isUp: alive, isReady, isCrashLooping, hasApprovedSettings };
    const running = isEtcdRunning(unit, disk);
    const live = await this.#observer.observe({
      config,
      volumeId,
      disk,
      record,
      service,
      running,
      unreadable: [...this.processState.unreadable],
      generationWithoutSource: this.processState.generationWithoutSource,
      log: this.#log,
      isStopping:
        record.kind === "present" &&
        record.record.phase === "rollCall" &&
        isRestoreRequested(restoreRequest, record.record),
    });
    this.#hadQuorum = running && live.facts.quorum;
    // An ordinary round may start etcd without the bucket too.
    if (!alive && disk.kind === "data" && record.kind !== "present")
      await noteUncheckedLog(await this.#log.facts());
    const own = { member: config.member, instanceId: await this.#instanceId() };
    const reached = (): Promise<ReachedLogIndex | undefined> =>
      readReachedIndex(this.#machine.bucket, this.processState, { self: own, disk, record });
    if (
      (record.kind === "present" && (await judgeUncheckedLog(disk, reached))) ||
      (await this.#noteDamage(disk, isCrashLooping, live, reached))
    ) {
      // Gather again: facts that matter for damaged data, such as `othersAgree`, were not read.
      return this.gather(await this.readStartState());
    }
    const self = { ...(await this.#self(config, volumeId, running && !isReady)), restoreRequest };
    const roll = await this.#rolls.observe(self, record, live.facts, disk);
    const good = await this.#good.update(disk, record, live.facts);
    return {
      facts: { self, disk, record, live: live.facts, roll, ...good },
      desired,
      live,
      service,
    };
  }

  async #isApplied({ sha256 }: DesiredState): Promise<boolean> {
    return [this.#startedFor, (await readFileIfExists(paths.applied))?.trim()].includes(sha256);
  }

  async #keys({ config, sha256 }: DesiredState): Promise<void> {
    if (this.#keysOf === sha256) {
      return;
    }
    await fetchRevokedClients(this.#machine);
    try {
      await installPrivateKeys(config, await loadPrivateKeys(this.#machine.clients, config));
      this.#keysOf = sha256;
    } catch (error) {
      // etcd has started here before, so the TLS files that are already installed will do.
      if ((await readFileIfExists(paths.etcdEnvironment)) === undefined) {
        throw error;
      }
    }
  }

  async #recordAndDisk(
    config: MemberConfig,
    alive: boolean,
    doubtful: boolean,
  ): Promise<[RecordReadResult, { disk: VolumeContents; volumeId: string }]> {
    const record = await this.#readRecord(alive);
    const entry =
      record.kind === "present"
        ? record.record.roster.find(({ name }) => name === config.member)
        : undefined;
    const recorded = entry?.volumeId ?? (await readVolumeIdInUse());
    const volume = await this.#volumes.find({
      config,
      instanceId: await this.#instanceId(),
      recorded,
      doubtful,
      isRunning: alive,
      othersServe: () => canPeersCommit(config.member, getRoster(config, record)),
      usedSeconds: (id) => readVolumeUsedSeconds(this.#machine.bucket, config.member, id),
    });
    const { volumeId } = volume;
    switch (volume.kind) {
      case "gone":
        return [record, { volumeId, disk: { kind: "gone" } }];
      case "notAttachable":
        return [record, { volumeId, disk: { kind: "notAttachable", reason: volume.reason } }];
      case "attached": {
        await writeFileDurably(paths.volume, `${volumeId}\n`, { mode: 0o644 });
        const found = await this.#inspectVolume(volumeId, doubtful);
        const disk = found ?? (await this.#volumes.withoutFileSystem(volumeId, config));
        return [record, { volumeId, disk }];
      }
    }
  }

  async #inspectVolume(volumeId: string, doubtful: boolean): Promise<VolumeContents | undefined> {
    this.#unreadable = true;
    const found = await mountAndInspectVolume(volumeId, doubtful);
    this.#unreadable = false;
    return found;
  }

  /** Reads the cluster record, from the cache only while etcd runs with a quorum. */
  async #readRecord(alive: boolean): Promise<RecordReadResult> {
    const last = this.#record;
    const fresh = last !== undefined && performance.now() - last.at < recordCacheTtlMs;
    if (alive && this.#hadQuorum && fresh && last.view.kind === "present") {
      return last.view;
    }
    const view = await readClusterRecord(this.#machine.bucket);
    const news = last === undefined || toCanonicalJson(last.view) !== toCanonicalJson(view);
    if (alive && news && view.kind !== "present") {
      logLine(
        view.kind === "absent" ? "there is no cluster record; etcd keeps running" : view.reason,
      );
    }
    this.#record = { view, at: performance.now() };
    return view;
  }

  /** Drops the cached cluster record, which an action may have changed. */
  dropCachedRecord(): void {
    this.#record = undefined;
  }

  async #self(
    config: MemberConfig,
    volumeId: string,
    isStarting: boolean,
  ): Promise<OwnMemberFacts> {
    const { member, volume, initialMembers, recovery } = config;
    const reportsEarly = recovery.byEvidence?.quorum === true;
    // A roll call would stop members that are all still loading their databases. A wait that the
    // user has set applies as it is.
    const loadingBytes = isStarting && reportsEarly ? await readFileSize(paths.database) : 0;
    return {
      member,
      volumeId,
      instanceId: await this.#instanceId(),
      firstMember:
        volumeId === volume.id &&
        initialMembers.some((each) => each.name === member && each.volumeId === volumeId),
      generationWithoutSource: this.processState.generationWithoutSource,
      recovery: recovery.mode,
      quorumLossSeconds: scaleStartWaitSeconds(
        recovery.quorumLossSeconds,
        loadingBytes,
        readMachineMemoryMiB(config),
      ),
      reportsEarly,
    };
  }

  /** Records damaged files, or why etcd keeps crashing. Returns whether it found anything new. */
  async #noteDamage(
    disk: VolumeContents,
    isCrashLooping: boolean,
    live: EtcdObservation,
    reached: () => Promise<ReachedLogIndex | undefined>,
  ): Promise<boolean> {
    if (disk.kind !== "data" || disk.damage !== undefined) {
      return false;
    }
    const found = live.facts.running ? await this.#examineCrashes(isCrashLooping, live) : undefined;
    if (found?.kind === "mismatch") {
      this.#observer.recordFailedCheck();
      // Examine the next crash without delay: it shows whether a majority has other keys.
      this.#examined = -Infinity;
      return true;
    }
    const reason = live.facts.running
      ? found?.reason
      : await findWalDamage(this.#log, await reached());
    if (reason !== undefined) {
      await recordDataDamage(reason);
    }
    return reason !== undefined;
  }

  async #examineCrashes(
    isCrashLooping: boolean,
    { facts, status }: EtcdObservation,
  ): Promise<CrashCause | undefined> {
    // Examine the files only if etcd keeps crashing and does not answer.
    if (
      !isCrashLooping ||
      status !== undefined ||
      facts.removed ||
      performance.now() - this.#examined < crashCheckIntervalMs
    ) {
      return undefined;
    }
    this.#examined = performance.now();
    try {
      return await diagnoseCrashLoop(this.#log);
    } catch (error) {
      logLine(`etcd keeps crashing, and its files cannot be checked: ${describeError(error)}`);
      return undefined;
    }
  }
}
