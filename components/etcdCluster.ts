/** The component that users import: it checks the arguments, and puts all parts together. */

import * as pulumi from "@pulumi/pulumi";

import { type ClusterContext, contextOf } from "./assembly/context.ts";
import {
  createAuthority,
  createBalancer,
  createFirewall,
  createNetwork,
  createStorage,
  type Foundation,
} from "./assembly/foundation.ts";
import { createMachines, type Machines } from "./assembly/machines.ts";
import { protect } from "./assembly/protection.ts";
import { createMonitoring, publishMembers } from "./assembly/service.ts";
import { connectionOf, type EtcdConnection } from "./resources/connection.ts";
import { consumerNameProblem, operator as operatorName } from "./contract/accessControl.ts";
import { ports } from "./contract/ports.ts";
import type { EtcdClusterArgs } from "./etcdClusterArgs.ts";
import type { Monitoring } from "./resources/monitoring.ts";
import type { MemberHealth } from "./plan/machine/health.ts";
import type { MemberSummary } from "./plan/network/layout.ts";
import { prometheusRules } from "./plan/monitoring/prometheusRules.ts";
import type { ClientCertificateOptions, IssuedCertificate } from "./resources/tlsAuthority.ts";
import { Replacements } from "./guards/replacements.ts";

/** Signs certificates for a cluster's clients. It is not a field, because other languages see every field as an output, even a private one. */
const signers = new WeakMap<EtcdCluster, Foundation>();

/** The login on a bastion that the cluster did not create. */
export interface BastionLogin {
  /** Port of its sshd. */
  port: number;
  /** Name of the user. */
  user: string;
  /** The user's private key; a secret. */
  privateKey: string;
}

/** A client's own certificate and key, and everything else that its library needs. */
export interface ClientCertificate extends IssuedCertificate {
  /** Endpoints, authorities, certificate and key in one object; a secret. */
  connection: pulumi.Output<EtcdConnection>;
}

/**
 * A self-healing etcd cluster on AWS. It creates:
 *
 * 1. a VPC over several zones (or uses yours);
 * 2. a KMS key, and the backup bucket with the machines' artifacts;
 * 3. the security groups, two certificate authorities, and an internal network load balancer;
 * 4. a bastion, through which Pulumi bootstraps and verifies one member after another;
 * 5. per member: an address, an encrypted volume, certificates, an IAM role, and an auto scaling group of one machine;
 * 6. the balancer's targets, DNS names and SRV records;
 * 7. alarms, a topic for their notifications, and a dashboard.
 *
 * You pay for its machines, volumes, NAT gateways, load balancer, metrics and alarms. If any argument is wrong, nothing is created.
 */
export class EtcdCluster extends pulumi.ComponentResource {
  /** The members' endpoints, `https://<address>:2379`; the best choice for clients. */
  readonly clientEndpoints!: pulumi.Output<string[]>;
  /** The load balancer's endpoint, for clients that accept only one. */
  readonly loadBalancerEndpoint!: pulumi.Output<string>;
  /** Certificate authorities of the members, PEM: one, or two while one is being replaced. */
  readonly caCertificate!: pulumi.Output<string>;
  /** A client certificate for operators, PEM. */
  readonly clientCertificate!: pulumi.Output<string>;
  /** Its key, PEM; a secret. */
  readonly clientKey!: pulumi.Output<string>;
  /** The members. */
  readonly members!: pulumi.Output<MemberSummary[]>;
  /** Name of the bucket. */
  readonly backupBucket!: pulumi.Output<string>;
  /** Name of the bucket with its copy in `backup.secondRegion`; empty without one. */
  readonly backupCopy!: pulumi.Output<string>;
  /** Public address of the bastion, or the host of your own; empty if members are reached directly. */
  readonly bastionHost!: pulumi.Output<string>;
  /** SSH host key of the bastion; empty without one. */
  readonly bastionHostKey!: pulumi.Output<string>;
  /** The login on your own bastion; a secret, and undefined if the cluster created the bastion. */
  readonly bastionLogin!: pulumi.Output<BastionLogin> | undefined;
  /** SSH host keys of the members by name. */
  readonly memberHostKeys!: pulumi.Output<Record<string, string>>;
  /** The operator's SSH key, OpenSSH format; a secret. */
  readonly sshPrivateKey!: pulumi.Output<string>;
  /** Name of the operators' key pair in EC2, for other machines that they should be able to log in to. */
  readonly keyName!: pulumi.Output<string>;
  /** Id of the security group whose machines may reach etcd. */
  readonly clientSecurityGroup!: pulumi.Output<string>;
  /**
   * Id of the bastion's security group. To reach another machine through the bastion, admit this group there, and add a rule that lets the
   * bastion connect to it.
   */
  readonly bastionSecurityGroup!: pulumi.Output<string>;
  /** Ids of the private subnets by zone, for machines beside the cluster. */
  readonly privateSubnetIds!: Readonly<Record<string, pulumi.Output<string>>>;
  /**
   * The operators' connection: endpoints, authorities, certificate and key in one object; a secret. Other clients have their own:
   * `issueClientCertificate("app").connection`.
   */
  readonly connection!: pulumi.Output<EtcdConnection>;
  /** Version of etcd: the configured one, or the one that the cluster already has. */
  readonly etcdVersion!: pulumi.Output<string>;
  /** Id of the VPC. */
  readonly vpcId!: pulumi.Output<string>;
  /** ARN of the topic that gets the alarms' notifications; undefined without monitoring. */
  readonly alarmTopicArn!: pulumi.Output<string> | undefined;
  /** URL of the dashboard in CloudWatch's console; undefined without monitoring. */
  readonly dashboardUrl!: pulumi.Output<string> | undefined;
  /** The alarms as a Prometheus rules file, YAML. */
  readonly prometheusRules!: string;
  /** Every member's health at its last verification; resolves only after all are verified. */
  readonly health!: pulumi.Output<MemberHealth[]>;

