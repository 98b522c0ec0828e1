/** `purge`: deletes the volumes, bucket and KMS key that a destroyed cluster left behind. */

import { EC2, paginateDescribeVolumes, type Volume } from "@aws-sdk/client-ec2";
import { KMS, paginateListAliases } from "@aws-sdk/client-kms";
import {
  paginateListBuckets,
  type S3,
  type ListObjectVersionsRequest,
  type ObjectVersion,
} from "@aws-sdk/client-s3";
import { buildPhysicalNames } from "../../../components/contract/names/names.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { listBucketBackups } from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { findClusterKmsKeys } from "../stateRepair/find.ts";
import { listTaggedResources } from "../aws/inventory.ts";
import { formatCount } from "../migration/format.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatByteSize, formatTable } from "../terminal/table.ts";
import { getAwsClientConfig, identifyCaller } from "../aws/credentials.ts";
import { describeTargetCluster, activateTargetCluster } from "../stack/target.ts";
import { assertOneShellAccount, readShellRegion } from "../aws/shellConflicts.ts";

/** Days until AWS deletes the KMS key (7 to 30); `aws kms cancel-key-deletion` restores it. */
const kmsDeletionWindowDays = 7;

/** A page has up to 1,000 versions, and S3 deletes about 3,500 a second under one prefix. */
const versionPagesAtOnce = 4;

/** Listing a bucket's millions of versions would hold up the plan for many minutes. */
const versionPagesInPlan = 20;

const busyS3Codes: readonly string[] = ["SlowDown", "InternalError", "ServiceUnavailable"];

export interface RetainedResources {
  readonly volumes: readonly string[];
  readonly buckets: readonly string[];
  readonly aliases: readonly string[];
  readonly keys: readonly string[];
}

/** Snapshots and images get the tag from what they copy, and no `pulumi destroy` removes them. */
const isSnapshotOrImage = (id: string): boolean => /^(snap|ami)-/.test(id);

/**
 * Returns the resources that show the cluster is not destroyed. A launch template's tag may outlive
 * it, and Pulumi deletes a template before the network interface that it names.
 */
export function filterActiveResources(
  tagged: readonly string[],
  attached: readonly string[],
): string[] {
  return tagged.filter((id) =>
    id.startsWith("vol-") ? attached.includes(id) : !id.startsWith("lt-") && !isSnapshotOrImage(id),
  );
}

/**
 * Buckets with the name that the component gives a cluster's bucket:
 * `<cluster>-<account>-<region>`.
 */
export function filterClusterBuckets(
  cluster: string,
  region: string,
  names: readonly string[],
): string[] {
  const [head, tail] = [`${cluster}-`, `-${region}`];
  return names.filter(
    (name) =>
      name.startsWith(head) &&
      name.endsWith(tail) &&
      /^\d{12}$/.test(name.slice(head.length, -tail.length)),
  );
}

/** The buckets that `backup.secondRegion` has created for a cluster, in any region. */
export function filterRegionalCopies(
  cluster: string,
  region: string,
  names: readonly string[],
): string[] {
  return names.filter((name) => {
    const [, account = "", second = ""] =
      /^-(\d{12})-(.+)-\w+$/.exec(name.slice(cluster.length)) ?? [];
    return name === buildPhysicalNames(cluster, region).bucketCopy(account, second);
  });
}

async function listBucketNames(cluster: string): Promise<string[]> {
  const s3 = createS3Client();
  const names: string[] = [];
  for await (const { Buckets = [] } of paginateListBuckets({ client: s3 }, { Prefix: cluster })) {
    names.push(...Buckets.map(({ Name = "" }) => Name));
  }
  return names;
}

async function listClusterVolumes(client: EC2, cluster: string): Promise<Volume[]> {
  const Filters = [{ Name: `tag:${ownerTagKeys.cluster}`, Values: [cluster] }];
  return (await client.describeVolumes({ Filters })).Volumes ?? [];
}

const isKeyOfVolume = (key: string, { KmsKeyId = "" }: Volume): boolean =>
  KmsKeyId.endsWith(`/${key}`);

/** Finds other volumes that are encrypted with these KMS keys, and would become unreadable. */
async function findOtherVolumesUsingKeys(
  client: EC2,
  { keys, volumes }: Pick<RetainedResources, "keys" | "volumes">,
): Promise<string[]> {
  const found: string[] = [];
  const Filters = [{ Name: "encrypted", Values: ["true"] }];
  for await (const { Volumes = [] } of paginateDescribeVolumes({ client }, { Filters })) {
    for (const volume of Volumes) {
      const { VolumeId = "" } = volume;
      const isKept = volumes.includes(VolumeId);
      if (!isKept && keys.some((key) => isKeyOfVolume(key, volume))) found.push(VolumeId);
    }
  }
  return found;
}

