/** The `EtcdCluster` component: validates the arguments and assembles the five parts. */

import * as pulumi from "@pulumi/pulumi";

import { validateClusterArgs } from "./assembly/checks.ts";
import { startSafetyCheck, createClusterContext, type ClusterContext } from "./assembly/context.ts";
import { createBucketReplica, createFirewall, createKmsKey } from "./assembly/foundation.ts";
import { keepKnownOutputs, preserveOutputs, readPreviousOutputs } from "./engine/lastRun.ts";
import { withholdUntil } from "./engine/order.ts";
import type { ClientCertificateOptions, EtcdClusterArgs } from "./etcdClusterArgs.ts";
import { resolveExistingSubnets } from "./guards/existingSubnets.ts";
import { getDefaultProviderRegion } from "./guards/providerRegion.ts";
import { ReplacementGuard } from "./guards/replacements.ts";
import { BackupBucket, bucketInternals } from "./parts/backupBucket.ts";
import { getPartInternals } from "./parts/context.ts";
import { getNodeGroupInternals, EtcdNodeGroup } from "./parts/etcdNodeGroup.ts";
import { LoadBalancer } from "./parts/loadBalancer.ts";
import { Network, networkInternals } from "./parts/network.ts";
import { TlsAuthority, tlsAuthorityInternals } from "./parts/tlsAuthority.ts";
import type { MemberHealth } from "./plan/machine/health.ts";
import type { MemberSummary } from "./plan/network/layout.ts";
import type { BastionLogin } from "./resources/bastionLogin.ts";
import type {
  ClientCertificate,
  EtcdConnection,
  GatewayConnection,
} from "./resources/connection.ts";
import { assumeUnchangedIds } from "./guards/unknownInputs.ts";

/**
 * Each cluster's node group. It is not a field, because other languages see even private fields as
 * outputs.
 */
const nodeGroupsByCluster = new WeakMap<EtcdCluster, EtcdNodeGroup>();

/**
 * A self-healing etcd cluster on AWS. It creates:
 *
 * 1. a VPC over several zones (or uses yours);
 * 2. a KMS key, and the backup bucket with the machines' artifacts;
 * 3. the security groups, two certificate authorities, and an internal network load balancer;
 * 4. a bastion, through which Pulumi bootstraps and verifies one member after another;
 * 5. per member: an address, an encrypted volume, certificates, an IAM role, and an auto scaling
 *    group of one machine;
 * 6. the balancer's targets, DNS names and SRV records;
 * 7. alarms, a topic for their notifications, and a dashboard.
 *
 * You pay for its machines, volumes, NAT gateways, load balancer, metrics and alarms. If any
 * argument is wrong, nothing is created.
 */
