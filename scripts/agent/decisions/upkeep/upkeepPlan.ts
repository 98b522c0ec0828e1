/** Decides which upkeep tasks are due, from one observation and the results of earlier runs. */

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import type { BackupInfo } from "../../cluster/backupKey.ts";
import type { EtcdAlarm, MemberStatus } from "../../cluster/memberList.ts";
import type { VolumeMarker } from "../../cluster/volumeMarker.ts";
import { mayBeCorrupt } from "../consistency/alarms.ts";
import {
  findBackupDueReason,
  maxClockSkewMs,
  type BackupAttempt,
  type BackupDueReason,
  type BackupScheduleFacts,
  type LogGrowth,
} from "../backup/backupSchedule.ts";
import {
  chooseDefragAction,
  trackOversizedFiles,
  type DefragAction,
  type DefragMember,
  type OversizedFiles,
} from "../space/defragment.ts";
import { isDrillDue, leaderDrillIntervalHours, type DrillResult } from "../backup/drill.ts";
import { hasUpgradeGraceEnded } from "../backup/copyExpiry.ts";
import { findDrillProof, type DrillTimes } from "../backup/proof.ts";
import type { BackupThinningInputs } from "../backup/thinning.ts";
import { findWindowStart } from "../rollout/maintenanceWindow.ts";

/** A roster member's status, as this machine sees it. */
export interface ObservedMember {
  readonly name: string;
  readonly address: string;
  /** Undefined if the member does not answer. */
  readonly status: MemberStatus | undefined;
  /** Whether the member answers and has a quorum. */
  readonly healthy: boolean;
}

/** The observations that decide which upkeep tasks are due. */
export interface UpkeepFacts {
  readonly config: MemberConfig;
  readonly marker: VolumeMarker | undefined;
  readonly members: readonly ObservedMember[];
  readonly own: ObservedMember;
  /** Undefined when this machine's etcd does not answer. */
  readonly alarms: readonly EtcdAlarm[] | undefined;
  /** The newest backup of any member. */
  readonly newest: BackupInfo | undefined;
  /** Why listing the backups in the bucket failed, if it did. */
  readonly bucketProblem: string | undefined;
  /** When the log archive last had every committed entry, in ms since 1970; undefined if never. */
  readonly archivedAt: number | undefined;
  /**
   * Set while the log archive is behind, or has a gap that no backup covers: the time that a
   * restore would reach, in milliseconds since 1970.
   */
  readonly archiveGapSince: number | undefined;
  readonly hasLogGap?: BackupScheduleFacts["hasLogGap"];
  readonly now: number;
}

/**
 * The results of earlier upkeep runs that scheduling needs; upkeep/upkeepState.ts describes them.
 */
export interface UpkeepHistory {
  readonly leads?: boolean | undefined;
  readonly since?: number | undefined;
  readonly own?: BackupScheduleFacts["own"];
  readonly lastAttempt?: BackupAttempt | undefined;
  readonly logGrowth?: LogGrowth | undefined;
  readonly drilled?: DrillResult | undefined;
  readonly drillTimes?: DrillTimes | undefined;
  readonly keepDays?: number | undefined;
  readonly thinned?: BackupThinningInputs | undefined;
  readonly copiedProof?: string | undefined;
  /** When the newest backup was taken that is known to have reached the copies. */
  readonly copy?: { readonly copiedAt?: number | undefined } | undefined;
  readonly journalMarkedUpTo?: string | undefined;
  readonly sourcesMarkedUpTo?: string | undefined;
  readonly dataLoss?: { readonly times: readonly number[] } | undefined;
  readonly lead?: { readonly term: string; readonly since: number } | undefined;
  readonly oversized?: OversizedFiles | undefined;
  readonly defragmentedAt: Readonly<Record<string, number>>;
}

/** Generation of the data here, if a quorum confirms it. Only then may this member upload data. */
export function confirmedGeneration({ own, marker }: UpkeepFacts): number | undefined {
  return own.healthy ? marker?.generation : undefined;
}

