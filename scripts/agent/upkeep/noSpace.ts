/**
 * Clears a NOSPACE alarm, as decisions/space/noSpace.ts decides. etcd accepts no writes under the alarm,
 * so this runs in its own loop: it does not wait for the next upkeep run, a backup, a drill or S3.
 * The same loop runs nearQuota.ts, periodicCompaction.ts and the guard of safeCompaction.ts.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import {
  readAgentTls,
  EtcdEndpoint,
  withEtcdClient,
  type ClientTls,
} from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { readBackendQuota } from "../adapters/etcd/metrics.ts";
import { loadApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import {
  chooseNoSpaceStep,
  shouldClearNoSpace,
  hasNoSpaceAlarm,
  hasQuotaHeadroom,
  formatMebibytes,
  mayDefragHelp,
  type DatabaseUsage,
  type NoSpaceStep,
} from "../decisions/space/noSpace.ts";
import {
  compactAndWait,
  computeScanTimeoutMs,
  defragmentMember,
  waitWhileMemberAnswers,
  hasDefragmentationFile,
  disconnectClientsDuringDefrag,
} from "./defragment.ts";
import { NoSpacePreventer } from "./nearQuota.ts";
import { PeriodicCompactor } from "./periodicCompaction.ts";
import { findSafeRevision, PeriodicCompactionGuard } from "./safeCompaction.ts";
import { FreeSpaceReporter, requireSpaceToDefragment } from "./freeSpace.ts";
import { updateNoSpaceState, type NoSpaceClearingState } from "./upkeepState.ts";
import { queryQuotaUsage, readRoster, type NoSpaceMember } from "./quotaUsage.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";

/** Poll interval of a follower during NOSPACE; short, because it may become leader any moment. */
const followerNoSpacePollMs = 500;

const nearQuotaPollMs = 1000;

/** Pause after a defragmentation has filled a volume, as each attempt endangers etcd's log. */
const fullVolumeBackoffMs = 60_000;

const etcdCallTimeoutMs = 3000;

type NoSpaceAction = Exclude<NoSpaceStep<NoSpaceMember>, { kind: "wait" }>;

