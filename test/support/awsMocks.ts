/**
 * Mocks the aws, tls and command providers, for exactly the resource types that the component may
 * use.
 */

import { knownRegions } from "../../components/plan/network/regions.ts";
import { createHash } from "node:crypto";

import type { Answers, Outputs } from "./recordingMocks.ts";

/** Hexadecimal digits that depend on a name only. */
function hashToHex(name: string, count: number): string {
  return createHash("sha256").update(name).digest("hex").slice(0, count);
}

/**
 * A certificate's form without its content: tests of wiring need to tell whose it is, not to check
 * signatures.
 */
function fakePem(kind: string, name: string): string {
  return `-----BEGIN ${kind}-----\n${Buffer.from(name).toString("base64")}\n-----END ${kind}-----\n`;
}

/** Address of a member's mocked interface; others get a public subnet's. */
function mockAddress(name: string): string {
  const member = /-m(\d)$/.exec(name)?.[1];
  return member === undefined ? "10.42.128.9" : `10.42.0.1${member}`;
}

/** No clock will reach this time. The component forgets certificates that have long expired. */
const mockCertificateExpiry = "9000-01-02T03:04:05Z";

const noOutputs = () => ({});

/** What a mocked verify prints. */
export function mockVerify(member: string): string {
  return JSON.stringify({
    name: member,
    id: hashToHex(member, 16),
    clusterId: "c1",
    role: member === "m1" ? "leader" : "follower",
    version: "3.7.3",
    revision: 7,
    dbSizeBytes: 20480,
    checkedAt: "2026-11-21T10:00:00Z",
  });
}

/** Mocked resources. */
export const outputs: Outputs = {
  "aws:ec2/vpc:Vpc": noOutputs,
  "aws:ec2/subnet:Subnet": noOutputs,
  "aws:ec2/internetGateway:InternetGateway": noOutputs,
  "aws:ec2/routeTable:RouteTable": noOutputs,
  "aws:ec2/route:Route": noOutputs,
  "aws:ec2/routeTableAssociation:RouteTableAssociation": noOutputs,
  "aws:ec2/eip:Eip": (name) => ({
    allocationId: `eipalloc-${hashToHex(name, 8)}`,
    publicIp: "203.0.113.10",
  }),
  "aws:ec2/natGateway:NatGateway": noOutputs,
  "aws:ec2/vpcEndpoint:VpcEndpoint": noOutputs,
  "aws:ec2/securityGroup:SecurityGroup": noOutputs,
  "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule": noOutputs,
  "aws:vpc/securityGroupEgressRule:SecurityGroupEgressRule": noOutputs,
  "aws:ec2/networkInterface:NetworkInterface": (name, inputs) => ({
    privateIp: (inputs["privateIps"] as string[] | undefined)?.[0] ?? mockAddress(name),
  }),
  "aws:ec2/launchTemplate:LaunchTemplate": () => ({ latestVersion: 1 }),
  "aws:ec2/instance:Instance": noOutputs,
  "aws:ec2/keyPair:KeyPair": noOutputs,
  "aws:ebs/volume:Volume": (name) => ({ id: `vol-${hashToHex(name, 17)}` }),
  "aws:autoscaling/group:Group": noOutputs,
  "aws:iam/role:Role": (_, { path = "/", name }) => ({
    arn: `arn:aws:iam::123456789012:role${String(path)}${String(name)}`,
  }),
  "aws:iam/policy:Policy": (name) => ({ arn: `arn:aws:iam::123456789012:policy/${name}` }),
  "aws:iam/rolePolicy:RolePolicy": noOutputs,
  "aws:iam/rolePolicyAttachment:RolePolicyAttachment": noOutputs,
  "aws:iam/instanceProfile:InstanceProfile": noOutputs,
  "aws:kms/key:Key": (_, { region = "eu-central-1" }) => ({
    arn: `arn:aws:kms:${String(region)}:123456789012:key/0000`,
    keyId: "0000",
  }),
  "aws:kms/alias:Alias": noOutputs,
  "aws:ssm/parameter:Parameter": noOutputs,
  "aws:s3/bucket:Bucket": (_, inputs) => ({ arn: `arn:aws:s3:::${String(inputs["bucket"])}` }),
  "aws:s3/bucketVersioning:BucketVersioning": noOutputs,
  "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration":
    noOutputs,
  "aws:s3/bucketPublicAccessBlock:BucketPublicAccessBlock": noOutputs,
  "aws:s3/bucketPolicy:BucketPolicy": noOutputs,
  "aws:s3/bucketObjectLockConfiguration:BucketObjectLockConfiguration": noOutputs,
  "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration": noOutputs,
  "aws:s3/bucketOwnershipControls:BucketOwnershipControls": noOutputs,
  "aws:s3/bucketReplicationConfig:BucketReplicationConfig": noOutputs,
  "aws:s3/bucketObjectv2:BucketObjectv2": noOutputs,
  "aws:route53/zone:Zone": () => ({ zoneId: "Z1" }),
  "aws:route53/record:Record": noOutputs,
  "aws:lb/loadBalancer:LoadBalancer": () => ({
    arn: "arn:balancer",
    arnSuffix: "net/etcd/0123",
    dnsName: "etcd-0123456789abcdef.elb.eu-central-1.amazonaws.com",
  }),
  "aws:lb/targetGroup:TargetGroup": () => ({
    arn: "arn:targets",
    arnSuffix: "targetgroup/etcd-client/4567",
  }),
  "aws:lb/targetGroupAttachment:TargetGroupAttachment": noOutputs,
  "aws:lb/listener:Listener": noOutputs,
  "aws:sns/topic:Topic": (_, inputs) => ({
    arn: `arn:aws:sns:eu-central-1:123456789012:${String(inputs["name"])}`,
  }),
  "aws:sns/topicSubscription:TopicSubscription": noOutputs,
  "aws:cloudwatch/metricAlarm:MetricAlarm": (_, inputs) => ({
    arn: `arn:aws:cloudwatch:eu-central-1:123456789012:alarm:${String(inputs["name"])}`,
  }),
  "aws:cloudwatch/dashboard:Dashboard": noOutputs,
  "tls:index/privateKey:PrivateKey": (name) => ({
    privateKeyPem: fakePem("EC PRIVATE KEY", name),
    privateKeyPemPkcs8: fakePem("PRIVATE KEY", name),
    privateKeyOpenssh: fakePem("OPENSSH PRIVATE KEY", name),
    publicKeyOpenssh: `ssh-ed25519 ${Buffer.from(name).toString("base64")}\n`,
  }),
  "tls:index/certRequest:CertRequest": (name) => ({
    certRequestPem: fakePem("CERTIFICATE REQUEST", name),
  }),
  "tls:index/selfSignedCert:SelfSignedCert": (name) => ({ certPem: fakePem("CERTIFICATE", name) }),
  "tls:index/locallySignedCert:LocallySignedCert": (name) => ({
    certPem: fakePem("CERTIFICATE", name),
    validityEndTime: mockCertificateExpiry,
  }),
  "pulumi:index:Stash": (_, inputs) => ({ output: inputs["input"] }),
  "command:local:Command": () => ({ stdout: "", stderr: "" }),
  "command:remote:Command": (name) => {
    const verified = /-(m\d)-verify$/.exec(name)?.[1];
    return { stdout: verified === undefined ? "{}" : mockVerify(verified), stderr: "" };
  },
};

