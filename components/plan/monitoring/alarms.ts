/**
 * The table of alarms, from which CloudWatch alarms, Prometheus rules, runbooks and the dashboard's
 * thresholds are generated. "Mixin" below is etcd's own monitoring mixin.
 * Cluster-wide alarms use metrics that every member sends, so one dead machine does not raise them.
 * Missing data raises only the alarms that say that machines are down.
 */

import { computeQuorumSize } from "../network/layout.ts";
import {
  type AlarmSettings,
  AlarmSeverity,
  type AlarmDefinition,
  secondsPerMinute,
} from "./alarm.ts";
import {
  damagedValuesAlarm,
  dataLossAlarm,
  defineDiskAlarms,
  defineBackupAlarms,
  memoryAlarm,
} from "./dataAlarms.ts";

export function defineAlarms(settings: AlarmSettings): AlarmDefinition[] {
  return [
    ...defineQuorumAlarms(settings),
    ...defineMemberAlarms(settings),
    resourceLossAlarm,
    dataLossAlarm,
    damagedValuesAlarm,
    ...(settings.loadBalancer ? [defineBalancerAlarm(settings)] : []),
    ...(settings.bastion.create ? [bastionAlarm] : []),
    memoryAlarm,
    ...defineDiskAlarms(settings),
    ...defineBackupAlarms(settings),
  ];
}

function defineQuorumAlarms({ size }: AlarmSettings): AlarmDefinition[] {
  return [
    {
      key: "no-leader",
      severity: AlarmSeverity.critical,
      meaning:
        "The cluster has no leader, or no member sends metrics. Without a leader, etcd accepts no writes and answers only serializable (possibly stale) reads.",
      action:
        "`etcd-cluster status` shows what every member is waiting for. If a quorum of machines is alive, they elect a leader within seconds; if not, recovery starts once every member has written its state to the bucket: at once if a majority has lost its data, otherwise after `recovery.quorumLossSeconds`. If a member stays silent, recovery waits for it: bring it back if you can, or else fence it and restore (docs/runbooks/restore.md#restore-without-a-quorum). If clients are still served, the zone of the only NAT gateway may be down, which silences the metrics.",
      metric: "hasLeader",
      missingData: "breaching",
      scope: "cluster",
      statistic: "Maximum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      // The mixin's etcdNoLeader waits one minute; with one sample a minute, that takes two.
      periodSeconds: secondsPerMinute,
      periods: 2,
      prometheus:
        'max(etcd_server_has_leader{job="etcd"}) < 1 or absent(etcd_server_has_leader{job="etcd"})',
    },
    ...(size === 1
      ? []
      : [
          {
            key: "quorum-at-risk",
            severity: AlarmSeverity.critical,
            meaning: `At most ${computeQuorumSize(size)} of ${size} members answer, or none sends metrics. If one more fails, etcd accepts no writes.`,
            action:
              "`etcd-cluster status` says why the others do not answer: they are down (`member-down`), their machines are being replaced (docs/runbooks/diagnose.md#why-was-a-machine-replaced), or clients have used up their connections (docs/runbooks/members.md#too-many-connections). Until they answer, stop no other member: no `pulumi up`, no reboot. Right after the cluster has grown, older samples may raise this alarm for two minutes.",
            metric: "rosterSeen",
            missingData: "breaching",
            scope: "cluster",
            statistic: "Maximum",
            comparison: "<",
            threshold: computeQuorumSize(size) + 1,
            unit: "members",
            // Five minutes is longer than the replacement of a machine takes.
            periodSeconds: secondsPerMinute,
            periods: 5,
            prometheus: `sum(up{job="etcd"}) < ${computeQuorumSize(size) + 1} or absent(up{job="etcd"})`,
          } satisfies AlarmDefinition,
        ]),
    {
      key: "leader-changes",
      severity: AlarmSeverity.warning,
      meaning: "The leader keeps changing. Writes stop during each election.",
      action:
        "Run `etcd-cluster events`: if an agent has moved the leader, a line `moved leadership` says why. For an election without such a line, look there for a crash or a new machine (docs/runbooks/diagnose.md#why-was-a-machine-replaced), and ask who ran `etcdctl move-leader`. Otherwise check `fsync-slow` and the CPU load of the machines, then the network between the zones. A rolling update of all members causes two changes at most, unless the database takes more than 2 s to hash.",
      metric: "leaderChanges",
      scope: "acrossMembers",
      statistic: "Sum",
      comparison: ">=",
      // The threshold is that of the mixin's etcdHighNumberOfLeaderChanges.
      threshold: 4,
      unit: "in 15 minutes",
      periodSeconds: 15 * secondsPerMinute,
      periods: 1,
      prometheus: 'max(increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m])) >= 4',
    },
    {
      key: "members-unexpected",
      severity: AlarmSeverity.warning,
      meaning: `etcd's member list has more or fewer than the configured ${size} members.`,
      action:
        "A change of `size` may raise this alarm for five minutes. If the change was interrupted, run `pulumi up` again; it continues where it stopped. If the list has a member that does not belong to the cluster, remove it with `etcd-cluster etcdctl -- member remove <id>`.",
      metric: "memberCount",
      scope: "cluster",
      statistic: "Maximum",
      expected: size,
      comparison: ">",
      threshold: 0,
      unit: "members too many or too few",
      // Half an hour, because a resize adds or removes members one at a time.
      periodSeconds: 5 * secondsPerMinute,
      periods: 6,
    },
    {
      key: "cluster-id-mismatch",
      severity: AlarmSeverity.critical,
      meaning:
        "A member reports another cluster id: there are two clusters, and clients may be writing to either.",
      action:
        "Stop the clients. `etcd-cluster status --json` shows each member's `clusterId`. The right cluster is the one with the `generation` of the cluster record (`aws s3 cp s3://<bucket>/control/cluster.json -`); `/var/lib/etcd/data/etcd-cluster.json` on each member names the generation there. Terminate the other cluster's machines with `etcd-cluster fence`, which keeps their volumes.",
      metric: "clusterIdMismatch",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "members",
      // Two samples, because cluster ids differ briefly during a restore.
      periodSeconds: secondsPerMinute,
      periods: 2,
    },
  ];
}

