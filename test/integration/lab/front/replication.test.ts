/** Tests S3 replication in the lab, with the program's own policies. */

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  buildReplicationRolePolicy,
  buildReplicationTrustPolicy,
} from "../../../../components/plan/policies/replicationPolicies.ts";
import { buildReplicaBucketPolicy } from "../../../../components/plan/policies/resourcePolicies.ts";
import { FakeMachineBackend } from "../../../../lab/daemon/machineBackend.ts";
import { awsProviderDefinition } from "../../../../lab/providers/aws/definition.ts";
import type { PropertyMap } from "../../../../lab/providers/shared/value.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type TestLab,
} from "../../../support/lab/frontSupport.ts";
import { ProviderClient, type ResourceState } from "../../../support/lab/providerClient.ts";
import { poll } from "../../../support/poll.ts";

const secondRegion = "eu-west-1";
const [from, to] = ["etcd-original", "etcd-copy"];

const type = {
  key: "aws:kms/key:Key",
  bucket: "aws:s3/bucket:Bucket",
  versioning: "aws:s3/bucketVersioning:BucketVersioning",
  encryption:
    "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration",
  policy: "aws:s3/bucketPolicy:BucketPolicy",
  role: "aws:iam/role:Role",
  rolePolicy: "aws:iam/rolePolicy:RolePolicy",
  replication: "aws:s3/bucketReplicationConfig:BucketReplicationConfig",
};

let lab: TestLab;
let provider: ProviderClient;
const output: string[] = [];

/** A versioned bucket that encrypts with a key of its own; returns the key's ARN. */
async function makeBucket(bucket: string, place: PropertyMap): Promise<string> {
  const key = await provider.create(type.key, { description: bucket, ...place });
  await provider.create(type.bucket, { bucket, ...place });
  const kmsMasterKeyId = key.state["arn"] as string;
  const applyServerSideEncryptionByDefault = { sseAlgorithm: "aws:kms", kmsMasterKeyId };
  const rules = [{ applyServerSideEncryptionByDefault, bucketKeyEnabled: true }];
  await provider.create(type.encryption, { bucket, rules, ...place });
  return kmsMasterKeyId;
}

const versioned = (bucket: string, place: PropertyMap) =>
  provider.create(type.versioning, {
    bucket,
    versioningConfiguration: { status: "Enabled" },
    ...place,
  });

