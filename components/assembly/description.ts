/** Publishes what people need to work without the state: the description, and their policies. */

import * as pulumi from "@pulumi/pulumi";

import { toCanonicalJson } from "../contract/util/canonicalJson.ts";
import type { ClusterDescription } from "../contract/stored/clusterDescription.ts";
import { formatOperatorLogin } from "../contract/access/operators.ts";
import { buildOperatorPolicy, buildViewerPolicy } from "../plan/policies/peoplePolicies.ts";
import type { ClusterContext } from "./context.ts";
import type { ClusterInfrastructure } from "./foundation.ts";
import type { ClusterMachines } from "./machines.ts";

/**
 * Stores the cluster's description in the bucket. It must not wait for any machine: like every
 * object, it precedes the bucket's versioning, for which the machines wait.
 */
export function publishClusterDescription(
  { options, artifacts }: ClusterContext,
  { bucket }: ClusterInfrastructure,
  { bastion, jumpHost, nodes }: ClusterMachines,
): void {
  const description: pulumi.Output<ClusterDescription> = pulumi.output({
    members: nodes.placements,
    memberHostKeys: Object.fromEntries(nodes.identities.map((each) => [each.member, each.hostKey])),
    bastionHost: bastion?.elasticIp ?? jumpHost?.host ?? "",
    bastionHostKey: jumpHost?.hostKey ?? "",
    ...(bastion === undefined &&
      jumpHost !== undefined && { bastionLogin: { port: jumpHost.port, user: jumpHost.user } }),
    deletionProtection: options.deletionProtection,
    artifacts: Object.fromEntries(
      Object.entries(artifacts).map(([name, file]) => [name, { sha256: file.sha256 }]),
    ),
    operators: Object.fromEntries(
      Object.entries(options.operators).map(([name, { role, sshPublicKey }]) => [
        name,
        { role, sshPublicKey, login: formatOperatorLogin(name) },
      ]),
    ),
  });
  bucket.storeDescription(description.apply(toCanonicalJson));
}

/** Renders the viewer's and the operator's IAM policies as JSON. */
export function renderPeoplePolicies(
  { options: { clusterName: cluster, region }, partition, accountId }: ClusterContext,
  { bucketArn, keyArn }: ClusterInfrastructure["bucket"],
  topicArn: pulumi.Output<string> | undefined,
): Record<"viewerPolicy" | "operatorPolicy", pulumi.Output<string>> {
  const scope = pulumi.output({
    cluster,
    region,
    partition,
    accountId,
    bucketArn,
    keyArn,
    topicArn,
  });
  return {
    viewerPolicy: scope.apply((known) => toCanonicalJson(buildViewerPolicy(known))),
    operatorPolicy: scope.apply((known) => toCanonicalJson(buildOperatorPolicy(known))),
  };
}