  constructor(name: string, args: EtcdClusterArgs, opts?: pulumi.ComponentResourceOptions) {
    const replacements = new Replacements();
    const transformations = [...(opts?.transformations ?? []), replacements.see];
    super("etcd-cluster:index:EtcdCluster", name, {}, { ...opts, transformations });
    const context = contextOf(this, name, args);
    const network = createNetwork(context);
    const storage = createStorage(context);
    const firewall = createFirewall(context, network);
    const authority = createAuthority(context);
    const balancer = createBalancer(context, network, firewall);
    const foundation = { network, storage, firewall, authority, balancer };
    const machines = createMachines(context, foundation);
    publishMembers(context, foundation, machines.nodes);
    const monitoring = createMonitoring(context, storage, machines.nodes);

    signers.set(this, foundation);
    Object.assign(this, outputsOf(context, foundation, machines, monitoring));
    protect(context, foundation, machines.nodes, replacements);
    const { clientEndpoints, loadBalancerEndpoint, members, health } = this;
    this.registerOutputs({ clientEndpoints, loadBalancerEndpoint, members, health });
  }

  /**
   * Issues a client certificate for a consumer, for instance `issueClientCertificate("patroni")`. The name becomes the certificate's common
   * name, which is etcd's user name when access control is on: `accessControl.users` gives it permissions. The result's `connection` has
   * everything that the consumer needs. `{ leafOnly: true }` is for clients that present only a single certificate.
   */
  issueClientCertificate(consumer: string, options?: ClientCertificateOptions): ClientCertificate {
    const problem = consumerNameProblem(consumer);
    if (problem !== undefined) {
      throw new pulumi.InputPropertyError({
        propertyPath: "consumer",
        reason: `${JSON.stringify(consumer)}: ${problem.rule}; ${problem.remedy}`,
      });
    }
    const foundation = signers.get(this);
    if (foundation === undefined) {
      throw new Error("the cluster was not built, so it has no certificate authority");
    }
    const what = `consumer-${consumer}`;
    const issued = foundation.authority.issueClient(what, { commonName: consumer }, options);
    foundation.storage.bucket.noteExpiry(what, issued.endsAt);
    const { certificatePem, privateKeyPem } = issued;
    return { certificatePem, privateKeyPem, connection: connectionOf(this, issued) };
  }
}

/** Every output; one that is missing does not compile. */
type Outputs = Omit<EtcdCluster, keyof pulumi.ComponentResource | "issueClientCertificate">;

function outputsOf(
  { options, etcdVersion }: ClusterContext,
  { network, storage: { bucket, copy }, firewall, authority, balancer }: Foundation,
  { operator, keyPair, bastion, jumpHost, nodes }: Machines,
  monitoring: Monitoring | undefined,
): Outputs {
  const client = authority.issueClient("operator", { commonName: operatorName });
  bucket.noteExpiry("operator", client.endsAt);
  const endpoints = {
    clientEndpoints: pulumi
      .all(nodes.identities.map(({ address }) => address))
      .apply((addresses) => addresses.map((address) => `https://${address}:${ports.client}`)),
    loadBalancerEndpoint: balancer.endpoint,
    caCertificate: authority.caBundlePem,
  };
  return {
    ...endpoints,
    clientCertificate: client.certificatePem,
    clientKey: client.privateKeyPem,
    connection: connectionOf(endpoints, client),
    members: nodes.members,
    backupBucket: bucket.bucketName,
    backupCopy: copy?.bucketName ?? pulumi.output(""),
    bastionHost: pulumi.output(jumpHost?.host ?? ""),
    bastionHostKey: pulumi.output(jumpHost?.hostKey ?? ""),
    bastionLogin:
      bastion !== undefined || jumpHost === undefined
        ? undefined
        : pulumi.secret({
            port: jumpHost.port,
            user: jumpHost.user,
            privateKey: jumpHost.privateKey,
          }),
    memberHostKeys: pulumi.all(
      Object.fromEntries(nodes.identities.map(({ member, hostKey }) => [member, hostKey])),
    ),
    sshPrivateKey: pulumi.secret(operator.privateKeyOpenssh),
    keyName: keyPair.keyName,
    clientSecurityGroup: firewall.groupIds.clients,
    bastionSecurityGroup: firewall.groupIds.bastion,
    privateSubnetIds: network.privateSubnetIds,
    etcdVersion,
    vpcId: network.vpcId,
    alarmTopicArn: monitoring?.topicArn,
    dashboardUrl: monitoring?.dashboardUrl,
    prometheusRules: prometheusRules(options),
    health: nodes.health,
  };
}
