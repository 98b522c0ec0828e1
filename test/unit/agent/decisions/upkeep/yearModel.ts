/**
 * Drives the real upkeep decisions of all members through 400 days. etcd, the bucket and the order of
 * upkeep/tasks.ts are modelled. Times are in minutes, and serve as log indexes and revisions too.
 */

import { buildBucketLifecycleRules } from "../../../../../components/plan/bucketLifecycle.ts";
import type { BackupInfo } from "../../../../../scripts/agent/cluster/backupKey.ts";
import { trackLogGrowth } from "../../../../../scripts/agent/decisions/backup/backupSchedule.ts";
import {
  mergeLogDrillResult,
  type DrillResult,
} from "../../../../../scripts/agent/decisions/backup/drill.ts";
import * as proof from "../../../../../scripts/agent/decisions/backup/proof.ts";
import { selectExpirableBackups } from "../../../../../scripts/agent/decisions/backup/thinning.ts";
import { chooseNextLeader } from "../../../../../scripts/agent/decisions/rollout/nextLeader.ts";
import * as plan from "../../../../../scripts/agent/decisions/upkeep/upkeepPlan.ts";
import { backup, minute, noon } from "../../backups.ts";

export const [day, gibibyte] = [1440, 2 ** 30];

/** Agents look every minute. This keeps the test quick, and is in step with no schedule. */
export const lookMinutes = 23;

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
}

type StoredBackup = BackupInfo & { bytes: number; hasHash: boolean; isLeaders: boolean };

function readLifecycleRule(id: string) {
  const rule = buildBucketLifecycleRules(30).find((each) => each.id === id) as {
    expiration: { days: number };
    noncurrentVersionExpiration: { noncurrentDays: number };
  };
  return {
    age: rule.expiration.days * day,
    lingers: rule.noncurrentVersionExpiration.noncurrentDays * day,
  };
}

const rules = {
  yes: readLifecycleRule("marked-backups"),
  thinned: readLifecycleRule("thinned-backups"),
  log: readLifecycleRule("thinned-journal"),
  recentLog: readLifecycleRule("recent-journal-m1"),
};

const createMember = (name: string) => ({
  name,
  id: name,
  isLearner: false,
  healthy: true,
  status: { id: name, isLearner: false, leader: "", raftTerm: 1, dbSizeBytes: 0, dbInUseBytes: 0 },
  history: { defragmentedAt: {} } as plan.UpkeepHistory & { proven?: BackupInfo },
  backups: [] as StoredBackup[],
  /** The looks at which this member led, and whose log it has not tagged yet. */
  log: [] as number[],
  defragmentations: 0,
});

type Member = ReturnType<typeof createMember>;

export function simulateYear(load: Load, scenario: Scenario) {
  const { size, hasLog = true, reboots = true, stoppedAgent, days = 400 } = scenario;
  const { every, keeps } = load.compaction ?? { every: 60, keeps: 60 };
  const bytesPerMinute = 60 * (load.overwrittenPerSecond ?? 0);
  const logBytesPerMinute = hasLog ? bytesPerMinute : 0;
  const config = {
    backup: {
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
    days: [] as { storedBytes: number; largestFile: number; notices: string[] }[],
  };
  let [time, term, seed, leader] = [0, 1, 1, findMember(`m${size}`)];
  let newest: StoredBackup | undefined;
  let noncurrent: { bytes: number; until: number }[] = [];

  const drawRandom = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647;
  const toClock = (minutes: number) => noon + Math.round(minutes * minute);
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
    const rank = { generation: 1, term, index: time };
    const taken = backup({ member: member.name, rank, revision: time, takenAt: toClock(time) });
    const bytes = member.status.dbSizeBytes;
    newest = { ...taken, bytes, hasHash: drawRandom() < 0.8, isLeaders: member === leader };
    member.backups.push(newest);
    Object.assign(member.history, { own: { at: taken.takenAt, generation: 1 } });
  }

  /** Worse than a real drill: any compaction before its end prevents a comparison with the live keys. */
  function runDrill({ name, history, backups }: Member, restored: StoredBackup) {
    const age = time - restored.rank.index;
    const end = time + drawRandom() + (2 * (restored.bytes + age * logBytesPerMinute)) / gibibyte;
    const fallback = restored.hasHash ? "recorded" : "revision";
    let drilled: DrillResult = {
      at: toClock(end),
      seconds: 0,
      generation: 1,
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
      .listOwnBackupsToProve(drilled, { member: name }, backups.toReversed(), history.proven?.rank)
      .find((each) => (each as StoredBackup).hasHash);
    if (own) drilled.own = { proven: own.key, against: "recorded" };
    const drillTimes = proof.trackDrillTimes(history.drillTimes, drilled, name, drilled.at);
    Object.assign(history, { drilled, drillTimes });
    seen.drilledAges.push(age);
  }

  function runUpkeep(own: Member) {
    const { history } = own;
    const now = toClock(time);
    const facts = {
      config,
      marker: { generation: 1 },
      members,
      own,
      alarms: [],
      newest,
      now,
    } as unknown as plan.UpkeepFacts;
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
      const proven = plan.findProvenBackup(facts, history);
      if (proven) history.proven = proven;
    }
  }

  function expireObjects(member: Member) {
    const proven = member.history.proven?.rank;
    if (proven === undefined) return;
    const inputs = { newest: member.backups.at(-1)?.key ?? "", proven, keepLast: 7 };
    const tagged = new Map(
      selectExpirableBackups(member.backups, inputs).map(({ key, tag }) => [key, rules[tag.value]]),
    );
    member.backups = member.backups.filter(({ key, rank, bytes }) => {
      const rule = tagged.get(key);
      if (rule === undefined || time - rank.index < rule.age) return true;
      noncurrent.push({ bytes, until: time + rule.lingers });
      return false;
    });
    const kept = member.log.filter((at) => at > proven.index || time - at < rules.log.age);
    const bytes = (member.log.length - kept.length) * lookMinutes * logBytesPerMinute;
    noncurrent.push({ bytes, until: time + rules.log.lingers });
    member.log = kept;
  }

  function endDay() {
    members.forEach(expireObjects);
    noncurrent = noncurrent.filter(({ until }) => until > time);
    const logMinutes =
      lookMinutes * members.flatMap(({ log }) => log).length +
      Math.min(time, rules.recentLog.age + rules.recentLog.lingers);
    const objects = [...noncurrent, ...members.flatMap(({ backups }) => backups)];
    seen.days.push({
      storedBytes: objects.reduce((sum, { bytes }) => sum + bytes, logMinutes * logBytesPerMinute),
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
    leader.log.push(time);
    for (const [at, member] of members.entries()) {
      if (member.name === stoppedAgent) continue;
      const restarts = isDue((at + 1.25) * day, 7 * day) || isDue((40 + 17 * at) * day, 131 * day);
      if (reboots && restarts) restartMachine(member);
      runUpkeep(member);
    }
    if (isDue(day, day)) endDay();
  }
  return { ...seen, defragmentations: members.map((each) => each.defragmentations) };
}
