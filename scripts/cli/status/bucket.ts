/** Reads a cluster's generation, reports, notices and restorable period from its bucket. */

import { ListObjectsV2Command, S3Client } from "@aws-sdk/client-s3";
import { z } from "zod";
import { errorMessage } from "../../../components/contract/errorMessage.ts";
import { bucketKeys } from "../../../components/contract/storage.ts";
import {
  listBucketBackups,
  readJsonObject,
  listBucketObjects,
  readRecordSummary,
  type ListedBackup,
} from "../aws/backups.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { readPossibleDataLoss, type PossibleDataLoss } from "./dataLoss.ts";

/** The period that `restore --at` accepts, in epoch milliseconds. The log archive may have gaps. */
export interface RestorablePeriod {
  readonly earliest: number;
  readonly latest: number;
}

/** The cluster's status according to its bucket, or the error that prevented reading it. */
export type BackupBucketStatus =
  | {
      readonly generation: number;
      readonly isRollCall: boolean;
      /** Members that have reported that they have no quorum. */
      readonly withoutQuorum: readonly string[];
      readonly lastBackupAt: number | null;
      readonly restorable: RestorablePeriod | null;
      /** The last week's automatic steps that may have lost acknowledged writes, newest first. */
      readonly possibleDataLoss: readonly PossibleDataLoss[];
    }
  | { readonly problem: string };

const quorumLossReportSchema = z.object({ epoch: z.int(), holds: z.string() });

/** Never throws: an S3 error is returned as `problem`, for `status` to show. */
export async function readBucketStatus(stack: ClusterStackOutputs): Promise<BackupBucketStatus> {
  const client = new S3Client({
    ...getAwsClientConfig("quick"),
    requestHandler: { connectionTimeout: 5000, requestTimeout: 5000, throwOnRequestTimeout: true },
  });
  const deadline = AbortSignal.timeout(15_000);
  client.middlewareStack.add((next) => async (request) => {
    deadline.throwIfAborted();
    return next(request);
  });
  try {
    const bucket = requireBackupBucket(stack);
    const record = await readRecordSummary(client, bucket);
    const { generation, phase, epoch } = record;
    const reports = stack.members.map(async ({ name }) => {
      const report = await readJsonObject(
        client,
        bucket,
        bucketKeys.report(name),
        quorumLossReportSchema,
      ).catch(() => undefined);
      return report !== undefined && report.epoch === epoch && report.holds !== "withdrawn"
        ? [name]
        : [];
    });
    const [backups, possibleDataLoss] = await Promise.all([
      listBucketBackups(client, bucket, generation),
      readPossibleDataLoss(client, bucket, record),
    ]);
    const [newest] = backups;
    const ends = stack.members.map(async ({ name }) =>
      findLogArchiveEnds(client, bucket, name, newest),
    );
    return {
      generation,
      isRollCall: phase === "rollCall",
      restorable: findRestorablePeriod(backups, (await Promise.all(ends)).flat()),
      withoutQuorum: (await Promise.all(reports)).flat(),
      lastBackupAt: newest === undefined ? null : Date.parse(newest.takenAt),
      possibleDataLoss,
    };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}

/** Finds a member's oldest and newest log archive objects, without listing those in between. */
async function findLogArchiveEnds(
  client: S3Client,
  Bucket: string,
  member: string,
  newest: ListedBackup | undefined,
): Promise<string[]> {
  const keys: (string | undefined)[] = [];
  let after = newest?.position;
  if (after === undefined) return [];
  for (const [Prefix, folder] of [
    [bucketKeys.lastingArchive(member), bucketKeys.journal(member)],
    [bucketKeys.recentArchive(member), bucketKeys.recentArchive(member)],
  ] as const) {
    const first = await client.send(new ListObjectsV2Command({ Bucket, Prefix, MaxKeys: 1 }));
    const last: string | undefined = (
      await listBucketObjects(client, Bucket, Prefix, folder + after)
    ).at(-1)?.Key;
    keys.push(first.Contents?.[0]?.Key, last);
    after = last?.slice(folder.length) ?? after;
  }
  return keys.filter((key) => key !== undefined);
}

/** The period runs from the oldest backup that the log archive covers to the newest object. */
export function findRestorablePeriod(
  backups: readonly Pick<ListedBackup, "takenAt">[],
  logKeys: readonly string[],
): RestorablePeriod | null {
  const logged = logKeys
    .map((key) =>
      Date.parse(
        key.replace(/^.*-(\d{4})(..)(..T..)(..)(..)(...)Z-\w+\.log$/, "$1-$2-$3:$4:$5.$6Z"),
      ),
    )
    .filter((time) => !Number.isNaN(time));
  // A backup's key has whole seconds, so only the next second is certainly after it.
  const taken = backups.map(({ takenAt }) => Date.parse(takenAt) + 1000).sort((a, b) => a - b);
  const earliest = taken.find((time) => time >= Math.min(...logged)) ?? taken.at(-1);
  if (earliest === undefined) return null;
  return { earliest, latest: Math.max(taken.at(-1) ?? 0, ...logged) };
}
