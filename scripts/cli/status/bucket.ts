/** Reads a cluster's generation, reports, notices and restorable period from its bucket. */

import { NoSuchKey } from "@aws-sdk/client-s3";
import { z } from "zod";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  selectResourceLosses,
  type ResourceLoss,
} from "../../../components/contract/stored/resourceLosses.ts";
import {
  listBucketBackups,
  readJsonObject,
  listBucketObjects,
  readRecordSummary,
} from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import { getProxyAgents } from "../aws/proxyAgent.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { listReplacedCertificates, type ReplacedCertificate } from "./certificates.ts";
import { listLossNoticeKeys, readPossibleDataLoss, type PossibleDataLoss } from "./dataLoss.ts";
import { readRestorablePeriod, type RestorablePeriod } from "./restorablePeriod.ts";

type BucketFact =
  | "withoutQuorum"
  | "lastBackupAt"
  | "restorable"
  | "possibleDataLoss"
  | "recentLosses"
  | "replacedCertificates";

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
      /** The last week's lost machines and volumes, newest first; absent if there are none. */
      readonly recentLosses?: readonly ResourceLoss[];
      /** Clients' certificates that are renewed but still trusted; absent if there are none. */
      readonly replacedCertificates?: readonly ReplacedCertificate[];
      /** Why a fact could not be read. Its field is then null, or an incomplete list. */
      readonly unknown?: Readonly<Partial<Record<BucketFact, string>>>;
    }
  | { readonly problem: string };

const quorumLossReportSchema = z.object({ epoch: z.int(), holds: z.string() });

/** Never throws: an S3 error is returned in `unknown` or as `problem`, for `status` to show. */
export async function readBucketStatus(stack: ClusterStackOutputs): Promise<BackupBucketStatus> {
  const client = createS3Client({
    ...getAwsClientConfig("quick"),
    requestHandler: {
      ...getProxyAgents(),
      connectionTimeout: 5000,
      requestTimeout: 5000,
      throwOnRequestTimeout: true,
    },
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
    const unknown: Partial<Record<BucketFact, string>> = {};
    const markUnknown =
      (fact: BucketFact) =>
      (error: unknown): undefined => {
        unknown[fact] = errorMessage(error);
      };
    const reports = stack.members.map(async ({ name }) => {
      const report = await readJsonObject(
        client,
        bucket,
        bucketKeys.report(name),
        quorumLossReportSchema,
      ).catch((error: unknown): undefined => {
        const isAbsent = error instanceof Error && error.cause instanceof NoSuchKey;
        if (!isAbsent) markUnknown("withoutQuorum")(error);
      });
      return report !== undefined && report.epoch === epoch && report.holds !== "withdrawn"
        ? [name]
        : [];
    });
    const listing = listBucketBackups(client, bucket, generation);
    const names = stack.members.map(({ name }) => name);
    const period = listing.then((backups) =>
      readRestorablePeriod(
        client,
        bucket,
        names,
        backups.map(({ key }) => key),
      ),
    );
    const replaced = listBucketObjects(client, bucket, bucketKeys.certificates).then((markers) =>
      listReplacedCertificates(
        markers.map(({ Key = "" }) => Key),
        Date.now(),
      ),
    );
    const now = Date.now();
    const notices = listLossNoticeKeys(client, bucket, now);
    const [
      [newest] = [],
      restorable = null,
      possibleDataLoss = [],
      noticeKeys = [],
      replacedCertificates = [],
    ] = await Promise.all([
      listing.catch(markUnknown("lastBackupAt")),
      period.catch(markUnknown("restorable")),
      readPossibleDataLoss(client, bucket, record, now, notices).catch(
        markUnknown("possibleDataLoss"),
      ),
      notices.catch(markUnknown("recentLosses")),
      replaced.catch(markUnknown("replacedCertificates")),
    ]);
    const withoutQuorum = (await Promise.all(reports)).flat();
    const recentLosses = selectResourceLosses(noticeKeys, now);
    return {
      generation,
      isRollCall: phase === "rollCall",
      restorable,
      withoutQuorum,
      lastBackupAt: newest === undefined ? null : Date.parse(newest.takenAt),
      possibleDataLoss,
      ...(recentLosses.length === 0 ? {} : { recentLosses }),
      ...(replacedCertificates.length === 0 ? {} : { replacedCertificates }),
      ...(Object.keys(unknown).length === 0 ? {} : { unknown }),
    };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}
