/** Security controls for encryption. */

import {
  withInput,
  getAtPath,
  checkEachResource,
  withResource,
  filterByType,
  withoutResource,
  type Control,
} from "./control.ts";
import {
  isClusterKey,
  isKmsKeyArn,
  primaryBucketPattern,
  findMissingBucketSettings,
  getInputText,
  resourceTypes,
  type DeclaredResources,
} from "./declared.ts";

const bucketKeyPath = "rules.0.applyServerSideEncryptionByDefault.kmsMasterKeyId";
const otherKeyArn = "arn:aws:kms:eu-central-1:123456789012:key/other";

export const encryptionControls: readonly Control<DeclaredResources>[] = [
  {
    id: "kms-disks",
    what: "every disk is encrypted with the cluster's key: data volumes, root disks of members and bastion",
    sources: ["CT.EC2.PR.7", "EC2.3"],
    check: (resources) => [
      ...checkEachResource(resources, [resourceTypes.volume], {
        encrypted: (one) =>
          one.inputs["encrypted"] === true && isClusterKey(resources, one.inputs["kmsKeyId"]),
      }),
      ...checkEachResource(resources, [resourceTypes.template], {
        encrypted: (one) =>
          ((one.inputs["blockDeviceMappings"] ?? []) as unknown[]).length > 0 &&
          ((one.inputs["blockDeviceMappings"] ?? []) as unknown[]).every(
            (disk) =>
              String(getAtPath(disk, "ebs.encrypted")) === "true" &&
              isClusterKey(resources, getAtPath(disk, "ebs.kmsKeyId")),
          ),
      }),
      ...checkEachResource(resources, [resourceTypes.instance], {
        encrypted: (one) =>
          getAtPath(one.inputs, "rootBlockDevice.encrypted") === true &&
          isClusterKey(resources, getAtPath(one.inputs, "rootBlockDevice.kmsKeyId")),
      }),
    ],
    mutants: {
      "an unencrypted volume": withInput(resourceTypes.volume, "encrypted", false),
      "a volume with AWS's own key": withInput(resourceTypes.volume, "kmsKeyId", undefined),
      "a volume with another key": withInput(resourceTypes.volume, "kmsKeyId", otherKeyArn),
      "an unencrypted root disk": withInput(
        resourceTypes.template,
        "blockDeviceMappings.0.ebs.encrypted",
        "false",
      ),
      "no root disk settings": withInput(resourceTypes.template, "blockDeviceMappings", []),
      "an unencrypted bastion": withInput(
        resourceTypes.instance,
        "rootBlockDevice.encrypted",
        false,
      ),
      "a bastion with AWS's own key": withInput(
        resourceTypes.instance,
        "rootBlockDevice.kmsKeyId",
        undefined,
      ),
    },
  },
  {
    id: "kms-secrets",
    what: "every parameter is a SecureString with the cluster's key",
    sources: ["this project"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.parameter], {
        "a SecureString": (one) => one.inputs["type"] === "SecureString",
        "with the key": (one) => isClusterKey(resources, one.inputs["keyId"]),
      }),
    mutants: {
      "a plain String": withInput(resourceTypes.parameter, "type", "String"),
      "with AWS's own key": withInput(resourceTypes.parameter, "keyId", undefined),
      "with another key": withInput(resourceTypes.parameter, "keyId", otherKeyArn),
    },
  },
  {
    id: "kms-bucket",
    what: "the bucket encrypts with the cluster's key, and a replica with a key of its region",
    sources: ["S3.17"],
    check: (resources) => [
      ...findMissingBucketSettings(resources, resourceTypes.bucketEncryption),
      ...checkEachResource(resources, [resourceTypes.bucketEncryption], {
        "aws:kms": (one) =>
          getInputText(one, "rules.0.applyServerSideEncryptionByDefault.sseAlgorithm") ===
          "aws:kms",
        "with the key": ({ name, inputs }) => {
          const key = getAtPath(inputs, bucketKeyPath);
          return primaryBucketPattern.test(name) ? isClusterKey(resources, key) : isKmsKeyArn(key);
        },
      }),
    ],
    mutants: {
      "with S3's own keys": withInput(
        resourceTypes.bucketEncryption,
        "rules.0.applyServerSideEncryptionByDefault.sseAlgorithm",
        "AES256",
      ),
      "with AWS's own key": withInput(resourceTypes.bucketEncryption, bucketKeyPath, undefined),
      "with another key": withInput(
        resourceTypes.bucketEncryption,
        bucketKeyPath,
        otherKeyArn,
        primaryBucketPattern,
      ),
      "no encryption settings": withoutResource(resourceTypes.bucketEncryption),
    },
  },
  {
    id: "kms-alarms",
    what: "the alarm topic and any log group are encrypted with the cluster's key",
    sources: ["SNS.1"],
    check: (resources) => [
      ...checkEachResource(resources, [resourceTypes.topic], {
        encrypted: (one) => isClusterKey(resources, one.inputs["kmsMasterKeyId"]),
      }),
      ...filterByType(resources, resourceTypes.logs)
        .filter(({ inputs }) => !isClusterKey(resources, inputs["kmsKeyId"]))
        .map(({ name }) => `the logs ${name} are not encrypted`),
    ],
    mutants: {
      "an unencrypted topic": withInput(resourceTypes.topic, "kmsMasterKeyId", undefined),
      "a topic with another key": withInput(resourceTypes.topic, "kmsMasterKeyId", otherKeyArn),
      "unencrypted logs": withResource({ type: resourceTypes.logs, name: "etcd", inputs: {} }),
    },
  },
  {
    id: "key-rotation",
    what: "the key rotates every year, and can be recovered for at least 7 days after its deletion",
    sources: ["KMS.4"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.key], {
        rotating: (one) => one.inputs["enableKeyRotation"] === true,
        yearly: (one) => Number(one.inputs["rotationPeriodInDays"] ?? 365) <= 365,
        "deleted slowly": (one) => Number(one.inputs["deletionWindowInDays"]) >= 7,
      }),
    mutants: {
      "a key without rotation": withInput(resourceTypes.key, "enableKeyRotation", false),
      "a longer period": withInput(resourceTypes.key, "rotationPeriodInDays", 730),
      "no time to recover it": withInput(resourceTypes.key, "deletionWindowInDays", 0),
    },
  },
];
