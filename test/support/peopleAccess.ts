/** Asks the policy simulator what the viewer's and the operator's policies allow. */

import {
  buildOperatorPolicy,
  buildViewerPolicy,
} from "../../components/plan/policies/peoplePolicies.ts";
import { decide, type AccessRequest } from "../e2e/security/simulator.ts";
import { renderPolicyDocuments, scope } from "./policiesInForce.ts";

const { accountId, region, cluster } = scope;
const formatArn = (service: string, resource: string): string =>
  `arn:aws:${service}:${region}:${accountId}:${resource}`;
const [bucketArn, keyArn] = [
  `arn:aws:s3:::${scope.bucket}`,
  formatArn("kms", `key/${scope.keyId}`),
];
const topicArn = formatArn("sns", `${cluster}-alarms`);
const common = { partition: "aws", accountId, region, cluster, bucketArn, keyArn, topicArn };
const { bucket, key } = renderPolicyDocuments();
const policies = {
  viewerPolicy: buildViewerPolicy(common),
  operatorPolicy: buildOperatorPolicy(common),
};

/** An IAM action on the cluster's own resource. `object` is a key in its bucket. */
export interface AwsCall {
  readonly action: string;
  readonly object?: string;
  readonly context?: AccessRequest["context"];
}

const group = formatArn("autoscaling", `autoScalingGroup:1:autoScalingGroupName/${cluster}-m1`);
const memberResourceByAction: Record<string, string> = {
  "autoscaling:ResumeProcesses": group,
  "autoscaling:UpdateAutoScalingGroup": group,
  "ec2:CreateTags": formatArn("ec2", "volume/vol-1"),
  "ec2:EnableVolumeIO": formatArn("ec2", "volume/vol-1"),
  "ec2:GetConsoleOutput": formatArn("ec2", "instance/i-1"),
  "ec2:TerminateInstances": formatArn("ec2", "instance/i-1"),
};
const sharedResourceByAction: Record<string, string> = {
  "cloudwatch:GetDashboard": `arn:aws:cloudwatch::${accountId}:dashboard/${cluster}`,
  "s3:ListBucket": bucketArn,
  "sns:GetTopicAttributes": topicArn,
};
const memberTags = {
  "aws:resourcetag/etcd-cluster:cluster": [cluster],
  "aws:resourcetag/etcd-cluster:member": ["m1"],
};

/** Returns the name of the smaller policy that allows a call, or "neither". */
export async function findLeastPolicy({ action, object, context }: AwsCall): Promise<string> {
  const ofMember = memberResourceByAction[action];
  const ofCluster = object ? `${bucketArn}/${object}` : sharedResourceByAction[action];
  const request = {
    action,
    resource: ofMember ?? ofCluster ?? "*",
    context: { "aws:requestedregion": [region], ...(ofMember && memberTags), ...context },
  };
  const principal = `arn:aws:iam::${accountId}:role/person`;
  for (const [name, role] of Object.entries(policies)) {
    if ((await decide(request, { accountId, principal, role, bucket, key })).allowed) return name;
  }
  return "neither";
}
