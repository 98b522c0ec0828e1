/** Tests an account whose organisation requires tags and a permissions boundary. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { CreateRoleCommand } from "@aws-sdk/client-iam";
import { buildMemberRolePolicy } from "../../../../components/plan/policies/iamDocuments.ts";
import { formatDenyingStatements } from "../../../../scripts/cli/commands/explainDenied.ts";
import { provideClients } from "../../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import {
  makeInterface,
  makeRole,
  makeSite,
  makeTemplate,
  templateData,
} from "../../../support/lab/frontFixtures.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type Clients,
  type TestLab,
} from "../../../support/lab/frontSupport.ts";
import { config } from "../../../unit/agent/config.ts";

const bucket = "organisation-123456789012";
const tagged = { "aws:RequestTag/CostCenter": "true" };
const denials = [
  {
    Sid: "TagsAreDemanded",
    Effect: "Deny",
    Action: ["ec2:CreateVolume", "ec2:RunInstances"],
    Resource: "arn:aws:ec2:*:*:volume/*",
    Condition: { Null: tagged },
  },
  {
    Sid: "ObjectsHaveAClass",
    Effect: "Deny",
    Action: "s3:PutObject",
    Resource: "*",
    Condition: { Null: { "s3:RequestObjectTag/class": "true" } },
  },
  {
    Sid: "PutsNameTheirEncryption",
    Effect: "Deny",
    Action: "s3:PutObject",
    Resource: "*",
    Condition: { StringNotEquals: { "s3:x-amz-server-side-encryption": "aws:kms" } },
  },
];

const folder = mkdtempSync(join(tmpdir(), "etcd-organisation-"));

type Tags = Readonly<Record<string, string>>;

/** The agent's own code, with which it creates volumes and stores objects. */
const agent = loadAgentAtRoot(folder);

let lab: TestLab;
let aws: Clients;

const volume = (to: Clients, Tags: { Key: string; Value: string }[] = []) =>
  to.ec2.createVolume({
    AvailabilityZone: `${region}a`,
    Size: 4,
    VolumeType: "gp3",
    ...(Tags.length === 0 ? {} : { TagSpecifications: [{ ResourceType: "volume", Tags }] }),
  });
const cost = { Key: "CostCenter", Value: "4711" };

/** The message with which a call is refused. */
async function refusal(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "allowed",
    (error: unknown) => (error as Error).message,
  );
}

