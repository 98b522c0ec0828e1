/** Tests each policy that a cluster issues beside AWS's managed policies, and beside the others. */

import { decide, type PolicyDocument } from "../../e2e/security/simulator.ts";
import { recordCluster } from "../../support/cluster.ts";
import { resolve } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

/** The actions on objects and parameters that each allows everywhere. None can decrypt. */
const managedActions = {
  ReadOnlyAccess: ["s3:Get*", "s3:List*", "ssm:Get*", "kms:Get*"],
  ViewOnlyAccess: ["s3:ListBucket"],
  SecurityAudit: ["s3:GetObjectAcl", "s3:GetObjectTagging", "s3:ListBucket", "kms:Get*"],
  AmazonS3ReadOnlyAccess: ["s3:Get*", "s3:List*"],
  AmazonS3FullAccess: ["s3:*"],
  AmazonSSMManagedInstanceCore: ["ssm:GetParameter", "ssm:GetParameters"],
  AmazonEC2RoleforSSM: ["s3:GetObject", "s3:PutObject", "s3:ListBucket", "ssm:GetParameters"],
};

const [accountId, region] = ["123456789012", "eu-central-1"];
const bucketArn = `arn:aws:s3:::etcd-${accountId}-${region}`;
const otherBucketArn = `arn:aws:s3:::other-${accountId}-${region}`;
const keyArn = `arn:aws:kms:${region}:${accountId}:key/0000`;
const statements = new Map<string, PolicyDocument["Statement"]>(
  Object.entries(managedActions).map(([name, Action]) => [
    name,
    [{ Effect: "Allow", Action, Resource: "*" }],
  ]),
);
const roles = new Map<string, { name: string; tag?: string | undefined }>([
  ["member with a path", { name: `platform/etcd-m1-${region}`, tag: "etcd" }],
  ["member of another cluster", { name: `my-etcd-m1-${region}`, tag: "my-etcd" }],
  ["user's own bastion", { name: `ops-bastion-${region}` }],
]);
let hasBucketKey: boolean;

beforeAll(async () => {
  const cluster = await recordCluster({ size: 1, backup: { secondRegion: "eu-west-1" } });
  const readPolicy = (type: string, name: string) => cluster.find(type, name).inputs["policy"];
  const texts = {
    viewer: (await resolve(cluster.result.viewerPolicy)).value,
    operator: (await resolve(cluster.result.operatorPolicy)).value,
    member: readPolicy("aws:iam/rolePolicy:RolePolicy", "etcd-m1"),
    bastion: readPolicy("aws:iam/rolePolicy:RolePolicy", "etcd-bastion"),
    replication: readPolicy("aws:iam/rolePolicy:RolePolicy", "etcd-backup-copy"),
    bucket: readPolicy("aws:s3/bucketPolicy:BucketPolicy", "etcd-backup-policy"),
    key: readPolicy("aws:kms/key:Key", "etcd-key"),
  };
  for (const [name, text] of Object.entries(texts))
    statements.set(name, (JSON.parse(String(text)) as PolicyDocument).Statement);
  for (const [machine, resource] of Object.entries({
    member: "etcd-m1",
    bastion: "etcd-bastion",
  })) {
    const { name, tags } = cluster.find("aws:iam/role:Role", resource).inputs;
    roles.set(machine, {
      name: String(name),
      tag: (tags as Record<string, string>)["etcd-cluster:cluster"],
    });
  }
  const { inputs } = cluster.find(
    "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration",
    "etcd-backup-encryption",
  );
  hasBucketKey = (inputs["rules"] as [{ bucketKeyEnabled: boolean }])[0].bucketKeyEnabled;
});

type Call = readonly [action: string, resource: string, context?: Record<string, string[]>];

const combinePolicies = (...names: string[]): PolicyDocument => ({
  Version: "2012-10-17",
  Statement: names.flatMap((name, at) =>
    (statements.get(name) ?? []).map((each) => ({ ...each, Sid: `${each.Sid ?? ""}${at}` })),
  ),
});

const decryptVia = (service: string, name: string, arn: string): Call => [
  "kms:Decrypt",
  keyArn,
  {
    "kms:viaservice": [`${service}.${region}.amazonaws.com`],
    [`kms:encryptioncontext:${name}`]: [arn],
  },
];

/** S3 names the object to KMS, or only the bucket if the object was stored with a Bucket Key. */
const readObject = (key: string, bucket = bucketArn, withBucketKey = hasBucketKey): Call[] => [
  ["s3:GetObject", `${bucket}/${key}`],
  decryptVia("s3", "aws:s3:arn", withBucketKey ? bucket : `${bucket}/${key}`),
];

/** A writer needs no KMS key: it may ask for S3's own encryption. */
const writeObject = (key: string, bucket = bucketArn): Call[] => [
  ["s3:PutObject", `${bucket}/${key}`, { "s3:if-none-match": ["*"] }],
];

