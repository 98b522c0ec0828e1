/** The alarms about lost writes, memory, disks and backups. Part of the table in alarms.ts. */

import { maxCopyLagSeconds } from "../../contract/limits/copyLag.ts";
import { lowMemoryPercent } from "../../contract/limits/memory.ts";
import {
  type AlarmSettings,
  AlarmSeverity,
  type AlarmDefinition,
  secondsPerMinute,
} from "./alarm.ts";

/** The fullest member's database, as a fraction of its quota, in PromQL. */
const quotaUsed =
  'max(etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"})';

export const dataLossAlarm: AlarmDefinition = {
  key: "possible-data-loss",
  severity: AlarmSeverity.critical,
  meaning:
    "Within the last hour the cluster repaired itself in a way that may have lost acknowledged writes: it recovered from a lost majority, or a member gave up data that differed from the others'. Or keys have vanished, or values are damaged.",
  action:
    "After a recovery, restart clients that cache without watching, such as Vault, at once: until then they may serve what was lost, and lose the writes that they acknowledge. Tell the owners of all clients to check their last writes; watches have ended, and revisions have jumped. For a week, `etcd-cluster status` says what happened, from which copy, and what may be missing. The alarm clears after an hour. After a member differed, follow docs/runbooks/members.md#find-the-writes-that-a-diverged-member-had. For vanished keys, follow docs/runbooks/restore.md#keys-have-vanished. Damaged values also raise `values-damaged`.",
  metric: "possibleDataLoss",
  scope: "cluster",
  statistic: "Maximum",
  comparison: ">",
  threshold: 0,
  unit: "no or yes",
  periodSeconds: secondsPerMinute,
  periods: 1,
};

/** An alarm of its own, because the recovery before it has raised `possible-data-loss` already. */
export const damagedValuesAlarm: AlarmDefinition = {
  key: "values-damaged",
  severity: AlarmSeverity.critical,
  meaning:
    "The cluster was restored from one member's data, and that had values which the backups and the log archive contradict. Every member serves them.",
  action:
    "Follow docs/runbooks/restore.md#values-are-damaged. The alarm clears after an hour, whether or not the values are repaired, and `etcd-cluster status` tells of them for a week.",
  metric: "valuesDamaged",
  scope: "cluster",
  statistic: "Maximum",
  comparison: ">",
  threshold: 0,
  unit: "no or yes",
  periodSeconds: secondsPerMinute,
  periods: 1,
};

export const memoryAlarm: AlarmDefinition = {
  key: "memory-low",
  severity: AlarmSeverity.critical,
  meaning:
    "A member is running out of memory. All members hold the same data, so they may fail together.",
  action:
    "`etcd-cluster status` names the member. Slow the clients that write or read large values, and choose an `instanceType` with more memory. If the cluster is down already, do not restore it: follow docs/runbooks/members.md#out-of-memory.",
  metric: "memoryUsed",
  scope: "cluster",
  statistic: "Maximum",
  comparison: ">",
  threshold: lowMemoryPercent,
  unit: "%",
  // One sample, because a machine without memory may send no second one.
  periodSeconds: secondsPerMinute,
  periods: 1,
};

