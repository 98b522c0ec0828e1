/** Builds archives for tests of the setting `artifacts`. */

import { appendFileSync, copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { EC2 } from "@aws-sdk/client-ec2";
import { IAM } from "@aws-sdk/client-iam";
import { KMS } from "@aws-sdk/client-kms";
import { S3 } from "@aws-sdk/client-s3";
import { SNS } from "@aws-sdk/client-sns";
import { ensureLabArtifacts } from "../../../../lab/cli/stackConfig.ts";
import { labAdminCredentials, labApiEndpoint, labStateFolder } from "../../../../lab/paths.ts";
import { defaultLabEtcdVersion } from "../../../../lab/toolchain/artifacts.ts";
import type { Settings } from "../../rolls/harness/stack.ts";

/** Makes a value when it is needed, given the settings in force. */
export type Made = (settings: Settings) => Promise<unknown>;

/** The lab's own archive, for the version of etcd that is asked for. */
export function builtArchive(what: "node" | "etcd"): Made {
  return async (settings) => ({ path: await archiveOf(what, settings) });
}

async function archiveOf(what: "node" | "etcd", settings: Settings): Promise<string> {
  const asked = settings["etcd-cluster:etcdVersion"];
  const version = typeof asked === "string" ? asked : defaultLabEtcdVersion;
  const path = (await ensureLabArtifacts(version, () => undefined))[what]?.path;
  if (path === undefined) throw new Error(`the lab has no ${what} for etcd ${version}`);
  return path;
}

/** The same programs in an archive with other bytes, as another build of them would be. */
export function rebuiltArchive(what: "node" | "etcd"): Made {
  return async (settings) => {
    const built = await archiveOf(what, settings);
    const folder = join(labStateFolder, "rebuilt", String(settings["etcd-cluster:etcdVersion"]));
    const path = join(folder, `${what}.tar.gz`);
    mkdirSync(folder, { recursive: true });
    copyFileSync(built, path);
    // Appends an empty gzip stream: gzip reads one after the other.
    appendFileSync(path, gzipSync(""));
    return { path };
  };
}

const lab = { region: "eu-central-1", endpoint: labApiEndpoint, credentials: labAdminCredentials };

/** A boundary that allows what machines call, by service. */
export const boundary: Made = async () => {
  const Action = ["autoscaling:*", "cloudwatch:*", "ec2:*", "kms:*", "s3:*", "ssm:*"];
  const statement = { Effect: "Allow", Action, Resource: "*" };
  const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  const { Policy } = await new IAM(lab).createPolicy({ PolicyName: "boundary", PolicyDocument });
  return Policy?.Arn;
};

/** A list of one managed policy, as a log shipper needs. */
export const agentPolicy: Made = async () => {
  const statement = { Effect: "Allow", Action: "logs:PutLogEvents", Resource: "*" };
  const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  const { Policy } = await new IAM(lab).createPolicy({ PolicyName: "agents", PolicyDocument });
  return [Policy?.Arn];
};

/** A list of one security group in the cluster's VPC. */
export const agentGroup: Made = async () => {
  const ec2 = new EC2(lab);
  const { Vpcs } = await ec2.describeVpcs({
    Filters: [{ Name: "cidr", Values: ["10.42.0.0/16"] }],
  });
  const group = { GroupName: "agents", Description: "agents", VpcId: Vpcs?.[0]?.VpcId };
  return [(await ec2.createSecurityGroup(group)).GroupId];
};

/** A topic that exists already. */
export const topic: Made = async () => {
  const client = new SNS(lab);
  const { TopicArn } = await client.createTopic({ Name: "alerts" });
  return TopicArn;
};

/** A versioned bucket with a key of its own. */
export const copyBucket: Made = async () => {
  const [s3, Bucket] = [new S3({ ...lab, forcePathStyle: true }), "etcd-copy"];
  await s3.createBucket({
    Bucket,
    CreateBucketConfiguration: { LocationConstraint: "eu-central-1" },
  });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: "Enabled" } });
  const { KeyMetadata } = await new KMS(lab).createKey({});
  return { bucketArn: `arn:aws:s3:::${Bucket}`, kmsKeyArn: KeyMetadata?.Arn };
};
