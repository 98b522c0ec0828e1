/**
 * Opens the bucket that `--from` names with the shell's credentials alone. Its cluster may be
 * destroyed, and a copy may be in another region or account.
 */

import { paginateListObjectsV2 } from "@aws-sdk/client-s3";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";
import { parseRegionFromBucket } from "../../../components/contract/names/names.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { readStackOutputs, requireBackupBucket } from "../stack/outputs.ts";
import { getClusterSelection } from "../stack/selection.ts";
import { activateTargetCluster, type TargetCluster } from "../stack/target.ts";
import { progressReporter } from "../terminal/progress.ts";
import { parseBucketName } from "./backups.ts";
import { createBucketClient, createS3Client } from "./bucketClient.ts";
import { identifyCaller } from "./credentials.ts";

/**
 * Chooses where to sign in, and to ask for the bucket's region. The region in the bucket's name
 * comes first, because the shell's may be the one that is down.
 */
async function chooseFirstRegion(bucket: string): Promise<string> {
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  return (
    parseRegionFromBucket(bucket) ??
    getClusterSelection().region ??
    (AWS_REGION ||
      AWS_DEFAULT_REGION ||
      (await parseKnownFiles({}))[getProfileName({})]?.["region"] ||
      "us-east-1")
  );
}

/** Returns the name of the bucket in `--from`, and sends all later AWS calls to its region. */
async function openNamedBucket(from: string): Promise<string> {
  const bucket = parseBucketName(from);
  // The sign-in is cached by target, so this one object is completed rather than replaced.
  const target: TargetCluster = { region: await chooseFirstRegion(bucket) };
  await activateTargetCluster(target);
  await progressReporter.during(`looking for ${bucket}`, async () => {
    await identifyCaller().catch((error: unknown) => {
      throw new Error(
        `${errorMessage(error)}\n--from uses this shell's credentials, not a stack's, and signs in at ${target.region ?? ""}: check AWS_PROFILE, and --region if the bucket's name has none`,
        { cause: error },
      );
    });
    const { config } = await createBucketClient(bucket);
    Object.assign(target, { bucket, region: await config.region() });
  });
  return bucket;
}

/** Returns the bucket that `--from` names, or else the selected cluster's. */
export async function openBucket(from: string | undefined): Promise<string> {
  return from === undefined ? requireBackupBucket(await readStackOutputs()) : openNamedBucket(from);
}

async function hasObjects(Bucket: string, Prefix: string): Promise<boolean> {
  // Among delete markers, S3 may return an empty page that is not the last.
  const pages = paginateListObjectsV2({ client: createS3Client() }, { Bucket, Prefix });
  for await (const { Contents = [] } of pages) if (Contents.length > 0) return true;
  return false;
}

/** Opens the bucket in `--from` for its logs or its events. Throws if it has none at all. */
export async function openBucketWith(folder: "logs" | "events", from: string): Promise<string> {
  const bucket = await openNamedBucket(from);
  const hasAny = await progressReporter
    .during("reading the bucket", async () => hasObjects(bucket, `${folder}/`))
    .catch((error: unknown) => {
      throw new Error(`s3://${bucket} cannot be listed: ${errorMessage(error)}`, { cause: error });
    });
  if (hasAny) return bucket;
  throw new Error(
    `${bucket} has no ${folder}. A copy in another region or account never has any: name the cluster's own bucket, which has them until they expire`,
  );
}