export function defineDiskAlarms({ backendQuotaGiB }: AlarmSettings): AlarmDefinition[] {
  return [
    {
      key: "db-near-quota",
      severity: AlarmSeverity.warning,
      meaning: `A member's database has reached 80 % of its quota (${backendQuotaGiB} GiB). At 100 % etcd accepts no writes.`,
      action:
        "After a single peak, the alarm clears by itself in one or two days: the leader's agent defragments a member once the space in use has stayed below 75 % of the quota for 26 hours. If the space in use grows or keeps peaking, `etcd-cluster usage` shows which prefixes take it: delete keys if they are `LIVE`, and slow their writer or shorten `compaction` if they are `OLD` revisions. Or raise `backendQuotaGiB` (8 at most) and `volumeSizeGiB` with it.",
      metric: "dbSize",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      // This warns earlier than the mixin's etcdDatabaseQuotaLowSpace, which waits for 95 %.
      threshold: 0.8 * backendQuotaGiB * 2 ** 30,
      unit: "bytes",
      periodSeconds: 5 * secondsPerMinute,
      periods: 2,
      prometheus: `${quotaUsed} > 0.8`,
    },
    {
      key: "no-space",
      severity: AlarmSeverity.critical,
      meaning:
        "etcd has raised its NOSPACE alarm and accepts no writes. Compacting and defragmenting did not help.",
      action:
        "The leader's agent checks every five seconds: it compacts, defragments, and disarms the alarm as soon as every member that answers has room; `etcd-cluster status` says why the alarm stays. If live data fills the quota, find the largest prefixes with `etcd-cluster usage` and delete keys (`etcd-cluster etcdctl -- del --prefix <prefix>`), or raise `backendQuotaGiB` (8 at most, and a third of `volumeSizeGiB` at most) and run `pulumi up`.",
      metric: "noSpace",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      // Ten minutes give the leader's agent two attempts to compact and defragment.
      periodSeconds: secondsPerMinute,
      periods: 10,
      // etcd raises NOSPACE for the write that would exceed the quota, so the database may stay
      // just below it. etcd's own gauge of alarms is missing in 3.5.
      prometheusApproximation: `${quotaUsed} >= 1 or (${quotaUsed} > 0.9 and sum(rate(grpc_server_handled_total{job="etcd",grpc_code="ResourceExhausted"}[5m])) > 0)`,
    },
    {
      key: "fsync-slow",
      severity: AlarmSeverity.warning,
      meaning:
        "The slowest member's disk takes too long to sync the write-ahead log. Every write waits for it, and the leader may lose leadership.",
      action:
        "Compare the members on the dashboard. If one is slow, replace its volume (docs/runbooks/members.md#replace-a-members-volume). If all are, raise `volumeIops`, or use an instance type that is not burstable.",
      metric: "fsyncP99",
      // Only ten slow samples raise the alarm, not a single one between gaps.
      missingData: "notBreaching",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      // 10 ms is from etcd's FAQ, ten minutes from the mixin's etcdHighFsyncDurations.
      threshold: 10,
      unit: "ms, 99th percentile of a minute",
      periodSeconds: secondsPerMinute,
      periods: 10,
      prometheus:
        'max(histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.01',
    },
    {
      key: "commit-slow",
      severity: AlarmSeverity.warning,
      meaning: "The slowest member's disk takes too long to commit the database.",
      action: "As for `fsync-slow`. Large values and large transactions also cause this.",
      metric: "commitP99",
      missingData: "notBreaching",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      // 25 ms is from etcd's FAQ, ten minutes from the mixin's etcdHighCommitDurations.
      threshold: 25,
      unit: "ms, 99th percentile of a minute",
      periodSeconds: secondsPerMinute,
      periods: 10,
      prometheus:
        'max(histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd"}[5m]))) > 0.025',
    },
  ];
}

