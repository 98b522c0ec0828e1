/** Finds a cluster's resources in AWS by their tags. */

import type { EC2 } from "@aws-sdk/client-ec2";
import * as ec2 from "@aws-sdk/client-ec2";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";

/** An EC2 resource with the cluster's tag. */
export interface TaggedEc2Resource {
  readonly id: string;
  readonly tags: Readonly<Record<string, string>>;
}

async function describeAllTags(
  client: EC2,
  filter: { Name: string; Values: string[] },
): Promise<ec2.TagDescription[]> {
  const found: ec2.TagDescription[] = [];
  for await (const page of ec2.paginateDescribeTags({ client }, { Filters: [filter] })) {
    found.push(...(page.Tags ?? []));
  }
  return found;
}

export async function listTaggedResources(
  client: EC2,
  cluster: string,
): Promise<TaggedEc2Resource[]> {
  const marked = await describeAllTags(client, { Name: "key", Values: [ownerTagKeys.cluster] });
  const ids = marked.flatMap(({ ResourceId, Value }) =>
    ResourceId !== undefined && Value === cluster ? [ResourceId] : [],
  );
  const byId = new Map<string, Record<string, string>>(ids.map((id) => [id, {}]));
  for (let at = 0; at < ids.length; at += 100) {
    const all = await describeAllTags(client, {
      Name: "resource-id",
      Values: ids.slice(at, at + 100),
    });
    for (const { ResourceId, Key, Value } of all) {
      const entry = byId.get(ResourceId ?? "");
      if (entry !== undefined && Key !== undefined) entry[Key] = Value ?? "";
    }
  }
  const live = await filterExistingIds(client, ids);
  return [...byId]
    .filter(([id]) => live.has(id))
    .map(([id, all]) => ({ id, tags: all }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Returns the ids that exist. Uses filters, because EC2 fails a call that names an unknown id. */
type FindExistingIds = (client: EC2, ids: string[]) => Promise<(string | undefined)[]>;

const buildEc2Filter = (Name: string, Values: string[]) => ({ Filters: [{ Name, Values }] });

/** An existence check for each id prefix. Tags can outlive their resource by up to an hour. */
const existenceChecksByIdPrefix: Readonly<Record<string, FindExistingIds>> = {
  "vpc-": async (client, ids) => {
    const answer = await client.describeVpcs(buildEc2Filter("vpc-id", ids));
    return (answer.Vpcs ?? []).map(({ VpcId }) => VpcId);
  },
  "subnet-": async (client, ids) => {
    const answer = await client.describeSubnets(buildEc2Filter("subnet-id", ids));
    return (answer.Subnets ?? []).map(({ SubnetId }) => SubnetId);
  },
  "igw-": async (client, ids) => {
    const answer = await client.describeInternetGateways(
      buildEc2Filter("internet-gateway-id", ids),
    );
    return (answer.InternetGateways ?? []).map(({ InternetGatewayId }) => InternetGatewayId);
  },
  "rtb-": async (client, ids) => {
    const answer = await client.describeRouteTables(buildEc2Filter("route-table-id", ids));
    return (answer.RouteTables ?? []).map(({ RouteTableId }) => RouteTableId);
  },
  "sg-": async (client, ids) => {
    const answer = await client.describeSecurityGroups(buildEc2Filter("group-id", ids));
    return (answer.SecurityGroups ?? []).map(({ GroupId }) => GroupId);
  },
  "sgr-": async (client, ids) => {
    const answer = await client.describeSecurityGroupRules(
      buildEc2Filter("security-group-rule-id", ids),
    );
    return (answer.SecurityGroupRules ?? []).map((rule) => rule.SecurityGroupRuleId);
  },
  "nat-": async (client, ids) => {
    const answer = await client.describeNatGateways({
      Filter: [{ Name: "nat-gateway-id", Values: ids }],
    });
    return (answer.NatGateways ?? [])
      .filter(({ State }) => State === "pending" || State === "available")
      .map(({ NatGatewayId }) => NatGatewayId);
  },
  // VPC endpoints are described one by one: there are few, and every API accepts an id.
  "vpce-": async (client, ids) => {
    const answers = ids.map(async (id) => {
      try {
        const { VpcEndpoints } = await client.describeVpcEndpoints({ VpcEndpointIds: [id] });
        const state = VpcEndpoints?.[0]?.State?.toLowerCase() ?? "deleted";
        return state.startsWith("delet") ? undefined : id;
      } catch (error) {
        if (error instanceof Error && /NotFound/.test(error.name)) return undefined;
        throw error;
      }
    });
    return Promise.all(answers);
  },
  "eipalloc-": async (client, ids) => {
    const answer = await client.describeAddresses(buildEc2Filter("allocation-id", ids));
    return (answer.Addresses ?? []).map(({ AllocationId }) => AllocationId);
  },
  "eni-": async (client, ids) => {
    const answer = await client.describeNetworkInterfaces(
      buildEc2Filter("network-interface-id", ids),
    );
    return (answer.NetworkInterfaces ?? []).map(({ NetworkInterfaceId }) => NetworkInterfaceId);
  },
  "key-": async (client, ids) => {
    const answer = await client.describeKeyPairs(buildEc2Filter("key-pair-id", ids));
    return (answer.KeyPairs ?? []).map(({ KeyPairId }) => KeyPairId);
  },
  "vol-": async (client, ids) => {
    const answer = await client.describeVolumes(buildEc2Filter("volume-id", ids));
    return (answer.Volumes ?? [])
      .filter(({ State }) => State !== "deleting" && State !== "deleted")
      .map(({ VolumeId }) => VolumeId);
  },
  "snap-": async (client, ids) => {
    const answer = await client.describeSnapshots(buildEc2Filter("snapshot-id", ids));
    return (answer.Snapshots ?? []).map(({ SnapshotId }) => SnapshotId);
  },
  "ami-": async (client, ids) => {
    const answer = await client.describeImages(buildEc2Filter("image-id", ids));
    return (answer.Images ?? []).map(({ ImageId }) => ImageId);
  },
  // A spot request stays listed for hours after its instance, which has the tag too.
  "sir-": () => Promise.resolve([]),
  "i-": async (client, ids) => {
    const answer = await client.describeInstances(buildEc2Filter("instance-id", ids));
    return (answer.Reservations ?? [])
      .flatMap(({ Instances }) => Instances ?? [])
      .filter(({ State }) => State?.Name !== "shutting-down" && State?.Name !== "terminated")
      .map(({ InstanceId }) => InstanceId);
  },
};

/** Returns the ids that still exist. An id of an unknown resource type is assumed to exist. */
async function filterExistingIds(client: EC2, ids: readonly string[]): Promise<Set<string>> {
  const live = new Set<string>(
    ids.filter(
      (id) => !Object.keys(existenceChecksByIdPrefix).some((prefix) => id.startsWith(prefix)),
    ),
  );
  for (const [prefix, describe] of Object.entries(existenceChecksByIdPrefix)) {
    const mine = ids.filter((id) => id.startsWith(prefix));
    // AWS accepts 200 values in a filter.
    for (let at = 0; at < mine.length; at += 100) {
      for (const id of await describe(client, mine.slice(at, at + 100))) {
        if (id !== undefined) live.add(id);
      }
    }
  }
  return live;
}

/**
 * Whether Auto Scaling, not Pulumi, created the resource: a member's instance, or a root volume.
 */
export function isCreatedByAutoScaling({ id, tags }: TaggedEc2Resource): boolean {
  return (
    (id.startsWith("i-") && tags[ownerTagKeys.member] !== undefined) ||
    (id.startsWith("vol-") && tags[ownerTagKeys.member] === undefined)
  );
}