export class EtcdCluster extends pulumi.ComponentResource {
  /** The members' endpoints, `https://<address>:2379`; the best choice for clients. */
  readonly clientEndpoints!: pulumi.Output<string[]>;
  /** The load balancer's endpoint, for clients that accept only one; empty without one. */
  readonly loadBalancerEndpoint!: pulumi.Output<string>;
  /** CA certificates that clients use to verify the members, PEM: one, or two during a rotation. */
  readonly caCertificate!: pulumi.Output<string>;
  /** A client certificate for operators, PEM. */
  readonly clientCertificate!: pulumi.Output<string>;
  /** Private key of the operators' client certificate, PEM; a secret. */
  readonly clientKey!: pulumi.Output<string>;
  /** Name, zone, address, volume and auto scaling group of every member. */
  readonly members!: pulumi.Output<MemberSummary[]>;
  /** Name of the backup bucket. */
  readonly backupBucket!: pulumi.Output<string>;
  /** Name of the backup bucket's replica in `backup.secondRegion`; empty if there is none. */
  readonly backupCopy!: pulumi.Output<string>;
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
  /** Id of the security group whose machines may reach etcd. */
  readonly clientSecurityGroup!: pulumi.Output<string>;
  /**
   * Id of the bastion's security group. To reach another machine through the bastion, allow this
   * group on that machine, and add an egress rule to this group.
   */
  readonly bastionSecurityGroup!: pulumi.Output<string>;
  /** Names of the machines' IAM roles, by machine: `m1`, `m2`, … and the cluster's `bastion`. */
  readonly roleNames!: Readonly<Record<string, pulumi.Output<string>>>;
  /** ARNs of the machines' IAM roles, by machine. */
  readonly roleArns!: Readonly<Record<string, pulumi.Output<string>>>;
  /** Ids of the private subnets by zone, for other machines in the cluster's VPC. */
  readonly privateSubnetIds!: Readonly<Record<string, pulumi.Output<string>>>;
  /**
   * The operators' connection: endpoints, CA certificates, certificate and key in one object; a
   * secret. Give other clients their own certificates.
   */
  readonly connection!: pulumi.Output<EtcdConnection>;
  /** A connection for each of `clientCertificates`, by name; a secret. */
  readonly clientConnections!: pulumi.Output<Record<string, EtcdConnection>>;
  /**
   * With `grpcGateway`, a connection with a password for each of `accessControl.users`, by name;
   * secrets. Clients of the JSON gateway, such as Patroni, need it when access control is on.
   */
  readonly gatewayConnections!: Readonly<Record<string, pulumi.Output<GatewayConnection>>>;
  /** Version of etcd: the configured one, or the one that the cluster already has. */
  readonly etcdVersion!: pulumi.Output<string>;
  /** Id of the VPC. */
  readonly vpcId!: pulumi.Output<string>;
  /** ARN of the SNS topic for alarm notifications; undefined if monitoring is off. */
  readonly alarmTopicArn!: pulumi.Output<string> | undefined;
  /** URL of the CloudWatch dashboard; undefined if monitoring is off. */
  readonly dashboardUrl!: pulumi.Output<string> | undefined;
  /** The alarms as a Prometheus rules file, YAML. */
  readonly prometheusRules!: string;
  /** An IAM policy, JSON, for people who look at the cluster; it reads no key or value. */
  readonly viewerPolicy!: pulumi.Output<string>;
  /** An IAM policy, JSON, for people on call; it reads backups and replaces machines. */
  readonly operatorPolicy!: pulumi.Output<string>;
  /** DNS name of the load balancer; empty without one. */
  readonly loadBalancerDnsName!: pulumi.Output<string>;
  /** Id of the load balancer's hosted zone, for an alias record; empty without one. */
  readonly loadBalancerZoneId!: pulumi.Output<string>;
  /** Id of the hosted zone with the members' names; empty with `hostedZone: "none"`. */
  readonly hostedZoneId!: pulumi.Output<string>;
  /** ARN of the backup bucket. */
  readonly backupBucketArn!: pulumi.Output<string>;
  /** ARN of the KMS key, for readers of backups or of a `parameterName`. */
  readonly kmsKeyArn!: pulumi.Output<string>;
  /** Id of the members' security group. */
  readonly memberSecurityGroup!: pulumi.Output<string>;
  /** Id of the load balancer's security group, which exists even without a load balancer. */
  readonly loadBalancerSecurityGroup!: pulumi.Output<string>;
  /** Ids of the public subnets by zone; empty if `existingNetwork` has none. */
  readonly publicSubnetIds!: Readonly<Record<string, pulumi.Output<string>>>;
  /** Ids of the private subnets' route tables by zone; empty with `existingNetwork`. */
  readonly privateRouteTableIds!: Readonly<Record<string, pulumi.Output<string>>>;
  /** Every member's health at its last verification; resolves only after all are verified. */
  readonly health!: pulumi.Output<MemberHealth[]>;

