/** Finds in AWS what a killed Pulumi was creating: by its tags, or by its name if it has none. */

import * as asg from "@aws-sdk/client-auto-scaling";
import * as ec2 from "@aws-sdk/client-ec2";
import * as elb from "@aws-sdk/client-elastic-load-balancing-v2";
import * as iam from "@aws-sdk/client-iam";
import * as kms from "@aws-sdk/client-kms";
import * as route53 from "@aws-sdk/client-route-53";
import * as ssm from "@aws-sdk/client-ssm";
import pMap from "p-map";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import type { PulumiStateResource } from "../stack/deployment.ts";
import type { TaggedEc2Resource } from "../aws/inventory.ts";
import { monitoringOrphanFinders } from "./findMonitoring.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import { progressReporter } from "../terminal/progress.ts";

export interface OrphanSearch {
  /** The resource that Pulumi was creating, with the inputs that the program gave it. */
  readonly wanted: PulumiStateResource;
  /** Everything in EC2 with the cluster's tag. */
  readonly tagged: readonly TaggedEc2Resource[];
  /** Ids that are already in the state. */
  readonly known: ReadonlySet<string>;
}

/** Returns the ids of AWS resources that may be the pending one, in the form of Pulumi's state. */
type OrphanFinder = (search: OrphanSearch) => Promise<string[]>;

/** Returns a string input of a resource; empty if it is not set. */
export function getStringInput({ inputs }: PulumiStateResource, key: string): string {
  const value = inputs?.[key];
  return typeof value === "string" ? value : "";
}

/** The region that the program gave a resource, if that is not the provider's. */
function getRegionOverride(wanted: PulumiStateResource): { readonly region?: string } {
  const region = getStringInput(wanted, "region");
  return region === "" ? {} : { region };
}

/** Returns the tags in a resource's inputs. */
export function getInputTags({ inputs }: PulumiStateResource): Record<string, string> {
  const tags = inputs?.["tags"];
  return Object.fromEntries(
    Object.entries(typeof tags === "object" && tags !== null ? tags : {}).filter(
      (entry): entry is [string, string] => typeof entry[1] === "string",
    ),
  );
}

/**
 * Finds EC2 resources of the right type that have all the expected tags and are not in the state.
 */
export function findOrphansByTags(
  prefix: string,
  { wanted, tagged, known }: OrphanSearch,
): string[] {
  const tags = Object.entries(getInputTags(wanted));
  if (!tags.some(([key]) => key === ownerTagKeys.cluster)) return [];
  return tagged
    .filter(({ id }) => id.startsWith(prefix) && !known.has(id))
    .filter((thing) => tags.every(([key, value]) => thing.tags[key] === value))
    .map(({ id }) => id);
}

const createTagFinder =
  (prefix: string): OrphanFinder =>
  (search) =>
    Promise.resolve(findOrphansByTags(prefix, search));

/** Runs an AWS call, and returns undefined if it fails with one of the named errors. */
async function ignoreAwsErrors<T>(
  names: readonly string[],
  call: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof Error && names.includes(error.name)) return undefined;
    throw error;
  }
}

const dropEmptyIds = (...ids: readonly (string | undefined)[]): string[] =>
  ids.filter((id): id is string => id !== undefined && id !== "");

