/**
 * Runs the whole component after volumes were healed and resources changed by hand, with the real
 * engine against the lab's API. Each test continues with the cluster of the one before.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";

import type { Instance, NetworkInterface, Volume } from "@aws-sdk/client-ec2";

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { hungOnInstanceTagKey, ownerTagKeys } from "../../../components/contract/names/tags.ts";
import type { EtcdClusterArgs } from "../../../components/index.ts";
import { buildDeployPolicy } from "../../../components/plan/policies/deployPolicies.ts";
import { findUndoableReplacements } from "../../../scripts/cli/stateRepair/replacements.ts";
import {
  createAwsClients,
  region,
  retryUntilAccepted,
  startTestLab,
  type Clients,
  type TestLab,
} from "../../support/lab/frontSupport.ts";
import {
  assertCannotDeleteCluster,
  assertPolicyCoversCalls,
  createRoleSession,
  labScope,
} from "../../support/lab/deployRoles.ts";
import { createIdleProject } from "../../support/lab/idleProject.ts";
import { eventually } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { readCalls } from "../../e2e/security/recording.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";

let lab: TestLab;
let aws: Clients;
let engine: RealEngine;
let place: string;
let recordETag: string | undefined;
const up = "up --yes --skip-preview";
const roster = new Map<string, string | undefined>();
const settings: EtcdClusterArgs = {
  region,
  adminCidrs: ["198.51.100.0/24"],
  clientCidrs: ["10.9.0.0/16"],
  egress: "nat",
  loadBalancer: false,
  monitoring: { enabled: false },
  volumeSizeGiB: 20,
  deletionProtection: false,
};

before(async () => {
  lab = await startTestLab();
  aws = createAwsClients(lab.lab.endpoint);
  engine = await RealEngine.create(lab.lab.endpoint);
  place = createIdleProject(engine, "incidents");
  settings.artifacts = { node: { path: join(place, "node") }, etcd: { path: join(place, "etcd") } };
  await run("stack init dev");
  await run(up);
});
after(async () => {
  await lab.stop();
  engine.remove();
});

/** Runs Pulumi, which must succeed. Returns its output. */
async function run(command: string): Promise<string> {
  const { failed, said } = await engine.pulumi(place, command.split(" "), {
    SETTINGS: JSON.stringify(settings),
  });
  assert.ok(!failed, said);
  return said;
}

async function listVolumes(...members: string[]): Promise<Volume[]> {
  const Filters = [{ Name: `tag:${ownerTagKeys.member}`, Values: members }];
  const { Volumes = [] } = await aws.ec2.describeVolumes({ Filters });
  return Volumes.filter(({ State }) => State !== "deleting");
}

async function getVolume(member: string): Promise<Volume & { VolumeId: string }> {
  const [volume, ...others] = await listVolumes(member);
  assert.ok(volume?.VolumeId !== undefined && others.length === 0, `${member} has one volume`);
  return { ...volume, VolumeId: volume.VolumeId };
}

async function getBastion(): Promise<Instance> {
  const Filters = [{ Name: "tag:Name", Values: ["etcd-bastion"] }];
  return (await aws.ec2.describeInstances({ Filters })).Reservations?.at(-1)?.Instances?.[0] ?? {};
}

/** Does to a member's volume and the roster what its agent would. Returns the old volume's id. */
async function heal(member: string, old: "deleted" | "abandoned"): Promise<string> {
  const { VolumeId, AvailabilityZone, Size, Iops, Throughput, KmsKeyId, Tags } =
    await getVolume(member);
  const abandoned = [{ Key: ownerTagKeys.member, Value: `${member}-abandoned` }];
  await (old === "deleted"
    ? aws.ec2.deleteVolume({ VolumeId })
    : aws.ec2.createTags({ Resources: [VolumeId], Tags: abandoned }));
  const made = await aws.ec2.createVolume({
    AvailabilityZone,
    Size,
    Iops,
    Throughput,
    KmsKeyId,
    VolumeType: "gp3",
    Encrypted: true,
    TagSpecifications: [{ ResourceType: "volume", Tags }],
  });
  roster.set(member, made.VolumeId);
  const { ETag } = await aws.s3.putObject({
    ...(recordETag === undefined ? { IfNoneMatch: "*" } : { IfMatch: recordETag }),
    Bucket: (await aws.s3.listBuckets()).Buckets?.[0]?.Name,
    Key: bucketKeys.record,
    ContentType: "application/json",
    Body: JSON.stringify({ roster: [...roster].map(([name, volumeId]) => ({ name, volumeId })) }),
  });
  recordETag = ETag;
  return VolumeId;
}

