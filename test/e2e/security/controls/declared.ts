/** The resources that security controls check. */

import { getAtPath, filterByType, type Findings, type Resource } from "./control.ts";

/** All resources that a program declares. */
export type DeclaredResources = readonly Resource[];

/** Pulumi's type tokens of the resources that controls check. */
export const resourceTypes = {
  template: "aws:ec2/launchTemplate:LaunchTemplate",
  instance: "aws:ec2/instance:Instance",
  networkInterface: "aws:ec2/networkInterface:NetworkInterface",
  subnet: "aws:ec2/subnet:Subnet",
  address: "aws:ec2/eip:Eip",
  volume: "aws:ebs/volume:Volume",
  ingress: "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule",
  egress: "aws:vpc/securityGroupEgressRule:SecurityGroupEgressRule",
  group: "aws:ec2/securityGroup:SecurityGroup",
  rolePolicy: "aws:iam/rolePolicy:RolePolicy",
  role: "aws:iam/role:Role",
  attachment: "aws:iam/rolePolicyAttachment:RolePolicyAttachment",
  key: "aws:kms/key:Key",
  parameter: "aws:ssm/parameter:Parameter",
  bucket: "aws:s3/bucket:Bucket",
  bucketPolicy: "aws:s3/bucketPolicy:BucketPolicy",
  bucketAccess: "aws:s3/bucketPublicAccessBlock:BucketPublicAccessBlock",
  bucketOwnership: "aws:s3/bucketOwnershipControls:BucketOwnershipControls",
  bucketVersioning: "aws:s3/bucketVersioning:BucketVersioning",
  bucketEncryption:
    "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration",
  lifecycle: "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration",
  topic: "aws:sns/topic:Topic",
  logs: "aws:cloudwatch/logGroup:LogGroup",
  balancer: "aws:lb/loadBalancer:LoadBalancer",
  command: "command:remote:Command",
} as const;

export const getInputText = (resource: Resource, path: string): string =>
  String(getAtPath(resource.inputs, path));

/** Whether a value is the ARN of a KMS key. An alias, or no value, can mean an AWS managed key. */
export const isKmsKeyArn = (value: unknown): boolean =>
  /^arn:aws[a-z-]*:kms:[^/]*:key\//.test(String(value));

/** Whether a value names the key of the first data volume, which everything else has to share. */
export function isClusterKey(resources: DeclaredResources, value: unknown): boolean {
  const [volume] = filterByType(resources, resourceTypes.volume);
  return isKmsKeyArn(value) && value === volume?.inputs["kmsKeyId"];
}

/** Matches the resources of the cluster's bucket, but not those of its replica in another region. */
export const primaryBucketPattern = /^(?!.*-copy-)/;

/** A finding for every type of setting that some bucket does not have. */
export const findMissingBucketSettings = (
  resources: DeclaredResources,
  ...settings: readonly string[]
): Findings =>
  settings
    .filter(
      (each) =>
        filterByType(resources, each).length < filterByType(resources, resourceTypes.bucket).length,
    )
    .map((each) => `a bucket has no ${each}`);
