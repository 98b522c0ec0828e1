/** Creates load balancer targets, DNS records and alarms once the members are in service. */

import { DnsDiscovery } from "../resources/discovery.ts";
import type { ClusterMembers } from "../resources/members.ts";
import { ClusterMonitoring } from "../resources/monitoring.ts";
import type { ClusterContext } from "./context.ts";
import type { ClusterInfrastructure } from "./foundation.ts";
import type { ClusterMachines } from "./machines.ts";

/** Registers the members with the load balancer and creates their DNS records. */
export function publishMemberEndpoints(
  context: ClusterContext,
  { network, balancer }: ClusterInfrastructure,
  nodes: ClusterMembers,
): DnsDiscovery {
  const { name, options, late, tags, inside } = context;
  for (const { member, address } of nodes.identities) {
    balancer?.registerTarget(member, address, nodes.inService);
  }
  return new DnsDiscovery(
    `${name}-names`,
    {
      vpcId: network.vpcId,
      domain: late.readText("domain"),
      members: nodes.identities,
      tags,
      hostedZone: options.hostedZone ? late.readId("hostedZone") : undefined,
      defaultTags: context.defaultTags,
      inService: nodes.inService,
    },
    inside,
  );
}

/** Creates the alarms, their topic and the dashboard; undefined if monitoring is off. */
export function createMonitoring(
  context: ClusterContext,
  { bucket, balancer }: ClusterInfrastructure,
  { nodes, bastion }: ClusterMachines,
): ClusterMonitoring | undefined {
  const { name, args, options, late, tags, inside, partition, accountId } = context;
  const { region } = options;
  const { topicArn } = args.monitoring ?? {};
  return options.monitoring.enabled
    ? new ClusterMonitoring(
        `${name}-monitoring`,
        {
          basis: options,
          region,
          partition,
          accountId,
          keyArn: bucket.keyArn,
          topicArn,
          tags,
          email: options.monitoring.email ? late.readText("monitoring.email") : undefined,
          verified: nodes.verified,
          balancerDimensions: balancer?.metricDimensions,
          bastionId: bastion?.instanceId,
        },
        inside,
      )
    : undefined;
}