function defineMemberAlarms({ size }: AlarmSettings): AlarmDefinition[] {
  return [
    {
      key: "member-down",
      severity: AlarmSeverity.warning,
      meaning:
        "The member sends no metrics, does not answer a linearizable read, or accepts no new connection.",
      action:
        "Run `etcd-cluster status`. If it says `too many connections`, the member is not down: follow docs/runbooks/members.md#too-many-connections. Otherwise read `etcd-cluster logs <name>`. A dead machine is replaced by its auto scaling group (docs/runbooks/diagnose.md#why-was-a-machine-replaced); if the new one does not start, `etcd-cluster status` says why (docs/runbooks/diagnose.md#no-machine-starts). If etcd runs but does not rejoin, the members' security group may have lost a rule for port 2380, which open connections hide until a restart: `pulumi up --refresh` puts it back.",
      metric: "healthy",
      missingData: "breaching",
      scope: "eachMember",
      statistic: "Maximum",
      comparison: "<",
      threshold: 1,
      unit: "no or yes",
      // Ten minutes, as in the mixin's etcdMembersDown.
      periodSeconds: secondsPerMinute,
      periods: 10,
      prometheus:
        'up{job="etcd"} == 0 or etcd_server_has_leader{job="etcd"} == 0 or process_max_fds{job="etcd"} - process_open_fds{job="etcd"} <= 150',
    },
    // Only other members can distrust a member, so a single node has no such alarm.
    ...(size === 1
      ? []
      : [
          {
            key: "member-distrusted",
            severity: AlarmSeverity.critical,
            meaning:
              "Backups under this member's name cannot have come from its agent: an attacker may have its machine or its role. The other members ignore them.",
            action:
              "Run `etcd-cluster logs` for any other member to find the suspicious object. If it was put there by hand, delete it. Otherwise evict the member (docs/runbooks/members.md#evict-a-compromised-member). If all members have this alarm, an old cluster record was put back: follow docs/runbooks/members.md#put-the-cluster-record-back.",
            metric: "distrusted",
            scope: "eachMember",
            statistic: "Maximum",
            comparison: ">",
            threshold: 0,
            unit: "no or yes",
            // Three samples, because members learn of a new generation one by one.
            periodSeconds: secondsPerMinute,
            periods: 3,
          } satisfies AlarmDefinition,
        ]),
    {
      key: "volume-hangs",
      severity: AlarmSeverity.critical,
      meaning: "A member's data volume has not answered for 30 s.",
      action:
        "`etcd-cluster status --verbose` names the member and its volume. While the others have a quorum it heals by itself: after two minutes it gets another machine (docs/runbooks/diagnose.md#why-was-a-machine-replaced), and if the volume hangs there too, another volume (docs/runbooks/members.md#after-a-volume-was-lost). Nothing is replaced if the others have no quorum, or if the member has abandoned a volume in the last six hours: look at `aws ec2 describe-volume-status --volume-ids <volume>`. If `io-enabled` has failed, EBS suspects inconsistent data, and the volume returns only after `aws ec2 enable-volume-io --volume-id <volume>`; then run `etcd-cluster verify`. Otherwise either wait or run `etcd-cluster replace-volume`.",
      metric: "volumeHangs",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      // One sample is enough: a healthy EBS volume answers within milliseconds.
      periodSeconds: secondsPerMinute,
      periods: 1,
    },
    {
      key: "waiting",
      severity: AlarmSeverity.warning,
      meaning:
        "A member's agent has been waiting, refusing or failing for 15 minutes, or knows that its machine could not be replaced.",
      action:
        "`etcd-cluster status` shows which member, and why. Look the name of a wait up in docs/membership.md#waits-and-what-ends-them, and a refusal in docs/membership.md#what-a-refusal-needs. `failing` is an error that the agent keeps retrying: `etcd-cluster logs <name>` shows it. If a member `could not be replaced`, it still serves, but would not come back after a failure: follow docs/runbooks/deleted.md#a-member-could-not-be-replaced.",
      metric: "waiting",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      // Fifteen minutes is longer than a roll call and a restore take with default settings.
      periodSeconds: secondsPerMinute,
      periods: 15,
    },
    {
      key: "facts-missing",
      severity: AlarmSeverity.warning,
      meaning: "A healthy member cannot measure everything that the other alarms need.",
      action:
        "The dashboard shows which member; `etcd-cluster logs <name>` shows why: it cannot reach the bucket, or etcd's metrics listener on port 2381 does not answer.",
      metric: "unknown",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "facts",
      // Fifteen minutes, because S3 may be unreachable for several.
      periodSeconds: secondsPerMinute,
      periods: 15,
    },
    {
      key: "corrupt",
      severity: AlarmSeverity.critical,
      meaning:
        "etcd has raised its CORRUPT alarm and accepts no writes: the members' data differs.",
      action:
        "After `etcd-cluster migrate out` this alarm is expected: leave it. Otherwise, do not take a backup or move the leader, and follow docs/runbooks/members.md#repair-a-corrupt-member.",
      metric: "corrupt",
      scope: "cluster",
      statistic: "Maximum",
      comparison: ">",
      threshold: 0,
      unit: "no or yes",
      periodSeconds: secondsPerMinute,
      periods: 1,
    },
  ];
}