/** Mocked invokes. */
export const answers: Answers = {
  "aws:index/getCallerIdentity:getCallerIdentity": () => ({ accountId: "123456789012" }),
  "aws:index/getRegion:getRegion": () => ({ region: "eu-central-1" }),
  "aws:index/getPartition:getPartition": () => ({ partition: "aws", dnsSuffix: "amazonaws.com" }),
  "aws:index/getDefaultTags:getDefaultTags": () => ({ tags: {} }),
  "aws:index/getAvailabilityZones:getAvailabilityZones": () => ({
    names: knownRegions.flatMap((region) => Array.from("abcdefgh", (letter) => region + letter)),
  }),
  "aws:ec2/getAmi:getAmi": ({ filters }) =>
    JSON.stringify(filters).includes("arm64")
      ? { id: "ami-0debian13arm64000", architecture: "arm64" }
      : { id: "ami-0debian13amd64000", architecture: "x86_64" },
  "aws:ec2/getInstances:getInstances": () => ({ ids: [] }),
  "aws:ebs/getEbsVolumes:getEbsVolumes": () => ({ ids: [] }),
  "aws:ebs/getVolume:getVolume": () => ({
    size: 1,
    encrypted: true,
    availabilityZone: "eu-central-1a",
  }),
  "aws:s3/getObject:getObject": () => ({ body: "" }),
  "aws:vpc/getSecurityGroupRules:getSecurityGroupRules": () => ({ ids: [] }),
  "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": ({ filters }) => {
    const [{ values: types = [] } = {}] = filters as { values?: string[] }[];
    const zones = ["a", "b", "c", "d"].map((letter) => `eu-central-1${letter}`);
    return {
      instanceTypes: types.flatMap((type) => zones.map(() => type)),
      locations: types.flatMap(() => zones),
    };
  },
  "aws:ec2/getVpc:getVpc": () => ({ cidrBlock: "10.42.0.0/16" }),
  "aws:ec2/getSubnet:getSubnet": () => ({}),
  "aws:s3/getObjects:getObjects": () => ({ keys: [] }),
  "aws:ec2/getPrefixList:getPrefixList": () => ({ id: "pl-6ea54007" }),
};
