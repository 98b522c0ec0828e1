/** Tests the viewer's and the operator's policies with the independent policy simulator. */

import {
  buildOperatorPolicy,
  buildViewerPolicy,
} from "../../../components/plan/policies/peoplePolicies.ts";
import { decide } from "../../e2e/security/simulator.ts";
import { renderPolicyDocuments, scope } from "../../support/policiesInForce.ts";

const { accountId, region, cluster } = scope;
const arn = (service: string, resource: string) =>
  `arn:aws:${service}:${region}:${accountId}:${resource}`;
const [bucketArn, keyArn] = [`arn:aws:s3:::${scope.bucket}`, arn("kms", `key/${scope.keyId}`)];
const topicArn = arn("sns", `${cluster}-alarms`);
const common = { partition: "aws", accountId, region, cluster, bucketArn, keyArn, topicArn };
const { member, bastion, bucket, key } = renderPolicyDocuments();
const people = { viewer: buildViewerPolicy(common), operator: buildOperatorPolicy(common) };

type Context = Record<string, string | string[]>;

async function listAllowed(roles: object, action: string, resource: string, given: Context = {}) {
  const all = { "aws:RequestedRegion": region, "aws:SecureTransport": "true", ...given };
  const context = Object.fromEntries(
    Object.entries(all).map(([name, value]) => [name.toLowerCase(), [value].flat()]),
  );
  const allowed: string[] = [];
  for (const [name, role] of Object.entries(roles as typeof people)) {
    const principal = `arn:aws:iam::${accountId}:role/${name}`;
    const policies = { accountId, principal, role, bucket, key };
    if ((await decide({ action, resource, context }, policies)).allowed) allowed.push(name);
  }
  return allowed.join();
}

const object = (name: string) => `${bucketArn}/${name}`;
const via = (service: string) => ({ "kms:ViaService": `${service}.${region}.amazonaws.com` });
const viaS3 = (name: string) => ({
  ...via("s3"),
  "kms:EncryptionContext:aws:s3:arn": object(name),
});
const ofCluster = (name: string) => ({ "aws:ResourceTag/etcd-cluster:cluster": name });
const ofMember = (name: string) => ({
  ...ofCluster(name),
  "aws:ResourceTag/etcd-cluster:member": "m1",
});
const retag = (value: string, ...more: string[]) => ({
  "aws:RequestTag/etcd-cluster:member": value,
  "aws:TagKeys": ["etcd-cluster:member", ...more],
});
const expire = (value: string) => ({ "s3:RequestObjectTag/etcd-cluster:expire": value });
const group = arn("autoscaling", `autoScalingGroup:1:autoScalingGroupName/${cluster}-m1`);
const [instance, volume] = [arn("ec2", "instance/i-1"), arn("ec2", "volume/vol-1")];
const [both, operator, nobody] = ["viewer,operator", "operator", ""];
const other = `${cluster}-two`;
const dashboardArn = `arn:aws:cloudwatch::${accountId}:dashboard/${cluster}`;

