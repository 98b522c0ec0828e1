/** Policies that let CloudWatch publish the cluster's alarms. */

import { physicalNames } from "../names.ts";
import type { PolicyDocument, Scope, Statement } from "./policyDocument.ts";

/** Condition that the caller is CloudWatch, for an alarm of this cluster. */
function ofItsAlarms({
  partition,
  region,
  accountId,
  cluster,
}: Scope): NonNullable<Statement["Condition"]> {
  return {
    StringEquals: { "aws:SourceAccount": accountId },
    ArnLike: {
      "aws:SourceArn": `arn:${partition}:cloudwatch:${region}:${accountId}:alarm:${cluster}-*`,
    },
  };
}

/** The part of the key's policy for the topic's encryption. Without it, alarms are lost silently. */
export function keyForAlarms(scope: Scope): Statement {
  return {
    Sid: "AlarmsReachTheEncryptedTopic",
    Effect: "Allow",
    Principal: { Service: "cloudwatch.amazonaws.com" },
    Action: ["kms:Decrypt", "kms:GenerateDataKey"],
    Resource: "*",
    Condition: ofItsAlarms(scope),
  };
}

/** Policy of the alarm topic: only this cluster's alarms may publish. The account's own policies decide who may subscribe. */
export function alarmTopicPolicy(scope: Scope): PolicyDocument {
  const { partition, region, accountId, cluster } = scope;
  const topic = `arn:${partition}:sns:${region}:${accountId}:${physicalNames(cluster, region).topic}`;
  return {
    Version: "2012-10-17",
    Statement: [
      {
        Sid: "AlarmsPublish",
        Effect: "Allow",
        Principal: { Service: "cloudwatch.amazonaws.com" },
        Action: "sns:Publish",
        Resource: topic,
        Condition: ofItsAlarms(scope),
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