/** The alarms about backups, restore drills, the log archive and expiring certificates. */
export function defineBackupAlarms({ monitoring, backup }: AlarmSettings): AlarmDefinition[] {
  const { backupAgeMinutes, drillAgeHours, certificateDaysLeft } = monitoring;
  const backupAge = backupAgeMinutes * secondsPerMinute;
  const drillAge = drillAgeHours * 60 * secondsPerMinute;
  const journalAge = secondsPerMinute + backup.journalSeconds;
  return [
    ...(backup.journalSeconds === 0
      ? []
      : [
          {
            key: "journal-old",
            severity: AlarmSeverity.critical,
            meaning:
              "Writes no longer reach the bucket. If all volumes were lost now, every write since the newest backup could be lost.",
            action:
              "`etcd-cluster status` names the leader, and `etcd-cluster logs <leader>` says why: usually access to the bucket, the role or the key. etcd is not affected, and the leader uploads what is missing as soon as it can. If the log is a minute behind or has a gap, the leader takes a backup, and goes on from there. If the leader cannot keep up, check its network, and find the client that writes most with `etcd-cluster usage`.",
            metric: "journalAge",
            scope: "cluster",
            statistic: "Maximum",
            comparison: ">",
            threshold: journalAge,
            unit: "s",
            // Five samples, so that a short outage of S3 does not raise the alarm.
            periodSeconds: secondsPerMinute,
            periods: 5,
          } satisfies AlarmDefinition,
        ]),
    {
      key: "backup-old",
      severity: AlarmSeverity.critical,
      meaning:
        "The newest backup is too old. If all volumes were lost now, later writes could be recovered only from the log archive, if that is on and complete.",
      action:
        "`etcd-cluster status` names the leader, and `etcd-cluster logs <leader>` shows what failed: usually access to the bucket, the role or the key. Until it is fixed, save a snapshot yourself: `etcd-cluster etcdctl -- snapshot save <file>`.",
      metric: "backupAge",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: backupAge,
      unit: "s",
      periodSeconds: secondsPerMinute,
      periods: 5,
    },
    ...(!backup.hasCopy
      ? []
      : [
          {
            key: "copy-behind",
            severity: AlarmSeverity.warning,
            meaning:
              "A backup has not reached a copy in another region or account. If the cluster's own region or account were lost now, recent writes could be lost with it. So that the copy keeps what it has, the members let no further backups or log expire, and the cluster's bucket grows.",
            action:
              "`etcd-cluster status` shows the age of the copy's newest backup. Check that the bucket still has its replication rules, and that the role `<cluster>-backup-copy-<region>` may use all buckets and keys; `pulumi up --refresh` restores what was changed by hand. S3 does not retry a failed object, and does not copy older ones to a new copy, so run `etcd-cluster backup create` next; expiry resumes with each member's next restore drill. If you give the copy up, remove its setting instead. An object that S3 failed to copy does not expire either, so finish with docs/runbooks/diagnose.md#copy-the-objects-whose-replication-failed.",
            metric: "copyLag",
            scope: "cluster",
            statistic: "Maximum",
            comparison: ">",
            threshold: maxCopyLagSeconds,
            unit: "s",
            periodSeconds: secondsPerMinute,
            periods: 5,
          } satisfies AlarmDefinition,
        ]),
    {
      key: "drill-failed",
      severity: AlarmSeverity.critical,
      meaning:
        "The newest backup, or the log after it, failed its restore drill. Or the backup is unproven: it was uploaded, but the check of its database pages could not finish. Or a member's data differs from the majority's backup.",
      action:
        "`etcd-cluster status` shows the backup that failed, and the newest good one. Run `etcd-cluster backup create`: the drill is repeated after an hour if there is a newer backup. If that fails too, save a snapshot by hand and compare the members (`etcd-cluster verify`).",
      metric: "drillOk",
      scope: "cluster",
      statistic: "Minimum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      periodSeconds: secondsPerMinute,
      periods: 2,
    },
    {
      key: "drill-old",
      severity: AlarmSeverity.warning,
      meaning:
        "No backup has passed a restore drill for too long, so it is not known whether a usable one exists.",
      action:
        "`etcd-cluster logs <follower>`: every follower runs drills, and logs why one did not run (no room on the volume, no access to the bucket, no backup).",
      metric: "drillAge",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: drillAge,
      unit: "s",
      periodSeconds: 5 * secondsPerMinute,
      periods: 3,
    },
    {
      key: "certificate-ending",
      severity: AlarmSeverity.warning,
      meaning:
        "A member's or a client's certificate expires soon. Once it has expired, its owner cannot connect. A client's certificate that has been replaced raises this alarm twice, for up to a day: nothing is wrong if the client has the new one.",
      action:
        "`etcd-cluster status` names the certificate. `pulumi up` renews every certificate that expires within `certificateRenewalDays`, without restarting etcd; then give the clients their new ones. If an authority's certificate is the one expiring, follow docs/runbooks/certificates.md#rotate-a-certificate-authority.",
      metric: "certificateDaysLeft",
      scope: "cluster",
      statistic: "Minimum",
      comparison: "<",
      threshold: certificateDaysLeft,
      unit: "days",
      periodSeconds: 5 * secondsPerMinute,
      periods: 3,
    },
  ];
}