const resourceLossAlarm: AlarmDefinition = {
  key: "machine-or-volume-lost",
  severity: AlarmSeverity.warning,
  meaning:
    "A member has lost its machine or its data volume. The cluster repairs that by itself, and may have done so already.",
  action:
    "`etcd-cluster status` says whether the member is back, and for a week what was lost. The alarm clears within five minutes either way; a member that stays away raises `member-down`. Find the cause, above all if losses repeat (docs/runbooks/diagnose.md#why-was-a-machine-replaced). After a lost volume, run `pulumi up` (docs/runbooks/members.md#after-a-volume-was-lost). The alarm is expected after `unfence`, `replace-volume`, and `replace` of a member that hangs or does not answer.",
  metric: "machineOrVolumeLost",
  scope: "cluster",
  statistic: "Maximum",
  comparison: ">",
  threshold: 0,
  unit: "no or yes",
  periodSeconds: secondsPerMinute,
  periods: 1,
};

function defineBalancerAlarm({ clusterName }: AlarmSettings): AlarmDefinition {
  return {
    key: "no-healthy-target",
    severity: AlarmSeverity.critical,
    meaning: "No member passes the load balancer's health check. Its clients may not reach etcd.",
    action:
      "If `etcd-cluster status` shows no healthy member, start there. Otherwise the load balancer cannot reach port 2381 of the members: `aws elbv2 describe-target-groups --names <cluster>-client` gives the target group's ARN, and `aws elbv2 describe-target-health --target-group-arn <arn>` the reason, usually a security group or a network ACL. `pulumi up --refresh` restores the cluster's own rules. Meanwhile, clients can use `clientEndpoints`.",
    metric: "HealthyHostCount",
    // A new load balancer sends no metrics for minutes, which must not page anyone.
    missingData: "notBreaching",
    scope: "balancer",
    statistic: "Maximum",
    comparison: "<",
    threshold: 1,
    unit: "target",
    // Five minutes, because new targets take a few to pass their first health checks.
    periodSeconds: secondsPerMinute,
    periods: 5,
    prometheus: `max(aws_networkelb_healthy_host_count_maximum{load_balancer=~"net/${clusterName}/.+"}) < 1`,
  };
}

const bastionAlarm: AlarmDefinition = {
  key: "bastion-down",
  severity: AlarmSeverity.warning,
  meaning:
    "The bastion fails EC2's status checks, or EC2 reports none. etcd does not need it, but `pulumi up` and the commands that use SSH do.",
  action:
    "If it is stopped, start it in EC2; if it is running, stop and start it. If it was terminated, run `pulumi up --refresh`. While its zone is down, reach the members with `--jump-host` (docs/runbooks/diagnose.md#without-the-bastion).",
  metric: "StatusCheckFailed",
  // EC2 sends no status checks for an instance that is stopped or gone.
  missingData: "breaching",
  scope: "bastion",
  statistic: "Maximum",
  comparison: ">",
  threshold: 0,
  unit: "no or yes",
  // Ten minutes is longer than a reboot or a change of the instance type takes.
  periodSeconds: secondsPerMinute,
  periods: 10,
};