const listFirstIds = (ids: readonly string[]): string =>
  `${ids.slice(0, 5).join(", ")}${ids.length > 5 ? ` and ${ids.length - 5} more` : ""}`;

async function findRetainedResources(
  cluster: string,
  region: string,
  described: readonly Volume[],
): Promise<RetainedResources> {
  const ec2 = new EC2(getAwsClientConfig());
  const tagged = (await listTaggedResources(ec2, cluster)).map(({ id }) => id);
  const attached = described.filter(({ State }) => State === "in-use");
  const left = filterActiveResources(
    tagged,
    attached.map(({ VolumeId = "" }) => VolumeId),
  );
  if (left.length > 0) {
    throw new Error(
      `${cluster} is not destroyed: ${listFirstIds(left)} still exist; run \`pulumi destroy\` first`,
    );
  }
  const copies = tagged.filter(isSnapshotOrImage);
  if (copies.length > 0) {
    throw new Error(
      `the tag of ${cluster} is also on ${listFirstIds(copies)}, which Pulumi did not create. A snapshot of the cluster's volumes cannot be read once the key is deleted: copy what you need with another key. Then delete each, or remove its tag ${ownerTagKeys.cluster}, and run this again`,
    );
  }
  const volumes = tagged.filter((id) => id.startsWith("vol-"));
  const keys = await findClusterKmsKeys(cluster, new Set());
  const others = await findOtherVolumesUsingKeys(ec2, { keys, volumes });
  if (others.length > 0) {
    throw new Error(
      `the key of ${cluster} (${keys.join(", ")}) is in use elsewhere: without it, ${others.slice(0, 5).join(", ")} could not be read. To keep the key, remove its tag ${ownerTagKeys.cluster} and run this again`,
    );
  }
  const aliases: string[] = [];
  for await (const { Aliases = [] } of paginateListAliases(
    { client: new KMS(getAwsClientConfig()) },
    {},
  )) {
    aliases.push(...Aliases.map(({ AliasName = "" }) => AliasName));
  }
  return {
    volumes,
    buckets: filterClusterBuckets(cluster, region, await listBucketNames(cluster)),
    aliases: aliases.filter((name) => name === `alias/etcd-cluster/${cluster}`),
    keys,
  };
}

/**
 * Lists the bucket's first pages of versions. They are all listed before any is deleted, so that no
 * listing continues from a version that is gone.
 */
async function listFirstVersionPages(
  client: S3,
  Bucket: string,
  maxPages: number,
): Promise<{ pages: ObjectVersion[][]; isComplete: boolean }> {
  const pages: ObjectVersion[][] = [];
  let request: ListObjectVersionsRequest = { Bucket };
  while (pages.length < maxPages) {
    const page = await client.listObjectVersions(request);
    const { Versions = [], DeleteMarkers = [] } = page;
    const all = [...Versions, ...DeleteMarkers];
    if (all.length > 0) pages.push(all);
    if (page.IsTruncated !== true) return { pages, isComplete: true };
    request = { Bucket, KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
  }
  return { pages, isComplete: false };
}

const formatVersionCount = (count: number): string =>
  `${count.toLocaleString("en-US")} object versions`;

/** Reads only listings, which need no KMS key. */
async function describeBucketContents(bucket: string): Promise<string> {
  const client = createS3Client();
  const backups = await listBucketBackups(client, bucket, Infinity);
  const { pages, isComplete } = await listFirstVersionPages(client, bucket, versionPagesInPlan);
  const versions = pages.flat();
  const backupSize = formatByteSize(backups.reduce((sum, { bytes }) => sum + bytes, 0));
  const size = formatByteSize(versions.reduce((sum, { Size = 0 }) => sum + Size, 0));
  const [newest] = backups;
  const details = newest === undefined ? "" : ` (${backupSize}, the newest of ${newest.takenAt})`;
  return `bucket, ${formatCount(backups.length, "backup")}${details}; ${size} in ${isComplete ? "all" : "just the first"} ${formatVersionCount(versions.length)}`;
}

/** One line for each resource, which begins with its id. */
async function describePurgePlan(
  { volumes, buckets, aliases, keys }: RetainedResources,
  described: readonly Volume[],
): Promise<string> {
  const rows = volumes.map((id) => {
    const size = described.find(({ VolumeId }) => VolumeId === id)?.Size;
    return [id, size === undefined ? "volume" : `volume, ${size} GiB`];
  });
  for (const bucket of buckets) {
    const contents = await progressReporter.during(`measuring ${bucket}`, async () =>
      describeBucketContents(bucket),
    );
    rows.push([bucket, contents]);
  }
  const [first = [], ...others] = [
    ...rows,
    ...aliases.map((alias) => [alias, "KMS alias"]),
    ...keys.map((key) => [key, "KMS key"]),
  ];
  return formatTable(first, others);
}

/** A retained `kmsKeyArn` is in no stack any more, so nothing else would remind its owner of it. */
function listSparedKeyArns(described: readonly Volume[], keys: readonly string[]): string[] {
  const others = described.filter((volume) => !keys.some((key) => isKeyOfVolume(key, volume)));
  return [...new Set(others.flatMap(({ KmsKeyId }) => KmsKeyId ?? []))];
}

/** Deletes a bucket with every version of every object, and reports the count after each round. */
async function emptyAndDeleteBucket(
  Bucket: string,
  countDeleted: (versions: number) => void,
): Promise<void> {
  const client = createS3Client();
  // The bucket's policy forbids deleting the cluster record.
  await client.deleteBucketPolicy({ Bucket });
  for (;;) {
    const { pages } = await listFirstVersionPages(client, Bucket, versionPagesAtOnce);
    if (pages.length === 0) break;
    const answers = await Promise.all(
      pages.map(async (page) => {
        const Objects = page.map(({ Key, VersionId }) => ({ Key, VersionId }));
        return client.deleteObjects({ Bucket, Delete: { Objects, Quiet: true } });
      }),
    );
    const errors = answers.flatMap(({ Errors = [] }) => Errors);
    const deleted = pages.flat().length - errors.length;
    countDeleted(deleted);
    // A busy S3 refuses single objects in a successful response, which the SDK does not retry. The
    // next round lists them again.
    const error = errors.find(({ Code = "" }) => deleted === 0 || !busyS3Codes.includes(Code));
    if (error !== undefined) {
      throw new Error(
        `${Bucket}: ${errors.length} objects cannot be deleted, first ${error.Key}: ${error.Message}; run this again to continue`,
      );
    }
  }
  await client.deleteBucket({ Bucket });
}

/** The KMS key is deleted last, so that an interrupted run leaves readable data. */
async function deleteRetainedResources(
  { volumes, buckets, aliases, keys }: RetainedResources,
  countDeleted: (versions: number) => void,
): Promise<void> {
  const ec2 = new EC2(getAwsClientConfig());
  await Promise.all(volumes.map(async (VolumeId) => ec2.deleteVolume({ VolumeId })));
  for (const bucket of buckets) await emptyAndDeleteBucket(bucket, countDeleted);
  const kms = new KMS(getAwsClientConfig());
  for (const AliasName of aliases) await kms.deleteAlias({ AliasName });
  for (const KeyId of keys) {
    await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: kmsDeletionWindowDays });
  }
}

