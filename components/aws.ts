/** The parts of Pulumi's package for AWS that the component uses. The package as a whole loads the modules of 200 more services. */
export * as autoscaling from "@pulumi/aws/autoscaling";
export * as cloudwatch from "@pulumi/aws/cloudwatch";
export * as config from "@pulumi/aws/config";
export * as ebs from "@pulumi/aws/ebs";
export * as ec2 from "@pulumi/aws/ec2";
export * as iam from "@pulumi/aws/iam";
export * as kms from "@pulumi/aws/kms";
export * as lb from "@pulumi/aws/lb";
export * as route53 from "@pulumi/aws/route53";
export * as s3 from "@pulumi/aws/s3";
export * as sns from "@pulumi/aws/sns";
export * as ssm from "@pulumi/aws/ssm";
export * as vpc from "@pulumi/aws/vpc";
export {
  getAvailabilityZones,
  type GetAvailabilityZonesResult,
} from "@pulumi/aws/getAvailabilityZones";
export { getCallerIdentity, type GetCallerIdentityResult } from "@pulumi/aws/getCallerIdentity";
export { getDefaultTags, type GetDefaultTagsResult } from "@pulumi/aws/getDefaultTags";
export { getPartitionOutput } from "@pulumi/aws/getPartition";
export { getRegion } from "@pulumi/aws/getRegion";
