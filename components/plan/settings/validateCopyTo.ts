/** Checks the setting `backup.copyTo`. */

import { buildPhysicalNames } from "../../contract/names/names.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import { getAwsPartition, looksLikeRegionName } from "../network/regions.ts";
import { checkKmsKeyArn } from "./kmsKey.ts";
import type { ResolvedClusterOptions } from "./options.ts";

const bucketArnPattern = /^arn:aws[a-z-]*:s3:::(?!.*\.\.)([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])$/;

function explainWrongBucket(arn: string, options: ResolvedClusterOptions): string | undefined {
  const name = bucketArnPattern.exec(arn)?.[1];
  if (name === undefined)
    return "this is not a bucket's ARN like arn:aws:s3:::name, without a path";
  const names = buildPhysicalNames(options.clusterName, options.region);
  const account = /-(\d{12})-/.exec(name)?.[1] ?? "";
  const own = [names.bucket(account), names.bucketCopy(account, options.backup.secondRegion ?? "")];
  return own.includes(name) ? "this is the name of the cluster's own bucket" : undefined;
}

function explainWrongKey(arn: string, options: ResolvedClusterOptions): string | undefined {
  const [, partition, , region = ""] = arn.split(":");
  const malformed = checkKmsKeyArn(arn, region);
  if (malformed !== undefined) return malformed.rule;
  if (!looksLikeRegionName(region) || getAwsPartition(region) !== partition)
    return `${region} is not a region of this ARN's partition`;
  return arn === options.kmsKeyArn
    ? "this is the cluster's own key, and the copy must outlive it"
    : undefined;
}

export function validateCopyTo(options: ResolvedClusterOptions): SettingProblem[] {
  const { copyTo } = options.backup;
  if (copyTo === undefined) return [];
  const prefix = `arn:${getAwsPartition(options.region)}:`;
  const otherPartition = `from ${options.region}, S3 copies only to ARNs that begin with ${prefix}`;
  const explainers = [
    ["bucketArn", explainWrongBucket],
    ["kmsKeyArn", explainWrongKey],
  ] as const;
  return explainers.flatMap(([field, explain]) => {
    const value = copyTo[field];
    const rule = explain(value, options) ?? (value.startsWith(prefix) ? undefined : otherPartition);
    const remedy = "give the ARN from the other account, as examples/locked-copy prints it";
    return rule === undefined ? [] : [{ path: `backup.copyTo.${field}`, value, rule, remedy }];
  });
}
