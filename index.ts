/** The Pulumi program: creates one cluster from the stack's config and exports its outputs. */

import * as pulumi from "@pulumi/pulumi";

import { EtcdCluster } from "./components/index.ts";
import { readStackConfig } from "./config.ts";
import { hasStaleAgent } from "./scripts/program/agentSources.ts";

const { name, args } = readStackConfig();
if (hasStaleAgent(process.cwd())) {
  throw new pulumi.RunError("The agent was not built from this checkout's sources: run `npm ci`.");
}
const cluster = new EtcdCluster(name, args, {}, { fromStackConfig: true });

/** `https://<address>:2379` of every member. */
export const clientEndpoints = cluster.clientEndpoints;
/** The load balancer's endpoint, for clients that accept only one. */
export const loadBalancerEndpoint = cluster.loadBalancerEndpoint;
/** CA certificate that clients use to verify the members, PEM. */
export const caCertificate = cluster.caCertificate;
/** The operators' client certificate, PEM. */
export const clientCertificate = cluster.clientCertificate;
/** Private key of the operators' client certificate, PEM; secret. */
export const clientKey = cluster.clientKey;
/** A client certificate and key for each user in `accessControl.users`, PEM; secret. */
export const userCertificates = pulumi.secret(
  Object.fromEntries(
    Object.keys(args.accessControl?.users ?? {}).map((user) => {
      const options = args.clientCertificates?.[user];
      const { certificatePem, privateKeyPem } = cluster.issueClientCertificate(user, options);
      return [user, { certificate: certificatePem, key: privateKeyPem }];
    }),
  ),
);
/** Endpoints, CA certificates, certificate and key for each of `clientCertificates`; secret. */
export const clientConnections = cluster.clientConnections;
/** With `grpcGateway`, a connection with a password for each of `accessControl.users`; secret. */
export const gatewayConnections = cluster.gatewayConnections;
/** Name, zone, address, volume and auto scaling group of every member. */
export const members = cluster.members;
/** Name of the bucket with backups, artifacts and the cluster record. */
export const backupBucket = cluster.backupBucket;
/** Name of the backup bucket's replica in the second region; empty if there is none. */
export const backupCopy = cluster.backupCopy;
/** Public address of the bastion. */
export const bastionHost = cluster.bastionHost;
/** SSH host key of the bastion. */
export const bastionHostKey = cluster.bastionHostKey;
/**
 * User, key and port of your own bastion; secret. Null if you have none, because Pulumi warns about
 * an undefined output on every run.
 */
export const bastionLogin = cluster.bastionLogin ?? null;
/** SSH host keys of the members. */
export const memberHostKeys = cluster.memberHostKeys;
/** The operators' SSH key; secret. */
export const sshPrivateKey = cluster.sshPrivateKey;
/** Machines in this security group may reach etcd. */
export const clientSecurityGroup = cluster.clientSecurityGroup;
/** Names and ARNs of the machines' IAM roles, by machine. */
export const roleNames = cluster.roleNames;
export const roleArns = cluster.roleArns;
/** Version of etcd. */
export const etcdVersion = cluster.etcdVersion;
/** Region, cluster name and VPC, for scripts. */
export const region = args.region;
export const clusterName = args.clusterName;
export const vpcId = cluster.vpcId;
/** The SNS topic for alarm notifications, and the CloudWatch dashboard. */
export const alarmTopicArn = cluster.alarmTopicArn;
export const dashboardUrl = cluster.dashboardUrl;
/** IAM policies, JSON, for people who run `etcd-cluster` without the state. */
export const viewerPolicy = cluster.viewerPolicy;
export const operatorPolicy = cluster.operatorPolicy;
/** Each member's health as reported by `verify`. Resolves only after all members are verified. */
export const health = cluster.health;
