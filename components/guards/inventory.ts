/** Read-only AWS lookups for the safety checks. */

import type * as pulumi from "@pulumi/pulumi";
import { z } from "zod";

import * as aws from "../engine/aws.ts";
import { errorMessage } from "../contract/util/errorMessage.ts";
import { allMemberNames, bucketKeys, replicatedKeyPrefixes } from "../contract/names/storage.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";
import type { CpuArchitecture } from "../plan/machine/artifacts.ts";
import {
  debianAwsAccountId,
  buildNoDebianImageProblem,
  ec2ArchitectureNames,
} from "../plan/changes/offerings.ts";
import { abortOnProblems, abortProgram } from "../engine/refusal.ts";

/** Leaves out failed volumes, and those being deleted, which EC2 keeps listing for a while. */
const workingVolumeStates = ["creating", "available", "in-use"];

const rosterSchema = z.object({
  roster: z.array(z.object({ name: z.string(), volumeId: z.string() })),
});

/**
 * Aborts with a one-line message. Rethrowing the AWS error would repeat it for every property that
 * awaits the lookup.
 */
function abortOnAwsError(error: unknown): never {
  const cause = errorMessage(error).replaceAll(/\s+/g, " ");
  abortProgram(
    `AWS refuses the provider's request, or cannot be reached: ${cause.trim()}\n` +
      "    Remedy: check credentials, region and network with `aws sts get-caller-identity`.",
  );
}

/** Looks up a cluster's existing resources in AWS, using the component's provider. */
export class AwsInventory {
  private readonly invokeOptions: pulumi.InvokeOptions;

  constructor(parent: pulumi.Resource) {
    this.invokeOptions = { parent };
  }

  async region(): Promise<string> {
    return (await aws.getRegion({}, this.invokeOptions).catch(abortOnAwsError)).region;
  }

  /** The provider's account id; undefined in a preview while the provider's config is unknown. */
  async accountId(): Promise<string | undefined> {
    const result: Partial<aws.GetCallerIdentityResult> = await aws
      .getCallerIdentity({}, this.invokeOptions)
      .catch(abortOnAwsError);
    return result.accountId;
  }

  /** A VPC's CIDR; undefined if the VPC does not exist or the credentials cannot see it. */
  async vpcCidr(id: string): Promise<string | undefined> {
    return aws.ec2.getVpc({ id }, this.invokeOptions).then(
      ({ cidrBlock }) => cidrBlock,
      () => undefined,
    );
  }

  /**
   * The region's availability zones in any state; undefined if the credentials cannot list them.
   */
  async zones(): Promise<string[] | undefined> {
    const result: Partial<aws.GetAvailabilityZonesResult> = await aws
      .getAvailabilityZones({}, this.invokeOptions)
      .catch(() => ({}));
    return result.names;
  }

  /**
   * Maps each instance type to the zones that offer it; undefined if the credentials cannot list
   * offerings.
   */
  async listOfferings(types: readonly string[]): Promise<Record<string, string[]> | undefined> {
    const filters = [{ name: "instance-type", values: [...new Set(types)] }];
    const query = { locationType: "availability-zone", filters };
    const result: Partial<aws.ec2.GetInstanceTypeOfferingsResult> = await aws.ec2
      .getInstanceTypeOfferings(query, this.invokeOptions)
      .catch(() => ({}));
    const { instanceTypes, locations = [] } = result;
    return (
      instanceTypes &&
      Object.fromEntries(
        types.map((type) => [type, locations.filter((_, at) => instanceTypes[at] === type)]),
      )
    );
  }

  /** The provider's default tags; empty in a preview while the provider's config is unknown. */
  async defaultTags(): Promise<Readonly<Record<string, string>>> {
    const result: Partial<aws.GetDefaultTagsResult> = await aws
      .getDefaultTags({}, this.invokeOptions)
      .catch(abortOnAwsError);
    return result.tags ?? {};
  }

  /** The newest Debian 13 AMI for an architecture. Aborts if the account cannot see any. */
  async newestImage(architecture: CpuArchitecture): Promise<string> {
    const filters = [
      { name: "name", values: [`debian-13-${architecture}-*`] },
      { name: "architecture", values: [ec2ArchitectureNames[architecture]] },
    ];
    const query = { mostRecent: true, owners: [debianAwsAccountId], filters };
    const { id } = await aws.ec2.getAmi(query, this.invokeOptions).catch((error: unknown) => {
      abortOnProblems(
        String(error).includes("returned no results")
          ? [buildNoDebianImageProblem(architecture)]
          : [],
      );
      return abortOnAwsError(error);
    });
    return id;
  }