  constructor(
    name: string,
    args: EtcdClusterArgs,
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Set by this repository's program, which reports unused config keys itself. */
    origin?: { readonly fromStackConfig: boolean },
  ) {
    const replacements = new ReplacementGuard();
    super("etcd-cluster:index:EtcdCluster", name, {}, preserveOutputs(replacements.attachTo(opts)));
    const checked = validateClusterArgs(name, args, getDefaultProviderRegion(this));
    const context = withSubnetsByZone(
      createClusterContext(this, name, checked, origin?.fromStackConfig),
    );
    const { group, backupCopy } = createClusterParts(
      { ...context, args: assumeUnchangedIds(context.args, context.records.state) },
      replacements,
    );
    nodeGroupsByCluster.set(this, group);
    Object.assign(this, {
      ...getNodeGroupInternals(group).outputs,
      backupCopy,
    } satisfies EtcdClusterOutputs);
    const { clientEndpoints, loadBalancerEndpoint, members, health } = this;
    this.registerOutputs(
      keepKnownOutputs(this, { clientEndpoints, loadBalancerEndpoint, members, health }),
    );
  }

  /**
   * Issues a client certificate for a consumer, for instance `issueClientCertificate("patroni")`.
   * The name becomes the certificate's common name, which is etcd's user name when access control
   * is on: `accessControl.users` gives it permissions. The result's `connection` has everything
   * that the consumer needs. `{ leafOnly: true }` is for clients that present only a single
   * certificate.
   */
  issueClientCertificate(consumer: string, options?: ClientCertificateOptions): ClientCertificate {
    const group = nodeGroupsByCluster.get(this);
    if (group === undefined) {
      throw new Error("the cluster was not built, so it has no certificate authority");
    }
    return group.issueClientCertificate(consumer, options);
  }
}

/** Lists the subnets of `existingNetwork` by zone, and makes the safety check wait for their check. */
function withSubnetsByZone(context: ClusterContext): ClusterContext {
  const { component, args, options, records } = context;
  if (args.existingNetwork === undefined) return context;
  const { network, checked } = resolveExistingSubnets(args.existingNetwork, {
    component,
    zones: options.zones,
    needsPublicSubnets: options.bastion.create,
    running: records.state.then((state) => (state.members.length > 0 ? state.network : undefined)),
  });
  const vpcId = withholdUntil(checked, pulumi.output(network.vpcId));
  return {
    ...context,
    args: { ...args, existingNetwork: { ...network, vpcId } },
    options: {
      ...options,
      existingNetwork: { ...network, privateSubnetIds: undefined, publicSubnetIds: undefined },
    },
  };
}

/** Creates the parts of a cluster, and starts the safety check that they all wait for. */
function createClusterParts(
  context: ClusterContext,
  replacements: ReplacementGuard,
): { group: EtcdNodeGroup; backupCopy: pulumi.Output<string> } {
  const { name, component, inside } = context;
  // Register the network and the authority at once, because the safety check reads their records.
  // Their children still wait for the check.
  const network = new Network(`${name}-network`, {}, { parent: component }, { context });
  const authority = new TlsAuthority(`${name}-tls`, {}, { parent: component }, { context });
  const issuer = getPartInternals(tlsAuthorityInternals, authority).resources;
  startSafetyCheck(context, readPreviousOutputs(network), issuer, replacements.options);
  const { vpcId, subnetIds } = network;
  const kmsKeyArn = createKmsKey(name, context, inside);
  const bucket = new BackupBucket(`${name}-backup`, { kmsKeyArn }, inside, { context });
  const copy = createBucketReplica(context, getPartInternals(bucketInternals, bucket).resources);
  const firewall = createFirewall(context, getPartInternals(networkInternals, network).resources);
  const place = { vpcId, subnetIds, securityGroupId: firewall.groupIds.balancer };
  const balancer = context.options.loadBalancer
    ? new LoadBalancer(`${name}-balancer`, place, inside, { context })
    : undefined;
  const parts = { network, authority, bucket, balancer, adminCidrs: context.args.adminCidrs };
  const group = new EtcdNodeGroup(name, parts, inside, {
    context,
    firewall,
    replacements,
  });
  return { group, backupCopy: copy?.bucketName ?? pulumi.output("") };
}

/** All output fields of `EtcdCluster`, so that a missing output is a compile error. */
type EtcdClusterOutputs = Omit<
  EtcdCluster,
  keyof pulumi.ComponentResource | "issueClientCertificate"
>;
