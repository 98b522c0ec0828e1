/** Creates the commands' S3 clients. */

import { S3, S3ServiceException, type S3ClientConfig } from "@aws-sdk/client-s3";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";
import { getTargetCluster } from "../stack/target.ts";
import { getAwsClientConfig } from "./credentials.ts";

/** Returns a client for the cluster's region, unless `config` names another. */
export const createS3Client = (config: S3ClientConfig = getAwsClientConfig()): S3 => new S3(config);

/**
 * Returns a client for the bucket's region. The SDK's `followRegionRedirects` is no substitute: a
 * redirect changes the region of all the client's calls, and is missed for a HEAD request where an
 * opt-in region is involved, because S3 then answers 400 instead of 301.
 */
export async function createBucketClient(bucket: string): Promise<S3> {
  const client = createS3Client();
  if (bucket === getTargetCluster().bucket) return client;
  const region = await lookUpBucketRegion(client, bucket);
  if (region === undefined || region === (await client.config.region())) return client;
  return createS3Client({ ...getAwsClientConfig(), region });
}

/**
 * Needs no permission: in every region, S3 names the bucket's region even when it refuses
 * HeadBucket. Returns undefined after a refusal that names none, as for a missing bucket. The
 * answer has no body, so it is left to the next call to get S3's reason.
 */
async function lookUpBucketRegion(client: S3, bucket: string): Promise<string | undefined> {
  try {
    return (await client.headBucket({ Bucket: bucket })).BucketRegion;
  } catch (error) {
    const response = error instanceof S3ServiceException ? error.$response : undefined;
    if (response === undefined || response.statusCode >= 500) return nameFailedHead(bucket)(error);
    return response.headers["x-amz-bucket-region"];
  }
}
