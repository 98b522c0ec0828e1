/** What this version may do to the running clusters of earlier releases. */

import assert from "node:assert/strict";

/** The recorded releases, oldest first. */
const releases = [
  "8a4a535",
  "a4414f4",
  "5541cc0",
  "85d36b6",
  "61e7819",
  "7ea6435",
  "2c5b149",
  "ef98a78",
  "ad8460f",
  "0bea946",
  "ad63fc8",
];

/** Whether a release is `last`, or an earlier one. */
export function isUpTo(release: string, last: string): boolean {
  for (const each of [release, last])
    assert.ok(releases.includes(each), `add ${each} to the releases in intendedChanges.ts`);
  return releases.indexOf(release) <= releases.indexOf(last);
}

/** A change that is intended. */
interface Intended {
  readonly op: string;
  readonly type: string;
  /** Logical names; without them, all of the type. A replacement or deletion needs them. */
  readonly names?: RegExp;
  /** The only arguments that may differ; without them, any. */
  readonly only?: readonly string[];
  readonly reason: string;
}

/**
 * The changes, by the last release that they apply to. Everything else is an accident, or belongs
 * here with its reason.
 */
const changesByLastRelease: Readonly<Record<string, readonly Intended[]>> = {
  ad63fc8: [
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-journal-old$/,
      only: ["alarmDescription"],
      reason: "its text says that a backup follows when the log is behind",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-copy-behind$/,
      only: ["alarmDescription"],
      reason: "its text says that expiry waits for the copy",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-waiting$/,
      only: ["alarmDescription"],
      reason: "its text names a member that could not be replaced",
    },
    {
      op: "create",
      type: "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule",
      names: /-members-from-members-heartbeat$/,
      reason: "members read each other's heartbeats on a port of the root-disk watch",
    },
    {
      op: "create",
      type: "aws:vpc/securityGroupEgressRule:SecurityGroupEgressRule",
      names: /-members-to-members-heartbeat$/,
      reason: "the same",
    },
    {
      op: "create",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-values-damaged$/,
      reason: "the owner hears of a survivor's damaged values",
    },
    {
      op: "update",
      type: "aws:cloudwatch/dashboard:Dashboard",
      only: ["dashboardBody"],
      reason: "it lists the new alarm",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-possible-data-loss$/,
      only: ["alarmDescription"],
      reason: "its text names one more cause",
    },
    {
      op: "replace",
      type: "command:remote:Command",
      names: /^etcd-resize$/,
      reason: "nothing at AWS: the members are those that there are, so it does nothing",
    },
    {
      op: "replace",
      type: "command:remote:Command",
      names: /^etcd-m[123]-(wait|repair|converge|back|bootstrap|verify)$/,
      reason: "nothing at AWS: the command runs again on its member, which applies what is new",
    },
    {
      op: "replace",
      type: "command:local:Command",
      names: /^etcd-reach$/,
      reason: "nothing at AWS: it asks again whether the bastion answers",
    },
    {
      op: "replace",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-(backup-artifact-agent|m[123]-config)$/,
      reason: "a new agent, and documents that name it; the old objects stay in the bucket",
    },
    {
      op: "update",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-m[123]-wanted$/,
      reason: "it names the new document",
    },
    {
      op: "update",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-description$/,
      reason: "it names the artifacts, which `status` looks for",
    },
  ],
  "0bea946": [
    {
      op: "update",
      type: "aws:iam/rolePolicy:RolePolicy",
      names: /^etcd-m[123]/,
      only: ["policy"],
      reason: "members may tag sources for expiry, and look up their image",
    },
    {
      op: "update",
      type: "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration",
      reason: "tagged sources expire",
    },
    {
      op: "create",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-machine-or-volume-lost$/,
      reason: "the owner hears of a loss that has healed",
    },
    {
      op: "update",
      type: "aws:cloudwatch/dashboard:Dashboard",
      only: ["dashboardBody"],
      reason: "it lists the new alarm",
    },
  ],
  ad8460f: [
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-(no-leader|quorum-at-risk|leader-changes|member-down|volume-hangs)$/,
      only: ["alarmDescription", ...[0, 1, 2, 3].map((at) => `metricQueries[${at}].period`)],
      reason: "their texts name the runbooks for a replaced machine and a silent member",
    },
    {
      op: "update",
      type: "aws:iam/rolePolicy:RolePolicy",
      names: /^etcd-m[123]/,
      only: ["policy"],
      reason: "members store their logs",
    },
    {
      op: "update",
      type: "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration",
      reason: "stored logs expire",
    },
  ],
  ef98a78: [
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-(member-down|quorum-at-risk)$/,
      only: ["alarmDescription"],
      reason: "their texts name a member that accepts no new connection",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-(possible-data-loss|copy-behind)$/,
      only: ["alarmDescription"],
      reason: "their texts name clients to restart, and objects that do not expire",
    },
    {
      op: "update",
      type: "command:remote:Command",
      names: /^etcd-bastion-logins$/,
      only: ["stdin"],
      reason: "nothing at AWS: the bastion's sshd stops offering SHA-1 MACs",
    },
  ],
  "2c5b149": [
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-leader-changes$/,
      only: ["alarmDescription", ...[0, 1, 2, 3].map((at) => `metricQueries[${at}].period`)],
      reason:
        "its text begins with the events; in an update, the provider also lists unset periods",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-db-near-quota$/,
      only: ["alarmDescription"],
      reason: "its text says when it clears by itself",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-(no-leader|drill-failed)$/,
      only: ["alarmDescription"],
      reason: "their texts explain a member's report and an unproven backup",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-certificate-ending$/,
      only: ["alarmDescription"],
      reason: "its text explains the reminders of a replaced certificate",
    },
    {
      op: "update",
      type: "command:remote:Command",
      names: /^etcd-bastion-logins$/,
      only: ["stdin", "create"],
      reason: "nothing at AWS: the bastion's reboots stop depending on the metadata service",
    },
  ],
  "7ea6435": [
    {
      op: "create",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-key-record$/,
      reason: "it lets a run notice that the state is older than the cluster",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      names: /-(no-leader|drill-failed|possible-data-loss)$/,
      only: ["alarmDescription"],
      reason: "their texts name one more cause",
    },
  ],
  "61e7819": [
    {
      op: "replace",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-expiry-/,
      only: ["content"],
      reason: "the same marker, now with the time of the expiry",
    },
    {
      op: "create",
      type: "pulumi:index:Stash",
      names: /^etcd-applied$/,
      reason: "nothing at AWS: it tells whether a run has applied the settings",
    },
    {
      op: "update",
      type: "command:remote:Command",
      names: /^etcd-bastion-logins$/,
      only: ["stdin", "create"],
      reason: "nothing at AWS: the bastion's sshd stops blocking an address after refused keys",
    },
    {
      op: "update",
      type: "aws:cloudwatch/metricAlarm:MetricAlarm",
      reason: "texts and thresholds",
    },
    { op: "update", type: "aws:cloudwatch/dashboard:Dashboard", reason: "the same figures" },
    { op: "create", type: "aws:cloudwatch/metricAlarm:MetricAlarm", reason: "new alarms" },
    {
      op: "update",
      type: "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration",
      reason: "events, replaced reports and unfinished uploads go",
    },
    {
      op: "update",
      type: "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration",
      reason: "the same KMS key without a Bucket Key, so that a viewer cannot decrypt backups",
    },
    {
      op: "update",
      type: "aws:s3/bucketPolicy:BucketPolicy",
      only: ["policy"],
      reason: "machines keep to their own places",
    },
  ],
  "85d36b6": [
    {
      op: "create",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-m[123]-logins$/,
      reason: "it tells a member who may log in",
    },
    {
      op: "create",
      type: "command:remote:Command",
      names: /^etcd-(bastion|m[123])-logins$/,
      reason: "nothing at AWS, and without operators no account on the machine",
    },
    { op: "create", type: "etcd-cluster:index:Issued", reason: "nothing at AWS: for revocations" },
    {
      op: "create",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-description$/,
      reason: "commands read it instead of the state",
    },
    {
      op: "update",
      type: "aws:iam/rolePolicy:RolePolicy",
      reason: "members write events, and mark a volume that hangs",
    },
  ],
  "5541cc0": [
    {
      op: "update",
      type: "aws:iam/role:Role",
      only: ["forceDetachPolicies"],
      reason: "nothing at AWS: the provider reads it when it deletes the role",
    },
    {
      op: "replace",
      type: "tls:index/locallySignedCert:LocallySignedCert",
      names: /^etcd-tls-m[123]-(server|peer|agent)$/,
      reason: "members' certificates last five years; their keys stay, and etcd does not restart",
    },
    {
      op: "create",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-expiry-operator$/,
      reason: "it tells the members when that certificate expires",
    },
  ],
  a4414f4: [
    {
      op: "create",
      type: "command:local:Command",
      reason: "nothing at AWS: it asks whether the bastion answers",
    },
    {
      op: "replace",
      type: "aws:ec2/instance:Instance",
      names: /^etcd-bastion$/,
      reason: "sshd's limits are in its boot script; its address and its host key stay",
    },
    {
      op: "update",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-backup-artifact-(etcd|node)$/,
      reason: "the same files, now with the name of the key that encrypts them",
    },
    {
      op: "create",
      type: "etcd-cluster:index:Begun",
      reason: "nothing at AWS: what a run leaves for the next one",
    },
    { op: "create", type: "etcd-cluster:index:Places", reason: "the same" },
    {
      op: "create",
      type: "pulumi:index:Stash",
      names: /^etcd-\S+-deletion-protection$/,
      reason: "nothing at AWS: what keeps the cluster from being destroyed",
    },
    {
      op: "create",
      type: "aws:s3/bucketObjectv2:BucketObjectv2",
      names: /^etcd-m[123]-wanted$/,
      reason: "what a member follows until it has started once",
    },
    {
      op: "update",
      type: "aws:lb/targetGroup:TargetGroup",
      reason: "members that are about to stop keep the connections that they have",
    },
  ],
};

export function listIntendedChanges(release: string): Intended[] {
  return Object.entries(changesByLastRelease).flatMap(([last, changes]) =>
    isUpTo(release, last) ? changes : [],
  );
}