/** Whether this member leads, and since when. Without a leader, members keep their last role. */
export function trackRole(
  { own: { status }, now }: UpkeepFacts,
  { leads, since = now }: UpkeepHistory,
): Pick<UpkeepHistory, "leads" | "since"> {
  const leadsNow = status?.leader === undefined ? leads : status.leader === status.id;
  return { since: leadsNow === leads ? Math.min(since, now) : now, leads: leadsNow };
}

/**
 * The time that a restore would reach, for a member that leads since `since`. A time in the future
 * is from a clock that has been set back since.
 */
export function findArchivedTime(
  { archiveGapSince, archivedAt = 0, now }: UpkeepFacts,
  since: number,
): number {
  const reachedAt = archiveGapSince ?? Math.max(archivedAt, since);
  return reachedAt > now + maxClockSkewMs ? since : reachedAt;
}

/** Why this member should take a backup now; undefined if it should not. */
export function planBackup(
  facts: UpkeepFacts,
  history: UpkeepHistory,
): BackupDueReason | undefined {
  if (facts.bucketProblem !== undefined) return undefined;
  const { config, newest, now, alarms } = facts;
  const { status } = facts.own;
  const { own, since = now, logGrowth, lastAttempt } = history;
  const { journalSeconds: seconds } = config.backup;
  const archivesLog = seconds !== undefined;
  const log = logGrowth && status && { bytes: logGrowth.bytes, dbBytes: status.dbSizeBytes };
  return findBackupDueReason({
    status,
    newest,
    own,
    since,
    now,
    everyMinutes: config.backup.everyMinutes,
    generation: confirmedGeneration(facts),
    log: archivesLog ? log : undefined,
    archive: archivesLog ? { reachedAt: findArchivedTime(facts, since), seconds } : undefined,
    hasLogGap: facts.hasLogGap,
    lastAttempt,
    inUseBytes: status?.dbInUseBytes,
    lossTimes: history.dataLoss?.times,
    corrupt: mayBeCorrupt(alarms ?? [], status?.id),
  });
}

/** Whether a backup is due that cannot wait for a drill, because a restore needs it. */
export function isBackupUrgent(facts: UpkeepFacts, history: UpkeepHistory): boolean {
  const reason = planBackup(facts, history);
  return reason === "gap" || reason === "diverged";
}

function toDefragMember({ name, status, healthy }: ObservedMember): DefragMember | [] {
  if (status === undefined) return [];
  const { id, isLearner, leader, dbSizeBytes: dbBytes, dbInUseBytes: inUseBytes } = status;
  return { name, healthy, id, isLearner, isLeader: leader === id, dbBytes, inUseBytes };
}

const readQuotaBytes = ({ config }: UpkeepFacts): number =>
  Number(config.etcd.environment["ETCD_QUOTA_BACKEND_BYTES"] ?? 0);

/**
 * Advances the waits before a routine defragmentation. Followers watch all files too, so that a new
 * leader can defragment the old one at once.
 */
export function trackDefragWaits(
  facts: UpkeepFacts,
  { lead, oversized: before = {} }: UpkeepHistory,
): Pick<UpkeepHistory, "lead" | "oversized"> {
  const {
    own: { status },
    now,
  } = facts;
  const members = facts.members.flatMap(toDefragMember);
  const oversized = trackOversizedFiles(before, members, readQuotaBytes(facts), now);
  if (status === undefined) return { oversized, lead };
  if (status.leader !== status.id) return { oversized, lead: undefined };
  // Only the term shows that leadership has left and come back between two looks.
  const term = `${status.clusterId}/${status.raftTerm}`;
  return {
    oversized,
    lead: { term, since: lead?.term === term ? Math.min(lead.since, now) : now },
  };
}

export function planDefragmentation(facts: UpkeepFacts, history: UpkeepHistory): DefragAction {
  const { config, own, members, alarms, now } = facts;
  const isOpen = findWindowStart(config.maintenanceWindow, now) !== undefined;
  return alarms === undefined || confirmedGeneration(facts) === undefined
    ? { kind: "idle", reason: "the alarms cannot be read, or this is not the cluster's data" }
    : chooseDefragAction({
        self: own.name,
        alarms,
        now,
        expected: members.length,
        members: members.flatMap(toDefragMember),
        oversized: history.oversized ?? {},
        leadsSince: history.lead?.since ?? now,
        defragmentedAt: history.defragmentedAt,
        outsideWindow: isOpen ? undefined : { quotaBytes: readQuotaBytes(facts) },
      });
}

