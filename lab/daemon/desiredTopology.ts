/** Computes from moto's resources which networks, machines and volumes should exist. */

import type { Instance, IpPermission, RouteTable, Subnet as Ec2Subnet } from "@aws-sdk/client-ec2";
import type {
  LabLoadBalancer,
  DesiredVolume,
  LabHostedZone,
  LabNetworkInterface,
  LabListener,
  DesiredMachine,
  LabDnsRecord,
  SecurityGroupRulePeer,
  LabSecurityGroupRule,
  LabSecurityGroup,
  LabSubnet,
  LabVpc,
  DesiredLabState,
} from "../world.ts";
import { balancerInterfacePrefix } from "../front/rules/balancers.ts";
import { failedVolumeTag, hungVolumeTagKey } from "../front/rules/volumes.ts";
import { getInstanceMemoryMiB } from "../front/instanceTypes.ts";
import type { MotoResourceSnapshot } from "./motoSnapshot.ts";

/** State that moto does not store: injected faults, and some options of API calls. */
export interface TopologyFaultOptions {
  readonly cutZones: ReadonlySet<string>;
  /** Volumes that were force-detached since the last reconcile round. */
  readonly tornOut?: ReadonlySet<string>;
  /** Zones in which every data volume hangs. */
  readonly stalledZones?: ReadonlySet<string>;
  /** Machines that were terminated with `SkipOsShutdown`. */
  readonly skipOsShutdown?: ReadonlySet<string>;
}

/** Computes the desired networks, machines and volumes. Pure, and the order is deterministic. */
export function computeDesiredTopology(
  snapshot: MotoResourceSnapshot,
  options: TopologyFaultOptions,
): DesiredLabState {
  const { region, ec2 } = snapshot;
  return {
    region,
    vpcs: ec2.vpcs.map((vpc) => {
      const id = vpc.VpcId ?? "";
      const tagged = (key: string): boolean => vpc.Tags?.some(({ Key }) => Key === key) === true;
      return {
        id,
        cidr: vpc.CidrBlock ?? "",
        subnets: buildDesiredSubnets(snapshot, id, options.cutZones),
        securityGroups: buildDesiredSecurityGroups(snapshot, id),
        interfaces: buildDesiredInterfaces(snapshot, id),
        zones: buildDesiredHostedZones(snapshot, id),
        balancers: buildDesiredBalancers(snapshot, id),
        cutZones: [...options.cutZones].sort(),
        ...(tagged("lab:vpn") && { vpn: true }),
        ...(tagged("lab:own-dns") && { ownDns: true }),
      } satisfies LabVpc;
    }),
    machines: buildDesiredMachines(snapshot, options),
    disks: buildDesiredDataDisks(snapshot, options),
  };
}

function findRouteTable(snapshot: MotoResourceSnapshot, subnet: Ec2Subnet): RouteTable | undefined {
  const tables = snapshot.ec2.routeTables.filter((table) => table.VpcId === subnet.VpcId);
  return (
    tables.find((table) =>
      table.Associations?.some((association) => association.SubnetId === subnet.SubnetId),
    ) ??
    tables.find((table) => table.Associations?.some((association) => association.Main === true))
  );
}

