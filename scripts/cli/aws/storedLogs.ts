/** Reads a member's logs from the bucket. The member wrote them, so every read is bounded. */

import { InvalidObjectState, paginateListObjectsV2 } from "@aws-sdk/client-s3";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { getHttpStatus } from "../../../components/contract/util/httpStatus.ts";
import { isKeyUnusable } from "../../../components/contract/util/unreadableObject.ts";
import type { LogObject } from "../terminal/logTimeline.ts";
import { createS3Client } from "./bucketClient.ts";
import { getAwsApiConfig, signInEarlyForMfa } from "./credentials.ts";
import { explainFailedRead } from "./failedRead.ts";

/** Fourteen days have about 20,000 objects. */
const maxListedObjects = 100_000;

/** Lists the objects that overlap a period, oldest first. */
export async function listLogObjects(
  Bucket: string,
  member: string,
  { since, until }: logs.LogPeriod,
): Promise<LogObject[]> {
  await signInEarlyForMfa();
  const client = createS3Client(getAwsApiConfig("quick", 4000));
  const download = async (Key: string): Promise<Uint8Array | Error> => {
    try {
      const Range = `bytes=0-${logs.maxLogUploadBytes}`;
      const object = await client.getObject({ Bucket, Key, Range });
      return (await object.Body?.transformToByteArray()) ?? Buffer.of();
    } catch (error) {
      const failure = await explainFailedRead(client, { Bucket, Key }, error);
      // An unusable key has status 400 too, but concerns every object.
      if (isKeyUnusable(error)) throw failure;
      const isBadObject = [400, 404, 416].includes(getHttpStatus(error) ?? 0);
      if (isBadObject || error instanceof InvalidObjectState) return failure;
      throw failure;
    }
  };
  const Prefix = bucketKeys.logs(member);
  const range = { Bucket, Prefix, StartAfter: logs.buildLogKeyPrefix(member, since + 1) };
  const objects: LogObject[] = [];
  let listed = 0;
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, range)) {
    for (const { Key = "" } of Contents) {
      if (++listed > maxListedObjects)
        throw new Error(`${Prefix} has over ${maxListedObjects} objects: give a later --since`);
      const name = logs.parseLogKey(Key);
      if (name && name.since < until)
        objects.push({ ...name, download: async () => download(Key) });
      if (name && name.until >= until) return objects;
    }
  }
  return objects;
}
