/** Reads the description that Pulumi has published, for commands that run without the state. */

import { GetObjectCommand, NoSuchKey } from "@aws-sdk/client-s3";
import {
  clusterDescriptionSchema,
  type ClusterDescription,
} from "../../../components/contract/stored/clusterDescription.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { buildPhysicalNames, checkClusterName } from "../../../components/contract/names/names.ts";
import { isKeySuspect } from "../../../components/contract/util/unreadableObject.ts";
import type { ClusterStackOutputs, NamedOperator } from "../stack/outputs.ts";
import { getClusterSelection } from "../stack/selection.ts";
import { describeFromOption } from "../stack/suggestedCommands.ts";
import {
  activateTargetCluster,
  describeTargetCluster,
  type TargetCluster,
} from "../stack/target.ts";
import { UsageError } from "../terminal/errors.ts";
import { progressReporter } from "../terminal/progress.ts";
import { parseUnsanitizedJson } from "../terminal/untrustedText.ts";
import { createS3Client } from "./bucketClient.ts";
import { getAwsClientConfig, identifyCaller } from "./credentials.ts";
import { explainFailedRead } from "./failedRead.ts";

/** What S3's errors mean for someone who has named a cluster. */
const remediesByS3Error = new Map([
  ["NoSuchBucket", "there is no such cluster: check --cluster, --region and your AWS credentials"],
  [
    "NoSuchKey",
    "it has no description: it was destroyed, or needs one `pulumi up` with this release",
  ],
  [
    "AccessDenied",
    "its description cannot be read: your AWS credentials need the cluster's viewerPolicy or operatorPolicy",
  ],
]);

async function downloadDescription(target: TargetCluster): Promise<ClusterDescription> {
  const object = {
    Bucket: target.bucket ?? "",
    Key: bucketKeys.description,
    // Anyone can create a bucket with a free name, and the description pins the SSH host keys.
    ExpectedBucketOwner: target.account,
  };
  const where = describeTargetCluster(target);
  const client = createS3Client(getAwsClientConfig("patient", target));
  const { Body } = await client.send(new GetObjectCommand(object)).catch(async (error: unknown) => {
    const remedy = remediesByS3Error.get(error instanceof Error ? error.name : "");
    const fallback = "its description cannot be read";
    const answer = isKeySuspect(error) ? await explainFailedRead(client, object, error) : error;
    const kept = error instanceof NoSuchKey ? describeFromOption(target.bucket) : "";
    throw new Error(`${where}: ${remedy ?? fallback} (${errorMessage(answer)})${kept}`, {
      cause: error,
    });
  });
  const text = (await Body?.transformToString()) ?? "";
  try {
    return parseUnsanitizedJson(clusterDescriptionSchema, text);
  } catch {
    throw new Error(
      `${where}: ${bucketKeys.description} is not a description that this release can read: update the package, or run \`pulumi up\` with --refresh`,
    );
  }
}

function requireOperator({ operators }: ClusterDescription, typed: string): NamedOperator {
  const name = typed.trim().toLowerCase();
  const found = new Map(Object.entries(operators)).get(name);
  if (found !== undefined) return { ...found, name };
  const names = Object.keys(operators).join(", ") || "nobody";
  throw new UsageError(`--operator ${typed}: the cluster's setting \`operators\` names ${names}`);
}

/** Reads the cluster that `--cluster` and `--region` name, and makes it the target of AWS calls. */
export async function readClusterDescription(): Promise<ClusterStackOutputs> {
  const { cluster = "", region = "", operator, sshKey, bastionUser } = getClusterSelection();
  const rule = checkClusterName(cluster);
  if (rule !== undefined) throw new UsageError(`--cluster ${cluster}: ${rule}`);
  // The sign-in is cached by target, so this one object is completed rather than replaced.
  const target: TargetCluster = { cluster, region };
  const description = await progressReporter.during("reading the description", async () => {
    const { account } = await identifyCaller("patient", target);
    Object.assign(target, { account, bucket: buildPhysicalNames(cluster, region).bucket(account) });
    return downloadDescription(target);
  });
  const { bastionLogin: login } = description;
  if (login === undefined && bastionUser !== undefined) {
    throw new UsageError("--bastion-user is only for a bastion that the cluster did not create");
  }
  const person = operator === undefined ? undefined : requireOperator(description, operator);
  await activateTargetCluster(target);
  return {
    ...description,
    bastionLogin: login && { ...login, user: bastionUser ?? login.user },
    backupBucket: target.bucket,
    operator: person && { ...person, keyFile: sshKey },
  };
}