async function getInterface(member: string): Promise<NetworkInterface> {
  const Filters = [{ Name: `tag:${ownerTagKeys.member}`, Values: [member] }];
  return (await aws.ec2.describeNetworkInterfaces({ Filters })).NetworkInterfaces?.[0] ?? {};
}

void test("deleted interfaces get their addresses back, once free", beforeRelease, async () => {
  const listInterfaces = () => Promise.all(["m1", "m2", "m3"].map(getInterface));
  const old = await listInterfaces();
  for (const AutoScalingGroupName of ["etcd-m2", "etcd-m3"]) {
    await aws.autoscaling.deleteAutoScalingGroup({ AutoScalingGroupName, ForceDelete: true });
  }
  for (const { NetworkInterfaceId } of old.slice(1)) {
    await eventually(() => aws.ec2.deleteNetworkInterface({ NetworkInterfaceId }));
  }
  const { SubnetId, PrivateIpAddress } = old[1] ?? {};
  const other = await aws.ec2.createNetworkInterface({ SubnetId, PrivateIpAddress });
  // The preview must pass, although it creates the interfaces and groups of two members.
  const { failed, said } = await engine.pulumi(place, ["up", "--yes", "--refresh"], {
    SETTINGS: JSON.stringify(settings),
  });
  assert.ok(failed && said.includes(`address ${PrivateIpAddress ?? ""} is already in use`), said);
  await aws.ec2.deleteNetworkInterface({
    NetworkInterfaceId: other.NetworkInterface?.NetworkInterfaceId,
  });
  await run(up);
  const now = await listInterfaces();
  assert.deepEqual(
    now.map((each) => each.PrivateIpAddress),
    old.map((each) => each.PrivateIpAddress),
  );
  assert.equal(now[0]?.NetworkInterfaceId, old[0]?.NetworkInterfaceId);
});

void test(
  "a rule that was put back by hand stops no run, and its remedy works",
  beforeRelease,
  async () => {
    const listRules = async () =>
      ((await aws.ec2.describeSecurityGroupRules({})).SecurityGroupRules ?? []).filter(
        ({ CidrIpv4 }) => CidrIpv4 === "10.9.0.0/16",
      );
    const [{ GroupId, SecurityGroupRuleId = "", CidrIpv4: CidrIp } = {}] = await listRules();
    const revokeRule = (id: string) =>
      aws.ec2.revokeSecurityGroupIngress({ GroupId, SecurityGroupRuleIds: [id] });
    await revokeRule(SecurityGroupRuleId);
    await aws.ec2.authorizeSecurityGroupIngress({
      GroupId,
      IpPermissions: [{ IpProtocol: "tcp", FromPort: 2379, ToPort: 2379, IpRanges: [{ CidrIp }] }],
    });
    const said = await run(up);
    assert.doesNotMatch(said, /PromiseRejectionHandledWarning/);
    const [, command = "", id = ""] =
      /run `pulumi (.*)` right afterwards: .* --security-group-rule-ids (\S+)/.exec(said) ??
      assert.fail(said);
    await revokeRule(id);
    assert.doesNotMatch(await run(`${command} --yes --skip-preview`), /same rule/);
    assert.equal((await listRules()).length, 2);
  },
);

