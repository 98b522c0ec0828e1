/** Tests the lab's auto scaling. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { region } from "../../../support/lab/frontSupport.ts";
import { poll } from "../../../support/poll.ts";
import { aws, face, machine, reality, site } from "./launchedMachines.ts";

const stateOf = async (InstanceId: string) => {
  const { Reservations } = await aws.ec2.describeInstances({ InstanceIds: [InstanceId] });
  return Reservations?.[0]?.Instances?.[0];
};

describe("an auto scaling group of one", () => {
  test("launches with its interface and everything in the template", async () => {
    const instance = await stateOf(await machine());
    assert.equal(instance?.NetworkInterfaces?.[0]?.NetworkInterfaceId, face.id);
    assert.equal(instance.PrivateIpAddress, face.address);
    assert.equal(instance.MetadataOptions?.HttpTokens, "required");
    assert.equal(instance.KeyName, "operator");
    const tags: Record<string, string | undefined> = Object.fromEntries(
      (instance.Tags ?? []).map(({ Key = "", Value }) => [Key, Value]),
    );
    assert.equal(tags["member"], "m1");
    assert.equal(tags["from-group"], "yes");
    assert.equal(tags["aws:autoscaling:groupName"], "g-m1");
  });

  test("with an interface: one machine at most, zones and not subnets, the interface's zone", async () => {
    const { AutoScalingGroups } = await aws.autoscaling.describeAutoScalingGroups({
      AutoScalingGroupNames: ["g-m1"],
    });
    const LaunchTemplateId = AutoScalingGroups?.[0]?.LaunchTemplate?.LaunchTemplateId;
    const create = (more: object) =>
      aws.autoscaling.createAutoScalingGroup({
        AutoScalingGroupName: "g-no",
        MinSize: 1,
        MaxSize: 1,
        LaunchTemplate: { LaunchTemplateId, Version: "1" },
        AvailabilityZones: [`${region}a`],
        ...more,
      });
    await assert.rejects(create({ MaxSize: 2 }), { message: /maximum size of 1/ });
    await assert.rejects(create({ VPCZoneIdentifier: site.subnetA }), {
      message: /not VPCZoneIdentifier/,
    });
    await assert.rejects(create({ AvailabilityZones: [`${region}b`] }), {
      message: /is in eu-central-1a/,
    });
    await assert.rejects(create({ AutoScalingGroupName: "a:b" }), { message: /255/ });
    await assert.rejects(create({ HealthCheckType: "EC2", Context: "x" }), { message: /Context/ });
  });

  test("a machine that dies is replaced; the launch is tried again while the interface is still held", async () => {
    const first = await machine();
    reality.lingering = 3;
    reality.off.add(first);
    const second = await machine(first);
    assert.notEqual(second, first);
    assert.equal((await stateOf(first))?.State?.Name, "terminated");
    assert.equal((await stateOf(second))?.PrivateIpAddress, face.address);
    const { Activities = [] } = await aws.autoscaling.describeScalingActivities({
      AutoScalingGroupName: "g-m1",
    });
    const failed = Activities.find(({ StatusCode }) => StatusCode === "Failed");
    assert.match(failed?.StatusMessage ?? "", /in use/);
    assert.match(Activities[0]?.Description ?? "", new RegExp(`Launching.*${second}`));
  });

  test("an unhealthy and a terminated machine are replaced too", async () => {
    const first = await machine();
    await aws.autoscaling.setInstanceHealth({
      InstanceId: first,
      HealthStatus: "Unhealthy",
      ShouldRespectGracePeriod: false,
    });
    const second = await machine(first);
    await aws.ec2.terminateInstances({ InstanceIds: [second] });
    assert.notEqual(await machine(first, second), second);
  });
});

test("a deleted group ends its machine and goes", async () => {
  const last = await machine();
  const remove = (ForceDelete: boolean) =>
    aws.autoscaling.deleteAutoScalingGroup({ AutoScalingGroupName: "g-m1", ForceDelete });
  await assert.rejects(remove(false), { name: "ResourceInUseFault" });
  await remove(true);
  await poll(async () => {
    const { AutoScalingGroups = [] } = await aws.autoscaling.describeAutoScalingGroups({});
    return AutoScalingGroups.length === 0 ? true : undefined;
  });
  assert.equal((await stateOf(last))?.State?.Name, "terminated");
  const list = (IncludeDeletedGroups: boolean) =>
    aws.autoscaling.describeScalingActivities({
      AutoScalingGroupName: "g-m1",
      IncludeDeletedGroups,
    });
  await assert.rejects(list(false), { name: "ValidationError" });
  const [newest] = (await list(true)).Activities ?? [];
  assert.deepEqual(
    [newest?.Description, newest?.AutoScalingGroupState],
    [`Terminating EC2 instance: ${last}`, "Deleted"],
  );
});
