/**
 * The table of alarms. CloudWatch's alarms, the dashboard's lines, Prometheus's rules and the runbooks' list are all generated from it.
 *
 * Alarms about the cluster as a whole use metrics that every member sends, so that one dead machine does not raise them. Missing data
 * raises every alarm.
 */

import { quorum } from "../network/layout.ts";
import type { ResolvedMonitoring } from "../settings/monitoring.ts";
import * as prometheus from "./prometheusExpressions.ts";

/** What the table depends on. */
export interface AlarmBasis {
  readonly clusterName: string;
  readonly size: number;
  readonly backendQuotaGiB: number;
  readonly monitoring: ResolvedMonitoring;
  readonly backup: { readonly journalSeconds: number };
}

/** How soon an operator must look. */
export const Severity = {
  /** Now: requests fail, data is in danger, or the next failure causes one of these. */
  critical: "critical",
  /** Today. */
  warning: "warning",
} as const;
/** How soon an operator must look. */
export type Severity = (typeof Severity)[keyof typeof Severity];

/** What a metric describes. `eachMember`: one alarm per member. `acrossMembers`: the largest of the members' values. */
export type Scope = "cluster" | "eachMember" | "acrossMembers";

/** One alarm. */
export interface Alarm {
  /** Part of its name, and its heading in docs/operations.md. */
  readonly key: string;
  readonly severity: Severity;
  /** What it means. */
  readonly meaning: string;
  /** What to do. */
  readonly action: string;
  /** As the agent publishes it. */
  readonly metric: string;
  readonly scope: Scope;
  readonly statistic: "Maximum" | "Minimum" | "Sum";
  /** The alarm compares the metric's distance from this value. */
  readonly expected?: number;
  readonly comparison: "<" | ">" | ">=";
  readonly threshold: number;
  readonly unit: string;
  /** Where the figure comes from. */
  readonly source: string;
  readonly periodSeconds: number;
  /** Number of consecutive periods. */
  readonly periods: number;
  /** The same condition in PromQL. */
  readonly prometheus: string;
}

const minute = 60;
const mixin = (name: string): string => `etcd's mixin, ${name}`;

/** The table, for one cluster. */
export function alarms(basis: AlarmBasis): Alarm[] {
  return [
    ...quorumAlarms(basis),
    ...memberAlarms(basis),
    ...diskAlarms(basis),
    ...copyAlarms(basis),
  ];
}

