/** Reads the last week's notices of possible data loss from the bucket. */

import type { S3Client } from "@aws-sdk/client-s3";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  buildLossNoticeKey,
  buildLossNoticePrefix,
  lossNoticeLifetimeMs,
  lossNoticeSchema,
  selectLossNotices,
  type GenerationSources,
  type LossNoticeId,
} from "../../../components/contract/stored/lossNotices.ts";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import { listBucketObjects, readJsonObject } from "../aws/backups.ts";

/** An automatic step that may have lost acknowledged writes, as in `status --json`. */
export interface PossibleDataLoss {
  /** In epoch milliseconds. */
  readonly at: number;
  readonly cause: "recovery" | "divergence" | "vanishedKeys" | "damagedValues";
  /** The member that proposed the recovery, or that diverged. */
  readonly member: string;
  /** The generation that the recovery began, or in which the member diverged. */
  readonly generation: number;
  readonly what: string;
  /** Null if the notice cannot be read. */
  readonly copy: string | null;
  readonly missing: string;
}

/** The limit is for each member, so that one member's notices cannot hide another's. */
const maxNoticesPerMember = 10;

const { status: week } = lossNoticeLifetimeMs;

/** The keys of the last week's notices, of lost data and of lost machines and volumes. */
export async function listLossNoticeKeys(
  client: S3Client,
  Bucket: string,
  now: number,
): Promise<string[]> {
  const listings = await Promise.all(
    allMemberNames.map(async (member) => {
      const Prefix = bucketKeys.lossNotices(member);
      const StartAfter = buildLossNoticePrefix(member, now - week);
      const objects = await listBucketObjects(client, Bucket, Prefix, StartAfter);
      return objects.flatMap(({ Key }) => Key ?? []);
    }),
  );
  return listings.flat();
}

/** Newest first. */
export async function readPossibleDataLoss(
  client: S3Client,
  Bucket: string,
  record: GenerationSources,
  now = Date.now(),
  keys = listLossNoticeKeys(client, Bucket, now),
): Promise<PossibleDataLoss[]> {
  const all = selectLossNotices(await keys, record, now, week);
  const newest = allMemberNames
    .flatMap((name) => all.filter(({ member }) => member === name).slice(0, maxNoticesPerMember))
    .sort((a, b) => b.at - a.at);
  return Promise.all(newest.map(async (id) => readLossNotice(client, Bucket, id)));
}

function findLossCause(id: LossNoticeId): PossibleDataLoss["cause"] {
  if (id.source !== undefined) return "recovery";
  if (id.hasVanishedKeys === true) return "vanishedKeys";
  return id.hasDamagedValues === true ? "damagedValues" : "divergence";
}

/** A notice that cannot be read is still reported, with what its key says. */
async function readLossNotice(
  client: S3Client,
  bucket: string,
  id: LossNoticeId,
): Promise<PossibleDataLoss> {
  const { at, member, generation } = id;
  const cause = findLossCause(id);
  const key = buildLossNoticeKey(id);
  const notice =
    (await readJsonObject(client, bucket, key, lossNoticeSchema).catch(errorMessage)) ??
    `${key} is not a valid notice`;
  if (typeof notice !== "string") return { at, cause, member, generation, ...notice };
  const what = {
    divergence: `the data of ${member} differed from the majority's`,
    recovery: `the cluster recovered as generation ${generation}`,
    vanishedKeys: "a compaction of etcd deleted live keys",
    damagedValues: `generation ${generation} began with damaged values`,
  }[cause];
  return { at, cause, member, generation, what, copy: null, missing: `not known: ${notice}` };
}
