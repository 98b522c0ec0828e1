/** Tests which resources of a stack stop the check before a destroy. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { errorMessage } from "../../../../components/contract/util/errorMessage.ts";
import type { PulumiStateResource } from "../../../../scripts/cli/stack/deployment.ts";
import { assertDestroyKeepsData } from "../../../../scripts/cli/stack/keptData.ts";

const formatKeyArn = (id: string, region = "eu-central-1") =>
  `arn:aws:kms:${region}:123456789012:key/${id}`;

function buildResource(type: string, name: string, outputs: object, more = {}, parents = "") {
  const urn = `urn:pulumi:dev::shop::${parents}${type}::${name}`;
  return { urn, type, custom: true, outputs: { ...outputs }, ...more };
}
const buildKey = (id: string, more = {}, parents = "") =>
  buildResource("aws:kms/key:Key", id, { arn: formatKeyArn(id) }, more, parents);

const retained = { retainOnDelete: true };
const buildEncryption = (id: string, more: object) =>
  buildResource(
    "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration",
    id,
    { rules: [{ applyServerSideEncryptionByDefault: { kmsMasterKeyId: formatKeyArn(id) } }] },
    more,
    "etcd-cluster:index:BackupBucket$",
  );

const destination = {
  bucket: "arn:aws:s3:::locked",
  encryptionConfiguration: { replicaKmsKeyId: formatKeyArn("copy") },
};
const cluster = [
  buildResource("aws:ebs/volume:Volume", "m1", { kmsKeyId: formatKeyArn("disks") }, retained),
  buildEncryption("backups", retained),
  buildResource("aws:s3/bucketReplicationConfig:BucketReplicationConfig", "copy", {
    role: "arn:aws:iam::123456789012:role/copy",
    rules: [{ destination }],
  }),
];

/** The message's lines about single resources. */
function listFindings(...others: PulumiStateResource[]): string[] {
  try {
    assertDestroyKeepsData([...cluster, ...others], cluster);
    return [];
  } catch (error) {
    return errorMessage(error).split("\n").slice(1, -1);
  }
}

const addOption =
  "    add `retainOnDelete: true` to its resource options, the constructor's third argument";

test("whatever the data needs stops the check, unless it is retained or external", () => {
  const arn = formatKeyArn("disks");
  for (const needed of [
    buildKey("disks"),
    buildKey("disks", { protect: true, retainOnDelete: false }),
    buildKey("disks", { deletedWith: cluster[2]?.urn }),
    buildKey("backups"),
    buildKey("copy"),
    buildResource("aws:s3/bucket:Bucket", "locked", { arn: destination.bucket }),
    buildResource("aws:kms/replicaKey:ReplicaKey", "replica", { arn }),
    buildResource("aws:kms/externalKey:ExternalKey", "imported", { arn }),
    buildResource("aws-native:kms:Key", "native", { arn }),
    buildResource("aws:kms/keyPolicy:KeyPolicy", "by-id", { keyId: "disks" }),
    buildResource("aws:kms/keyPolicy:KeyPolicy", "by-arn", { keyId: arn }),
  ]) {
    assert.deepEqual(listFindings(needed), [`  ${needed.urn}`, addOption]);
    assert.deepEqual(listFindings({ ...needed, ...retained }), []);
    assert.deepEqual(listFindings({ ...needed, external: true }), []);
  }
});

test("a key outside the stack passes, and so does what the data can do without", () => {
  const arn = formatKeyArn("disks");
  assert.deepEqual(
    listFindings(
      buildKey("other"),
      buildResource("aws:kms/keyPolicy:KeyPolicy", "other", { keyId: "other" }),
      buildResource("aws:kms/key:Key", "primary", { arn: formatKeyArn("disks", "eu-west-1") }),
      buildResource("aws:kms/alias:Alias", "alias", { targetKeyArn: arn }),
      buildResource("aws:kms/grant:Grant", "grant", { keyId: arn }),
      buildResource("aws:iam/role:Role", "copy", { arn: "arn:aws:iam::123456789012:role/copy" }),
      buildResource("etcd-cluster:index:ClusterKey", "key", { arn }, { custom: false }),
    ),
    [],
  );
});

test("the key of another bucket in the stack counts if that bucket is kept", () => {
  const key = buildKey("second");
  assert.deepEqual(listFindings(key, buildEncryption("second", {})), []);
  assert.deepEqual(listFindings(key, buildEncryption("second", retained)), [
    `  ${key.urn}`,
    addOption,
  ]);
});

test("a key that is borrowed from an unprotected cluster has its own remedy", () => {
  const key = buildKey("disks", {}, "etcd-cluster:index:ClusterKey$");
  assert.deepEqual(listFindings(key), [
    `  ${key.urn}`,
    "    set `deletionProtection: true` on the component that created it",
  ]);
});
