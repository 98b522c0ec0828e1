/** Finds what already exists of a cluster in the account. */

import type * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { memberNames, storage } from "../contract/storage.ts";
import { identityTags } from "../contract/tags.ts";
import type { Architecture } from "../plan/machine/artifacts.ts";
import { debian, hiddenImages, imageArchitectures } from "../plan/settings/offerings.ts";
import { refuse, stop } from "../engine/refusal.ts";

/** Ends the program with the cause on one line. As it is, the error would be repeated for every property that waits for the answer. */
function failed(error: unknown): never {
  const cause = (error instanceof Error ? error.message : String(error)).replaceAll(/\s+/g, " ");
  stop(
    `AWS refuses the provider's request, or cannot be reached: ${cause.trim()}\n` +
      "    Remedy: check credentials, region and network with `aws sts get-caller-identity`.",
  );
}

/** Looks up in AWS what exists of a cluster, with the component's own provider. */
export class Inventory {
  private readonly inside: pulumi.InvokeOptions;

  constructor(parent: pulumi.Resource) {
    this.inside = { parent };
  }

  /** The region of the provider. */
  async region(): Promise<string> {
    return (await aws.getRegion({}, this.inside).catch(failed)).region;
  }

  /** Id of the provider's account; undefined in a preview, while the provider's own configuration is not known yet. */
  async accountId(): Promise<string | undefined> {
    const answer: Partial<aws.GetCallerIdentityResult> = await aws
      .getCallerIdentity({}, this.inside)
      .catch(failed);
    return answer.accountId;
  }

  /** CIDR of a VPC; undefined when there is none, or none that these credentials see. */
  async vpcCidr(id: string): Promise<string | undefined> {
    return aws.ec2.getVpc({ id }, this.inside).then(
      ({ cidrBlock }) => cidrBlock,
      () => undefined,
    );
  }

  /** The account's zones in the region, in whatever state; undefined if these credentials may not read them. */
  async zones(): Promise<string[] | undefined> {
    const answer: Partial<aws.GetAvailabilityZonesResult> = await aws
      .getAvailabilityZones({}, this.inside)
      .catch(() => ({}));
    return answer.names;
  }

  /** The zones that have an instance type, by type; undefined if these credentials may not read that. */
  async offered(types: readonly string[]): Promise<Record<string, string[]> | undefined> {
    const filters = [{ name: "instance-type", values: [...new Set(types)] }];
    const asked = { locationType: "availability-zone", filters };
    const answer: Partial<aws.ec2.GetInstanceTypeOfferingsResult> = await aws.ec2
      .getInstanceTypeOfferings(asked, this.inside)
      .catch(() => ({}));
    const { instanceTypes, locations = [] } = answer;
    return (
      instanceTypes &&
      Object.fromEntries(
        types.map((type) => [type, locations.filter((_, at) => instanceTypes[at] === type)]),
      )
    );
  }

  /** The provider's default tags; none in a preview while its configuration is not known yet. */
  async defaultTags(): Promise<Readonly<Record<string, string>>> {
    const answer: Partial<aws.GetDefaultTagsResult> = await aws
      .getDefaultTags({}, this.inside)
      .catch(failed);
    return answer.tags ?? {};
  }

  /** The newest image of Debian 13 for a processor. Refuses if the account may not see any. */
  async newestImage(architecture: Architecture): Promise<string> {
    const filters = [
      { name: "name", values: [`debian-13-${architecture}-*`] },
      { name: "architecture", values: [imageArchitectures[architecture]] },
    ];
    const asked = { mostRecent: true, owners: [debian], filters };
    const { id } = await aws.ec2.getAmi(asked, this.inside).catch((error: unknown) => {
      refuse(String(error).includes("returned no results") ? [hiddenImages(architecture)] : []);
      return failed(error);
    });
    return id;
  }

  /** AWS's name for the processor type of an image; undefined if there is no such image, or none that these credentials see. */
  async processorOf(imageId: string): Promise<string | undefined> {
    const filters = [{ name: "image-id", values: [imageId] }];
    return aws.ec2.getAmi({ filters, includeDeprecated: true }, this.inside).then(
      ({ architecture }) => architecture,
      () => undefined,
    );
  }

  /** Which of these volumes exist, and were not given up by their members. */
  existing(volumeIds: readonly string[]): Promise<string[]> {
    return this.volumes({
      "volume-id": [...volumeIds],
      [`tag:${identityTags.member}`]: [...memberNames],
    });
  }

  /** Volumes with the tags of a cluster, or of one of its members; with `inUse`, only those that are attached to a machine. */
  tagged(cluster: string, only: { member?: string; inUse?: boolean } = {}): Promise<string[]> {
    return this.volumes({
      [`tag:${identityTags.cluster}`]: [cluster],
      ...(only.member === undefined ? {} : { [`tag:${identityTags.member}`]: [only.member] }),
      // Without those that are being deleted, which EC2 lists for a while.
      status: only.inUse === true ? ["in-use"] : ["creating", "available", "in-use"],
    });
  }

  /**
   * Whether a bucket has a cluster record, which the first member to start creates before anything else. Rejects when the bucket cannot be
   * read: it does not exist, or belongs to another account or region.
   */
  async hasRecord(bucket: string): Promise<boolean> {
    const { keys } = await aws.s3.getObjects({ bucket, prefix: storage.record }, this.inside);
    return keys.includes(storage.record);
  }

  private async volumes(filters: Readonly<Record<string, string[]>>): Promise<string[]> {
    const list = Object.entries(filters).map(([name, values]) => ({ name, values }));
    return (await aws.ebs.getEbsVolumes({ filters: list }, this.inside).catch(failed)).ids;
  }
}