function quorumAlarms({ clusterName, size }: AlarmBasis): Alarm[] {
  const told = prometheus.told(clusterName);
  return [
    {
      key: "no-leader",
      severity: Severity.critical,
      meaning:
        "The cluster has no leader: etcd accepts no writes and answers only serializable (possibly stale) reads.",
      action:
        "`make status` shows what every member is waiting for. If a quorum of machines is alive, they elect a leader within seconds; if not, recovery starts once every member has reported: after `recovery.quorumLossSeconds`, or `recovery.volumeLossSeconds` if volumes were lost.",
      metric: "hasLeader",
      scope: "cluster",
      statistic: "Maximum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 2,
      source: `${mixin("etcdNoLeader")}: after 1 minute; one look a minute, so two`,
      prometheus:
        'max(etcd_server_has_leader{job="etcd"}) < 1 or absent(etcd_server_has_leader{job="etcd"})',
    },
    ...(size === 1
      ? []
      : [
          {
            key: "quorum-at-risk",
            severity: Severity.critical,
            meaning: `At most ${quorum(size)} of ${size} members answer. If one more fails, etcd accepts no writes.`,
            action:
              "Find out why the others do not answer (`member-down`). Until they do, stop no other member: no `pulumi up`, no reboot.",
            metric: "rosterSeen",
            scope: "cluster",
            statistic: "Maximum",
            comparison: "<",
            threshold: quorum(size) + 1,
            unit: "members",
            periodSeconds: minute,
            periods: 5,
            source: `quorum of ${size} and one; 5 minutes, because a machine's replacement is shorter`,
            prometheus: `sum(up{job="etcd"}) < ${quorum(size) + 1} or absent(up{job="etcd"})`,
          } satisfies Alarm,
        ]),
    {
      key: "leader-changes",
      severity: Severity.warning,
      meaning: "The leader keeps changing. Writes stop during each election.",
      action:
        "Check `fsync-slow` and the CPU load of the machines first, then the network between the zones. A rolling update of all members causes two changes at most.",
      metric: "leaderChanges",
      scope: "acrossMembers",
      statistic: "Sum",
      comparison: ">=",
      threshold: 4,
      unit: "in 15 minutes",
      periodSeconds: 15 * minute,
      periods: 1,
      source: `${mixin("etcdHighNumberOfLeaderChanges")}: 4 in 15 minutes`,
      prometheus: 'max(increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m])) >= 4',
    },
    {
      key: "members-unexpected",
      severity: Severity.warning,
      meaning: `etcd's member list has more or fewer than the configured ${size} members.`,
      action:
        'If a change of `size` was interrupted, run `pulumi up` again; it continues where it stopped. If the list has a member that does not belong to the cluster, remove it with `make etcdctl ARGS="member remove <id>"`.',
      metric: "memberCount",
      scope: "cluster",
      statistic: "Maximum",
      expected: size,
      comparison: ">",
      threshold: 0,
      unit: "members too many or too few",
      periodSeconds: 5 * minute,
      periods: 6,
      source: "exactly the size; half an hour, because members come and go one at a time",
      prometheus: told("abs", "memberCount", "maximum", `- ${size}) > 0`),
    },
    {
      key: "cluster-id-mismatch",
      severity: Severity.critical,
      meaning:
        "A member reports another cluster id: there are two clusters, and clients may be writing to either.",
      action:
        "Stop the clients. `make status JSON=1` shows each member's `clusterId`. The right cluster is the one with the `generation` of the cluster record (`aws s3 cp s3://<bucket>/control/cluster.json -`); `/var/lib/etcd/data/etcd-cluster.json` on each member names the generation there. Terminate the other cluster's machines with `make fence`, which keeps their volumes.",
      metric: "clusterIdMismatch",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "members",
      periodSeconds: minute,
      periods: 2,
      source: "none is right; two looks, because a restore exchanges ids",
      prometheus: told("max", "clusterIdMismatch", "maximum", ") > 0"),
    },
  ];
}

function memberAlarms({ clusterName, size }: AlarmBasis): Alarm[] {
  const told = prometheus.told(clusterName);
  return [
    {
      key: "member-down",
      severity: Severity.warning,
      meaning: "The member sends no metrics, or does not answer a linearizable read.",
      action:
        "`make status` and `make logs MEMBER=<name>`. A dead machine is replaced by its auto scaling group; if the new one does not start, `make status` says why (docs/operations.md#no-machine-starts).",
      metric: "healthy",
      scope: "eachMember",
      statistic: "Maximum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 10,
      source: `${mixin("etcdMembersDown")}: after 10 minutes`,
      prometheus: 'up{job="etcd"} == 0 or etcd_server_has_leader{job="etcd"} == 0',
    },
    // With one member, no other could notice it.
    ...(size === 1
      ? []
      : [
          {
            key: "member-distrusted",
            severity: Severity.critical,
            meaning:
              "Backups under this member's name cannot have come from its agent: an attacker may have its machine or its role. The other members ignore them.",
            action:
              "Run `make logs` for any other member to find the suspicious object. If it was put there by hand, delete it. Otherwise evict the member (docs/operations.md#evict-a-compromised-member). If all members have this alarm, an old cluster record was put back.",
            metric: "distrusted",
            scope: "eachMember",
            statistic: "Maximum",
            comparison: ">",
            threshold: 0,
            unit: "no or yes",
            periodSeconds: minute,
            periods: 3,
            source:
              "none is right; three looks, because members learn of a new generation one by one",
            prometheus: `${prometheus.exported("distrusted", "maximum")}{cluster="${clusterName}",member!=""} > 0`,
          } satisfies Alarm,
        ]),
    {
      key: "waiting",
      severity: Severity.warning,
      meaning: "A member's agent has been waiting, refusing or failing for 15 minutes.",
      action:
        "`make status` shows which member, and why. Look the name of a wait up in docs/membership.md#waits-and-what-ends-them, and a refusal in docs/membership.md#what-a-refusal-needs. `failing` is an error that the agent keeps retrying: `make logs MEMBER=<name>` shows it.",
      metric: "waiting",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 15,
      source: "own choice: longer than a roll call and a restore with the default settings",
      prometheus: told("max", "waiting", "maximum", ") > 0"),
    },
    {
      key: "facts-missing",
      severity: Severity.warning,
      meaning: "A healthy member cannot measure everything that the other alarms need.",
      action:
        "The dashboard shows which member; `make logs MEMBER=<name>` shows why: it cannot reach the bucket, or etcd's metrics listener on port 2381 does not answer.",
      metric: "unknown",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "facts",
      periodSeconds: minute,
      periods: 15,
      source: "none is right; a quarter of an hour, because S3 may be away for minutes",
      prometheus: told("max", "unknown", "maximum", ") > 0"),
    },
    {
      key: "corrupt",
      severity: Severity.critical,
      meaning:
        "etcd has raised its CORRUPT alarm and accepts no writes: the members' data differs.",
      action:
        "After `make export` this alarm is expected: leave it. Otherwise, do not take a backup or move the leader, and follow docs/operations.md#repair-a-corrupt-member.",
      metric: "corrupt",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 1,
      source: "none is right",
      prometheus: told("max", "corrupt", "maximum", ") > 0"),
    },
  ];
}

