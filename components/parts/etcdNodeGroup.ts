/** The `EtcdNodeGroup` component: the members and their machines, standalone or in a cluster. */

import * as pulumi from "@pulumi/pulumi";

import { startSafetyCheck, createClusterContext } from "../assembly/context.ts";
import { publishClusterDescription } from "../assembly/description.ts";
import { createFirewall, type ClusterInfrastructure } from "../assembly/foundation.ts";
import { createMachines } from "../assembly/machines.ts";
import { collectClusterOutputs, type ClusterOutputs } from "../assembly/outputs.ts";
import { protectCluster } from "../assembly/protection.ts";
import { createMonitoring, publishMemberEndpoints } from "../assembly/service.ts";
import { keepKnownOutputs, resolveUrn } from "../engine/lastRun.ts";
import type { ClientCertificateOptions } from "../etcdClusterArgs.ts";
import { ReplacementGuard } from "../guards/replacements.ts";
import { requireSameRootCa } from "../guards/sameAuthority.ts";
import type { MemberHealth } from "../plan/machine/health.ts";
import type { MemberSummary } from "../plan/network/layout.ts";
import type { BastionLogin } from "../resources/bastionLogin.ts";
import {
  buildEtcdConnection,
  type ClientCertificate,
  type EtcdConnection,
  type GatewayConnection,
} from "../resources/connection.ts";
import { bucketInternals } from "./backupBucket.ts";
import type { NodeGroupClusterInputs } from "./clusterInputs.ts";
import { flattenPartSettings, getPartInternals } from "./context.ts";
import {
  validateNodeGroupArgs,
  checkPartTypes,
  type EtcdNodeGroupArgs,
} from "./etcdNodeGroupArgs.ts";
import { loadBalancerInternals } from "./loadBalancer.ts";
import { networkInternals } from "./network.ts";
import { tlsAuthorityInternals } from "./tlsAuthority.ts";

const nodeGroupInternals = new WeakMap<
  EtcdNodeGroup,
  { foundation: ClusterInfrastructure; outputs: ClusterOutputs }
>();

/**
 * Looks up a node group's resources and outputs, which are not exposed as fields.
 * @internal
 */
export function getNodeGroupInternals(group: EtcdNodeGroup): {
  foundation: ClusterInfrastructure;
  outputs: ClusterOutputs;
} {
  const found = nodeGroupInternals.get(group);
  if (found === undefined) throw new Error("the cluster was not built");
  return found;
}

/** The outputs of a cluster that none of the other four parts gives. */
const outputNames = [
  "clientEndpoints",
  "connection",
  "clientConnections",
  "gatewayConnections",
  "clientSecurityGroup",
  "members",
  "roleNames",
  "roleArns",
  "alarmTopicArn",
  "viewerPolicy",
  "operatorPolicy",
  "health",
  "clientCertificate",
  "clientKey",
  "bastionHost",
  "bastionHostKey",
  "bastionLogin",
  "memberHostKeys",
  "sshPrivateKey",
  "keyName",
  "memberSecurityGroup",
  "bastionSecurityGroup",
  "hostedZoneId",
  "etcdVersion",
  "dashboardUrl",
  "prometheusRules",
  "loadBalancerZoneId",
  "privateRouteTableIds",
] as const satisfies (keyof EtcdNodeGroup)[];

/**
 * The members of a self-healing etcd cluster, on a `Network`, a `TlsAuthority`, a `BackupBucket`
 * and optionally a `LoadBalancer`. It also creates their security groups, the bastion, DNS names
 * and alarms.
 */
