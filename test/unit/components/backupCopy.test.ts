/** Tests the bucket's copies in a second region and in another account. */

import { validateClusterArgs } from "../../../components/assembly/checks.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import type { EtcdCluster } from "../../../components/index.ts";
import { minimalArgs, recordCluster } from "../../support/cluster.ts";
import { resolve, type RecordedResource, type Recording } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const bucket = "etcd-123456789012-eu-west-1-bfec39";
const permissionsBoundary = "arn:aws:iam::123456789012:policy/boundary";
const account = { iamPath: "/platform/", permissionsBoundary };

let without: Recording<EtcdCluster>;
let cluster: Recording<EtcdCluster>;
let copy: readonly RecordedResource[];
beforeAll(async () => {
  without = await recordCluster(account);
  cluster = await recordCluster({ ...account, backup: { secondRegion: "eu-west-1" } });
  copy = cluster.resources.filter(({ name }) => name.startsWith("etcd-backup-copy"));
});

const inputsOf = (type: string, name: string) => cluster.find(type, name).inputs;

test("a copy adds an alarm and two fields of the desired states, and changes nothing else", () => {
  const follows = /^command:|-(applied|deletion-protection|monitoring|m\d-config|m\d-wanted)$/;
  const plain = (all: readonly RecordedResource[]) =>
    all
      .filter(({ type, name }) => !follows.test(`${type} ${name}`))
      .map(({ type, name, inputs }) => `${type} ${name} ${JSON.stringify(inputs)}`)
      .sort();
  const others = cluster.resources.filter(
    (each) => !copy.includes(each) && each.name !== "etcd-monitoring-copy-behind",
  );
  expect(plain(others)).toEqual(plain(without.resources));
  const [first, second] = [without, cluster].map((each) =>
    String(each.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config").inputs["content"]),
  );
  const before = JSON.parse(first ?? "") as MemberConfig;
  expect(JSON.parse(second ?? "")).toEqual({
    ...before,
    backup: { ...before.backup, hasCopy: true, copyDestinations: ["eu-west-1"] },
  });
});

test("only new keys bypass the lockout check, and their policies admit the account", () => {
  const keys = cluster.all("aws:kms/key:Key");
  expect(keys).toHaveLength(2);
  for (const { inputs, ignoreChanges } of keys) {
    expect(inputs["bypassPolicyLockoutSafetyCheck"]).toBe(true);
    expect(ignoreChanges).toEqual(["bypassPolicyLockoutSafetyCheck"]);
    const policy = String(inputs["policy"]);
    expect(policy).not.toContain('"Deny"');
    expect((JSON.parse(policy) as { Statement: unknown }).Statement).toContainEqual({
      Sid: "AccountDecidesByIam",
      Effect: "Allow",
      Principal: { AWS: "arn:aws:iam::123456789012:root" },
      Action: "kms:*",
      Resource: "*",
    });
  }
});

test("the bucket and its key are in the second region, and locked down and kept like the first ones", () => {
  const placed = copy.filter(({ name }) => name.startsWith("etcd-backup-copy-eu-west-1"));
  const twin = (name: string) => name.replace("-copy-eu-west-1", "");
  const settings = placed.filter(({ type }) => type.startsWith("aws:s3/"));
  expect(settings.map(({ name }) => twin(name)).sort()).toEqual(
    without.resources
      .filter(({ name, type }) => name.startsWith("etcd-backup") && type.startsWith("aws:s3/"))
      .filter(({ name }) => !/artifact|expiry|description|key-record/.test(name))
      .map(({ name }) => name)
      .sort(),
  );
  for (const { type, name, inputs, retainOnDelete } of placed) {
    expect([name, inputs["region"], retainOnDelete]).toEqual([name, "eu-west-1", true]);
    if (!/Key|Alias|Policy|Encryption|Lifecycle/.test(type)) {
      const first = without.find(type, twin(name)).inputs;
      // Not the tag of a cluster that has the same name there.
      const tags = { "etcd-cluster:cluster": "etcd/eu-central-1" };
      const place = { bucket, region: "eu-west-1" };
      expect(inputs).toEqual({ ...first, ...place, ...("tags" in first ? { tags } : {}) });
    }
  }
});

test("what expires in the bucket expires in its copy", () => {
  const type = "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration";
  const rules = (recording: Recording<unknown>, name: string) =>
    recording.find(type, name).inputs["rules"] as { id: string }[];
  const expected = rules(without, "etcd-backup-lifecycle").filter(({ id }) =>
    /-(backups|journal|sources)/.test(id),
  );
  expect(rules(cluster, "etcd-backup-copy-eu-west-1-lifecycle")).toEqual(expected);
});

test("S3 copies what is needed to recover, with a role of its own", () => {
  const {
    role,
    rules,
    bucket: from,
  } = inputsOf("aws:s3/bucketReplicationConfig:BucketReplicationConfig", "etcd-backup-copy");
  expect(from).toBe("etcd-123456789012-eu-central-1");
  expect(role).toBe("arn:aws:iam::123456789012:role/platform/etcd-backup-copy-eu-central-1");
  const each = rules as { filter: { prefix: string }; priority: number }[];
  expect(each.map(({ filter }) => filter.prefix)).toEqual([
    "backups/",
    "journal/",
    "control/cluster.json",
    "control/sources/",
  ]);
  expect(new Set(each.map(({ priority }) => priority)).size).toBe(4);
  for (const rule of each) {
    expect(rule).toMatchObject({
      status: "Enabled",
      deleteMarkerReplication: { status: "Disabled" },
      sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: "Enabled" } },
      destination: {
        bucket: `arn:aws:s3:::${bucket}`,
        encryptionConfiguration: {
          replicaKmsKeyId: "arn:aws:kms:eu-west-1:123456789012:key/0000",
        },
      },
    });
  }
  expect(inputsOf("aws:iam/role:Role", "etcd-backup-copy")).toMatchObject({
    path: "/platform/",
    permissionsBoundary,
  });
});

