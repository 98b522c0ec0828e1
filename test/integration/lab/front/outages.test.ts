/** Tests the lab's outages of EC2 and EBS, as a client of the API sees them. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { hungVolumeTagKey, stuckDetachTagKey } from "../../../../lab/front/rules/volumes.ts";
import { image, makeInterface } from "../../../support/lab/frontFixtures.ts";
import { region } from "../../../support/lab/frontSupport.ts";
import { poll } from "../../../support/poll.ts";
import { aws, lab, named, site } from "./runningFront.ts";

async function control(path: string) {
  const { status } = await fetch(`${lab.lab.endpoint}/_lab/${path}`, { method: "POST" });
  assert.equal(status, 200);
}

async function launch() {
  const { id } = await makeInterface(aws, site.subnetA, site.groupId);
  const { Instances } = await aws.ec2.runInstances({
    MinCount: 1,
    MaxCount: 1,
    ImageId: image,
    InstanceType: "t3.micro",
    NetworkInterfaces: [{ DeviceIndex: 0, NetworkInterfaceId: id }],
  });
  return Instances?.[0]?.InstanceId ?? "";
}

async function createVolume(zone: string) {
  const { VolumeId = "" } = await aws.ec2.createVolume({
    AvailabilityZone: region + zone,
    Size: 1,
    VolumeType: "gp3",
  });
  return VolumeId;
}

test("launches fail for lack of capacity until they are allowed again", async () => {
  await control("launches/refuse");
  await assert.rejects(launch(), named("InsufficientInstanceCapacity"));
  await control("launches/allow");
  assert.match(await launch(), /^i-/);
});

test("a volume that hangs fails its machine's EBS check, and only a running machine has checks", async () => {
  const [InstanceId, VolumeId] = [await launch(), await createVolume("a")];
  const readChecks = async () =>
    (await aws.ec2.describeInstanceStatus({ InstanceIds: [InstanceId] })).InstanceStatuses?.map(
      (each) =>
        [each.SystemStatus, each.InstanceStatus, each.AttachedEbsStatus].map(
          (check) => check?.Status,
        ),
    );
  await aws.ec2.attachVolume({ InstanceId, VolumeId, Device: "/dev/sdf" });
  assert.deepEqual(await readChecks(), [["ok", "ok", "ok"]]);
  const Tags = [{ Key: hungVolumeTagKey, Value: InstanceId }];
  await aws.ec2.createTags({ Resources: [VolumeId], Tags });
  assert.deepEqual(await readChecks(), [["ok", "ok", "impaired"]]);
  await aws.ec2.terminateInstances({ InstanceIds: [InstanceId], SkipOsShutdown: true });
  assert.deepEqual(await readChecks(), []);
});

test("a stuck volume stays detaching from a terminated machine, until it is detached by force", async () => {
  const [old, next, VolumeId] = [await launch(), await launch(), await createVolume("a")];
  const attach = (InstanceId: string) =>
    aws.ec2.attachVolume({ VolumeId, InstanceId, Device: "/dev/sdf" });
  await attach(old);
  await aws.ec2.createTags({
    Resources: [VolumeId],
    Tags: [{ Key: stuckDetachTagKey, Value: "yes" }],
  });
  await aws.ec2.detachVolume({ VolumeId });
  await aws.ec2.terminateInstances({ InstanceIds: [old] });
  await poll(async () => {
    const { Reservations } = await aws.ec2.describeInstances({ InstanceIds: [old] });
    return Reservations?.[0]?.Instances?.[0]?.State?.Name === "terminated" ? true : undefined;
  });
  const { Volumes } = await aws.ec2.describeVolumes({ VolumeIds: [VolumeId] });
  assert.deepEqual(
    Volumes?.[0]?.Attachments?.map(({ InstanceId, State }) => [InstanceId, State]),
    [[old, "detaching"]],
  );
  await assert.rejects(attach(next), named("VolumeInUse"));
  await aws.ec2.detachVolume({ VolumeId, Force: true });
  assert.equal((await attach(next)).InstanceId, next);
});

test("in a stalled zone old and new volumes hang, and those of other zones do not", async () => {
  const old = await createVolume("b");
  await control(`zones/${region}b/volumes/stall`);
  const ids = [old, await createVolume("b"), await createVolume("c")];
  const hangs = () => ids.map((id) => lab.lab.loop.world?.disks.find((disk) => disk.id === id));
  await poll(() => (hangs().includes(undefined) ? undefined : true));
  assert.deepEqual(
    hangs().map((disk) => disk?.hangsOn),
    ["everywhere", "everywhere", undefined],
  );
  await control(`zones/${region}b/volumes/resume`);
  await poll(() => (hangs().some((disk) => disk?.hangsOn) ? undefined : true));
});
