/**
 * Drives the real upkeep decisions of all members through 400 days. etcd, the bucket and the order of
 * upkeep/tasks.ts are modelled. Times are in minutes, and serve as log indexes and revisions too.
 */

import {
  backupExpiryTag,
  bucketKeys,
  thinnedBackupTag,
} from "../../../../../components/contract/names/storage.ts";
import type { BackupInfo } from "../../../../../scripts/agent/cluster/backupKey.ts";
import { trackLogGrowth } from "../../../../../scripts/agent/decisions/backup/backupSchedule.ts";
import { selectExpirableSources } from "../../../../../scripts/agent/decisions/backup/copyExpiry.ts";
import {
  mergeLogDrillResult,
  type DrillResult,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";
import * as proof from "../../../../../scripts/agent/decisions/backup/proof.ts";
import { selectExpirableBackups } from "../../../../../scripts/agent/decisions/backup/thinning.ts";
import { compareLogPositions } from "../../../../../scripts/agent/cluster/logPosition.ts";
import { chooseNextLeader } from "../../../../../scripts/agent/decisions/rollout/nextLeader.ts";
import * as plan from "../../../../../scripts/agent/decisions/upkeep/upkeepPlan.ts";
import { backup, minute, noon } from "../../backups.ts";
import { ClusterBuckets } from "./bucketModel.ts";

export const [day, gibibyte] = [1440, 2 ** 30];

/** Agents look every minute. This keeps the test quick, and is in step with no schedule. */
export const lookMinutes = 23;

export const keepDays = 30;

export const toClock = (minutes: number) => noon + Math.round(minutes * minute);

export interface Load {
  readonly liveBytes: (time: number) => number;
  readonly overwrittenPerSecond?: number;
  readonly quotaGiB?: number;
  /** A compaction comes `every` so many minutes, and `keeps` so many. By default, both are 60. */
  readonly compaction?: { readonly every: number; readonly keeps: number };
}

interface Scenario {
  readonly size: number;
  readonly hasLog?: boolean;
  readonly reboots?: boolean;
  readonly stoppedAgent?: string;
  readonly days?: number;
  /** Until this day, agents and program are those of 0.5.0. */
  readonly upgradeDay?: number;
  readonly restoreDay?: number;
  /** On this day, all members but m1 leave. */
  readonly shrinkDay?: number;
  readonly hasReplica?: boolean;
}

type StoredBackup = BackupInfo & { bytes: number; hasHash: boolean; isLeaders: boolean };

const createMember = (name: string) => ({
  name,
  id: name,
  isLearner: false,
  healthy: true,
  status: { id: name, isLearner: false, leader: "", raftTerm: 1, dbSizeBytes: 0, dbInUseBytes: 0 },
  history: { defragmentedAt: {} } as plan.UpkeepHistory,
  backups: [] as StoredBackup[],
  /** The looks at which this member led, and whose log it has not tagged yet. */
  log: [] as { key: string; rank: BackupInfo["rank"] }[],
  defragmentations: 0,
});

type Member = ReturnType<typeof createMember>;

export function simulateYear(load: Load, scenario: Scenario) {
  const { size, hasLog = true, reboots = true, stoppedAgent, days = 400 } = scenario;
  const { upgradeDay = 0, restoreDay = Infinity, shrinkDay = Infinity } = scenario;
  const buckets = new ClusterBuckets(keepDays, scenario.hasReplica ?? false);
  const { every, keeps } = load.compaction ?? { every: 60, keeps: 60 };
  const bytesPerMinute = 60 * (load.overwrittenPerSecond ?? 0);
  const logBytesPerMinute = hasLog ? bytesPerMinute : 0;
  const config = {
    backup: {
      keepLast: 7,
      drillEveryHours: 24,
      ...(hasLog ? { everyMinutes: 120, journalSeconds: 1 } : { everyMinutes: 15 }),
    },
    etcd: { environment: { ETCD_QUOTA_BACKEND_BYTES: (load.quotaGiB ?? 2) * gibibyte } },
  };
  const members = Array.from({ length: size }, (_, at) => createMember(`m${at + 1}`));
  const findMember = (name?: string) => members.find((each) => each.name === name) as Member;
  const seen = {
    routineMoves: [] as number[],
    /** How old the backup was that each drill restored. */
    drilledAges: [] as number[],
    days: [] as { storedBytes: number; oldest: number; largestFile: number; notices: string[] }[],
  };
  let [time, generation, term, seed, leader] = [0, 1, 1, 1, findMember(`m${size}`)];
  let newest: StoredBackup | undefined;
  const sources: string[] = [];

  const drawRandom = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647;
  const isCompactedBetween = (from: number, to: number) =>
    Math.floor(from / every) < Math.floor(to / every);

  function elect(member: Member) {
    const previous = leader;
    [leader, term] = [member, term + 1];
    for (const { status } of members) Object.assign(status, { leader: member.id, raftTerm: term });
    // The archive's takeover, at its worst: the old leader is back before its agent looks again.
    if (member.name === stoppedAgent) elect(previous);
  }

  function takeBackup(member: Member) {
    const rank = { generation, term, index: time };
    const taken = backup({ member: member.name, rank, revision: time, takenAt: toClock(time) });
    const bytes = member.status.dbSizeBytes;
    newest = { ...taken, bytes, hasHash: drawRandom() < 0.8, isLeaders: member === leader };
    member.backups.push(newest);
    Object.assign(member.history, { own: { at: taken.takenAt, generation } });
    buckets.put(taken.key, taken.takenAt, bytes);
    return true;
  }

  /** Worse than a real drill: any compaction before its end prevents a comparison with the live keys. */
  function runDrill({ name, history, backups }: Member, restored: StoredBackup) {
    const age = time - restored.rank.index;
    const end = time + drawRandom() + (2 * (restored.bytes + age * logBytesPerMinute)) / gibibyte;
    const fallback = restored.hasHash ? "recorded" : "revision";
    let drilled: DrillResult = {
      at: toClock(end),
      seconds: 0,
      generation,
      newest: restored.key,
      proven: restored.key,
      corrupt: [],
      against: isCompactedBetween(restored.rank.index, end) ? fallback : "live",
    };
    if (hasLog) {
      const isCompared = !isCompactedBetween(time, end);
      const provesBackup = isCompared && (restored.isLeaders || restored.member === name);
      const log = { kind: "restored", revision: time, isCompared, provesBackup } as const;
      drilled = mergeLogDrillResult(drilled, log, history.drilled);
    }
    const own = proof
      .listOwnBackupsToProve(
        drilled,
        { member: name },
        backups.toReversed(),
        history.thinned?.proven,
      )
      .find((each) => (each as StoredBackup).hasHash);
    if (own) drilled.own = { proven: own.key, against: "recorded" };
    const drillTimes = proof.trackDrillTimes(history.drillTimes, drilled, name, drilled.at);
    if (time < upgradeDay * day) delete drillTimes.upgradedAt;
    Object.assign(history, { drilled, drillTimes });
    seen.drilledAges.push(age);
  }

  const observe = (own: Member) =>
    ({
      config,
      marker: { generation },
      members,
      own,
      alarms: [],
      newest,
      archivedAt: toClock(time),
      now: toClock(time),
    }) as unknown as plan.UpkeepFacts;

  function runUpkeep(own: Member) {
    const { history } = own;
    const facts = observe(own);
    const { now } = facts;
    const reading = { after: newest?.key ?? "", startedAt: 0, written: time * bytesPerMinute };
    Object.assign(history, plan.trackRole(facts, history), plan.trackDefragWaits(facts, history), {
      logGrowth: trackLogGrowth(history.logGrowth, reading),
    });
    if (now < (history.drilled?.at ?? 0)) return;
    if (plan.planBackup(facts, history) !== undefined) takeBackup(own);
    const action = plan.planDefragmentation(facts, history);
    if (action.kind === "handOver") {
      Object.assign(history.defragmentedAt, { [own.name]: now });
      seen.routineMoves.push(time);
      elect(findMember(action.to));
    } else if (action.kind === "defragment") {
      const target = findMember(action.member);
      Object.assign(history.defragmentedAt, { [target.name]: now });
      target.status.dbSizeBytes = target.status.dbInUseBytes;
      target.defragmentations += 1;
    }
    if (newest && plan.shouldRunDrill(facts, history)) {
      runDrill(own, newest);
      tagObjects(own);
    }
  }

  function tagObjects(member: Member) {
    const [facts, { history }, { current }] = [observe(member), member, buckets.original];
    if (time >= upgradeDay * day) Object.assign(history, { keepDays });
    member.backups = member.backups.filter(({ key }) => current.has(key));
    const thinned = plan.planThinning(facts, history, member.backups.at(-1)?.key ?? "");
    Object.assign(history, { thinned });
    for (const { key, tag } of thinned ? selectExpirableBackups(member.backups, thinned) : []) {
      buckets.tag(key, tag);
    }
    const upTo = plan.planArchiveExpiry(facts, history)?.rank;
    const covered = member.log.filter(({ rank }) => upTo && compareLogPositions(rank, upTo) <= 0);
    for (const { key } of member.log.splice(0, covered.length)) buckets.tag(key, thinnedBackupTag);
    const proven = current.get(plan.planSourceExpiry(facts, history)?.key ?? "");
    const stored = sources.flatMap((key) => current.get(key) ?? []);
    for (const key of proven ? selectExpirableSources(stored, proven) : []) {
      buckets.tag(key, backupExpiryTag);
    }
  }

  /** The objects of a look's minutes are one object here, and a day's seconds are one too. */
  function archiveLog() {
    const key = `${bucketKeys.lastingArchive(leader.name)}${time}`;
    leader.log.push({ key, rank: { generation, term, index: time } });
    buckets.put(key, toClock(time), lookMinutes * logBytesPerMinute);
    if (!isDue(0, day)) return;
    const recent = `${bucketKeys.recentArchive(leader.name)}${time}`;
    buckets.put(recent, toClock(time), day * logBytesPerMinute);
  }

  function restore() {
    sources.push(bucketKeys.source(String(time)));
    buckets.put(bucketKeys.source(String(time)), toClock(time), leader.status.dbSizeBytes);
    generation += 1;
  }

  /** The upgrade, the shrink and the weekly job are runs of `pulumi up`. */
  function changeCluster() {
    if (isDue(restoreDay * day, Infinity)) restore();
    const shrinks = isDue(shrinkDay * day, Infinity);
    if (shrinks) {
      elect(findMember("m1"));
      members.splice(1);
    }
    if (time < upgradeDay * day || !(shrinks || isDue(upgradeDay * day, 7 * day))) return;
    const names = members.map(({ name }) => name);
    buckets.runPulumiUp(names, toClock(time), () => takeBackup(findMember("m1")));
  }

  function endDay() {
    buckets.applyRules(toClock(time));
    const versions = buckets.all.flatMap((bucket) => bucket.listVersions());
    seen.days.push({
      storedBytes: versions.reduce((sum, { bytes }) => sum + bytes, 0),
      oldest: versions.reduce((least, { storedAt }) => Math.min(least, storedAt), Infinity),
      largestFile: Math.max(...members.map(({ status }) => status.dbSizeBytes)),
      notices: members.flatMap(
        ({ history }) => proof.describeStalledExpiry(history.drillTimes, 24, toClock(time)) ?? [],
      ),
    });
  }

  /** After a reboot or on a new machine, only what is on the data volume is left. */
  function restartMachine(member: Member) {
    if (member === leader)
      elect(findMember(chooseNextLeader(member.name, members, members) ?? member.name));
    member.history = { defragmentedAt: {}, drillTimes: member.history.drillTimes };
  }

  const isDue = (first: number, period: number) =>
    time >= first && (time - first) % period < lookMinutes;
  elect(leader);
  for (; seen.days.length < days; time += lookMinutes) {
    const compactedBytes = load.liveBytes(time) + keeps * bytesPerMinute;
    for (const { status } of members) {
      status.dbInUseBytes = compactedBytes + (time % every) * bytesPerMinute;
      status.dbSizeBytes = Math.max(status.dbSizeBytes, compactedBytes + every * bytesPerMinute);
    }
    changeCluster();
    if (hasLog) archiveLog();
    for (const [at, member] of members.entries()) {
      if (member.name === stoppedAgent) continue;
      const restarts = isDue((at + 1.25) * day, 7 * day) || isDue((40 + 17 * at) * day, 131 * day);
      if (reboots && restarts) restartMachine(member);
      runUpkeep(member);
    }
    // The model begins at noon, and S3 expires objects at midnight.
    if (isDue(day / 2, day)) endDay();
  }
  return { ...seen, buckets, defragmentations: members.map((each) => each.defragmentations) };
}