function buildDesiredSubnets(
  snapshot: MotoResourceSnapshot,
  vpcId: string,
  cutZones: ReadonlySet<string>,
): LabSubnet[] {
  const { subnets, endpoints, natGateways } = snapshot.ec2;
  const live = endpoints.filter(
    (one) => one.VpcId === vpcId && one.State?.toLowerCase() !== "deleted",
  );
  const findDefaultRoute = (subnet: Ec2Subnet) =>
    findRouteTable(snapshot, subnet)?.Routes?.find(
      (route) => route.DestinationCidrBlock === "0.0.0.0/0",
    );
  const publicSubnets = new Set(
    subnets
      .filter((subnet) => findDefaultRoute(subnet)?.GatewayId?.startsWith("igw-") === true)
      .map(({ SubnetId = "" }) => SubnetId),
  );
  const isCut = (id: string | undefined): boolean =>
    subnets.some((each) => each.SubnetId === id && cutZones.has(each.AvailabilityZone ?? ""));
  // A NAT gateway's traffic follows the routes of its own subnet, and ends with its zone.
  const liveNats = new Set(
    natGateways
      .filter(({ State, SubnetId = "" }) => State === "available" && publicSubnets.has(SubnetId))
      .filter(({ SubnetId }) => !isCut(SubnetId))
      .map((one) => one.NatGatewayId),
  );
  return subnets
    .filter((subnet) => subnet.VpcId === vpcId)
    .map((subnet) => {
      const table = findRouteTable(snapshot, subnet);
      const out = findDefaultRoute(subnet);
      const way =
        out?.NatGatewayId !== undefined && liveNats.has(out.NatGatewayId)
          ? "nat"
          : publicSubnets.has(subnet.SubnetId ?? "")
            ? "internet"
            : "none";
      return {
        id: subnet.SubnetId ?? "",
        cidr: subnet.CidrBlock ?? "",
        zone: subnet.AvailabilityZone ?? "",
        way,
        s3Endpoint: live.some(
          (one) =>
            one.VpcEndpointType === "Gateway" &&
            one.ServiceName?.endsWith(".s3") === true &&
            one.RouteTableIds?.includes(table?.RouteTableId ?? "") === true,
        ),
        // Private DNS makes an interface endpoint reachable from every subnet of the VPC.
        interfaceEndpoints: live.some((one) => one.VpcEndpointType === "Interface"),
      };
    });
}

function listRulePeers(permission: IpPermission): SecurityGroupRulePeer[] {
  return [
    ...(permission.IpRanges ?? []).map(({ CidrIp = "" }): SecurityGroupRulePeer => ({
      kind: "cidr",
      cidr: CidrIp,
    })),
    ...(permission.UserIdGroupPairs ?? []).map(({ GroupId = "" }): SecurityGroupRulePeer => ({
      kind: "group",
      id: GroupId,
    })),
    ...(permission.PrefixListIds ?? []).map(({ PrefixListId = "" }): SecurityGroupRulePeer => ({
      kind: "prefixList",
      id: PrefixListId,
    })),
  ];
}

function buildFirewallRules(
  permissions: readonly IpPermission[] | undefined,
): LabSecurityGroupRule[] {
  return (permissions ?? []).flatMap((permission) => {
    const name = permission.IpProtocol ?? "-1";
    const protocol = name === "-1" ? "all" : name;
    if (protocol !== "tcp" && protocol !== "udp" && protocol !== "icmp" && protocol !== "all") {
      throw new Error(
        `the lab's network does not know the protocol ${name} of a security group rule`,
      );
    }
    const ports =
      protocol === "tcp" || protocol === "udp"
        ? { fromPort: permission.FromPort ?? 0, toPort: permission.ToPort ?? 65535 }
        : {};
    return listRulePeers(permission).map((peer) => ({ protocol, ...ports, peer }));
  });
}

function buildDesiredSecurityGroups(
  snapshot: MotoResourceSnapshot,
  vpcId: string,
): LabSecurityGroup[] {
  return snapshot.ec2.securityGroups
    .filter((group) => group.VpcId === vpcId)
    .map((group) => ({
      id: group.GroupId ?? "",
      ingress: buildFirewallRules(group.IpPermissions),
      egress: buildFirewallRules(group.IpPermissionsEgress),
    }));
}

/**
 * Lists the interfaces that machines can use: not those of balancers, endpoints or NAT gateways.
 */
function buildDesiredInterfaces(
  snapshot: MotoResourceSnapshot,
  vpcId: string,
): LabNetworkInterface[] {
  const { interfaces, elasticIps, endpoints, natGateways } = snapshot.ec2;
  const managed = new Set([
    ...endpoints.flatMap((one) => one.NetworkInterfaceIds ?? []),
    ...natGateways.flatMap((one) =>
      (one.NatGatewayAddresses ?? []).map(({ NetworkInterfaceId }) => NetworkInterfaceId ?? ""),
    ),
  ]);
  return interfaces
    .filter((one) => one.VpcId === vpcId && !managed.has(one.NetworkInterfaceId ?? ""))
    .filter((one) => one.Description?.startsWith(balancerInterfacePrefix) !== true)
    .map((one) => {
      const id = one.NetworkInterfaceId ?? "";
      const machineId = one.Attachment?.InstanceId;
      const elastic = elasticIps.find(
        (address) =>
          address.NetworkInterfaceId === id ||
          (machineId !== undefined &&
            address.InstanceId === machineId &&
            one.Attachment?.DeviceIndex === 0),
      );
      const publicAddress = elastic?.PublicIp;
      return {
        id,
        subnetId: one.SubnetId ?? "",
        address: one.PrivateIpAddress ?? "",
        mac: one.MacAddress ?? "",
        securityGroupIds: (one.Groups ?? []).map(({ GroupId }) => GroupId ?? ""),
        ...(publicAddress === undefined ? {} : { publicAddress }),
        ...(machineId === undefined ? {} : { machineId }),
      };
    });
}