test("S3 is told to copy only when both buckets keep versions, and the role may", () => {
  expect(
    cluster.find("aws:s3/bucketReplicationConfig:BucketReplicationConfig", "etcd-backup-copy")
      .typedDependencies,
  ).toEqual(
    expect.arrayContaining([
      "aws:s3/bucketVersioning:BucketVersioning etcd-backup-versioning",
      "aws:s3/bucketVersioning:BucketVersioning etcd-backup-copy-eu-west-1-versioning",
      "aws:iam/rolePolicy:RolePolicy etcd-backup-copy",
    ]),
  );
});

test("the output names the copy, and is empty without one", async () => {
  expect((await resolve(cluster.result.backupCopy)).value).toBe(bucket);
  expect((await resolve(without.result.backupCopy)).value).toBe("");
});

describe("backup.copyTo", () => {
  const copyTo = {
    bucketArn: "arn:aws:s3:::locked",
    kmsKeyArn: "arn:aws:kms:eu-north-1:999999999999:key/1111",
  };
  const destination = {
    bucket: copyTo.bucketArn,
    encryptionConfiguration: { replicaKmsKeyId: copyTo.kmsKeyArn },
  };
  const listRules = (recording: Recording<unknown>) =>
    recording.find("aws:s3/bucketReplicationConfig:BucketReplicationConfig", "etcd-backup-copy")
      .inputs["rules"] as { id: string; priority: number }[];

  test("alone, it creates no bucket or key, and is watched like a second region", async () => {
    const found = await recordCluster({ ...account, backup: { copyTo } });
    expect(listRules(found)).toEqual(listRules(cluster).map((rule) => ({ ...rule, destination })));
    const listNames = ({ resources }: Recording<unknown>) =>
      resources.map(({ name }) => name).sort();
    expect(listNames(found)).toEqual(
      listNames(cluster).filter((name) => !name.includes("eu-west-1")),
    );
    const desired = ["aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config"] as const;
    expect(found.find(...desired).inputs["content"]).toBe(
      String(inputsOf(...desired)["content"]).replace('"eu-west-1"', `"${copyTo.bucketArn}"`),
    );
    expect((await resolve(found.result.backupCopy)).value).toBe("");
  });

  test("beside a second region, it adds rules and permissions", async () => {
    const found = await recordCluster({ size: 1, backup: { copyTo, secondRegion: "eu-west-1" } });
    const first = listRules(cluster);
    const added = first.map((rule) => ({
      ...rule,
      id: `${rule.id}-2`,
      priority: rule.priority + 4,
      destination,
    }));
    expect(listRules(found)).toEqual([...first, ...added]);
    const { policy } = found.find("aws:iam/rolePolicy:RolePolicy", "etcd-backup-copy").inputs;
    for (const part of [
      `${bucket}/journal/*`,
      "locked/journal/*",
      "s3.eu-west-1.",
      "s3.eu-north-1.",
    ])
      expect(policy).toContain(part);
  });

  const kmsKeyArn = "arn:aws:kms:eu-central-1:123456789012:key/0000";
  test.each([
    ["bucketArn", "locked", "not a bucket's ARN"],
    ["bucketArn", "arn:aws:s3:::locked/etcd", "not a bucket's ARN"],
    ["bucketArn", "arn:aws:s3:::lock*", "not a bucket's ARN"],
    ["bucketArn", "arn:aws-cn:s3:::locked", "begin with arn:aws:"],
    ["bucketArn", "arn:aws:s3:::etcd-123456789012-eu-central-1", "own bucket"],
    ["bucketArn", `arn:aws:s3:::${bucket}`, "own bucket"],
    ["kmsKeyArn", "arn:aws:kms:eu-north-1:999999999999:alias/a", "an alias will not do"],
    ["kmsKeyArn", "arn:aws:kms:cn-north-1:999999999999:key/1111", "not a region"],
    ["kmsKeyArn", kmsKeyArn, "own key"],
    ["kmsKeyArn", undefined, "text is expected"],
  ])("%s %s is refused", (field, value, rule) => {
    const backup = { secondRegion: "eu-west-1", copyTo: { ...copyTo, [field]: value } };
    expect(() =>
      validateClusterArgs("etcd", { ...minimalArgs, kmsKeyArn, backup }, undefined),
    ).toThrow(new RegExp(`backup.copyTo.${field}.*${rule}`));
  });
});