/** A finder for each Pulumi resource type that would be duplicated if it were created again. */
export const orphanFindersByType: Readonly<Record<string, OrphanFinder>> = {
  "aws:ec2/vpc:Vpc": createTagFinder("vpc-"),
  "aws:ec2/subnet:Subnet": createTagFinder("subnet-"),
  "aws:ec2/internetGateway:InternetGateway": createTagFinder("igw-"),
  "aws:ec2/routeTable:RouteTable": createTagFinder("rtb-"),
  "aws:ec2/natGateway:NatGateway": createTagFinder("nat-"),
  "aws:ec2/vpcEndpoint:VpcEndpoint": createTagFinder("vpce-"),
  "aws:ec2/eip:Eip": createTagFinder("eipalloc-"),
  "aws:ec2/networkInterface:NetworkInterface": createTagFinder("eni-"),
  "aws:ebs/volume:Volume": createTagFinder("vol-"),
  "aws:ec2/instance:Instance": createTagFinder("i-"),
  "aws:ec2/securityGroup:SecurityGroup": createTagFinder("sg-"),
  "aws:ec2/launchTemplate:LaunchTemplate": async ({ wanted }) => {
    const found = await ignoreAwsErrors(
      ["InvalidLaunchTemplateName.NotFoundException", "InvalidLaunchTemplateId.NotFound"],
      () =>
        new ec2.EC2(getAwsClientConfig()).describeLaunchTemplates({
          LaunchTemplateNames: [getStringInput(wanted, "name")],
        }),
    );
    return dropEmptyIds(found?.LaunchTemplates?.[0]?.LaunchTemplateId);
  },
  "aws:ec2/keyPair:KeyPair": async ({ wanted }) => {
    const found = await ignoreAwsErrors(["InvalidKeyPair.NotFound"], () =>
      new ec2.EC2(getAwsClientConfig()).describeKeyPairs({
        KeyNames: [getStringInput(wanted, "keyName")],
      }),
    );
    return dropEmptyIds(found?.KeyPairs?.[0]?.KeyName);
  },
  "aws:iam/role:Role": async ({ wanted }) => {
    const found = await ignoreAwsErrors(["NoSuchEntityException", "NoSuchEntity"], () =>
      new iam.IAM(getAwsClientConfig()).getRole({ RoleName: getStringInput(wanted, "name") }),
    );
    return dropEmptyIds(found?.Role?.RoleName);
  },
  "aws:iam/instanceProfile:InstanceProfile": async ({ wanted }) => {
    const name = getStringInput(wanted, "name");
    const found = await ignoreAwsErrors(["NoSuchEntityException", "NoSuchEntity"], () =>
      new iam.IAM(getAwsClientConfig()).getInstanceProfile({ InstanceProfileName: name }),
    );
    return dropEmptyIds(found?.InstanceProfile?.InstanceProfileName);
  },
  "aws:kms/key:Key": async ({ wanted, known }) =>
    findClusterKmsKeys(
      getInputTags(wanted)[ownerTagKeys.cluster],
      known,
      getRegionOverride(wanted),
      // A new key is enabled, so a disabled one is not the key that Pulumi was creating.
      ["Enabled"],
    ),
  "aws:kms/alias:Alias": async ({ wanted }) => {
    const name = getStringInput(wanted, "name");
    const client = new kms.KMS({ ...getAwsClientConfig(), ...getRegionOverride(wanted) });
    for await (const page of kms.paginateListAliases({ client }, {})) {
      if (page.Aliases?.some(({ AliasName }) => AliasName === name) === true) return [name];
    }
    return [];
  },
  "aws:s3/bucket:Bucket": async ({ wanted }) => {
    const name = getStringInput(wanted, "bucket");
    const found = await ignoreAwsErrors(["NotFound", "NoSuchBucket"], () =>
      createS3Client({ ...getAwsClientConfig(), ...getRegionOverride(wanted) })
        .headBucket({
          Bucket: name,
        })
        .catch(nameFailedHead(name)),
    );
    return found === undefined ? [] : [name];
  },
  "aws:ssm/parameter:Parameter": async ({ wanted }) => {
    const name = getStringInput(wanted, "name");
    const found = await ignoreAwsErrors(["ParameterNotFound"], () =>
      new ssm.SSM(getAwsClientConfig()).getParameter({ Name: name, WithDecryption: false }),
    );
    return dropEmptyIds(found?.Parameter?.Name);
  },
  "aws:lb/loadBalancer:LoadBalancer": async ({ wanted }) => {
    const found = await ignoreAwsErrors(
      ["LoadBalancerNotFoundException", "LoadBalancerNotFound"],
      () =>
        new elb.ElasticLoadBalancingV2(getAwsClientConfig()).describeLoadBalancers({
          Names: [getStringInput(wanted, "name")],
        }),
    );
    return dropEmptyIds(found?.LoadBalancers?.[0]?.LoadBalancerArn);
  },
  "aws:lb/targetGroup:TargetGroup": async ({ wanted }) => {
    const found = await ignoreAwsErrors(
      ["TargetGroupNotFoundException", "TargetGroupNotFound"],
      () =>
        new elb.ElasticLoadBalancingV2(getAwsClientConfig()).describeTargetGroups({
          Names: [getStringInput(wanted, "name")],
        }),
    );
    return dropEmptyIds(found?.TargetGroups?.[0]?.TargetGroupArn);
  },
  "aws:lb/listener:Listener": async ({ wanted }) => {
    const found = await new elb.ElasticLoadBalancingV2(getAwsClientConfig()).describeListeners({
      LoadBalancerArn: getStringInput(wanted, "loadBalancerArn"),
    });
    const port = wanted.inputs?.["port"];
    return dropEmptyIds(found.Listeners?.find(({ Port }) => Port === port)?.ListenerArn);
  },
  "aws:route53/zone:Zone": async ({ wanted, known }) => {
    const name = `${getStringInput(wanted, "name")}.`;
    const found = await new route53.Route53(getAwsClientConfig()).listHostedZonesByName({
      DNSName: name,
    });
    return (found.HostedZones ?? [])
      .filter((zone) => zone.Name === name && zone.Config?.PrivateZone === true)
      .flatMap(({ Id }) => dropEmptyIds(Id?.replace("/hostedzone/", "")))
      .filter((id) => !known.has(id));
  },
  "aws:route53/record:Record": async ({ wanted }) => {
    const [zone, name, type] = ["zoneId", "name", "type"].map((key) => getStringInput(wanted, key));
    if (zone === undefined || name === undefined || type === undefined) return [];
    const found = await new route53.Route53(getAwsClientConfig()).listResourceRecordSets({
      HostedZoneId: zone,
      StartRecordName: name,
      MaxItems: 20,
    });
    const is = (record: route53.ResourceRecordSet): boolean =>
      record.Name?.replace(/\.$/, "") === name.replace(/\.$/, "") && record.Type === type;
    return found.ResourceRecordSets?.some(is) === true ? [`${zone}_${name}_${type}`] : [];
  },
  "aws:autoscaling/group:Group": async ({ wanted }) => {
    const found = await new asg.AutoScaling(getAwsClientConfig()).describeAutoScalingGroups({
      AutoScalingGroupNames: [getStringInput(wanted, "name")],
    });
    return dropEmptyIds(found.AutoScalingGroups?.[0]?.AutoScalingGroupName);
  },
  ...monitoringOrphanFinders,
};