export class EtcdNodeGroup extends pulumi.ComponentResource {
  /** The members' endpoints, `https://<address>:2379`. */
  readonly clientEndpoints!: pulumi.Output<string[]>;
  /**
   * The operators' connection: endpoints, CA certificates, certificate and key in one object; a
   * secret.
   */
  readonly connection!: pulumi.Output<EtcdConnection>;
  /** A connection for each of the authority's `clientCertificates`, by name; a secret. */
  readonly clientConnections!: pulumi.Output<Record<string, EtcdConnection>>;
  /**
   * With `grpcGateway`, a connection with a password for each of `accessControl.users`, by name;
   * secrets. Clients of the JSON gateway, such as Patroni, need it when access control is on.
   */
  readonly gatewayConnections!: Readonly<Record<string, pulumi.Output<GatewayConnection>>>;
  /** Id of the security group whose machines may reach etcd. */
  readonly clientSecurityGroup!: pulumi.Output<string>;
  /** Name, zone, address, volume and auto scaling group of every member. */
  readonly members!: pulumi.Output<MemberSummary[]>;
  /** Names of the machines' IAM roles, by machine: `m1`, `m2`, … and the cluster's `bastion`. */
  readonly roleNames!: Readonly<Record<string, pulumi.Output<string>>>;
  /** ARNs of the machines' IAM roles, by machine. */
  readonly roleArns!: Readonly<Record<string, pulumi.Output<string>>>;
  /** ARN of the SNS topic for alarm notifications; undefined if monitoring is off. */
  readonly alarmTopicArn!: pulumi.Output<string> | undefined;
  /** An IAM policy, JSON, for people who look at the cluster; it reads no key or value. */
  readonly viewerPolicy!: pulumi.Output<string>;
  /** An IAM policy, JSON, for people on call; it reads backups and replaces machines. */
  readonly operatorPolicy!: pulumi.Output<string>;
  /** A client certificate for operators, PEM. */
  readonly clientCertificate!: pulumi.Output<string>;
  /** Private key of the operators' client certificate, PEM; a secret. */
  readonly clientKey!: pulumi.Output<string>;
  /**
   * Public address of the bastion, or your own bastion's host; empty if members are reached
   * directly.
   */
  readonly bastionHost!: pulumi.Output<string>;
  /** SSH host key of the bastion; empty without one. */
  readonly bastionHostKey!: pulumi.Output<string>;
  /** The SSH login for your own bastion; a secret. Undefined if the cluster created the bastion. */
  readonly bastionLogin!: pulumi.Output<BastionLogin> | undefined;
  /** SSH host keys of the members by name. */
  readonly memberHostKeys!: pulumi.Output<Record<string, string>>;
  /** The operator's SSH key, OpenSSH format; a secret. */
  readonly sshPrivateKey!: pulumi.Output<string>;
  /**
   * Name of the operators' EC2 key pair. Use it for other machines that operators need to log in
   * to.
   */
  readonly keyName!: pulumi.Output<string>;
  /** Id of the members' security group. */
  readonly memberSecurityGroup!: pulumi.Output<string>;
  /**
   * Id of the bastion's security group. To reach another machine through the bastion, allow this
   * group on that machine, and add an egress rule to this group.
   */
  readonly bastionSecurityGroup!: pulumi.Output<string>;
  /** Id of the hosted zone with the members' names; empty with `hostedZone: "none"`. */
  readonly hostedZoneId!: pulumi.Output<string>;
  /** Version of etcd: the configured one, or the one that the cluster already has. */
  readonly etcdVersion!: pulumi.Output<string>;
  /** URL of the CloudWatch dashboard; undefined if monitoring is off. */
  readonly dashboardUrl!: pulumi.Output<string> | undefined;
  /** The alarms as a Prometheus rules file, YAML. */
  readonly prometheusRules!: string;
  /** Id of the load balancer's hosted zone, for an alias record; empty without one. */
  readonly loadBalancerZoneId!: pulumi.Output<string>;
  /** Ids of the private subnets' route tables by zone; empty with `existingNetwork`. */
  readonly privateRouteTableIds!: Readonly<Record<string, pulumi.Output<string>>>;
  /** Every member's health at its last verification; resolves only after all are verified. */
  readonly health!: pulumi.Output<MemberHealth[]>;

