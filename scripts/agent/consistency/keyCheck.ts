/**
 * Compares a serving member's keys with the others'. Revisions are compared in every round. Hashes
 * are compared after every start of etcd, whose own check only warns when a peer is behind, at
 * an agent's request, and while etcd's CORRUPT alarm is raised. The alarm alone proves nothing: any
 * client can raise it.
 */

import { rm } from "node:fs/promises";

import { readAgentTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { EtcdServiceStatus } from "../adapters/os/systemd.ts";
import type { EtcdAlarm, MemberList, MemberStatus } from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";
import {
  findDisarmReason,
  mayBeCorrupt,
  unknownMemberAlarmId,
} from "../decisions/consistency/alarms.ts";
import type { KeyHashComparison } from "../decisions/consistency/keyHashes.ts";
import { takeComparisonRequest } from "./comparisonRequests.ts";
import { compareVoterKeys } from "./peers.ts";
import { RevisionChecker } from "./revisionCheck.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";

const alarmPollIntervalMs = 10_000;

/** The longest backoff after an inconclusive key comparison. */
const maxCompareBackoffMs = 300_000;

/** A member whose etcd has a quorum. */
interface ServingMember {
  readonly own: EtcdEndpoint;
  readonly roster: readonly RosterMember[];
  readonly status: MemberStatus;
  readonly list: MemberList;
  readonly service: EtcdServiceStatus;
}

/** Schedules the key comparison after each start of etcd, and polls etcd's alarms. */
export class KeyConsistencyChecker {
  readonly #comparesAfterStart: boolean;
  readonly #revisions = new RevisionChecker();
  #alarmsSeen = -Infinity;
  /** The etcd process that was seen last, and when to compare its keys next. */
  #start = { pid: 0, dueAt: Infinity, pauseMs: 0 };

  constructor(comparesAfterStart: boolean) {
    this.#comparesAfterStart = comparesAfterStart;
  }

  /** Compares the keys if that is due, and disarms the alarms that are unfounded. */
  async check(serving: ServingMember): Promise<KeyHashComparison | undefined> {
    const { own, status, list, service } = serving;
    if (this.#comparesAfterStart && this.#start.pid !== service.pid) {
      const wasCompared = (await readFileIfExists(paths.comparedEtcd)) === String(service.pid);
      this.#start = { pid: service.pid, dueAt: wasCompared ? Infinity : 0, pauseMs: 2000 };
    }
    const isDue = performance.now() >= this.#start.dueAt && list.members.length > 1;
    let keys: KeyHashComparison | undefined;
    try {
      const diverged =
        list.members.length > 1 ? await this.#revisions.findDivergence(serving) : undefined;
      if (diverged?.isUndecided === false) return diverged;
      if (diverged !== undefined) {
        // Equal hashes do not disarm this alarm: they end at the lower of the revisions.
        await raiseCorruptOnce(own, diverged);
        return await this.#compareUnderAlarm(serving, []);
      }
      if (!isDue && performance.now() - this.#alarmsSeen < alarmPollIntervalMs) return undefined;
      if (isDue) keys = await this.#compareAfterStart(serving);
      const alarms = await own.alarms();
      const corrupt = alarms.filter(({ kind }) => kind === "Corrupt");
      if (corrupt.length > 0) keys ??= await this.#compareUnderAlarm(serving, corrupt);
      this.#alarmsSeen = performance.now();
      for (const alarm of alarms) {
        const because = findDisarmReason(alarm, list.members, keys);
        if (because !== undefined && [status.leader, alarm.memberId].includes(status.id)) {
          await own.disarm(alarm);
          logLine(`disarmed ${alarm.kind} of ${alarm.memberId}: ${because}`);
        }
      }
      if (this.#comparesAfterStart && corrupt.length === 0) await this.#followRequest(serving);
    } catch (error) {
      logLine(`cannot check etcd's keys and alarms: ${describeError(error)}`);
    }
    return keys;
  }

  /** After a request, the next round treats the running etcd like one that has just started. */
  async #followRequest({ own, status }: ServingMember): Promise<void> {
    if (!(await takeComparisonRequest(own, status.id))) return;
    logLine("comparing the members' keys, because a check has found a difference");
    await rm(paths.comparedEtcd, { force: true });
    this.#start.pid = 0;
  }

  /** Reuses recent hashes, unless they would stop this member or disarm one of the alarms. */
  async #compareUnderAlarm(
    { roster, list, status }: ServingMember,
    alarms: readonly EtcdAlarm[],
  ): Promise<KeyHashComparison> {
    return compareVoterKeys(roster, list, await readAgentTls(), {
      ownId: status.id,
      acceptsShared: (keys) =>
        !keys.isUndecided &&
        !keys.different.includes(status.id) &&
        alarms.every((alarm) => findDisarmReason(alarm, list.members, keys) === undefined),
    });
  }

  async #compareAfterStart({ roster, list, status }: ServingMember): Promise<KeyHashComparison> {
    const keys = await compareVoterKeys(roster, list, await readAgentTls(), { ownId: status.id });
    const { pid, pauseMs } = this.#start;
    const isDone = keys.alike.includes(status.id);
    if (isDone) await writeFileDurably(paths.comparedEtcd, String(pid));
    const dueAt = isDone ? Infinity : performance.now() + pauseMs;
    this.#start = { pid, dueAt, pauseMs: Math.min(2 * pauseMs, maxCompareBackoffMs) };
    return keys;
  }
}

/** Makes all members refuse writes, because no majority shows which of them is wrong. */
async function raiseCorruptOnce(own: EtcdEndpoint, { mismatch }: KeyHashComparison): Promise<void> {
  if (mayBeCorrupt(await own.alarms(), undefined)) return;
  logLine(`raising CORRUPT: ${mismatch ?? ""}, and no majority agrees`);
  await own.raiseCorrupt(unknownMemberAlarmId);
}