function normalizeDnsName(name: string): string {
  // Route 53 writes a wildcard's asterisk as an octal escape.
  return name.replace(/\.$/, "").replace("\\052", "*");
}

function buildDesiredHostedZones(snapshot: MotoResourceSnapshot, vpcId: string): LabHostedZone[] {
  return snapshot.route53.zones
    .filter((zone) => zone.vpcIds.includes(vpcId))
    .map((zone) => ({
      name: normalizeDnsName(zone.name),
      records: zone.records.flatMap((record): LabDnsRecord[] => {
        const type = record.Type;
        if (type !== "A" && type !== "CNAME" && type !== "SRV") return [];
        const alias = record.AliasTarget?.DNSName;
        const values =
          alias === undefined
            ? (record.ResourceRecords ?? []).map(({ Value }) => Value ?? "")
            : resolveBalancerAlias(snapshot, normalizeDnsName(alias));
        return [{ name: normalizeDnsName(record.Name ?? ""), type, ttl: record.TTL ?? 60, values }];
      }),
    }));
}

function resolveBalancerAlias(snapshot: MotoResourceSnapshot, name: string): string[] {
  const balancer = snapshot.elb.balancers.find((one) => one.DNSName === name);
  return balancer === undefined
    ? []
    : listBalancerAddresses(snapshot, balancer.LoadBalancerArn ?? "").map(({ address }) => address);
}

/** A balancer's addresses are those of the network interfaces that the lab created for it. */
function listBalancerAddresses(
  snapshot: MotoResourceSnapshot,
  arn: string,
): LabLoadBalancer["addresses"] {
  const description = balancerInterfacePrefix + (arn.split(":loadbalancer/")[1] ?? "");
  return snapshot.ec2.interfaces
    .filter((one) => one.Description === description)
    .map((one) => ({ subnetId: one.SubnetId ?? "", address: one.PrivateIpAddress ?? "" }))
    .sort((a, b) => (a.subnetId < b.subnetId ? -1 : 1));
}

function buildDesiredBalancers(snapshot: MotoResourceSnapshot, vpcId: string): LabLoadBalancer[] {
  return snapshot.elb.balancers
    .filter((one) => one.VpcId === vpcId)
    .map((one) => ({
      arn: one.LoadBalancerArn ?? "",
      dnsName: one.DNSName ?? "",
      addresses: listBalancerAddresses(snapshot, one.LoadBalancerArn ?? ""),
      securityGroupIds: one.SecurityGroups ?? [],
      listeners: snapshot.elb.listeners
        .filter((listener) => listener.LoadBalancerArn === one.LoadBalancerArn)
        .flatMap((listener) => buildDesiredListener(snapshot, listener)),
    }));
}

function buildDesiredListener(
  snapshot: MotoResourceSnapshot,
  listener: MotoResourceSnapshot["elb"]["listeners"][number],
): LabListener[] {
  const action = listener.DefaultActions?.[0];
  const arn =
    action?.TargetGroupArn ?? action?.ForwardConfig?.TargetGroups?.[0]?.TargetGroupArn ?? "";
  const group = snapshot.elb.targetGroups.find((one) => one.TargetGroupArn === arn);
  if (group === undefined) return [];
  const port = group.Port ?? 0;
  const checked = group.HealthCheckPort ?? "traffic-port";
  return [
    {
      port: listener.Port ?? 0,
      idleTimeoutSeconds: listener.idleTimeoutSeconds,
      targetGroup: {
        arn,
        port,
        healthCheck: {
          protocol: group.HealthCheckProtocol ?? "TCP",
          port: checked === "traffic-port" ? port : Number(checked),
          ...(group.HealthCheckPath === undefined ? {} : { path: group.HealthCheckPath }),
          intervalSeconds: group.HealthCheckIntervalSeconds ?? 30,
          timeoutSeconds: group.HealthCheckTimeoutSeconds ?? 10,
          healthyThreshold: group.HealthyThresholdCount ?? 5,
          unhealthyThreshold: group.UnhealthyThresholdCount ?? 2,
        },
        endsConnections: group.endsConnections,
        targets: group.targets
          .map(({ Id = "", Port }) => ({ address: Id, port: Port ?? port }))
          .sort((a, b) => (a.address < b.address ? -1 : 1)),
      },
    },
  ];
}

