/** Policies that let CloudWatch publish the cluster's alarms. */

import { buildPhysicalNames } from "../../contract/names/names.ts";
import type { PolicyDocument, PolicyScope, PolicyStatement } from "./policyDocument.ts";

/** An IAM condition that CloudWatch is calling on behalf of one of this cluster's alarms. */
function buildAlarmSourceCondition({
  partition,
  region,
  accountId,
  cluster,
}: PolicyScope): NonNullable<PolicyStatement["Condition"]> {
  return {
    StringEquals: { "aws:SourceAccount": accountId },
    ArnLike: {
      "aws:SourceArn": `arn:${partition}:cloudwatch:${region}:${accountId}:alarm:${cluster}-*`,
    },
  };
}

/**
 * Lets CloudWatch use the KMS key for the encrypted SNS topic. Without this, notifications are
 * silently lost.
 */
export function allowAlarmsToUseKey(scope: PolicyScope): PolicyStatement {
  return {
    Sid: "AlarmsReachTheEncryptedTopic",
    Effect: "Allow",
    Principal: { Service: "cloudwatch.amazonaws.com" },
    Action: ["kms:Decrypt", "kms:GenerateDataKey"],
    Resource: "*",
    Condition: buildAlarmSourceCondition(scope),
  };
}

/**
 * Only this cluster's alarms may publish to the SNS topic. The account's IAM policies decide who
 * may subscribe.
 */
export function buildAlarmTopicPolicy(scope: PolicyScope): PolicyDocument {
  const { partition, region, accountId, cluster } = scope;
  const topic = `arn:${partition}:sns:${region}:${accountId}:${buildPhysicalNames(cluster, region).topic}`;
  return {
    Version: "2012-10-17",
    Statement: [
      {
        Sid: "AlarmsPublish",
        Effect: "Allow",
        Principal: { Service: "cloudwatch.amazonaws.com" },
        Action: "sns:Publish",
        Resource: topic,
        Condition: buildAlarmSourceCondition(scope),
      },
      {
        Sid: "TlsOnly",
        Effect: "Deny",
        Principal: "*",
        Action: "sns:Publish",
        Resource: topic,
        Condition: { Bool: { "aws:SecureTransport": "false" } },
      },
    ],
  };
}
