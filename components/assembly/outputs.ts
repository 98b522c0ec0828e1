/** Collects the cluster's outputs from its parts. */

import * as pulumi from "@pulumi/pulumi";

import { tcpPorts } from "../contract/names/ports.ts";
import { formatPrometheusRules } from "../plan/monitoring/prometheusRules.ts";
import {
  type GatewayConnection,
  buildEtcdConnection,
  createConnectionDelivery,
} from "../resources/connection.ts";
import type { DnsDiscovery } from "../resources/discovery.ts";
import type { ClusterMonitoring } from "../resources/monitoring.ts";
import type { ClusterContext } from "./context.ts";
import { renderPeoplePolicies } from "./description.ts";
import type { ClusterInfrastructure } from "./foundation.ts";
import type { ClusterMachines } from "./machines.ts";

/** The outputs of a cluster; `EtcdCluster` documents each. */
export type ClusterOutputs = ReturnType<typeof collectClusterOutputs>;

/**
 * Collects the cluster's outputs, and issues the operators' client certificate, which is one of
 * them.
 */
export function collectClusterOutputs(
  context: ClusterContext,
  { network, bucket, firewall, authority, balancer }: ClusterInfrastructure,
  { operator, keyName, bastion, jumpHost, nodes }: ClusterMachines,
  monitoring: ClusterMonitoring | undefined,
  discovery: DnsDiscovery,
) {
  const { options, etcdVersion } = context;
  const alarmDays = options.monitoring.certificateDaysLeft;
  const client = authority.issueOperator();
  bucket.recordCertificateExpiry("operator", client, alarmDays);
  const endpoints = {
    clientEndpoints: pulumi
      .all(nodes.identities.map(({ address }) => address))
      .apply((addresses) => addresses.map((address) => `https://${address}:${tcpPorts.client}`)),
    loadBalancerEndpoint: balancer?.endpoint ?? pulumi.output(""),
    caCertificate: authority.caBundlePem,
  };
  const buildGatewayConnection = (user: string): pulumi.Output<GatewayConnection> => {
    const { issued, login } = authority.issueGatewayClient(user);
    bucket.recordCertificateExpiry(`gateway-${user}`, issued, alarmDays);
    return pulumi
      .all([buildEtcdConnection(endpoints, issued), login])
      .apply(([connection, credentials]) => ({ ...connection, ...credentials }));
  };
  const gatewayUsers = options.grpcGateway ? options.accessControl.users : [];
  const gatewayConnections = new Map(
    gatewayUsers.map(({ name }) => [name, buildGatewayConnection(name)]),
  );
  const cluster = { ...endpoints, keyArn: bucket.keyArn, tags: context.tags };
  const deliverConnections = createConnectionDelivery(context.name, cluster, context.inside);
  authority.forEachConsumer((consumer) => {
    bucket.recordCertificateExpiry(`consumer-${consumer.name}`, consumer.issued, alarmDays);
    deliverConnections(consumer, gatewayConnections.get(consumer.name));
  });
  const roles = [
    ...nodes.identities.map(({ member, role }) => [member, role] as const),
    ...(bastion === undefined ? [] : [["bastion", bastion.role] as const]),
  ];
  return {
    ...endpoints,
    clientCertificate: client.certificatePem,
    clientKey: client.privateKeyPem,
    connection: buildEtcdConnection(endpoints, client),
    clientConnections: pulumi.secret(
      Object.fromEntries(
        Object.entries(options.clientCertificates).map(([name, how]) => [
          name,
          buildEtcdConnection(endpoints, authority.issueConsumer(name, how)),
        ]),
      ),
    ),
    gatewayConnections: Object.fromEntries(gatewayConnections),
    members: nodes.members,
    backupBucket: bucket.bucketName,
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
    keyName,
    clientSecurityGroup: firewall.groupIds.clients,
    bastionSecurityGroup: firewall.groupIds.bastion,
    roleNames: Object.fromEntries(roles.map(([machine, role]) => [machine, role.roleName])),
    roleArns: Object.fromEntries(roles.map(([machine, role]) => [machine, role.roleArn])),
    privateSubnetIds: network.privateSubnetIds,
    publicSubnetIds: network.publicSubnetIds,
    privateRouteTableIds: network.privateRouteTableIds,
    memberSecurityGroup: firewall.groupIds.members,
    loadBalancerSecurityGroup: firewall.groupIds.balancer,
    loadBalancerDnsName: balancer?.dnsName ?? pulumi.output(""),
    loadBalancerZoneId: balancer?.zoneId ?? pulumi.output(""),
    kmsKeyArn: bucket.keyArn,
    backupBucketArn: bucket.bucketArn,
    hostedZoneId: discovery.zoneId,
    etcdVersion,
    vpcId: network.vpcId,
    alarmTopicArn: monitoring?.topicArn,
    dashboardUrl: monitoring?.dashboardUrl,
    prometheusRules: formatPrometheusRules(options),
    ...renderPeoplePolicies(context, bucket, monitoring?.topicArn),
    health: nodes.health,
  };
}
