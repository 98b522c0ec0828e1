/** Reads why backups were taken, which is in each object's S3 metadata. */

import { HeadObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import pMap from "p-map";
import { backupReasonPattern } from "../../../components/contract/api/agentApi.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { getHttpStatus } from "../../../components/contract/util/httpStatus.ts";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";

const maxParallelRequests = 32;

export interface BackupReasons {
  /** By S3 key. Null for a backup without a reason; absent if it could not be read. */
  readonly reasons: ReadonlyMap<string, string | null>;
  /** Why the reading stopped early. */
  readonly problem: string | undefined;
}

/** A compromised member can store any text, such as one that imitates another backup's key. */
function parseReason(stored: string | undefined): string | null {
  if (stored === undefined) return null;
  return backupReasonPattern.test(stored) ? stored : "(invalid)";
}

/** Takes one request for each backup, and stops at the first failure. It never throws. */
export async function readBackupReasons(
  client: S3Client,
  Bucket: string,
  keys: readonly string[],
  onProgress: (done: number) => void,
): Promise<BackupReasons> {
  const reasons = new Map<string, string | null>();
  const readReason = async (Key: string): Promise<void> => {
    try {
      const { Metadata } = await client.send(new HeadObjectCommand({ Bucket, Key }));
      onProgress(reasons.set(Key, parseReason(Metadata?.["reason"])).size);
    } catch (error) {
      // A backup may have expired since it was listed.
      if (getHttpStatus(error) !== 404) nameFailedHead(Bucket, Key)(error);
    }
  };
  try {
    // The first goes alone, so that a viewer is denied only once.
    await pMap(keys.slice(0, 1), readReason);
    await pMap(keys.slice(1), readReason, { concurrency: maxParallelRequests });
    return { reasons, problem: undefined };
  } catch (error) {
    const need = "they need the right to read backups, as in operatorPolicy";
    const problem = errorMessage(error);
    return { reasons, problem: getHttpStatus(error) === 403 ? `${need} (${problem})` : problem };
  }
}