void test("after a refresh, changes made by hand are kept or put back", async () => {
  const { VolumeId } = await getVolume("m1");
  await aws.ec2.modifyVolume({ VolumeId, Size: 50, VolumeType: "io2", Iops: 6000 });
  const added = [hungOnInstanceTagKey, "ticket"];
  await aws.ec2.createTags({
    Resources: [VolumeId],
    Tags: added.map((Key) => ({ Key, Value: "1" })),
  });
  const group = { AutoScalingGroupName: "etcd-m1" };
  await aws.autoscaling.updateAutoScalingGroup({ ...group, MinSize: 0, DesiredCapacity: 0 });
  await aws.autoscaling.suspendProcesses({ ...group, ScalingProcesses: ["Launch"] });
  await heal("m2", "deleted");
  const abandoned = await heal("m3", "abandoned");
  const template = { LaunchTemplateName: "etcd-m2" };
  // The test of deleted interfaces, if it has run, has added a version.
  const { LaunchTemplateVersions: earlier = [] } =
    await aws.ec2.describeLaunchTemplateVersions(template);
  const original = earlier.at(-1);
  await aws.ec2.createLaunchTemplateVersion({
    ...template,
    LaunchTemplateData: { ...(original?.LaunchTemplateData as object), InstanceType: "c5.large" },
  });
  await aws.autoscaling.updateAutoScalingGroup({
    AutoScalingGroupName: "etcd-m2",
    LaunchTemplate: { ...template, Version: String(earlier.length + 1) },
  });
  const bastion = await getBastion();
  const { InstanceId = "" } = bastion;
  await aws.ec2.stopInstances({ InstanceIds: [InstanceId] });
  await retryUntilAccepted(() =>
    aws.ec2.modifyInstanceAttribute({ InstanceId, InstanceType: { Value: "c5.large" } }),
  );
  settings.volumeSizeGiB = 30;
  await aws.ec2.modifyVolume({ VolumeId: roster.get("m3"), Size: 30 });

  const said = await run(`${up} --refresh`);
  assert.match(said, /m1 keeps its 50 GiB.*Set volumeSizeGiB to 50/);
  const { Size, Iops, VolumeType, Tags = [] } = await getVolume("m1");
  assert.deepEqual([Size, Iops, VolumeType], [50, 3000, "gp3"]);
  assert.deepEqual(
    added.filter((key) => Tags.some(({ Key }) => Key === key)),
    [hungOnInstanceTagKey],
  );
  const groups = await aws.autoscaling.describeAutoScalingGroups({
    AutoScalingGroupNames: ["etcd-m1"],
  });
  const { DesiredCapacity, SuspendedProcesses } = groups.AutoScalingGroups?.[0] ?? {};
  assert.deepEqual([DesiredCapacity, SuspendedProcesses], [0, []]);
  assert.equal((await getVolume("m2")).VolumeId, roster.get("m2"));
  assert.equal((await getVolume("m3-abandoned")).VolumeId, abandoned);
  assert.match(said, new RegExp(`The state keeps ${abandoned}`));
  assert.equal((await getVolume("m2")).Size, 30);
  const { LaunchTemplateVersions = [] } = await aws.ec2.describeLaunchTemplateVersions(template);
  const [first, ...later] = LaunchTemplateVersions.slice(earlier.length - 1).map(
    (each) => each.LaunchTemplateData?.InstanceType,
  );
  assert.deepEqual(later, ["c5.large", first]);
  const now = await getBastion();
  assert.deepEqual([now.InstanceId, now.InstanceType], [InstanceId, bastion.InstanceType]);
  await run("preview --expect-no-changes --diff");
});

void test("--take-back undoes a volume's replacement only if the old one is usable", async () => {
  const usable = (await getVolume("m1")).VolumeId;
  const olds = [usable, (await getVolume("m3-abandoned")).VolumeId, "vol-00000000"];
  const resources = olds.flatMap((id) => {
    const type = "aws:ebs/volume:Volume";
    const urn = `urn:pulumi:dev::incidents::etcd-cluster:index:MemberIdentity$${type}::${id}`;
    return [
      { urn, type, id: "vol-new" },
      { urn, type, id, delete: true },
    ];
  });
  const undoable = await findUndoableReplacements({ deployment: { resources } }, aws.ec2);
  assert.deepEqual(
    undoable.map(({ id }) => id),
    [usable],
  );
});

void test("the deploy policy allows every call that Pulumi has made", () => {
  const policy = buildDeployPolicy({ ...labScope, cluster: "etcd" });
  assertPolicyCoversCalls(policy, readCalls(join(lab.folder, "calls.jsonl")));
});

void test("another cluster's deploy policy deletes nothing of this one", async () => {
  const policy = JSON.stringify(buildDeployPolicy({ ...labScope, cluster: "etc" }));
  await assertCannotDeleteCluster(
    lab.lab.endpoint,
    await createRoleSession(aws, "other", policy),
    "etcd",
  );
});
