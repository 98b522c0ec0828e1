/** Creates the clients' load balancer. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { balancerCheck } from "../contract/balancerCheck.ts";
import { ports } from "../contract/ports.ts";
import { after } from "../engine/order.ts";

/** What a balancer is built from. */
export interface BalancerPlan {
  /** Fails when the requested change is not allowed. */
  allowed: pulumi.Output<pulumi.Resource[]>;
  /** Name of the balancer; at most 32 characters. */
  balancerName: string;
  /** Name of its target group; at most 32 characters. */
  targetGroupName: string;
  vpcId: pulumi.Input<string>;
  /** One subnet per zone. */
  subnetIds: pulumi.Input<pulumi.Input<string>[]>;
  /** Its security group. A network balancer that is created without one can never get one. */
  securityGroupId: pulumi.Input<string>;
  tags: Record<string, pulumi.Input<string>>;
}

/** Seconds without traffic after which the balancer forgets a connection; etcd and its clients ping within a minute. */
const idleTimeoutSeconds = 350;

/** Seconds for which a member whose checks fail keeps its clients: longer than its etcd takes to stop. */
const drainSeconds = 20;

/**
 * An internal network load balancer on 2379 that passes TCP through, so that TLS stays between client and member:
 *
 * 1. the balancer with a security group of its own, balancing across zones, because a zone has one member;
 * 2. a target group of addresses, checked by HTTP on the members' plaintext /readyz (a check cannot bear a client certificate);
 *    the client's address is not preserved: a member that reached itself through the balancer would otherwise talk to itself;
 * 3. the listener.
 *
 * Clients do better with the members' own endpoints; this is for discovery, and for clients that can have only one.
 */
export class BalancerResources {
  /** DNS name of the balancer. */
  readonly dnsName: pulumi.Output<string>;
  /** `https://<name>:2379` */
  readonly endpoint: pulumi.Output<string>;

  /** ARN of its target group. */
  readonly targetGroupArn: pulumi.Output<string>;

  private readonly base: string;
  private readonly parent: pulumi.Resource;

  constructor(name: string, args: BalancerPlan, parent: pulumi.Resource) {
    this.parent = parent;
    this.base = name;
    const balancer = new aws.lb.LoadBalancer(
      name,
      {
        name: args.balancerName,
        loadBalancerType: "network",
        internal: true,
        subnets: args.subnetIds,
        securityGroups: [args.securityGroupId],
        enableCrossZoneLoadBalancing: true,
        tags: args.tags,
      },
      { parent, dependsOn: args.allowed },
    );
    const targetGroup = new aws.lb.TargetGroup(
      name,
      {
        name: args.targetGroupName,
        vpcId: args.vpcId,
        protocol: "TCP",
        port: ports.client,
        targetType: "ip",
        preserveClientIp: "false",
        deregistrationDelay: 30,
        healthCheck: {
          protocol: "HTTP",
          port: String(ports.metrics),
          path: "/readyz",
          matcher: "200",
          interval: balancerCheck.intervalSeconds,
          timeout: balancerCheck.timeoutSeconds,
          healthyThreshold: 2,
          unhealthyThreshold: balancerCheck.failures,
        },
        // A member fails its checks before it stops etcd, which then ends connections without losing an answer.
        targetHealthStates: [
          { enableUnhealthyConnectionTermination: false, unhealthyDrainingInterval: drainSeconds },
        ],
        tags: args.tags,
      },
      { parent, dependsOn: args.allowed },
    );
    new aws.lb.Listener(
      name,
      {
        loadBalancerArn: balancer.arn,
        protocol: "TCP",
        port: ports.client,
        tcpIdleTimeoutSeconds: idleTimeoutSeconds,
        defaultActions: [{ type: "forward", targetGroupArn: targetGroup.arn }],
        tags: args.tags,
      },
      { parent: this.parent },
    );
    this.dnsName = balancer.dnsName;
    this.endpoint = pulumi.interpolate`https://${balancer.dnsName}:${ports.client}`;
    this.targetGroupArn = targetGroup.arn;
  }

  /** Adds a member's address to the targets, once it is in service. */
  attach(
    member: string,
    address: pulumi.Input<string>,
    inService: readonly pulumi.Resource[],
  ): aws.lb.TargetGroupAttachment {
    return new aws.lb.TargetGroupAttachment(
      `${this.base}-${member}`,
      { targetGroupArn: this.targetGroupArn, targetId: address, port: ports.client },
      { parent: this.parent, dependsOn: after(inService) },
    );
  }
}
