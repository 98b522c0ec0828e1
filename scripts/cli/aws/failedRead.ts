/** Explains a failed read from S3, with the object's KMS key if that is the cause. */

import { HeadObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import {
  describeFailedRead,
  isKeySuspect,
} from "../../../components/contract/util/unreadableObject.ts";

/**
 * S3 may answer for a deleted or denied key with a bare AccessDenied, as for a denied object. A
 * HEAD request tells them apart: it needs the right to the object but not its key, which it names.
 */
export async function explainFailedRead(
  client: S3Client,
  object: {
    readonly Bucket: string;
    readonly Key: string;
    readonly VersionId?: string | undefined;
  },
  error: unknown,
): Promise<Error> {
  const head = isKeySuspect(error)
    ? await client.send(new HeadObjectCommand(object)).catch(() => undefined)
    : undefined;
  const message = describeFailedRead(object.Bucket, object.Key, error, head?.SSEKMSKeyId);
  return new Error(message, { cause: error });
}