  constructor(
    name: string,
    args: EtcdNodeGroupArgs,
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Passed by the enclosing `EtcdCluster`, which has validated the settings. */
    cluster?: NodeGroupClusterInputs,
  ) {
    const replacements = cluster?.replacements ?? new ReplacementGuard();
    const options = cluster ? opts : replacements.attachTo(dropPartDependencies(args, opts));
    super(
      "etcd-cluster:index:EtcdNodeGroup",
      name,
      cluster ? {} : buildPartUrnInputs(args),
      options,
    );
    const context =
      cluster?.context ?? createClusterContext(this, name, validateNodeGroupArgs(this, name, args));
    const parts = {
      network: getPartInternals(networkInternals, args.network),
      authority: getPartInternals(tlsAuthorityInternals, args.authority),
      bucket: getPartInternals(bucketInternals, args.bucket),
      ...(args.balancer && {
        balancer: getPartInternals(loadBalancerInternals, args.balancer),
      }),
    };
    const network = parts.network.resources;
    if (cluster === undefined) {
      // A standalone network's outputs do not wait for this safety check, so the node group
      // records the network in its own state.
      startSafetyCheck(
        context,
        undefined,
        parts.authority.resources,
        replacements.options,
        flattenPartSettings(parts),
      );
      replacements.include(Object.values(parts).map((part) => part.replacements));
    }
    const foundation: ClusterInfrastructure = {
      network,
      authority: parts.authority.resources,
      bucket: parts.bucket.resources,
      balancer: parts.balancer?.resources,
      firewall:
        cluster?.firewall ??
        createFirewall(context, network, args.balancer?.securityGroupId ?? false),
    };
    const { firstRootPem } = foundation.authority;
    const dependsOn = cluster
      ? context.allowed
      : requireSameRootCa(name, firstRootPem, context.inside);
    const machines = createMachines(context, foundation, { parent: this, dependsOn });
    const { nodes } = machines;
    const discovery = publishMemberEndpoints(context, foundation, nodes);
    const monitoring = createMonitoring(context, foundation, machines);
    publishClusterDescription(context, foundation, machines);
    const outputs = collectClusterOutputs(context, foundation, machines, monitoring, discovery);
    nodeGroupInternals.set(this, { foundation, outputs });
    context.records.recordPlacement(
      context.transition.allowed,
      nodes.placements,
      cluster ? undefined : network.remembered,
    );
    protectCluster(context, foundation, nodes, replacements);

    Object.assign(this, Object.fromEntries(outputNames.map((each) => [each, outputs[each]])));
    this.registerOutputs(keepKnownOutputs(this, { members: this.members, health: this.health }));
  }

  /**
   * Issues a client certificate from the group's authority, and returns it with a ready-to-use
   * connection.
   */
  issueClientCertificate(consumer: string, options?: ClientCertificateOptions): ClientCertificate {
    const { foundation, outputs } = getNodeGroupInternals(this);
    const issued = foundation.authority.issueConsumer(consumer, options);
    const { certificatePem, privateKeyPem } = issued;
    return { certificatePem, privateKeyPem, connection: buildEtcdConnection(outputs, issued) };
  }
}

/**
 * Stores the URNs of the authority and bucket as the group's inputs, so that the CLI can find them
 * even after a failed first `up`.
 */
function buildPartUrnInputs(args: EtcdNodeGroupArgs): pulumi.Inputs {
  const hasValidParts = checkPartTypes(args).length === 0;
  return hasValidParts
    ? { authority: resolveUrn(args.authority), bucket: resolveUrn(args.bucket) }
    : {};
}

/**
 * Drops the four parts from `dependsOn`. The group adds children to its parts, so depending on a
 * whole part would deadlock; it already waits for the outputs that it uses.
 */
function dropPartDependencies(
  { network, authority, bucket, balancer }: EtcdNodeGroupArgs,
  opts: pulumi.ComponentResourceOptions = {},
): pulumi.ComponentResourceOptions {
  const parts: readonly unknown[] = [network, authority, bucket, balancer];
  const given = parts.includes(opts.dependsOn) ? [] : opts.dependsOn;
  return Array.isArray(given)
    ? { ...opts, dependsOn: given.filter((each) => !parts.includes(each)) }
    : opts;
}
