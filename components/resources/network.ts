/** Creates the VPC, or uses an existing one. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import type { ZonedNetwork } from "../parsedArgs.ts";
import { computeZoneSubnetCidrs, type ZonePlacement } from "../plan/network/layout.ts";
import { getVpcEndpointServiceName } from "../plan/network/regions.ts";
import { Egress } from "../plan/settings/choices.ts";
import { tcpPorts } from "../contract/names/ports.ts";
import { deleteBeforeReplaceOptions } from "../guards/replacements.ts";
import { applyEvenIfUnknown } from "../engine/knownValues.ts";

export interface NetworkResourcesArgs {
  region: string;
  zones: readonly string[];
  /** CIDR of the new VPC. */
  vpcCidr: string;
  /** How the private subnets of a new VPC reach the AWS API. */
  egress: Egress;
  /**
   * A `dependsOn` value that fails if the safety check refuses the change. Nothing is created or
   * recorded before it resolves.
   */
  allowed: pulumi.Output<pulumi.Resource[]>;
  /** The subnets' CIDR blocks by zone, including zones from earlier runs. */
  places: pulumi.Output<Omit<ZonePlacement, "zoneOf">>;
  /** An existing VPC, to use instead of a new one. */
  existing?: ZonedNetwork | undefined;
  /** Cluster name, used in the `Name` tags. */
  clusterName: string;
  tags: Record<string, pulumi.Input<string>>;
}

/**
 * The AWS APIs that the machines call. A VPC without internet access needs an interface endpoint
 * for each.
 */
const vpcEndpointServices = ["ec2", "ssm", "monitoring"] as const;

interface ZoneSubnetIds {
  readonly privateSubnetId: pulumi.Input<string>;
  readonly publicSubnetId: pulumi.Input<string>;
  /** The private subnet's route table; absent in an existing VPC. */
  readonly tableId?: pulumi.Input<string>;
}

/**
 * Subnets by zone: `asked` has the configured zones, `kept` has removed zones, which are known only
 * after the previous state is read.
 */
interface SubnetsByZone {
  readonly asked: Readonly<Record<string, ZoneSubnetIds>>;
  readonly kept: pulumi.Output<Readonly<Record<string, ZoneSubnetIds>>>;
}

/**
 * The cluster's network:
 *
 * 1. a VPC with an internet gateway, and in each zone a public and a private subnet, each private
 *    one with its own route table;
 * 2. the S3 gateway endpoint;
 * 3. the private subnets' route to AWS: one NAT gateway, one per zone, or interface endpoints only.
 *
 * With an existing VPC none of this is created. NAT gateways and interface endpoints are charged by
 * the hour.
 *
 * A zone that was removed from the settings keeps its subnets: members may be there, and the load
 * balancer cannot give up its address there without being replaced.
 */
export class NetworkResources {
  readonly vpcId: pulumi.Output<string>;
  /** Ids of the private subnets by zone, for the configured zones. */
  readonly privateSubnetIds: Readonly<Record<string, pulumi.Output<string>>>;
  /** The same for the public subnets; a zone without one is left out. */
  readonly publicSubnetIds: Readonly<Record<string, pulumi.Output<string>>>;
  /** The same for the private subnets' route tables; empty in an existing VPC. */
  readonly privateRouteTableIds: Readonly<Record<string, pulumi.Output<string>>>;
  /** Ids of all subnets by zone. */
  readonly subnets: pulumi.Output<Readonly<Record<string, pulumi.Unwrap<ZoneSubnetIds>>>>;
  /** Security group of the interface endpoints, when there are any. */
  readonly endpointSecurityGroupId: pulumi.Output<string> | undefined;
  /** The routes and endpoints that must exist before a machine can call AWS. */
  readonly egressResources: pulumi.Resource[];

  /** The VPC id, subnet ids and CIDR blocks to record for the next run. */
  readonly remembered: Readonly<Record<string, pulumi.Output<unknown>>>;

  private readonly subnetsByZone: SubnetsByZone;
  private readonly namePrefix: string;
  private readonly parent: pulumi.Resource;

