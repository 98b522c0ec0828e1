/** Creates the cluster's DNS names. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "./aws";
import { ports } from "./contract/ports";
import { after } from "./order";

/** What a Discovery needs. */
export interface DiscoveryArgs {
  vpcId: pulumi.Input<string>;
  /** Domain of the private zone, without a final dot. */
  domain: string;
  /** Id of an existing zone, or `none`; undefined for one of the cluster's own. */
  hostedZone: string | undefined;
  /** Members and their addresses. */
  members: readonly { readonly member: string; readonly address: pulumi.Input<string> }[];
  /** What has to be done before clients find out about a change of members. */
  inService: readonly pulumi.Resource[];
  tags: Record<string, pulumi.Input<string>>;
}

/**
 * Seconds for which resolvers may cache an answer. A member keeps its address for life, so this matters only when members are added or
 * removed.
 */
const ttl = 60;

/**
 * DNS names, in a private zone of the VPC (unless `hostedZone` is `none`):
 *
 * 1. an A record per member, `m1.<domain>`;
 * 2. the SRV records of etcd's DNS discovery, for clients (`_etcd-client-ssl._tcp`) and for members (`_etcd-server-ssl._tcp`).
 */
export class Discovery extends pulumi.ComponentResource {
  constructor(name: string, args: DiscoveryArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:Discovery", name, {}, opts);
    if (args.hostedZone === "none") {
      this.registerOutputs({});
      return;
    }
    const zoneId = args.hostedZone ?? this.zone(name, args).zoneId;
    const record = (what: string, host: string, type: string, records: pulumi.Input<string>[]) =>
      new aws.route53.Record(
        `${name}-${what}`,
        { zoneId, name: `${host}.${args.domain}`, type, ttl, records },
        { parent: this, dependsOn: after(args.inService) },
      );
    for (const { member, address } of args.members) {
      record(member, member, "A", [address]);
    }
    const services = { "client-ssl": ports.client, "server-ssl": ports.peer };
    for (const [service, port] of Object.entries(services)) {
      record(
        service,
        `_etcd-${service}._tcp`,
        "SRV",
        args.members.map(({ member }) => `0 0 ${port} ${member}.${args.domain}.`),
      );
    }
    this.registerOutputs({});
  }

  private zone(name: string, args: DiscoveryArgs): aws.route53.Zone {
    return new aws.route53.Zone(
      name,
      {
        name: args.domain,
        vpcs: [{ vpcId: args.vpcId }],
        comment: "etcd members",
        tags: args.tags,
      },
      { parent: this },
    );
  }
}