void describe("replication", { timeout: scaleDeadline(600_000) }, () => {
  let keys: Record<"original" | "copy", string>;
  let wanted: PropertyMap;
  let replication: ResourceState;
  let rolePolicy: ResourceState;
  const original = () => createAwsClients(lab.lab.endpoint).s3;
  const copy = () => createAwsClients(lab.lab.endpoint, undefined, secondRegion).s3;

  const policyWithout = (sid?: string): PropertyMap => {
    const { Statement, ...document } = buildReplicationRolePolicy({
      region,
      bucketArn: `arn:aws:s3:::${from}`,
      keyArn: keys.original,
      destinations: [{ bucketArn: `arn:aws:s3:::${to}`, kmsKeyArn: keys.copy }],
    });
    const kept = Statement.filter(({ Sid }) => Sid !== sid);
    return {
      name: "copy",
      role: "copy",
      policy: JSON.stringify({ ...document, Statement: kept }),
    };
  };
  const put = (Key: string, Body: string) =>
    original().putObject({ Bucket: from, Key, Body, Metadata: { made: "by-m1" }, Tagging: "a=1" });
  const found = (Key: string) =>
    poll(() =>
      copy()
        .headObject({ Bucket: to, Key })
        .catch(() => undefined),
    );
  const isThere = async (Key: string) =>
    (await copy().listObjectsV2({ Bucket: to, Prefix: Key })).KeyCount === 1;

  before(async () => {
    lab = await startTestLab(new FakeMachineBackend(), (line) => output.push(line));
    process.env["AWS_ENDPOINT_URL"] = lab.lab.endpoint;
    provider = await ProviderClient.start(awsProviderDefinition, { region });
    const place = { region: secondRegion };
    keys = { original: await makeBucket(from, {}), copy: await makeBucket(to, place) };
    const assumeRolePolicy = JSON.stringify(buildReplicationTrustPolicy());
    const role = await provider.create(type.role, { name: "copy", assumeRolePolicy });
    rolePolicy = await provider.create(type.rolePolicy, policyWithout());
    const policy = JSON.stringify(buildReplicaBucketPolicy(`arn:aws:s3:::${to}`));
    await provider.create(type.policy, { bucket: to, policy, ...place });
    const rules = ["backups/", "control/cluster.json"].map((prefix, priority) => ({
      id: prefix,
      priority,
      status: "Enabled",
      filter: { prefix },
      deleteMarkerReplication: { status: "Disabled" },
      sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: "Enabled" } },
      destination: {
        bucket: `arn:aws:s3:::${to}`,
        encryptionConfiguration: { replicaKmsKeyId: keys.copy },
      },
    }));
    wanted = { bucket: from, role: role.state["arn"] ?? "", rules };
  });
  after(async () => {
    provider.stop();
    await lab.stop();
  });

  void test("resources are in the region that they name, and none can move", async () => {
    const { LocationConstraint } = await copy().getBucketLocation({ Bucket: to });
    assert.equal(LocationConstraint, secondRegion);
    assert.match(keys.copy, /^arn:aws:kms:eu-west-1:/);
    const args = { bucket: "etcd-placed", region: secondRegion };
    const placed = await provider.create(type.bucket, args);
    assert.equal((await provider.diff(type.bucket, placed, args)).changed, false);
    assert.deepEqual((await provider.read(type.bucket, placed))?.inputs, placed.inputs);
    const moved = await provider.diff(type.bucket, placed, { ...args, region });
    assert.deepEqual(moved.replaces, ["region"]);
  });

  void test("both buckets must keep versions, and all that is named must exist", async () => {
    const refused = (args: PropertyMap, reason: RegExp) =>
      assert.rejects(provider.create(type.replication, { ...wanted, ...args }), reason);
    // The provider would repeat these two for minutes.
    const Rules = [
      {
        ID: "all",
        Status: "Enabled" as const,
        Priority: 0,
        Filter: { Prefix: "" },
        DeleteMarkerReplication: { Status: "Disabled" as const },
        Destination: { Bucket: `arn:aws:s3:::${to}` },
      },
    ];
    const ReplicationConfiguration = { Role: wanted["role"] as string, Rules };
    const direct = () =>
      original().putBucketReplication({ Bucket: from, ReplicationConfiguration });
    await assert.rejects(direct(), /Versioning must be 'Enabled' on the bucket/);
    await versioned(from, {});
    await assert.rejects(direct(), /Destination bucket must have versioning enabled/);
    await versioned(to, { region: secondRegion });
    await refused({ role: "arn:aws:iam::123456789012:role/other" }, /no role other/);
    const [rule] = wanted["rules"] as PropertyMap[];
    const elsewhere = { ...rule, destination: { bucket: "arn:aws:s3:::etcd-nowhere" } };
    await refused({ rules: [elsewhere] }, /ReplicaKmsKeyID must be specified/);
    const plain = { ...elsewhere, sourceSelectionCriteria: null };
    await refused({ rules: [plain] }, /Destination bucket must exist/);
    await put("backups/before", "1");
    replication = await provider.create(type.replication, wanted);
    assert.equal((await provider.diff(type.replication, replication, wanted)).changed, false);
    assert.deepEqual(
      (await provider.read(type.replication, replication))?.inputs,
      replication.inputs,
    );
  });

  void test("what matches arrives as it is, encrypted with the copy's key; the rest does not", async () => {
    await put("config/m1/wanted", "1");
    const { VersionId } = await put("backups/m1/a b+c", "1");
    const { Metadata, SSEKMSKeyId, VersionId: same } = await found("backups/m1/a b+c");
    assert.deepEqual([Metadata, SSEKMSKeyId, same], [{ made: "by-m1" }, keys.copy, VersionId]);
    const object = { Bucket: to, Key: "backups/m1/a b+c" };
    assert.deepEqual((await copy().getObjectTagging(object)).TagSet, [{ Key: "a", Value: "1" }]);
    assert.equal(await isThere("config/m1/wanted"), false);
    assert.equal(await isThere("backups/before"), false, "stored before there was a rule");
  });

  void test("uploads in parts, later versions in their order, and tags follow; deletions do not", async () => {
    const Key = "backups/m1/parts";
    const object = { Bucket: from, Key };
    const { UploadId } = await original().createMultipartUpload(object);
    const { ETag } = await original().uploadPart({ ...object, UploadId, PartNumber: 1, Body: "1" });
    const MultipartUpload = { Parts: [{ ETag, PartNumber: 1 }] };
    await original().completeMultipartUpload({ ...object, UploadId, MultipartUpload });
    await found(Key);
    const Tagging = { TagSet: [{ Key: "etcd-cluster:expire", Value: "yes" }] };
    await original().putObjectTagging({ ...object, Tagging });
    await original().putObjectTagging({ Bucket: from, Key: "backups/before", Tagging });
    await poll(async () => {
      const { TagSet } = await copy().getObjectTagging({ Bucket: to, Key });
      return TagSet?.[0]?.Value === "yes" ? true : undefined;
    });
    for (const Body of ["1", "2", "3"]) await put("control/cluster.json", Body);
    await poll(async () => {
      const { Versions } = await copy().listObjectVersions({ Bucket: to, Prefix: "control/" });
      return Versions?.length === 3 ? true : undefined;
    });
    const record = await copy().getObject({ Bucket: to, Key: "control/cluster.json" });
    assert.equal(await record.Body?.transformToString(), "3");
    await original().deleteObject(object);
    await put("backups/m1/after", "1");
    await found("backups/m1/after");
    assert.equal(await isThere(Key), true);
    assert.deepEqual(output, []);
  });

  for (const [sid, action] of [
    ["ReadWhatIsNeededToRecover", "s3:GetObjectVersionForReplication"],
    ["WriteTheCopy", "s3:ReplicateObject"],
    ["DecryptTheOriginal", "kms:Decrypt"],
    ["EncryptTheCopy", "kms:Encrypt"],
  ] as const) {
    void test(`without ${action} nothing arrives, and the log says why`, async () => {
      rolePolicy = await provider.update(type.rolePolicy, rolePolicy, policyWithout(sid));
      output.length = 0;
      const key = `backups/without/${sid}`;
      await put(key, "1");
      const line = await poll(() => output[0]);
      assert.ok(line.startsWith(`S3 did not copy ${from}/${key} to ${to}: `), line);
      assert.match(line, new RegExp(`not authorized to perform: ${action} `));
      assert.equal(await isThere(key), false);
      await provider.update(type.rolePolicy, rolePolicy, policyWithout());
    });
  }

  void test("while the copy's key is disabled nothing arrives, and the log says why", async () => {
    const { kms } = createAwsClients(lab.lab.endpoint, undefined, secondRegion);
    await kms.disableKey({ KeyId: keys.copy });
    output.length = 0;
    await put("backups/disabled", "1");
    assert.equal(
      await poll(() => output[0]),
      `S3 did not copy ${from}/backups/disabled to ${to}: ${keys.copy} is disabled.`,
    );
    assert.equal(await isThere("backups/disabled"), false);
    await kms.enableKey({ KeyId: keys.copy });
  });

  void test("while there is a rule the bucket keeps versions; without one nothing is copied", async () => {
    const VersioningConfiguration = { Status: "Suspended" } as const;
    const suspend = () => original().putBucketVersioning({ Bucket: from, VersioningConfiguration });
    await assert.rejects(suspend(), /replication configuration is present/);
    await provider.delete(type.replication, replication);
    assert.equal(await provider.read(type.replication, replication), undefined);
    await suspend();
  });
});