  constructor(name: string, args: NetworkResourcesArgs, parent: pulumi.Resource) {
    this.parent = parent;
    this.namePrefix = name;
    const { existing, places } = args;
    let asked: SubnetsByZone["asked"];
    if (existing !== undefined) {
      const used = existing.subnets.filter(({ zone }) => args.zones.includes(zone));
      asked = Object.fromEntries(
        used.map(({ zone, privateSubnetId, publicSubnetId = "" }) => [
          zone,
          { privateSubnetId, publicSubnetId },
        ]),
      );
      this.vpcId = pulumi.output(existing.vpcId);
      this.subnetsByZone = { asked, kept: places.subnets };
      this.subnets = mergeZoneSubnets(this.subnetsByZone);
      this.egressResources = [];
    } else {
      const vpc = this.createVpc(args);
      this.vpcId = vpc.id;
      const open = this.createInternetRoute(vpc, args);
      const closed: pulumi.Resource[] = [];
      const zone = (each: string): ZoneSubnetIds =>
        this.createZoneSubnets(vpc, each, { open, closed }, args);
      asked = Object.fromEntries(args.zones.map((each) => [each, zone(each)]));
      const kept = places.blocks.apply((blocks) =>
        Object.fromEntries(
          Object.keys(blocks)
            .filter((each) => !args.zones.includes(each))
            .map((each) => [each, zone(each)]),
        ),
      );
      this.subnetsByZone = { asked, kept };
      this.subnets = mergeZoneSubnets(this.subnetsByZone);
      const s3 = this.createS3Endpoint(vpc, args);
      const { egressResources, endpointGroup } = this.createEgress(
        vpc,
        { asked, kept },
        open.ways,
        args,
      );
      this.endpointSecurityGroupId = endpointGroup?.id;
      this.egressResources = [s3, ...open.ways, ...closed, ...egressResources];
    }
    const mapByZone = (field: keyof ZoneSubnetIds): Record<string, pulumi.Output<string>> =>
      Object.fromEntries(
        Object.entries(asked).flatMap(([zone, { [field]: id }]) =>
          id ? [[zone, pulumi.output(id)]] : [],
        ),
      );
    this.privateSubnetIds = mapByZone("privateSubnetId");
    this.publicSubnetIds = mapByZone("publicSubnetId");
    this.privateRouteTableIds = mapByZone("tableId");
    const ids = {
      vpcId: this.vpcId,
      privateSubnetIds: this.getSubnetIdsByZone("privateSubnetId"),
      publicSubnetIds: this.getSubnetIdsByZone("publicSubnetId"),
    };
    // The ids of an existing network are known at once, but only an approved run may record them.
    this.remembered = Object.fromEntries(
      Object.entries({ ...ids, blocks: places.blocks }).map(([key, value]) => [
        key,
        places.apply((): unknown => value),
      ]),
    );
  }

  /** Looks up a subnet id for a zone that may still be an unresolved output. */
  getSubnetId(
    zone: pulumi.Input<string>,
    which: "privateSubnetId" | "publicSubnetId",
  ): pulumi.Output<string> {
    // A preview knows this zone's subnet even if it does not know a new zone's.
    const { asked, kept } = this.subnetsByZone;
    const id = pulumi
      .output(zone)
      .apply((name) =>
        pulumi.output(
          asked[name]?.[which] ?? kept.apply((zones) => pulumi.output(zones[name]?.[which] ?? "")),
        ),
      );
    return applyEvenIfUnknown(this.subnets, () => id);
  }

  /** Ids of the private or the public subnets by zone. */
  getSubnetIdsByZone(
    which: "privateSubnetId" | "publicSubnetId",
  ): pulumi.Output<Record<string, string>> {
    return this.subnets.apply((zones) =>
      Object.fromEntries(Object.entries(zones).map(([name, zone]) => [name, zone[which]])),
    );
  }

  private buildTags(
    args: NetworkResourcesArgs,
    part: string,
  ): Record<string, pulumi.Input<string>> {
    return { ...args.tags, Name: `${args.clusterName}-${part}` };
  }

  private createVpc(args: NetworkResourcesArgs): aws.ec2.Vpc {
    return new aws.ec2.Vpc(
      this.namePrefix,
      {
        cidrBlock: args.vpcCidr,
        // The private hosted zone and the endpoints' private DNS names need both DNS options.
        enableDnsSupport: true,
        enableDnsHostnames: true,
        tags: this.buildTags(args, "vpc"),
      },
      // All other network resources depend on the VPC, so they also wait for the safety check.
      { parent: this.parent, dependsOn: args.allowed, ...deleteBeforeReplaceOptions },
    );
  }