describe("an account with rules", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    lab = await startTestLab();
    aws = createAwsClients(lab.lab.endpoint);
    const CreateBucketConfiguration = { LocationConstraint: region } as const;
    await aws.s3.createBucket({ Bucket: bucket, CreateBucketConfiguration });
  });
  after(async () => {
    await lab.stop();
    rmSync(folder, { recursive: true });
  });

  const demand = async (statements: readonly object[]): Promise<void> => {
    const answer = await fetch(`${lab.lab.endpoint}/_lab/account`, {
      method: "POST",
      body: JSON.stringify({ denials: statements }),
    });
    assert.equal(answer.status, 200, await answer.text());
  };

  test("refuses a volume without the tag, and STS names the statement", async () => {
    await demand(denials);
    const message = await refusal(volume(aws));
    assert.match(
      message,
      /not authorized to perform: ec2:CreateVolume on resource: \S+:volume\/\* with an explicit deny in a service control policy/,
    );
    const encoded = / failure message: (\S+)$/.exec(message)?.[1];
    const { DecodedMessage = "" } = await aws.sts.decodeAuthorizationMessage({
      EncodedMessage: encoded,
    });
    assert.deepEqual(formatDenyingStatements(DecodedMessage), [
      "  The statement that denies it: TagsAreDemanded, which checks aws:requesttag/costcenter (true)",
    ]);
    await volume(aws, [cost]);
  });

  test("refuses objects without their tag, or without a word about their encryption", async () => {
    const put = (headers: object) =>
      aws.s3.putObject({ Bucket: bucket, Key: "a", Body: "x", ...headers });
    const [Tagging, ServerSideEncryption] = ["class=internal", "aws:kms"];
    assert.match(await refusal(put({ Tagging })), /s3:PutObject .*service control policy/);
    const encrypted = put({ ServerSideEncryption });
    assert.match(await refusal(encrypted), /s3:PutObject .*service control policy/);
    await put({ Tagging, ServerSideEncryption });
  });

  test("refuses a group whose template leaves its disks untagged", async () => {
    const site = await makeSite(aws);
    const face = await makeInterface(aws, site.subnetA, site.groupId);
    const group = async (name: string, data: object) => {
      const LaunchTemplateId = await makeTemplate(aws, name, templateData(face.id, data));
      return aws.autoscaling.createAutoScalingGroup({
        AutoScalingGroupName: name,
        MinSize: 0,
        MaxSize: 1,
        AvailabilityZones: [`${region}a`],
        LaunchTemplate: { LaunchTemplateId },
      });
    };
    const TagSpecifications = [{ ResourceType: "volume" as const, Tags: [cost] }];
    assert.match(
      await refusal(group("untagged", {})),
      /not authorized to use launch template: lt-/,
    );
    assert.equal(typeof (await group("tagged", { TagSpecifications })), "object");
  });

  test("applies to machines too, and so does the boundary of their roles", async () => {
    const all = { Effect: "Allow", Action: "ec2:*", Resource: "*" };
    await makeRole(aws, "m1", [all]);
    const minted = lab.lab.assembly.credentials.mint({
      kind: "role",
      roleName: "m1",
      instanceId: "i-00000001",
      region,
    });
    const machine = createAwsClients(lab.lab.endpoint, minted);
    assert.match(await refusal(volume(machine)), /explicit deny in a service control policy/);
    await volume(machine, [cost]);
    const limits = { ...all, Action: "ec2:Describe*" };
    const { Policy } = await aws.iam.createPolicy({
      PolicyName: "boundary",
      PolicyDocument: JSON.stringify({ Version: "2012-10-17", Statement: [limits] }),
    });
    await aws.iam.putRolePermissionsBoundary({ RoleName: "m1", PermissionsBoundary: Policy?.Arn });
    assert.match(
      await refusal(volume(machine, [cost])),
      /because no permissions boundary allows the ec2:CreateVolume action/,
    );
    await machine.ec2.describeVolumes({});
  });

  test("lets a member's agent create its volume and store objects, by the member's own role", async () => {
    const scope = {
      partition: "aws",
      region,
      accountId: "123456789012",
      cluster: "etcd",
      member: "m3",
      zone: `${region}a`,
      bucketArn: `arn:aws:s3:::${bucket}`,
      volumeSizeGiB: 20,
    };
    const { KeyMetadata } = await aws.kms.createKey({});
    const keyArn = KeyMetadata?.Arn ?? "";
    const policy = buildMemberRolePolicy({ ...scope, keyArn, objectTags: ["class"] });
    await makeRole(aws, "m3", policy.Statement);
    const { s3, ec2 } = createAwsClients(
      lab.lab.endpoint,
      lab.lab.assembly.credentials.mint({
        kind: "role",
        roleName: "m3",
        instanceId: "i-00000003",
        region,
      }),
    );
    const clients = provideClients({ s3, ec2 });
    const create = (tags: Tags) =>
      agent.createReplacementVolume(
        clients,
        config({
          cluster: "etcd",
          member: "m3",
          zone: `${region}a`,
          tags,
          volume: {
            ...config().volume,
            sizeGiB: 20,
            iops: 3000,
            throughputMiBps: 125,
            kmsKeyArn: keyArn,
          },
        }),
        { volumeId: "vol-0", instanceId: "i-00000003" },
      );
    assert.match(await refusal(create({})), /explicit deny in a service control policy/);
    await create({ CostCenter: "4711" });

    const store = new agent.Bucket(clients, bucket);
    const key = "backups/m3/a.db";
    const put = () => store.put(key, "x", { ifNoneMatch: "*" });
    assert.match(await refusal(put()), /service control policy/);
    store.tags = { class: "internal" };
    assert.match(await refusal(put()), /service control policy/);
    store.keyArn = keyArn;
    assert.equal(await put(), "done");
    await store.tag(key, { key: "etcd-cluster:expire", value: "yes" });
    const { TagSet } = await aws.s3.getObjectTagging({ Bucket: bucket, Key: key });
    assert.deepEqual(TagSet, [
      { Key: "class", Value: "internal" },
      { Key: "etcd-cluster:expire", Value: "yes" },
    ]);
    const expiring = store.tag("control/cluster.json", {
      key: "etcd-cluster:expire",
      value: "yes",
    });
    assert.match(await refusal(expiring), /s3:PutObjectTagging/);

    // Where nothing demands them, what is stored matters more than tags that the role does not know
    // yet.
    await demand([]);
    store.tags = { other: "x" };
    assert.equal(await store.put("backups/m3/b.db", "x", { ifNoneMatch: "*" }), "done");
  });

  test("refuses a boundary that does not exist", async () => {
    const trust = { Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" } };
    const role = new CreateRoleCommand({
      RoleName: "m2",
      PermissionsBoundary: "arn:aws:iam::123456789012:policy/nothing",
      AssumeRolePolicyDocument: JSON.stringify({
        Version: "2012-10-17",
        Statement: [{ ...trust, Action: "sts:AssumeRole" }],
      }),
    });
    assert.match(await refusal(aws.iam.send(role)), /does not exist or is not attachable/);
  });
});
