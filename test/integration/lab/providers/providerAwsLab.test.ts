/**
 * Tests that terraform-provider-aws creates, reads, retags and deletes each resource type in the
 * lab.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";

import { awsProviderDefinition } from "../../../../lab/providers/aws/definition.ts";
import {
  AssetValue,
  SecretValue,
  type PropertyMap,
} from "../../../../lab/providers/shared/value.ts";
import { CreatedResources, requireStringOutput, type } from "../../../support/lab/awsResources.ts";
import { region, startTestLab, type TestLab } from "../../../support/lab/frontSupport.ts";
import { ProviderClient } from "../../../support/lab/providerClient.ts";

let lab: TestLab;
let provider: ProviderClient;
let folder: string;
before(async () => {
  lab = await startTestLab();
  process.env["AWS_ENDPOINT_URL"] = lab.lab.endpoint;
  provider = await ProviderClient.start(awsProviderDefinition, { region });
  folder = mkdtempSync(join(tmpdir(), "etcd-cluster-aws-"));
});
after(async () => {
  provider.stop();
  await lab.stop();
  rmSync(folder, { recursive: true });
});

void describe("aws: a network", () => {
  void test("from the VPC to the NAT gateway, and back", async () => {
    const made = new CreatedResources(provider);
    const vpcArgs = { cidrBlock: "10.42.0.0/16", enableDnsHostnames: true, tags: { Name: "net" } };
    const vpc = await made.create(type.vpc, vpcArgs);
    assert.match(
      requireStringOutput(vpc, "arn"),
      /^arn:aws:ec2:eu-central-1:123456789012:vpc\/vpc-/,
    );
    requireStringOutput(vpc, "mainRouteTableId");

    const vpcId = vpc.id;
    const gateway = await made.create(type.gateway, { vpcId });
    const availabilityZone = "eu-central-1a";
    const subnetArgs = { vpcId, availabilityZone, cidrBlock: "10.42.0.0/20" };
    const subnet = await made.create(type.subnet, subnetArgs);
    const table = await made.create(type.table, { vpcId });
    const destinationCidrBlock = "0.0.0.0/0";
    const routeArgs = { routeTableId: table.id, destinationCidrBlock, gatewayId: gateway.id };
    const route = await made.create(type.route, routeArgs);
    assert.equal(route.id, `r-${table.id}1080289494`);
    await made.create(type.association, { subnetId: subnet.id, routeTableId: table.id });
    await made.create(type.endpoint, {
      vpcId,
      serviceName: "com.amazonaws.eu-central-1.s3",
      routeTableIds: [table.id],
    });
    const address = await made.create(type.eip, { domain: "vpc" });
    const nat = await made.create(type.nat, { subnetId: subnet.id, allocationId: address.id });
    assert.equal(requireStringOutput(nat, "publicIp"), requireStringOutput(address, "publicIp"));
    // The NAT gateway's interface now has the address, which is no change by the user.
    const read = await provider.read(type.eip, address);
    assert.deepEqual(read?.inputs, address.inputs);

    const tagged = await provider.update(type.vpc, vpc, { ...vpcArgs, tags: { other: "1" } });
    assert.deepEqual(tagged.state["tagsAll"], { other: "1" });
    await made.deleteAll();
  });

  void test("a subnet with something in it is deleted as soon as that has gone", async () => {
    const made = new CreatedResources(provider);
    const vpc = await made.create(type.vpc, { cidrBlock: "10.43.0.0/16" });
    const subnet = await made.create(type.subnet, {
      vpcId: vpc.id,
      availabilityZone: "eu-central-1a",
      cidrBlock: "10.43.0.0/20",
    });
    const eni = await provider.create(type.eni, { subnetId: subnet.id });
    const deletion = provider.delete(type.subnet, subnet);
    await provider.delete(type.eni, eni);
    await deletion;
    await made.deleteAll();
  });
});

void test("aws: security groups and what they guard", async () => {
  const made = new CreatedResources(provider);
  const vpc = await made.create(type.vpc, { cidrBlock: "10.42.0.0/16" });
  const vpcId = vpc.id;
  const subnet = await made.create(type.subnet, {
    vpcId,
    availabilityZone: "eu-central-1a",
    cidrBlock: "10.42.0.0/20",
  });
  const group = await made.create(type.securityGroup, { vpcId, name: "guards", description: "d" });
  const other = await made.create(type.securityGroup, { vpcId, name: "others" });
  const ports = { ipProtocol: "tcp", fromPort: 2379, toPort: 2380 };
  const securityGroupId = group.id;
  const fromBlock = { securityGroupId, ...ports, cidrIpv4: "10.0.0.0/8", description: "block" };
  const rule = await made.create(type.ingress, fromBlock);
  assert.match(rule.id, /^sgr-/);
  const fromGroup = { securityGroupId, ...ports, referencedSecurityGroupId: other.id };
  await made.create(type.ingress, { ...fromGroup, description: "group" });
  const toList = { securityGroupId, ...ports, prefixListId: "pl-6ea54007", description: "list" };
  await made.create(type.egress, toList);
  await made.create(type.egress, { securityGroupId, ...ports, cidrIpv4: "10.0.0.0/8" });
  const eniArgs = { subnetId: subnet.id, securityGroups: [group.id], description: "member" };
  const eni = await made.create(type.eni, eniArgs);
  assert.match(requireStringOutput(eni, "privateIp"), /^10\.42\./);
  const moved = await provider.update(type.eni, eni, { ...eniArgs, securityGroups: [other.id] });
  assert.deepEqual(moved.state["securityGroups"], [other.id]);
  await made.deleteAll();
});

void test("aws: keys, roles, parameters, volumes", async () => {
  const made = new CreatedResources(provider);
  const key = await made.create(type.key, { description: "k", enableKeyRotation: true });
  const keyId = requireStringOutput(key, "arn");
  await made.create(type.alias, { name: "alias/etcd/test", targetKeyId: key.id });
  const assumeRolePolicy = JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      { Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" },
    ],
  });
  const role = await made.create(type.role, { name: "machine", assumeRolePolicy });
  const policy = JSON.stringify({
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action: "ec2:DescribeVolumes", Resource: "*" }],
  });
  const inline = await made.create(type.rolePolicy, { name: "own", role: role.id, policy });
  assert.equal(inline.id, "machine:own");
  await made.create(type.profile, { name: "machine", role: role.id });
  const name = "/etcd/m1/server-key";
  const parameterArgs = { name, type: "SecureString", keyId, value: new SecretValue("hidden") };
  const parameter = await made.create(type.parameter, parameterArgs);
  assert.ok(parameter.state["value"] instanceof SecretValue);
  const value = new SecretValue("other");
  const newer = await provider.update(type.parameter, parameter, { ...parameterArgs, value });
  assert.equal(newer.state["version"], 2);
  await assert.rejects(provider.create(type.parameter, parameterArgs), /ParameterAlreadyExists/);
  const volumeArgs = {
    availabilityZone: "eu-central-1a",
    size: 10,
    type: "gp3",
    encrypted: true,
    kmsKeyId: keyId,
  };
  const volume = await made.create(type.volume, volumeArgs);
  const found = async (id: string) =>
    (
      await provider.invoke("aws:ebs/getEbsVolumes:getEbsVolumes", {
        filters: [{ name: "volume-id", values: [id] }],
      })
    )["ids"];
  assert.deepEqual([await found(volume.id), await found("vol-00000000")], [[volume.id], []]);
  const bigger = await provider.update(type.volume, volume, { ...volumeArgs, size: 20 });
  assert.equal(bigger.state["size"], 20);
  await made.deleteAll();
});

void test("aws: a volume in a machine, which is stopped before the volume leaves it", async () => {
  const made = new CreatedResources(provider);
  const vpc = await made.create(type.vpc, { cidrBlock: "10.42.0.0/16" });
  const availabilityZone = "eu-central-1a";
  const subnet = await made.create(type.subnet, {
    vpcId: vpc.id,
    availabilityZone,
    cidrBlock: "10.42.0.0/20",
  });
  const card = await made.create(type.eni, { subnetId: subnet.id });
  const instance = await provider.create(type.instance, {
    ami: "ami-0debia13amd640000",
    instanceType: "t3.micro",
    primaryNetworkInterface: { networkInterfaceId: card.id },
    metadataOptions: { httpTokens: "required" },
  });
  const volume = await made.create(type.volume, { availabilityZone, size: 1, type: "gp3" });
  const [instanceId, volumeId] = [instance.id, volume.id];
  const deviceName = "/dev/sdf";
  const stopInstanceBeforeDetaching = true;
  const attachment = await made.create(type.attachment, {
    deviceName,
    instanceId,
    volumeId,
    stopInstanceBeforeDetaching,
  });
  await assert.rejects(
    provider.create(type.attachment, { deviceName: "/dev/sdg", instanceId, volumeId }),
    /VolumeInUse|already attached/,
  );
  await provider.delete(type.attachment, attachment);
  const stopped = await provider.read(type.instance, instance);
  assert.equal(stopped?.state["instanceState"], "stopped");
  await provider.delete(type.instance, instance);
  await made.deleteAll();
});

void test("aws: a bucket and what lies in it", async () => {
  const made = new CreatedResources(provider);
  const bucketArgs = { bucket: "etcd-test-backup", forceDestroy: true, tags: { a: "1" } };
  const bucket = await made.create(type.bucket, bucketArgs);
  assert.equal(requireStringOutput(bucket, "arn"), "arn:aws:s3:::etcd-test-backup");
  const retagged = await provider.update(type.bucket, bucket, { ...bucketArgs, tags: { b: "2" } });
  assert.deepEqual(retagged.state["tagsAll"], { b: "2" });
  await made.create(type.publicAccess, { bucket: bucket.id, blockPublicAcls: true });
  const rule = { objectOwnership: "BucketOwnerEnforced" };
  await made.create(type.ownership, { bucket: bucket.id, rule });
  const versioningConfiguration = { status: "Enabled" };
  const versioning = await provider.create(type.versioning, {
    bucket: bucket.id,
    versioningConfiguration,
  });
  const rules = [
    {
      id: "superseded",
      status: "Enabled",
      filter: { prefix: "backups/" },
      noncurrentVersionExpiration: { noncurrentDays: 30 },
    },
  ];
  await made.create(type.lifecycle, { bucket: bucket.id, rules });
  const key = "config/m1/approved";
  const args = { bucket: bucket.id, key, content: "one\n", contentType: "text/plain" };
  const object = await made.create(type.object, args);
  const changed = await provider.update(type.object, object, { ...args, content: "two\n" });
  assert.notEqual(changed.state["versionId"], object.state["versionId"]);
  // Larger than any buffer on the way, so that it is streamed.
  const path = join(folder, "artifact");
  writeFileSync(path, Buffer.alloc(12 * 1024 * 1024, "etcd"));
  const source = new AssetValue({ hash: "h", path });
  await made.create(type.object, { bucket: bucket.id, key: "artifacts/h", source });
  // As Pulumi's own providers do: an error page is a file like any other.
  const publisher = createServer((_, response) => response.writeHead(404).end("<html>gone</html>"));
  await new Promise<void>((resolve) => publisher.listen(0, "127.0.0.1", resolve));
  const { port } = publisher.address() as AddressInfo;
  const remote = new AssetValue({ hash: "h", uri: `http://127.0.0.1:${port}/etcd.tar.gz` });
  const page = { bucket: bucket.id, key: "artifacts/r", source: remote };
  const { state } = await made.create(type.object, page);
  assert.equal(state["etag"], createHash("md5").update("<html>gone</html>").digest("hex"));
  publisher.close();
  await provider.delete(type.versioning, versioning);
  await made.deleteAll();
});

void test("aws: what machines are launched with", async () => {
  const made = new CreatedResources(provider);
  await made.create(type.keyPair, {
    keyName: "members",
    publicKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHUPbjGmOvYHcAfG4ic3LSuXXsTlYP1trWH3GDDQcB5R",
  });
  await made.create(type.template, {
    name: "member",
    imageId: "ami-0debia13amd640000",
    instanceType: "t3.small",
    updateDefaultVersion: true,
    tagSpecifications: [{ resourceType: "instance", tags: { a: "1" } }],
    tags: { a: "1" },
  });
  await made.deleteAll();
});

void test("aws: an existing name is refused, with AWS's code", async () => {
  const made = new CreatedResources(provider);
  const vpc = await made.create(type.vpc, { cidrBlock: "10.42.0.0/16" });
  const vpcId = vpc.id;
  const subnet = (zone: string, cidrBlock: string) =>
    made.create(type.subnet, { vpcId, availabilityZone: `${region}${zone}`, cidrBlock });
  const a = await subnet("a", "10.42.0.0/20");
  const b = await subnet("b", "10.42.16.0/20");
  const key = await made.create(type.key, { description: "k" });
  const launch = { imageId: "ami-0debia13amd640000", instanceType: "t3.small" };
  const card = await made.create(type.eni, { subnetId: a.id });
  const template = await made.create(type.template, {
    name: "taken-template",
    ...launch,
    networkInterfaces: [{ deviceIndex: 0, networkInterfaceId: card.id }],
  });
  const statement = {
    Effect: "Allow",
    Principal: { Service: "ec2.amazonaws.com" },
    Action: "sts:AssumeRole",
  };
  const assumeRolePolicy = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  const publicKey =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHUPbjGmOvYHcAfG4ic3LSuXXsTlYP1trWH3GDDQcB5R";
  const taken: [string, PropertyMap, PropertyMap, RegExp][] = [
    [type.securityGroup, { vpcId, name: "taken" }, {}, /InvalidGroup\.Duplicate/],
    [
      type.template,
      { name: "taken", ...launch },
      { instanceType: "t3.large" },
      /InvalidLaunchTemplateName\.AlreadyExistsException/,
    ],
    [
      type.group,
      {
        name: "taken",
        minSize: 0,
        maxSize: 0,
        availabilityZones: [`${region}a`],
        launchTemplate: { id: template.id, version: "1" },
      },
      {},
      /AlreadyExists/,
    ],
    [type.keyPair, { keyName: "taken", publicKey }, {}, /InvalidKeyPair\.Duplicate/],
    [type.alias, { name: "alias/taken", targetKeyId: key.id }, {}, /AlreadyExistsException/],
    [type.role, { name: "taken", assumeRolePolicy }, {}, /EntityAlreadyExists/],
    [type.profile, { name: "taken" }, {}, /EntityAlreadyExists/],
    [
      type.balancer,
      { name: "taken", loadBalancerType: "network", internal: true, subnets: [a.id] },
      { subnets: [b.id] },
      /already exists/,
    ],
    [
      type.targets,
      { name: "taken", vpcId, protocol: "TCP", port: 2379, targetType: "ip" },
      { port: 2380 },
      /already exists/,
    ],
    [type.bucket, { bucket: "etcd-test-taken" }, {}, /BucketAlreadyOwnedByYou/],
  ];
  for (const [token, args, other, code] of taken) {
    await made.create(token, args);
    await assert.rejects(provider.create(token, args), code, token);
    await assert.rejects(provider.create(token, { ...args, ...other }), code, token);
  }
  await made.deleteAll();
});

void test("aws: a group waits for its new instance profile; an interface in use is refused at once", async () => {
  const made = new CreatedResources(provider);
  const vpc = await made.create(type.vpc, { cidrBlock: "10.42.0.0/16" });
  const subnet = await made.create(type.subnet, {
    vpcId: vpc.id,
    availabilityZone: `${region}a`,
    cidrBlock: "10.42.0.0/20",
  });
  const card = await made.create(type.eni, { subnetId: subnet.id });
  const template = await made.create(type.template, {
    name: "new-profile",
    imageId: "ami-0debia13amd640000",
    instanceType: "t3.small",
    iamInstanceProfile: { name: "new-profile" },
    networkInterfaces: [{ deviceIndex: 0, networkInterfaceId: card.id }],
  });
  const statement = { Effect: "Allow", Action: "sts:AssumeRole" };
  const principal = { Principal: { Service: "ec2.amazonaws.com" } };
  await made.create(type.role, {
    name: "new-profile",
    assumeRolePolicy: JSON.stringify({
      Version: "2012-10-17",
      Statement: [{ ...statement, ...principal }],
    }),
  });
  const profile = { name: "new-profile", role: "new-profile" };
  const kept = await provider.create(type.profile, profile);
  const group = await made.create(type.group, {
    name: "new-profile",
    minSize: 1,
    maxSize: 1,
    availabilityZones: [`${region}a`],
    launchTemplate: { id: template.id, version: "1" },
  });
  assert.equal(group.state["metricsGranularity"], "1Minute");
  await assert.rejects(provider.delete(type.eni, card), /is currently in use/);
  const attempts = lab.lab.assembly.calls
    .all()
    .filter(
      ({ operation, resources }) =>
        operation === "DeleteNetworkInterface" && resources.includes(card.id),
    );
  assert.equal(attempts.length, 1, "it was tried again");
  await provider.delete(type.profile, kept);
  await made.deleteAll();
});

void test("aws: objects are listed and read as by the real provider", async () => {
  const made = new CreatedResources(provider);
  const bucket = "etcd-test-lookups";
  await made.create(type.bucket, { bucket, forceDestroy: true });
  const put = (key: string, contentType: string) =>
    made.create(type.object, { bucket, key, contentType, content: `{"of":"${key}"}` });
  await put("control/a.json", "application/json");
  await put("control/b", "application/octet-stream");
  await put("other", "text/plain; charset=utf-8");
  const list = async (args: PropertyMap) =>
    (await provider.invoke("aws:s3/getObjects:getObjects", { bucket, ...args }))["keys"];
  assert.deepEqual(await list({}), ["control/a.json", "control/b", "other"]);
  assert.deepEqual(await list({ prefix: "control/" }), ["control/a.json", "control/b"]);
  assert.deepEqual(await list({ prefix: "control/", maxKeys: 1 }), ["control/a.json"]);
  assert.deepEqual(await list({ prefix: "nothing/" }), []);
  const read = (key: string, from = bucket) =>
    provider.invoke("aws:s3/getObject:getObject", { bucket: from, key });
  const { body, contentType, id } = await read("control/a.json");
  assert.deepEqual(
    [body, contentType, id],
    ['{"of":"control/a.json"}', "application/json", `${bucket}/control/a.json`],
  );
  assert.equal((await read("other"))["body"], '{"of":"other"}');
  assert.equal("body" in (await read("control/b")), false, "bytes are not text");
  const missing = /reading S3 Bucket \(.+\) Object \(control\/c\): couldn't find resource/;
  await assert.rejects(read("control/c"), missing);
  await assert.rejects(read("control/c", "etcd-test-no-bucket"), missing);
  await assert.rejects(
    provider.invoke("aws:s3/getObjects:getObjects", { bucket: "etcd-test-no-bucket" }),
    /listing S3 Bucket \(etcd-test-no-bucket\) Objects: .*NoSuchBucket/,
  );
  await made.deleteAll();
});

void test("aws: names and a balancer", async () => {
  const made = new CreatedResources(provider);
  const vpc = await made.create(type.vpc, { cidrBlock: "10.42.0.0/16", enableDnsHostnames: true });
  const vpcId = vpc.id;
  const subnet = await made.create(type.subnet, {
    vpcId,
    availabilityZone: "eu-central-1a",
    cidrBlock: "10.42.0.0/20",
  });
  const zone = await made.create(type.zone, { name: "etcd.internal", vpcs: [{ vpcId }] });
  const recordArgs = {
    zoneId: zone.id,
    name: "m1.etcd.internal",
    type: "A",
    ttl: 60,
    records: ["10.42.0.5"],
  };
  const record = await made.create(type.record, recordArgs);
  assert.equal(record.id, `${zone.id}_m1.etcd.internal_A`);
  const moved = await provider.update(type.record, record, { ...recordArgs, ttl: 30 });
  assert.equal(moved.state["ttl"], 30);
  await assert.rejects(provider.create(type.record, recordArgs), /InvalidChangeBatch/);
  const group = await made.create(type.securityGroup, { vpcId, name: "balancer" });
  const balancer = await made.create(type.balancer, {
    name: "etcd-test",
    loadBalancerType: "network",
    internal: true,
    subnets: [subnet.id],
    securityGroups: [group.id],
    enableCrossZoneLoadBalancing: true,
  });
  const targets = await made.create(type.targets, {
    name: "etcd-test",
    vpcId,
    protocol: "TCP",
    port: 2379,
    targetType: "ip",
    preserveClientIp: "false",
    healthCheck: { protocol: "HTTP", port: "2381", path: "/readyz", interval: 5, timeout: 3 },
    targetHealthStates: [{ enableUnhealthyConnectionTermination: false }],
  });
  const target = { targetGroupArn: targets.id, targetId: "10.42.0.5", port: 2379 };
  await made.create(type.target, target);
  await made.create(type.listener, {
    loadBalancerArn: balancer.id,
    protocol: "TCP",
    port: 2379,
    tcpIdleTimeoutSeconds: 350,
    defaultActions: [{ type: "forward", targetGroupArn: targets.id }],
  });
  await made.deleteAll();
});