function readParameter(name: string): Call[] {
  const arn = `arn:aws:ssm:${region}:${accountId}:parameter${name}`;
  return [["ssm:GetParameters", arn], decryptVia("ssm", "parameter_arn", arn)];
}

/** Returns the attempts of which a role with these policies may make every call. */
async function listAllowed(names: string[], attempts: Call[][]): Promise<Call[][]> {
  const { name = "any", tag } = roles.get(names[0] ?? "") ?? {};
  const tags = tag === undefined ? {} : { "aws:principaltag/etcd-cluster:cluster": [tag] };
  const policies = {
    accountId,
    principal: `arn:aws:iam::${accountId}:role/${name}`,
    role: combinePolicies(...names),
    bucket: combinePolicies("bucket"),
    key: combinePolicies("key"),
  };
  const allowed: Call[][] = [];
  for (const calls of attempts) {
    const decisions = await Promise.all(
      calls.map(([action, resource, context = {}]) =>
        decide({ action, resource, context: { ...tags, ...context } }, policies),
      ),
    );
    if (decisions.every((each) => each.allowed)) allowed.push(calls);
  }
  return allowed;
}

const dataKeys = ["backups/m1/a.db", "journal/m1/recent/a", "logs/m1/a", "control/sources/a"];
const statusKeys = [
  "description.json",
  "control/cluster.json",
  "control/reports/m1.json",
  "events/m1/a",
];
const foreignChanges: Call[][] = [
  ...[
    "description.json",
    "config/m1/logins.json",
    "config/m1/a.json",
    "config/pulumi/keys.json",
    "config/m1/wanted",
    "artifacts/a",
    "certificates/a",
    "config/m2/approved",
    "control/attestations/1/m2.json",
    "control/reports/m7.json",
    "backups/m2/a.db",
    "backups/imported/files/a",
    "journal/m2/a",
    "logs/m2/a",
    "events/operator/a",
  ].map((key) => writeObject(key)),
  [["s3:DeleteObjectVersion", `${bucketArn}/backups/m1/a.db`]],
  [["s3:ReplicateObject", `${bucketArn}/config/m1/logins.json`]],
  [["s3:PutLifecycleConfiguration", bucketArn]],
  [["s3:DeleteBucketPolicy", bucketArn]],
];

describe.each(Object.keys(managedActions))("beside %s", (managed) => {
  test.each(["viewer", "bastion"])("a %s reads no data", async (name) => {
    expect(
      await listAllowed(
        [name, managed],
        dataKeys.map((key) => readObject(key)),
      ),
    ).toEqual([]);
  });

  test.each(["viewer", "operator"])(
    "the %s reads no other cluster that shares the key",
    async (name) => {
      const reads = [true, false].map((old) => readObject("backups/m1/a.db", otherBucketArn, old));
      expect(await listAllowed([name, managed], reads)).toEqual([]);
    },
  );

  test.each(["member", "bastion", "member with a path", "member of another cluster"])(
    "a %s changes nothing that is not its own",
    async (name) => {
      expect(await listAllowed([name, managed], foreignChanges)).toEqual([]);
    },
  );
});

test("no combination reads another machine's or a client's key", async () => {
  const all = ["viewer", "operator", "replication", ...Object.keys(managedActions)];
  const reads = ["/etcd/m2/peer-key", "/shop/connection"].map(readParameter);
  for (const machine of [[], ["member"], ["bastion"]])
    expect(await listAllowed([...machine, ...all], reads)).toEqual([]);
});

test("a machine keeps its own places, and the buckets that an attached policy is for", async () => {
  const logs = writeObject("m2/today.json", `arn:aws:s3:::logs-${accountId}-${region}`);
  const own = ["control/cluster.json", "backups/m1/a.db"].map((key) => writeObject(key));
  const writes = [logs, ...own];
  expect(await listAllowed(["member", "AmazonS3FullAccess"], writes)).toEqual(writes);
  expect(await listAllowed(["bastion", "AmazonS3FullAccess"], writes)).toEqual([logs]);
  expect(await listAllowed(["member with a path", "member"], writes)).toEqual(own);
  expect(await listAllowed(["member of another cluster", "AmazonS3FullAccess"], writes)).toEqual([
    logs,
  ]);
  expect(await listAllowed(["user's own bastion", "AmazonS3FullAccess"], foreignChanges)).toEqual(
    foreignChanges,
  );
});

test.each([true, false])("people lose no object (stored with a Bucket Key: %s)", async (old) => {
  const status = statusKeys.map((key) => readObject(key, bucketArn, old));
  const all = [...status, ...dataKeys.map((key) => readObject(key, bucketArn, old))];
  expect(await listAllowed(["viewer"], all)).toEqual(status);
  expect(await listAllowed(["operator"], all)).toEqual(all);
  expect(await listAllowed(["viewer", "operator", "ReadOnlyAccess"], all)).toEqual(all);
});

test("the people's policies take nothing from any other policy of a role", () => {
  const { Statement } = combinePolicies("viewer", "operator");
  expect(Statement.filter(({ Effect }) => Effect === "Deny")).toEqual([]);
});