/** Followers run the regular restore drills, and so does a leader without followers. */
export function runsRegularDrills({ members }: UpkeepFacts, { leads }: UpkeepHistory): boolean {
  return leads === false || members.length === 1;
}

export function shouldRunDrill(facts: UpkeepFacts, history: UpkeepHistory): boolean {
  const { config, now, own, newest } = facts;
  const { since = now, drilled: last } = history;
  const isRegular = runsRegularDrills(facts, history);
  // A leader's backups and archived log expire only after a drill of its own.
  const leadsLong = now - since >= leaderDrillIntervalHours * 3_600_000;
  // S3 does not retry a failed object, so expiry waits for the proof of a backup that has arrived.
  const needsNewProof =
    (history.copy?.copiedAt ?? 0) > (findUncopiedProof(facts, history)?.takenAt ?? Infinity);
  const usualHours = isRegular ? config.backup.drillEveryHours : leaderDrillIntervalHours;
  return isDrillDue({
    isOurs: own.status?.isLearner === false && (isRegular || leadsLong),
    newest,
    last,
    now,
    generation: confirmedGeneration(facts),
    everyHours: needsNewProof ? Math.min(1, usualHours) : usualHours,
  });
}

/** The backup that this member's last drill has proven, if that was in the current generation. */
export function findProvenBackup(
  facts: UpkeepFacts,
  { drilled, drillTimes }: UpkeepHistory,
): BackupInfo | undefined {
  return drilled && drilled.generation === confirmedGeneration(facts)
    ? findDrillProof(drilled, { member: facts.own.name, failedAt: drillTimes?.failedAt })
    : undefined;
}

/**
 * The proven backup, while the bucket's copies are not known to have it. Nothing may be tagged
 * meanwhile, because a tag can reach a copy that new objects do not reach.
 */
export function findUncopiedProof(
  facts: UpkeepFacts,
  history: UpkeepHistory,
): BackupInfo | undefined {
  const backup = facts.config.backup.hasCopy && findProvenBackup(facts, history);
  return backup?.key === history.copiedProof ? undefined : backup;
}

/** The backup up to which this member's log has yet to be tagged. A long log takes several runs. */
export function planArchiveExpiry(
  facts: UpkeepFacts,
  history: UpkeepHistory,
): BackupInfo | undefined {
  if (facts.bucketProblem !== undefined || findUncopiedProof(facts, history)) return undefined;
  // Up to 0.5.0, a member whose log archive was turned off could not tag its old log.
  if (facts.config.backup.journalSeconds === undefined && !isPastGrace(facts, history)) {
    return undefined;
  }
  const backup = findProvenBackup(facts, history);
  return backup?.key === history.journalMarkedUpTo ? undefined : backup;
}

/** The backup before which sources have yet to be tagged. */
export function planSourceExpiry(
  facts: UpkeepFacts,
  history: UpkeepHistory,
): BackupInfo | undefined {
  if (findUncopiedProof(facts, history)) return undefined;
  const backup = isPastGrace(facts, history) ? findProvenBackup(facts, history) : undefined;
  return backup?.key === history.sourcesMarkedUpTo ? undefined : backup;
}

/** The inputs with which this member thins out its backups; undefined while none is proven. */
export function planThinning(
  facts: UpkeepFacts,
  history: UpkeepHistory,
  newest: string,
): BackupThinningInputs | undefined {
  const proven = findProvenBackup(facts, history)?.rank ?? history.thinned?.proven;
  if (proven === undefined || newest === "" || findUncopiedProof(facts, history)) return undefined;
  const { keepLast } = facts.config.backup;
  return { newest, proven, keepLast, hasGraceEnded: isPastGrace(facts, history) };
}

function isPastGrace({ now }: UpkeepFacts, { keepDays, drillTimes }: UpkeepHistory): boolean {
  return hasUpgradeGraceEnded(keepDays, drillTimes, now);
}