/** KMS allows 2,000 calls of `ListResourceTags` a second, which this keeps to from 8 ms a call. */
const kmsCallsAtOnce = 16;

/**
 * Finds KMS keys with the cluster's tag that are not in the state, by default unless their deletion
 * is scheduled. Keys that these credentials may not read are assumed to belong to others.
 */
export async function findClusterKmsKeys(
  cluster: string | undefined,
  known: ReadonlySet<string>,
  place: { readonly region?: string } = {},
  states: readonly kms.KeyState[] = ["Enabled", "Disabled"],
): Promise<string[]> {
  if (cluster === undefined) return [];
  const client = new kms.KMS({ ...getAwsClientConfig(), ...place });
  const isWanted = async (KeyId: string): Promise<boolean | undefined> =>
    // KMS may delete a key for good between the listing and these calls.
    ignoreAwsErrors(["AccessDeniedException", "NotFoundException"], async () => {
      const { Tags = [] } = await client.listResourceTags({ KeyId });
      const owner = Tags.find(({ TagKey }) => TagKey === ownerTagKeys.cluster)?.TagValue;
      if (owner !== cluster) return false;
      const { KeyMetadata } = await client.describeKey({ KeyId });
      return states.some((state) => state === KeyMetadata?.KeyState);
    });
  return progressReporter.during(`looking for the KMS key of ${cluster}`, async () => {
    const found: string[] = [];
    for await (const { Keys = [] } of kms.paginateListKeys({ client, pageSize: 1000 }, {})) {
      const ids = dropEmptyIds(...Keys.map(({ KeyId }) => KeyId)).filter((id) => !known.has(id));
      const answers = await pMap(ids, isWanted, { concurrency: kmsCallsAtOnce });
      found.push(...ids.filter((_, index) => answers[index] === true));
    }
    return found;
  });
}