  /** Creates the internet gateway and the public subnets' route table. */
  private createInternetRoute(vpc: aws.ec2.Vpc, args: NetworkResourcesArgs): PublicRouting {
    const gateway = new aws.ec2.InternetGateway(
      `${this.namePrefix}-internet`,
      { vpcId: vpc.id, tags: this.buildTags(args, "internet") },
      { parent: this.parent },
    );
    const table = new aws.ec2.RouteTable(
      `${this.namePrefix}-public`,
      { vpcId: vpc.id, tags: this.buildTags(args, "public") },
      { parent: this.parent },
    );
    const route = new aws.ec2.Route(
      `${this.namePrefix}-public-internet`,
      { routeTableId: table.id, destinationCidrBlock: "0.0.0.0/0", gatewayId: gateway.id },
      { parent: this.parent },
    );
    return { table, ways: [route] };
  }

  private createZoneSubnets(
    vpc: aws.ec2.Vpc,
    zone: string,
    { open, closed }: { open: PublicRouting; closed: pulumi.Resource[] },
    args: NetworkResourcesArgs,
  ): ZoneSubnetIds {
    const letter = getZoneLetter(zone, args.region);
    const subnet = (side: "public" | "private", table: aws.ec2.RouteTable) => {
      const part = `${side}-${letter}`;
      const created = new aws.ec2.Subnet(
        `${this.namePrefix}-${part}`,
        {
          vpcId: vpc.id,
          availabilityZone: zone,
          cidrBlock: args.places.blocks.apply(
            (blocks) =>
              computeZoneSubnetCidrs(args.vpcCidr, zone, blocks[zone] ?? 0)[`${side}Cidr`],
          ),
          mapPublicIpOnLaunch: false,
          tags: this.buildTags(args, part),
        },
        { parent: this.parent },
      );
      const association = new aws.ec2.RouteTableAssociation(
        `${this.namePrefix}-${part}`,
        { subnetId: created.id, routeTableId: table.id },
        { parent: this.parent },
      );
      return { id: created.id, association };
    };
    const outside = subnet("public", open.table);
    const table = new aws.ec2.RouteTable(
      `${this.namePrefix}-private-${letter}`,
      { vpcId: vpc.id, tags: this.buildTags(args, `private-${letter}`) },
      { parent: this.parent },
    );
    const inside = subnet("private", table);
    open.ways.push(outside.association);
    closed.push(inside.association);
    return { publicSubnetId: outside.id, privateSubnetId: inside.id, tableId: table.id };
  }

  private createS3Endpoint(vpc: aws.ec2.Vpc, args: NetworkResourcesArgs): aws.ec2.VpcEndpoint {
    return new aws.ec2.VpcEndpoint(
      `${this.namePrefix}-s3`,
      {
        vpcId: vpc.id,
        serviceName: `com.amazonaws.${args.region}.s3`,
        vpcEndpointType: "Gateway",
        routeTableIds: this.subnets.apply((zones) =>
          Object.values(zones).flatMap(({ tableId }) => tableId ?? []),
        ),
        tags: this.buildTags(args, "s3"),
      },
      { parent: this.parent },
    );
  }

  private createEgress(
    vpc: aws.ec2.Vpc,
    zones: SubnetsByZone,
    open: pulumi.Resource[],
    args: NetworkResourcesArgs,
  ): { egressResources: pulumi.Resource[]; endpointGroup?: aws.ec2.SecurityGroup } {
    const gateway = (part: string, zone: pulumi.Input<string>) =>
      this.createNatGateway(part, this.getSubnetId(zone, "publicSubnetId"), open, args);
    switch (args.egress) {
      case Egress.nat: {
        const one = gateway("nat", args.places.first);
        return { egressResources: this.createNatRoutes(zones, args, () => one) };
      }
      case Egress.natPerZone:
        return {
          egressResources: this.createNatRoutes(zones, args, (zone) =>
            gateway(`nat-${getZoneLetter(zone, args.region)}`, zone),
          ),
        };
      case Egress.vpcEndpoints:
        return this.createInterfaceEndpoints(vpc, args);
    }
  }