function buildDesiredMachines(
  snapshot: MotoResourceSnapshot,
  { skipOsShutdown }: TopologyFaultOptions,
): DesiredMachine[] {
  const vpcIds = new Set(snapshot.ec2.vpcs.map((vpc) => vpc.VpcId));
  return snapshot.ec2.instances
    .filter((one) => one.State?.Name !== "terminated" && vpcIds.has(one.VpcId))
    .map((one) => ({
      id: one.InstanceId ?? "",
      vpcId: one.VpcId ?? "",
      interfaceIds: [...(one.NetworkInterfaces ?? [])]
        .sort((a, b) => (a.Attachment?.DeviceIndex ?? 0) - (b.Attachment?.DeviceIndex ?? 0))
        .map(({ NetworkInterfaceId }) => NetworkInterfaceId ?? ""),
      hostname: `ip-${(one.PrivateIpAddress ?? "").replaceAll(".", "-")}`,
      memoryMiB: getInstanceMemoryMiB(one.InstanceType ?? ""),
      rootGiB: getRootDiskGiB(snapshot, one),
      desired: toDesiredPowerState(one.State?.Name),
      ...(skipOsShutdown?.has(one.InstanceId ?? "") === true ? { skipOsShutdown: true } : {}),
    }));
}

function toDesiredPowerState(state: string | undefined): DesiredMachine["desired"] {
  if (state === "shutting-down" || state === "terminated") return "terminated";
  return state === "stopped" || state === "stopping" ? "stopped" : "running";
}

/** A root volume exists only in moto; the lab uses it just for the size of the root disk. */
function findRootVolumeId({ BlockDeviceMappings = [] }: Instance): string | undefined {
  const roots = ["/dev/xvda", "/dev/sda1"];
  return BlockDeviceMappings.find(({ DeviceName }) => roots.includes(DeviceName ?? ""))?.Ebs
    ?.VolumeId;
}

/** Returns a root disk's size in GiB; Debian's image defaults to 8. */
function getRootDiskGiB(snapshot: MotoResourceSnapshot, instance: Instance): number {
  const id = findRootVolumeId(instance);
  return snapshot.ec2.volumes.find(({ VolumeId }) => VolumeId === id)?.Size ?? 8;
}

function buildDesiredDataDisks(
  snapshot: MotoResourceSnapshot,
  { tornOut, stalledZones }: TopologyFaultOptions,
): DesiredVolume[] {
  const roots = new Set(snapshot.ec2.instances.map(findRootVolumeId));
  return snapshot.ec2.volumes
    .filter((volume) => !roots.has(volume.VolumeId))
    .map((volume) => {
      const attachment = volume.Attachments?.[0];
      const hangsOn =
        stalledZones?.has(volume.AvailabilityZone ?? "") === true
          ? "everywhere"
          : volume.Tags?.find(({ Key }) => Key === hungVolumeTagKey)?.Value;
      return {
        id: volume.VolumeId ?? "",
        sizeGiB: volume.Size ?? 0,
        encrypted: volume.Encrypted ?? false,
        ...(volume.Tags?.some(({ Key }) => Key === failedVolumeTag.Key) === true
          ? { failed: true }
          : {}),
        ...(hangsOn === undefined ? {} : { hangsOn }),
        ...(tornOut?.has(volume.VolumeId ?? "") === true ? { tornOut: true } : {}),
        ...(attachment?.InstanceId === undefined
          ? {}
          : { attachedTo: { machineId: attachment.InstanceId, device: attachment.Device ?? "" } }),
      };
    });
}