/** The region defaults to that of the shell's AWS configuration. */
export async function runPurgeCommand(
  cluster: string,
  inRegion: string | undefined,
  confirmation: OperatorConfirmation,
  inAccount?: string,
): Promise<number> {
  confirmation.check(cluster);
  const remedy = "name the cluster's with --region";
  const namedRegion = inRegion ?? (await readShellRegion(remedy));
  await activateTargetCluster({ cluster, region: namedRegion, account: inAccount });
  const region = await new EC2(getAwsClientConfig()).config.region().catch((error: unknown) => {
    throw new UsageError(`this shell has no usable AWS region (${errorMessage(error)}): ${remedy}`);
  });
  const { account } = await identifyCaller();
  if (inAccount === undefined) await assertOneShellAccount(account, region);
  printProgress(`target: ${describeTargetCluster({ cluster, account, region })}`);
  const described = await listClusterVolumes(new EC2(getAwsClientConfig()), cluster);
  const retained = await findRetainedResources(cluster, region, described);
  for (const arn of listSparedKeyArns(described, retained.keys)) {
    printProgress(`purge leaves the key ${arn} as it is: delete it once nothing else needs it`);
  }
  const copies = filterRegionalCopies(cluster, region, await listBucketNames(cluster));
  for (const copy of copies) {
    printProgress(
      `the copy ${copy} stays: \`etcd-cluster runbook delete-the-second-regions-copy\``,
    );
  }
  if (Object.values(retained).flat().length === 0) {
    process.stdout.write(`nothing is left of cluster ${cluster} in this account and ${region}\n`);
    return 0;
  }
  process.stdout.write(`${await describePurgePlan(retained, described)}\n`);
  if (!(await confirmation.ask(cluster, "delete them, with all data and backups"))) {
    return exitCodes.notConfirmed;
  }
  let versions = 0;
  await progressReporter.during(
    () => `deleting: ${formatVersionCount(versions)} so far`,
    async () =>
      deleteRetainedResources(retained, (more) => {
        versions += more;
      }),
  );
  if (versions > 0) printProgress(`deleted ${formatVersionCount(versions)}`);
  const key =
    retained.keys.length === 0 ? "" : `; AWS deletes the key in ${kmsDeletionWindowDays} days`;
  const condition =
    copies.length === 0 ? "" : "; for the same backup.secondRegion, delete the copy first";
  process.stdout.write(`\ndeleted${key}. The name ${cluster} can be used again${condition}\n`);
  return 0;
}