  private createNatGateway(
    part: string,
    subnetId: pulumi.Input<string>,
    open: pulumi.Resource[],
    args: NetworkResourcesArgs,
  ): aws.ec2.NatGateway {
    const address = new aws.ec2.Eip(
      `${this.namePrefix}-${part}`,
      { domain: "vpc", tags: this.buildTags(args, part) },
      // AWS rejects an Elastic IP in a VPC that has no route to the internet yet.
      { parent: this.parent, dependsOn: open },
    );
    return new aws.ec2.NatGateway(
      `${this.namePrefix}-${part}`,
      {
        subnetId,
        allocationId: address.allocationId,
        connectivityType: "public",
        tags: this.buildTags(args, part),
      },
      { parent: this.parent, dependsOn: open },
    );
  }

  private createNatRoutes(
    { asked, kept }: SubnetsByZone,
    args: NetworkResourcesArgs,
    gatewayOf: (zone: string) => aws.ec2.NatGateway,
  ): aws.ec2.Route[] {
    const route = ([zone, { tableId = "" }]: [string, ZoneSubnetIds]): aws.ec2.Route =>
      new aws.ec2.Route(
        `${this.namePrefix}-private-${getZoneLetter(zone, args.region)}-nat`,
        {
          routeTableId: tableId,
          destinationCidrBlock: "0.0.0.0/0",
          natGatewayId: gatewayOf(zone).id,
        },
        { parent: this.parent },
      );
    kept.apply((zones) => Object.entries(zones).map(route));
    return Object.entries(asked).map(route);
  }

  private createInterfaceEndpoints(
    vpc: aws.ec2.Vpc,
    args: NetworkResourcesArgs,
  ): { egressResources: pulumi.Resource[]; endpointGroup: aws.ec2.SecurityGroup } {
    const endpointGroup = new aws.ec2.SecurityGroup(
      `${this.namePrefix}-endpoints`,
      {
        vpcId: vpc.id,
        name: `${args.clusterName}-endpoints`,
        description: "AWS endpoints inside the VPC",
        tags: this.buildTags(args, "endpoints"),
      },
      // Ignore the description: changing it would replace the security group.
      { parent: this.parent, ignoreChanges: ["description"] },
    );
    const rule = new aws.vpc.SecurityGroupIngressRule(
      `${this.namePrefix}-endpoints-https`,
      {
        securityGroupId: endpointGroup.id,
        description: "machines of the VPC call AWS",
        ipProtocol: "tcp",
        fromPort: tcpPorts.https,
        toPort: tcpPorts.https,
        cidrIpv4: args.vpcCidr,
        tags: args.tags,
      },
      { parent: this.parent },
    );
    const endpoints = vpcEndpointServices.map(
      (service) =>
        new aws.ec2.VpcEndpoint(
          `${this.namePrefix}-${service}`,
          {
            vpcId: vpc.id,
            serviceName: getVpcEndpointServiceName(args.region, service),
            vpcEndpointType: "Interface",
            privateDnsEnabled: true,
            subnetIds: this.getSubnetIdsByZone("privateSubnetId").apply((ids) =>
              Object.values(ids),
            ),
            securityGroupIds: [endpointGroup.id],
            tags: this.buildTags(args, service),
          },
          { parent: this.parent },
        ),
    );
    return { egressResources: [rule, ...endpoints], endpointGroup };
  }
}

/**
 * The public subnets' route table, and the routes and associations that connect them to the
 * internet.
 */
interface PublicRouting {
  readonly table: aws.ec2.RouteTable;
  readonly ways: pulumi.Resource[];
}

/**
 * Returns `b` for `eu-central-1b`. Logical names use the letter, so they stay short and do not
 * depend on the order of zones.
 */
function getZoneLetter(zone: string, region: string): string {
  return zone.slice(region.length);
}

/**
 * Merges configured and removed zones, sorted by name so that the order in the settings does not
 * matter.
 */
function mergeZoneSubnets({ asked, kept }: SubnetsByZone): NetworkResources["subnets"] {
  return pulumi
    .all([kept, pulumi.output(asked)])
    .apply((zones) =>
      Object.fromEntries(
        Object.entries({ ...zones[0], ...zones[1] }).sort(([one], [other]) =>
          one < other ? -1 : 1,
        ),
      ),
    );
}