function diskAlarms({ clusterName, backendQuotaGiB }: AlarmBasis): Alarm[] {
  const told = prometheus.told(clusterName);
  return [
    {
      key: "db-near-quota",
      severity: Severity.warning,
      meaning: `A member's database has reached 80 % of its quota (${backendQuotaGiB} GiB). At 100 % etcd accepts no writes.`,
      action:
        "The leader's agent defragments members to give back free space. If the space in use grows, find the client that writes too much, or raise `backendQuotaGiB` (8 at most) and `volumeSizeGiB` with it.",
      metric: "dbSize",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0.8 * backendQuotaGiB * 2 ** 30,
      unit: "bytes",
      periodSeconds: 5 * minute,
      periods: 2,
      source: `own choice, before ${mixin("etcdDatabaseQuotaLowSpace")}: 95 %`,
      prometheus:
        'max(etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"}) > 0.8',
    },
    {
      key: "no-space",
      severity: Severity.critical,
      meaning:
        "etcd has raised its NOSPACE alarm and accepts no writes. Compacting and defragmenting did not help.",
      action:
        'The leader\'s agent checks every five seconds: it compacts, defragments, and disarms the alarm as soon as every member that answers has room; `make status` says why the alarm stays. If live data fills the quota, delete keys (`make etcdctl ARGS="del --prefix <prefix>"`), or raise `backendQuotaGiB` (8 at most, and a third of `volumeSizeGiB` at most) and run `pulumi up`.',
      metric: "noSpace",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 10,
      source: "two cures (scripts/agent/decisions/defragment.ts)",
      prometheus: told("max", "noSpace", "maximum", ") > 0"),
    },
    {
      key: "fsync-slow",
      severity: Severity.warning,
      meaning:
        "The slowest member's disk takes too long to sync the write-ahead log. Every write waits for it, and the leader may lose leadership.",
      action:
        'Compare the members on the dashboard. If one is slow, replace its volume (docs/membership.md, "Another volume"). If all are, raise `volumeIops`, or use an instance type that is not burstable.',
      metric: "fsyncP99",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 10,
      unit: "ms, 99th percentile of a minute",
      periodSeconds: minute,
      periods: 10,
      source: `etcd's FAQ: p99 below 10 ms; ${mixin("etcdHighFsyncDurations")}: for 10 minutes`,
      prometheus:
        'max(histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.01',
    },
    {
      key: "commit-slow",
      severity: Severity.warning,
      meaning: "The slowest member's disk takes too long to commit the database.",
      action: "As for `fsync-slow`. Large values and large transactions also cause this.",
      metric: "commitP99",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 25,
      unit: "ms, 99th percentile of a minute",
      periodSeconds: minute,
      periods: 10,
      source: `etcd's FAQ: p99 below 25 ms; ${mixin("etcdHighCommitDurations")}: for 10 minutes`,
      prometheus:
        'max(histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd"}[5m]))) > 0.025',
    },
  ];
}

