/** Creates the security groups and their rules. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { withoutHandMadeRules } from "../guards/handMadeRules.ts";
import {
  firewall,
  securityGroups,
  type FirewallRule,
  type GroupName,
  type Peer,
} from "../plan/network/firewall.ts";

/** What a Firewall needs. */
export interface FirewallArgs {
  /** Fails when the requested change of the cluster is not allowed. */
  allowed: pulumi.Output<pulumi.Resource[]>;
  vpcId: pulumi.Input<string>;
  /** Security group of a balancer that has its own. */
  balancerGroupId: pulumi.Output<string> | undefined;
  /** Whether the VPC was there before the cluster. */
  existingVpc?: boolean;
  region: string;
  clusterName: string;
  /** Blocks from which administrators reach the bastion. */
  adminCidrs: readonly string[];
  bastion: { readonly create: boolean };
  /** Blocks from which clients reach etcd, in addition to machines in the clients' group. */
  clientCidrs: readonly string[];
  /** Security group of the VPC endpoints for AWS's API; undefined if there is a NAT gateway. */
  endpointSecurityGroupId: pulumi.Output<string> | undefined;
  tags: Record<string, pulumi.Input<string>>;
}

/** Creates one of the cluster's security groups, without rules. Returns its id. */
export function securityGroup(
  name: string,
  part: GroupName,
  args: Pick<FirewallArgs, "vpcId" | "clusterName" | "tags" | "allowed">,
  parent: pulumi.Resource,
): pulumi.Output<string> {
  return new aws.ec2.SecurityGroup(
    `${name}-${part}`,
    {
      vpcId: args.vpcId,
      name: `${args.clusterName}-${part}`,
      description: securityGroups[part],
      tags: { ...args.tags, Name: `${args.clusterName}-${part}` },
    },
    // AWS cannot change a description. Replacing the group would delete its rules first, and cut a running cluster off.
    { parent, ignoreChanges: ["description"], dependsOn: args.allowed },
  ).id;
}

/**
 * The cluster's security groups, for members, balancer, bastion and clients, and the rules of plan/network/firewall.ts. Groups name each
 * other instead of addresses, and rules are resources of their own, so that others may add theirs.
 */
export class Firewall extends pulumi.ComponentResource {
  /** Ids of the groups. */
  readonly groupIds: Readonly<Record<GroupName, pulumi.Output<string>>>;
  /** All rules, for everything that must not start without them. */
  readonly rules: pulumi.Resource[];

  constructor(name: string, args: FirewallArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:Firewall", name, {}, opts);
    const group = (part: GroupName) => securityGroup(name, part, args, this);
    this.groupIds = {
      members: group("members"),
      balancer: args.balancerGroupId ?? group("balancer"),
      bastion: group("bastion"),
      clients: group("clients"),
    };
    const closed = args.endpointSecurityGroupId !== undefined;
    const planned = firewall({ ...args, closed });
    const checked = withoutHandMadeRules(this.groupIds, planned, args, this);
    this.rules = planned.map((rule) => {
      const isConfigured = rule.direction === "ingress" && rule.peer.kind === "cidr";
      return this.rule(name, rule, (isConfigured ? checked : this.groupIds)[rule.group], args);
    });
    this.registerOutputs({ groupIds: this.groupIds });
  }

  private rule(
    name: string,
    rule: FirewallRule,
    securityGroupId: pulumi.Output<string>,
    args: FirewallArgs,
  ): pulumi.Resource {
    const rules = {
      ingress: aws.vpc.SecurityGroupIngressRule,
      egress: aws.vpc.SecurityGroupEgressRule,
    };
    return new rules[rule.direction](
      `${name}-${rule.name}`,
      {
        securityGroupId,
        description: rule.description,
        ipProtocol: rule.protocol ?? "tcp",
        fromPort: rule.port,
        toPort: rule.port,
        ...this.peer(rule.peer, args),
        tags: args.tags,
      },
      { parent: this },
    );
  }

  private peer(peer: Peer, args: FirewallArgs) {
    switch (peer.kind) {
      case "group":
        return { referencedSecurityGroupId: this.groupIds[peer.group] };
      case "cidr":
        return { cidrIpv4: peer.cidr };
      case "endpoints":
        return { referencedSecurityGroupId: args.endpointSecurityGroupId };
      case "s3":
        return {
          prefixListId: aws.ec2.getPrefixListOutput(
            { name: `com.amazonaws.${args.region}.s3` },
            // A look-up does not wait for its parent.
            { parent: this, dependsOn: args.allowed },
          ).id,
        };
    }
  }
}