  /**
   * An AMI's architecture as EC2 names it; undefined if the AMI does not exist or is not visible.
   */
  async getImageArchitecture(imageId: string): Promise<string | undefined> {
    const filters = [{ name: "image-id", values: [imageId] }];
    return aws.ec2.getAmi({ filters, includeDeprecated: true }, this.invokeOptions).then(
      ({ architecture }) => architecture,
      () => undefined,
    );
  }

  /** Filters volume ids to those that still work and have a member's tag. */
  filterUsableVolumes(volumeIds: readonly string[]): Promise<string[]> {
    return this.listVolumeIds({
      "volume-id": [...volumeIds],
      [`tag:${ownerTagKeys.member}`]: [...allMemberNames],
      status: workingVolumeStates,
    });
  }

  async getVolumeCondition(id: string): Promise<"working" | "failed" | "gone"> {
    const isIn = async (status: string[]) =>
      (await this.listVolumeIds({ "volume-id": [id], status })).length > 0;
    if (await isIn(workingVolumeStates)) return "working";
    return (await isIn(["error"])) ? "failed" : "gone";
  }

  describeVolume(id: string): Promise<aws.ebs.GetVolumeResult> {
    const filters = [{ name: "volume-id", values: [id] }];
    return aws.ebs.getVolume({ filters }, this.invokeOptions).catch(abortOnAwsError);
  }

  /** A member's volume according to the cluster record; undefined if that cannot be read. */
  async readRosterVolumeId(bucket: string, member: string): Promise<string | undefined> {
    const record = await aws.s3
      .getObject({ bucket, key: bucketKeys.record }, this.invokeOptions)
      .then(({ body }) => rosterSchema.parse(JSON.parse(body)))
      .catch(() => undefined);
    return record?.roster.find(({ name }) => name === member)?.volumeId;
  }

  /** Ids of the volumes tagged for a cluster or one member; with `inUse`, only attached volumes. */
  listTaggedVolumes(
    cluster: string,
    only: { member?: string; inUse?: boolean } = {},
  ): Promise<string[]> {
    return this.listVolumeIds({
      [`tag:${ownerTagKeys.cluster}`]: [cluster],
      ...(only.member === undefined ? {} : { [`tag:${ownerTagKeys.member}`]: [only.member] }),
      status: only.inUse === true ? ["in-use"] : workingVolumeStates,
    });
  }

  /**
   * Whether the bucket has a cluster record, which the first member creates before anything else.
   * Rejects if the bucket does not exist or belongs to another account or region.
   */
  async hasClusterRecord(bucket: string): Promise<boolean> {
    const { keys } = await aws.s3.getObjects(
      { bucket, prefix: bucketKeys.record },
      this.invokeOptions,
    );
    return keys.includes(bucketKeys.record);
  }

  /** The members that have backups or log in the bucket; all of them if it cannot be listed. */
  async listMembersWithData(bucket: string): Promise<readonly string[]> {
    const listings = [replicatedKeyPrefixes.backups, replicatedKeyPrefixes.journal].map((prefix) =>
      aws.s3.getObjects({ bucket, prefix, delimiter: "/" }, this.invokeOptions),
    );
    const folders = await Promise.all(listings).then(
      (all: Partial<aws.s3.GetObjectsResult>[]) => all.flatMap((each) => each.commonPrefixes ?? []),
      () => allMemberNames.map(bucketKeys.backups),
    );
    return allMemberNames.filter((name) => folders.some((each) => each.endsWith(`/${name}/`)));
  }

  /** An object's text; undefined if it does not exist. Rejects if it cannot be read. */
  async readObject(bucket: string, key: string): Promise<string | undefined> {
    const { keys } = await aws.s3.getObjects({ bucket, prefix: key }, this.invokeOptions);
    if (!keys.includes(key)) return undefined;
    return (await aws.s3.getObject({ bucket, key }, this.invokeOptions)).body;
  }

  private async listVolumeIds(filters: Readonly<Record<string, string[]>>): Promise<string[]> {
    const list = Object.entries(filters).map(([name, values]) => ({ name, values }));
    return (
      await aws.ebs.getEbsVolumes({ filters: list }, this.invokeOptions).catch(abortOnAwsError)
    ).ids;
  }
}