function copyAlarms({ clusterName, monitoring, backup }: AlarmBasis): Alarm[] {
  const told = prometheus.told(clusterName);
  const { backupAgeMinutes, drillAgeHours, certificateDaysLeft } = monitoring;
  const backupAge = backupAgeMinutes * minute;
  const drillAge = drillAgeHours * 60 * minute;
  const journalAge = minute + backup.journalSeconds;
  return [
    ...(backup.journalSeconds === 0
      ? []
      : [
          {
            key: "journal-old",
            severity: Severity.critical,
            meaning:
              "Writes no longer reach the bucket. If all volumes were lost now, every write since the newest backup could be lost.",
            action:
              "`make status` names the leader, and `make logs MEMBER=<leader>` says why: usually access to the bucket, the role or the key. etcd is not affected, and the leader uploads what is missing as soon as it can. After a gap in the log the leader takes a backup, and the alarm stands until that exists. If it cannot keep up, look at its network and for a client that writes too much.",
            metric: "journalAge",
            scope: "cluster",
            statistic: "Maximum",
            comparison: ">",
            threshold: journalAge,
            unit: "s",
            periodSeconds: minute,
            periods: 5,
            source: "`backup.journalSeconds` and a minute; five looks, because S3 may be away",
            prometheus: told("max", "journalAge", "maximum", `) > ${journalAge}`),
          } satisfies Alarm,
        ]),
    {
      key: "backup-old",
      severity: Severity.critical,
      meaning:
        "The newest backup is too old. If all volumes were lost now, later writes could be recovered only from the journal, if it is on and complete.",
      action:
        '`make status` names the leader, and `make logs MEMBER=<leader>` shows what failed: usually access to the bucket, the role or the key. Until it is fixed, save a snapshot yourself: `make etcdctl ARGS="snapshot save <file>"`.',
      metric: "backupAge",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: backupAge,
      unit: "s",
      periodSeconds: minute,
      periods: 5,
      source: "`monitoring.backupAgeMinutes`; by default two turns and 15 minutes",
      prometheus: told("max", "backupAge", "maximum", `) > ${backupAge}`),
    },
    {
      key: "drill-failed",
      severity: Severity.critical,
      meaning: "The newest backup, or the log after it, failed its restore drill.",
      action:
        "`make status` shows the backup that failed, and the newest good one. Run `make backup`: the drill is repeated after an hour if there is a newer backup. If that fails too, save a snapshot by hand and compare the members (`make verify`).",
      metric: "drillOk",
      scope: "cluster",
      statistic: "Minimum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      periodSeconds: minute,
      periods: 2,
      source: "every backup is right",
      prometheus: told("min", "drillOk", "minimum", ") < 1"),
    },
    {
      key: "drill-old",
      severity: Severity.warning,
      meaning:
        "No backup has passed a restore drill for too long, so it is not known whether a usable one exists.",
      action:
        "`make logs MEMBER=<follower>`: every follower runs drills, and logs why one did not run (no room on the volume, no access to the bucket, no backup).",
      metric: "drillAge",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: drillAge,
      unit: "s",
      periodSeconds: 5 * minute,
      periods: 3,
      source: "`monitoring.drillAgeHours`; by default two turns and an hour",
      prometheus: told("max", "drillAge", "maximum", `) > ${drillAge}`),
    },
    {
      key: "certificate-ending",
      severity: Severity.warning,
      meaning:
        "A certificate expires soon. Once it has expired, members and clients cannot connect.",
      action:
        "`pulumi up` renews every certificate that expires within `certificateRenewalDays`, without restarting etcd. If it is a certificate authority's, follow docs/operations.md#rotate-a-certificate-authority.",
      metric: "certificateDaysLeft",
      scope: "cluster",
      statistic: "Minimum",
      comparison: "<",
      threshold: certificateDaysLeft,
      unit: "days",
      periodSeconds: 5 * minute,
      periods: 3,
      source:
        "`monitoring.certificateDaysLeft`; by default 30, or half of `certificateRenewalDays`",
      prometheus: told("min", "certificateDaysLeft", "minimum", `) < ${certificateDaysLeft}`),
    },
  ];
}