export class NoSpaceClearer {
  /** Whether this member was a follower under the alarm when its etcd last answered. */
  isStandby = false;
  readonly #machine: Machine;
  readonly #freeSpace: FreeSpaceReporter;
  readonly #preventer: NoSpacePreventer;
  readonly #compactor: PeriodicCompactor;
  readonly #guard = new PeriodicCompactionGuard();
  /** Each member's database usage after a defragmentation that left it full. */
  readonly #stillFull = new Map<string, DatabaseUsage>();
  readonly #defragmented = new Set<string>();
  #config: MemberConfig | undefined;
  /**
   * The connection stays open, because a TLS handshake would cost more than the rest of a round.
   */
  #own: EtcdEndpoint | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
    this.#freeSpace = new FreeSpaceReporter(machine);
    this.#preventer = new NoSpacePreventer(machine);
    this.#compactor = new PeriodicCompactor(machine);
  }

  async tick(setPauseMs: (ms: number) => void): Promise<void> {
    const problem = await this.round().catch(describeError);
    if (/no space left on device/.test(problem ?? "")) setPauseMs(fullVolumeBackoffMs);
    else if (this.isStandby) setPauseMs(followerNoSpacePollMs);
    else if (this.#preventer.isNearQuota) setPauseMs(nearQuotaPollMs);
  }

  /** Clears NOSPACE if that is this member's job. Returns why the alarm remains, if that failed. */
  async round(): Promise<string | undefined> {
    // The configuration can be cached, because only its immutable fields are used.
    const config = (this.#config ??= (await loadApprovedState(this.#machine)).config);
    const status = await this.#readStatus(config);
    if (status !== undefined) {
      this.isStandby = hasNoSpaceAlarm(status) && status.leader !== status.id;
      void this.#freeSpace.report(status.dbSizeBytes);
    }
    if (status !== undefined && this.#own !== undefined) {
      await this.#guard.round(this.#own, status, config.address).catch((error: unknown) => {
        logLine(`cannot make the newest revision safe to compact: ${describeError(error)}`);
      });
      await this.#compactor.round(this.#own, status).catch((error: unknown) => {
        logLine(`cannot compact: ${describeError(error)}`);
      });
    }
    await this.#preventer.round(status).catch((error: unknown) => {
      logLine(`cannot make room below the quota: ${describeError(error)}`);
    });
    if (status === undefined || !shouldClearNoSpace(status)) {
      await this.#end({});
      return undefined;
    }
    try {
      const said = await this.#clear(config);
      if (said === undefined) return undefined;
      logLine(said);
      recordEvent("alarm", `NOSPACE: ${said}`);
      const at = Date.now();
      await this.#end({ defragmentation: { at, said }, curedAt: at });
      return undefined;
    } catch (error) {
      const problem = describeError(error).slice(0, 2000);
      await updateNoSpaceState(({ problem: before, failedCures = 0 }) => {
        if (problem !== before) logLine(`NOSPACE stays: ${problem}`);
        return { problem, failedCures: failedCures + 1, curedAt: Date.now() };
      });
      return problem;
    }
  }

  /**
   * Redirects clients while this member defragments. It has its own loop, because a defragmentation
   * may begin before a round has seen the alarm.
   */
  async redirectClients(): Promise<void> {
    const config = this.#config;
    if (config === undefined || !(await hasDefragmentationFile())) return;
    const roster = await readRoster(this.#machine, config);
    await disconnectClientsDuringDefrag(config, roster);
  }

  /** Resets the state once NOSPACE is cleared, or has become another member's job. */
  async #end(result: NoSpaceClearingState): Promise<void> {
    this.#defragmented.clear();
    await updateNoSpaceState(() => ({ ...result, problem: undefined, failedCures: undefined }));
  }

  /** Reads the status, which names the alarms; listing them would add an entry to the raft log. */
  async #readStatus({ address }: MemberConfig): Promise<MemberStatus | undefined> {
    try {
      this.#own ??= new EtcdEndpoint(address, await readAgentTls(), etcdCallTimeoutMs);
      return await this.#own.status();
    } catch {
      // Connect again next time, because the certificate may have changed.
      this.#own?.close();
      this.#own = undefined;
      return undefined;
    }
  }

  /** Reads all members again, and chooses the next step. Throws if there is none to take now. */
  async #chooseStep(config: MemberConfig, tls: ClientTls): Promise<NoSpaceAction> {
    const roster = await readRoster(this.#machine, config);
    const { members, defragmenting } = await queryQuotaUsage(roster, tls);
    const step = chooseNoSpaceStep(members, defragmenting, roster.length);
    if (step.kind === "wait") throw new Error(step.reason);
    const own = members.find(({ name }) => name === config.member);
    if (own?.clears !== true) {
      throw new Error(`${config.member} has lost its quorum or leadership, or the alarms changed`);
    }
    return step;
  }

  /** Clears NOSPACE and describes what it did; undefined if the next leader has to finish. */
  async #clear(config: MemberConfig): Promise<string | undefined> {
    const tls = await readAgentTls();
    let step = await this.#chooseStep(config, tls);
    while (step.kind === "defragment") {
      await this.#makeRoom(step.member, config, tls);
      step = await this.#chooseStep(config, tls);
    }
    if (step.kind === "handOver") {
      const because = `${config.member} has to be defragmented to clear NOSPACE`;
      const move = { from: config.member, to: step.member, because };
      await withEtcdClient(
        config.address,
        etcdCallTimeoutMs,
        (etcd) => moveLeadership(etcd, move),
        tls,
      );
      this.isStandby = true;
      return undefined;
    }
    await withEtcdClient(config.address, etcdCallTimeoutMs, disarmNoSpaceAlarms, tls);
    const names = [...this.#defragmented].join(", ");
    const how = names === "" ? "every member has room now" : `compacted, defragmented ${names}`;
    return `the quota was used up: ${how}; etcd accepts writes again`;
  }

  /** Compacts, then defragments a member if that may help. Throws if it is still full. */
  async #makeRoom(member: NoSpaceMember, config: MemberConfig, tls: ClientTls): Promise<void> {
    const { name, address, dbBytes, quotaBytes } = member;
    const compact = (etcd: EtcdEndpoint): Promise<DatabaseUsage> =>
      waitWhileMemberAnswers(member, tls, compactAndMeasure(etcd, dbBytes, config.address));
    let contents = await withEtcdClient(address, computeScanTimeoutMs(dbBytes), compact, tls).catch(
      (error: unknown) => {
        throw new Error(`${name} has not finished compacting: ${describeError(error)}`);
      },
    );
    if (mayDefragHelp(contents, this.#stillFull.get(name))) {
      await requireSpaceToDefragment(this.#machine, name, contents.inUseBytes);
      // Decide again, because the leader may have changed during the compaction.
      const step = await this.#chooseStep(config, tls);
      if (step.kind !== "defragment" || step.member.name !== name) return;
      const { after } = await defragmentMember(member, tls).catch(async (error: unknown) => {
        // A defragmentation continues after the timeout, and must not be repeated if it frees
        // nothing.
        const state = await readBackendQuota(address, tls).catch(() => undefined);
        if (state === "defragmenting") this.#stillFull.set(name, contents);
        throw error;
      });
      this.#defragmented.add(name);
      contents = { ...contents, dbBytes: after.dbSizeBytes, inUseBytes: after.dbInUseBytes };
      this.#stillFull.set(name, contents);
    }
    if (!hasQuotaHeadroom(contents.dbBytes, quotaBytes)) {
      throw new Error(
        `the quota of ${formatMebibytes(quotaBytes)} is used up by live data, even after defragmentation: ${name} has ${formatMebibytes(contents.dbBytes)}. Remedy: delete keys, or raise backendQuotaGiB`,
      );
    }
    this.#stillFull.delete(name);
  }
}

async function compactAndMeasure(
  etcd: EtcdEndpoint,
  dbBytes: number,
  ownAddress: string,
): Promise<DatabaseUsage> {
  const revision = await etcd.linearizableRead();
  const safe = await findSafeRevision(ownAddress, revision);
  if (safe !== undefined) await compactAndWait(etcd, safe, dbBytes);
  const [status, keys] = await Promise.all([etcd.status(), etcd.keyCount(revision)]);
  return { dbBytes: status.dbSizeBytes, inUseBytes: status.dbInUseBytes, keys };
}

async function disarmNoSpaceAlarms(etcd: EtcdEndpoint): Promise<void> {
  for (const alarm of await etcd.alarms()) {
    if (alarm.kind === "Nospace") {
      await etcd.disarm(alarm);
    }
  }
}
