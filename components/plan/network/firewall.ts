/** The complete table of the cluster's security group rules. */

import { tcpPorts } from "../../contract/names/ports.ts";

/** The descriptions of the cluster's security groups, by group. */
export const securityGroupDescriptions = {
  members: "etcd members",
  balancer: "the balancer before the members",
  bastion: "the bastion: the only way in by SSH",
  clients: "clients of etcd: machines in this group may reach the client port",
} as const;

export type SecurityGroupName = keyof typeof securityGroupDescriptions;

/** The source of an ingress rule, or the destination of an egress rule. */
export type FirewallRulePeer =
  | { readonly kind: "group"; readonly group: SecurityGroupName }
  | { readonly kind: "cidr"; readonly cidr: string }
  | { readonly kind: "s3" }
  | { readonly kind: "endpoints" };

export interface FirewallRule {
  readonly name: string;
  readonly group: SecurityGroupName;
  readonly direction: "ingress" | "egress";
  /** Defaults to TCP. */
  readonly protocol?: "tcp" | "udp";
  readonly port: number;
  readonly peer: FirewallRulePeer;
  readonly description: string;
  /** The setting that lists the rule's CIDR block, if any. */
  readonly setting?: string;
}

export interface FirewallOptions {
  readonly adminCidrs: readonly string[];
  readonly clientCidrs: readonly string[];
  readonly monitoring?: { readonly scrapeCidrs: readonly string[] };
  /** True if machines have no internet access, and reach AWS only through VPC endpoints. */
  readonly closed: boolean;
  /** Whether the VPC is an existing one, which may have DNS and time servers of its own. */
  readonly existingVpc?: boolean;
  /** Whether there is a bastion; without one, administrators reach the members directly. */
  readonly bastion?: { readonly create: boolean };
}

/** A rule is named after its CIDR, not its index, so removing one CIDR leaves other rules alone. */
function formatCidrForName(cidr: string): string {
  return cidr.replace(/[./]/g, "-");
}

/**
 * Allows one security group to connect to another: an egress rule and the matching ingress rule.
 */
function allowBetweenGroups(
  from: SecurityGroupName,
  to: SecurityGroupName,
  what: string,
  port: number,
): FirewallRule[] {
  return [
    {
      name: `${from}-to-${to}-${what}`,
      group: from,
      direction: "egress",
      port,
      peer: { kind: "group", group: to },
      description: `${what} to ${to}`,
    },
    {
      name: `${to}-from-${from}-${what}`,
      group: to,
      direction: "ingress",
      port,
      peer: { kind: "group", group: from },
      description: `${what} from ${from}`,
    },
  ];
}

/**
 * Allows HTTPS to AWS's APIs: to any address through NAT, because AWS's addresses change, or else
 * only to the VPC endpoints.
 */
function allowEgressToAws(group: SecurityGroupName, closed: boolean): FirewallRule[] {
  const peers: Record<string, FirewallRulePeer> = closed
    ? { endpoints: { kind: "endpoints" }, s3: { kind: "s3" } }
    : { https: { kind: "cidr", cidr: "0.0.0.0/0" } };
  return Object.entries(peers).map(([what, peer]) => ({
    name: `${group}-to-${what}`,
    group,
    direction: "egress",
    port: tcpPorts.https,
    peer,
    description: "the AWS API",
  }));
}

/**
 * Allows DNS and NTP, because a DHCP option set's servers, unlike Amazon's, do not bypass security
 * groups. Any address is allowed: the VPC's owner may change servers, and a machine launched
 * afterwards must find AWS without a `pulumi up`.
 */
function allowDnsAndNtpEgress(group: SecurityGroupName): FirewallRule[] {
  const services = [
    ["dns", "udp", 53],
    ["dns", "tcp", 53],
    ["ntp", "udp", 123],
  ] as const;
  return services.map(([what, protocol, port]) => ({
    name: `${group}-to-${what}-${protocol}`,
    group,
    direction: "egress",
    protocol,
    port,
    peer: { kind: "cidr", cidr: "0.0.0.0/0" },
    description: `${what} servers of the VPC`,
  }));
}

/** Builds all security group rules. None admits the whole internet, unless `adminCidrs` does. */
export function buildFirewallRules(options: FirewallOptions): FirewallRule[] {
  const { create: hasBastion } = options.bastion ?? { create: true };
  const machines: SecurityGroupName[] = hasBastion ? ["members", "bastion"] : ["members"];
  return [
    ...allowBetweenGroups("members", "members", "client", tcpPorts.client),
    ...allowBetweenGroups("members", "members", "peer", tcpPorts.peer),
    ...allowBetweenGroups("members", "members", "heartbeat", tcpPorts.heartbeat),
    ...allowBetweenGroups("balancer", "members", "client", tcpPorts.client),
    ...allowBetweenGroups("balancer", "members", "readyz", tcpPorts.metrics),
    ...allowBetweenGroups("clients", "members", "client", tcpPorts.client),
    ...allowBetweenGroups("clients", "balancer", "client", tcpPorts.client),
    ...allowBetweenGroups("bastion", "members", "ssh", tcpPorts.ssh),
    ...allowEgressToAws("members", options.closed),
    // The bastion only reads its host key from SSM, so it needs no rule for S3.
    ...(hasBastion ? allowEgressToAws("bastion", options.closed) : []).filter(
      (rule) => rule.peer.kind !== "s3",
    ),
    ...(options.existingVpc === true ? machines.flatMap(allowDnsAndNtpEgress) : []),
    ...options.adminCidrs.map((cidr): FirewallRule => ({
      name: hasBastion
        ? `bastion-from-${formatCidrForName(cidr)}`
        : `members-ssh-from-${formatCidrForName(cidr)}`,
      group: hasBastion ? "bastion" : "members",
      direction: "ingress",
      port: tcpPorts.ssh,
      peer: { kind: "cidr", cidr },
      description: "administrators",
      setting: "adminCidrs",
    })),
    ...options.clientCidrs.flatMap((cidr) =>
      (["members", "balancer"] as const).map((group): FirewallRule => ({
        name: `${group}-from-${formatCidrForName(cidr)}`,
        group,
        direction: "ingress",
        port: tcpPorts.client,
        peer: { kind: "cidr", cidr },
        description: "clients",
        setting: "clientCidrs",
      })),
    ),
    ...(options.monitoring?.scrapeCidrs ?? []).map((cidr): FirewallRule => ({
      name: `members-metrics-from-${formatCidrForName(cidr)}`,
      group: "members",
      direction: "ingress",
      port: tcpPorts.metrics,
      peer: { kind: "cidr", cidr },
      description: "metrics scrapers",
      setting: "monitoring.scrapeCidrs",
    })),
  ];
}