const rows: [allowed: string, action: string, resource: string, context?: Context][] = [
  [both, "s3:GetObject", object("description.json")],
  [both, "s3:GetObject", object("control/cluster.json")],
  [both, "s3:GetObject", object("control/reports/m1.json")],
  [both, "s3:GetObject", object("events/m1/1.json")],
  [both, "s3:ListBucket", bucketArn],
  [both, "kms:Decrypt", keyArn, viaS3("description.json")],
  [both, "s3:ListBucketVersions", bucketArn, { "s3:prefix": "events/operator/" }],
  [both, "s3:GetObjectVersion", object("events/operator/1.json")],
  [nobody, "s3:DeleteObjectVersion", object("events/operator/1.json")],
  [both, "cloudwatch:DescribeAlarms", "*"],
  [both, "cloudwatch:GetMetricStatistics", "*"],
  [both, "autoscaling:DescribeAutoScalingGroups", "*"],
  [both, "autoscaling:DescribeScalingActivities", "*"],
  [both, "ec2:DescribeInstances", "*"],
  [operator, "s3:GetObject", object("backups/m1/g1.db")],
  [operator, "s3:GetObject", object("backups/imported/files/a")],
  [operator, "s3:GetObject", object("journal/m1/recent/g1.log")],
  [operator, "s3:GetObject", object(`control/sources/${"a".repeat(64)}`)],
  [operator, "s3:GetObject", object("logs/m1/1.gz")],
  [operator, "kms:Decrypt", keyArn, viaS3("logs/m1/1.gz")],
  [nobody, "s3:PutObject", object("logs/m1/1.gz")],
  [operator, "s3:PutObject", object("events/operator/1.json")],
  [operator, "s3:PutObject", object("backups/imported/files/a")],
  [operator, "s3:PutObject", object("backups/imported/uid/control/cluster.json")],
  [operator, "s3:PutObject", object("config/m1/approved")],
  [operator, "s3:PutObjectTagging", object("backups/imported/files/a"), expire("thinned")],
  [operator, "kms:GenerateDataKey", keyArn, viaS3("events/operator/1.json")],
  [operator, "ec2:DescribeVolumes", "*"],
  [operator, "autoscaling:UpdateAutoScalingGroup", group, ofMember(cluster)],
  [operator, "autoscaling:ResumeProcesses", group, ofMember(cluster)],
  [operator, "ec2:TerminateInstances", instance, ofMember(cluster)],
  [operator, "ec2:GetConsoleOutput", instance, ofMember(cluster)],
  [operator, "ec2:CreateTags", volume, { ...ofMember(cluster), ...retag("m1-abandoned") }],
  [both, "s3:GetObject", object("config/m1/wanted")],
  [both, "s3:GetObject", object("config/m1/approved")],
  [both, "kms:Decrypt", keyArn, viaS3("config/m1/approved")],
  [nobody, "s3:GetObject", object(`config/m1/${"a".repeat(64)}.json`)],
  [nobody, "s3:GetObject", object(`artifacts/${"a".repeat(64)}`)],
  [both, "sns:GetTopicAttributes", topicArn],
  [nobody, "sns:GetTopicAttributes", arn("sns", `${other}-alarms`)],
  [nobody, "sns:ListSubscriptionsByTopic", topicArn],
  [nobody, "s3:GetObjectVersion", object("backups/m1/g1.db")],
  [nobody, "s3:PutObject", object("description.json")],
  [nobody, "s3:PutObject", object("config/m1/wanted")],
  [nobody, "s3:PutObject", object("control/cluster.json"), { "s3:if-match": "a" }],
  [nobody, "s3:PutObject", object("events/m1/1.json")],
  [nobody, "s3:PutObject", object("backups/m1/g1.db")],
  [nobody, "s3:PutObjectTagging", object("backups/m1/g1.db"), expire("thinned")],
  [nobody, "s3:DeleteObject", object("backups/m1/g1.db")],
  [nobody, "ssm:GetParameter", arn("ssm", `parameter/${cluster}/m1/agent-key`)],
  [nobody, "kms:Decrypt", keyArn, via("ssm")],
  [nobody, "kms:Decrypt", keyArn],
  [nobody, "kms:Decrypt", keyArn, via("s3")],
  [nobody, "kms:Decrypt", keyArn, { ...viaS3("description.json"), ...via("ssm") }],
  [both, "kms:Decrypt", keyArn, { ...via("s3"), "kms:EncryptionContext:aws:s3:arn": bucketArn }],
  [both, "kms:Decrypt", keyArn, viaS3("config/m1/wanted")],
  [both, "kms:Decrypt", keyArn, viaS3("control/cluster.json")],
  [both, "kms:Decrypt", keyArn, viaS3("control/reports/m1.json")],
  [both, "kms:Decrypt", keyArn, viaS3("events/m1/1.json")],
  [nobody, "ec2:DescribeInstances", "*", { "aws:RequestedRegion": "us-east-1" }],
  [nobody, "autoscaling:UpdateAutoScalingGroup", group, ofMember(other)],
  [nobody, "ec2:TerminateInstances", instance, ofMember(other)],
  [nobody, "ec2:TerminateInstances", instance, ofCluster(cluster)],
  [nobody, "ec2:CreateTags", volume, { ...ofMember(cluster), ...retag("m2") }],
  [nobody, "ec2:CreateTags", volume, { ...ofMember(other), ...retag("m1-abandoned") }],
  [nobody, "ec2:CreateTags", volume, { ...ofMember(cluster), ...retag("m1-abandoned", "Name") }],
  [nobody, "ec2:EnableVolumeIO", volume, ofMember(other)],
  [nobody, "cloudwatch:GetDashboard", `arn:aws:cloudwatch::${accountId}:dashboard/${other}`],
  [nobody, "cloudwatch:GetDashboard", `${dashboardArn}_us-east-1`],
  [both, "cloudwatch:GetDashboard", `${dashboardArn}_${region}`],
  [both, "cloudwatch:GetDashboard", dashboardArn],
  [nobody, "ec2:DeleteVolume", volume, ofMember(cluster)],
];

for (const [allowed, action, resource, context] of rows) {
  test(`${allowed || "nobody"}: ${action} on ${resource} ${JSON.stringify(context ?? {})}`, async () => {
    expect(await listAllowed(people, action, resource, context)).toBe(allowed);
  });
}

test("no machine can write, tag or delete the description", async () => {
  const ask = async (action: string, name: string, context?: Context) =>
    listAllowed({ member, bastion }, action, object(name), context);
  const create = { "s3:if-none-match": "*", "s3:ObjectCreationOperation": "true" };
  expect(await ask("s3:PutObject", "events/m1/1.json", create)).toBe("member");
  expect(await ask("s3:PutObject", "description.json", create)).toBe(nobody);
  expect(await ask("s3:PutObject", "description.json", { "s3:if-match": "a" })).toBe(nobody);
  expect(await ask("s3:PutObjectTagging", "description.json", expire("yes"))).toBe(nobody);
  expect(await ask("s3:DeleteObject", "description.json")).toBe(nobody);
});

test("a member creates its own logs, and neither overwrites nor reads any", async () => {
  const ask = async (action: string, name: string, context?: Context) =>
    listAllowed({ member, bastion }, action, object(name), context);
  const create = { "s3:if-none-match": "*", "s3:ObjectCreationOperation": "true" };
  expect(await ask("s3:PutObject", "logs/m1/1.gz", create)).toBe("member");
  expect(await ask("s3:PutObject", "logs/m2/1.gz", create)).toBe(nobody);
  expect(await ask("s3:PutObject", "logs/m1/1.gz")).toBe(nobody);
  expect(await ask("s3:GetObject", "logs/m1/1.gz")).toBe(nobody);
});

test("beyond listing and describing, a viewer reads only objects, the topic, metrics and the dashboard", () => {
  const actions = people.viewer.Statement.flatMap(({ Action }) => Action);
  expect(actions.filter((action) => !/:(Describe|List)\w+$/.test(action))).toEqual([
    "s3:GetObject",
    "s3:GetObjectVersion",
    "kms:Decrypt",
    "sns:GetTopicAttributes",
    "cloudwatch:GetMetricData",
    "cloudwatch:GetMetricStatistics",
    "cloudwatch:GetDashboard",
  ]);
});
