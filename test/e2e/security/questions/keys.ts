/** Policy tests for KMS. */

import { Asker, may, never, otherKey, type Context, type Question } from "./question.ts";

const { member, bastion, administrator, scaling, stranger, alarms } = Asker;

const via = (service: string): Context => ({
  "kms:ViaService": `${service}.{region}.amazonaws.com`,
});
const alarm = (name: string): Context => ({
  "aws:SourceAccount": "{account}",
  "aws:SourceArn": `arn:aws:cloudwatch:{region}:{account}:alarm:${name}`,
});

const parameter = (name: string): Context => ({
  ...via("ssm"),
  "kms:EncryptionContext:PARAMETER_ARN": `arn:aws:ssm:{region}:{account}:parameter/{cluster}/${name}`,
});

/** The extra context that only CreateGrant has. */
const granting = (action: string): Context =>
  action === "CreateGrant" ? { "kms:GrantIsForAWSResource": "true" } : {};

/** The key of disks, secrets and bucket. */
export const keys: readonly Question[] = [
  ...(
    [
      "Decrypt",
      "GenerateDataKey",
      "GenerateDataKeyWithoutPlaintext",
      "DescribeKey",
      "CreateGrant",
    ] as const
  ).flatMap((action) =>
    never(member, [
      ["call KMS directly", `kms:${action} {key}`, granting(action)],
      [
        "call KMS through another service",
        `kms:${action} {key}`,
        { ...via("secretsmanager"), ...granting(action) },
      ],
      [
        "use another key through ec2",
        `kms:${action} ${otherKey}`,
        { ...via("ec2"), ...granting(action) },
      ],
    ]),
  ),
  ...(["s3", "ssm"] as const).flatMap((service) =>
    never(member, [
      [`decrypt with another key through ${service}`, `kms:Decrypt ${otherKey}`, via(service)],
    ]),
  ),
  ...never(member, [
    ["decrypt another member's key", "kms:Decrypt {key}", parameter("{other}/peer-key")],
    ["generate data keys through ssm", "kms:GenerateDataKey {key}", via("ssm")],
    [
      "generate data keys with another key through s3",
      `kms:GenerateDataKey ${otherKey}`,
      via("s3"),
    ],
    [
      "grant the key to another principal",
      "kms:CreateGrant {key}",
      { ...via("ec2"), "kms:GrantIsForAWSResource": "false" },
    ],
    ["delete the key", "kms:ScheduleKeyDeletion {key}", via("ec2")],
    ["change the key's policy", "kms:PutKeyPolicy {key}", via("s3")],
  ]),
  ...never(bastion, [
    ["decrypt a member's key", "kms:Decrypt {key}", parameter("{self}/peer-key")],
    ["decrypt objects", "kms:Decrypt {key}", via("s3")],
    ["call KMS directly", "kms:Decrypt {key}"],
    ["decrypt with another key", `kms:Decrypt ${otherKey}`, via("ssm")],
    ["generate data keys", "kms:GenerateDataKey {key}", via("ssm")],
  ]),
  ...may(scaling, [
    ["decrypt root disks", "kms:Decrypt {key}"],
    ["grant the key to disks", "kms:CreateGrant {key}", { "kms:GrantIsForAWSResource": "true" }],
  ]),
  ...never(scaling, [
    [
      "grant the key to any principal",
      "kms:CreateGrant {key}",
      { "kms:GrantIsForAWSResource": "false" },
    ],
    ["delete the key", "kms:ScheduleKeyDeletion {key}"],
  ]),
  ...may(alarms, [
    ["publish to the encrypted topic", "kms:Decrypt {key}", alarm("{cluster}-no-leader")],
  ]),
  ...never(alarms, [
    ["publish another cluster's alarm", "kms:Decrypt {key}", alarm("other-no-leader")],
  ]),
  ...never(stranger, [
    ["decrypt", "kms:Decrypt {key}"],
    ["create a grant", "kms:CreateGrant {key}", { "kms:GrantIsForAWSResource": "true" }],
  ]),
  ...may(administrator, [["change the key's policy", "kms:PutKeyPolicy {key}"]]),
];
