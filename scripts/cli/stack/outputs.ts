/**
 * Reads the cluster's outputs from the stack. They are validated, because they become host names
 * and file contents.
 */

import type { ClusterDescription } from "../../../components/contract/stored/clusterDescription.ts";
import { exportPulumiState, getStateResources, type PulumiCheckpoint } from "./deployment.ts";
import { getClusterSelection } from "./selection.ts";
import {
  findClustersInState,
  getResourceName,
  deriveOutputsFromState,
  isKnownValue,
  unwrapStateSecrets,
  type ClusterStateResources,
} from "./stateOutputs.ts";
import { operatorUserName } from "../../../components/contract/access/accessControl.ts";
import { describeFromOption } from "./suggestedCommands.ts";
import { deriveTargetCluster, activateTargetCluster } from "./target.ts";
import { commandContext } from "./context.ts";
import {
  stackOutputsSchema,
  type ClusterStackOutputs,
  type NamedOperator,
} from "./outputsSchema.ts";

export { stackOutputsSchema, type ClusterStackOutputs, type NamedOperator };

export type StackMember = ClusterDescription["members"][number];

/** Whether there is a key to log in with: Pulumi's, or a named operator's own. */
export const hasSshAccess = ({ sshPrivateKey, operator }: ClusterStackOutputs): boolean =>
  sshPrivateKey !== undefined || operator !== undefined;

/** Reads the selected cluster, and makes it the target of all AWS calls. */
export async function readStackOutputs(): Promise<ClusterStackOutputs> {
  if (commandContext.readCluster) return commandContext.readCluster();
  const checkpoint = await exportPulumiState({ secrets: true });
  const stack = selectClusterOutputs(checkpoint, getClusterSelection().cluster);
  await setTargetCluster(checkpoint, stack);
  return stack;
}

/** Makes one of a state's clusters the target of all AWS calls. */
export async function setTargetCluster(
  checkpoint: PulumiCheckpoint,
  stack: ClusterStackOutputs,
): Promise<void> {
  const [first] = stack.members;
  // Match by volume id: clusters in different accounts or regions may have the same name.
  const own = findClustersInState(checkpoint).find(
    (each) => listMembersInState(each)?.[0]?.volumeId === first?.volumeId,
  );
  const names = { cluster: getClusterName(stack), zone: first?.zone, bucket: stack.backupBucket };
  await activateTargetCluster(deriveTargetCluster(getStateResources(checkpoint), own ?? [], names));
}

/** Derives the cluster's name in AWS from the name of a member's Auto Scaling group. */
export function getClusterName({ members: [first] }: Pick<ClusterStackOutputs, "members">): string {
  return first?.groupName.slice(0, -`-${first.name}`.length) ?? "";
}

export function listMembersInState(cluster: ClusterStateResources): StackMember[] | undefined {
  return stackOutputsSchema.shape.members.safeParse(deriveOutputsFromState(cluster)["members"])
    .data;
}

/**
 * The names that `--cluster` accepts: the cluster's own, if it has members, and its component's.
 */
function listAcceptedClusterNames(cluster: ClusterStateResources): string[] {
  const members = listMembersInState(cluster);
  return [
    ...(members ? [getClusterName({ members })] : []),
    ...cluster.slice(0, 1).map(getResourceName),
  ];
}

/** The clusters of a state; with a name, only that one. Throws if there is none of that name. */
export function findClustersByName(
  checkpoint: PulumiCheckpoint,
  name: string | undefined,
): ClusterStateResources[] {
  const all = findClustersInState(checkpoint);
  if (name === undefined) return all;
  const named = all.filter((each) => listAcceptedClusterNames(each)[0] === name);
  // Cluster names take precedence: one cluster's component may be named like another cluster.
  if (named.length === 1) return named;
  const found = all.find((each) => listAcceptedClusterNames(each)[1] === name);
  if (found !== undefined) return [found];
  if (named.length > 1) {
    const components = named.map((each) => listAcceptedClusterNames(each)[1]).join(", ");
    throw new Error(`several clusters are called ${name}: give --cluster one of ${components}`);
  }
  throw new Error(
    `--cluster ${name}: the stack has ${formatClusterNames(all) || "no cluster"}${describeFromOption()}`,
  );
}

/** Reads the selected cluster's resources from the state, without calling AWS. */
export async function readSelectedCluster(): Promise<ClusterStateResources> {
  return findSelectedCluster(await exportPulumiState({ secrets: true }));
}

export function findSelectedCluster(checkpoint: PulumiCheckpoint): ClusterStateResources {
  const [cluster, other] = findClustersByName(checkpoint, getClusterSelection().cluster);
  if (cluster === undefined) throw new Error("the stack has no cluster: run `pulumi up` first");
  if (other !== undefined)
    throw new Error("the stack has several clusters: choose one with --cluster");
  return cluster;
}

const formatClusterNames = (clusters: readonly ClusterStateResources[]): string =>
  clusters.map((each) => listAcceptedClusterNames(each)[0]).join(", ");

/**
 * Selects the named cluster, or the only one, or else the one whose `members` the stack exports,
 * which may belong to another stack.
 */
export function selectClusterOutputs(
  checkpoint: PulumiCheckpoint,
  name: string | undefined,
): ClusterStackOutputs {
  const all = findClustersByName(checkpoint, name);
  const [first] = all;
  if (first !== undefined && all.length === 1)
    return parseStackOutputs(deriveOutputsFromState(first));
  const root = getStateResources(checkpoint).find(({ type }) => type === "pulumi:pulumi:Stack");
  const exported = Object.fromEntries(
    // No output's schema accepts NaN, whereas Pulumi's marker would pass for a host or a bucket.
    Object.entries(root?.outputs ?? {}).map(([key, value]) => [
      key,
      isKnownValue(value ?? null) ? unwrapStateSecrets(value) : NaN,
    ]),
  );
  if (first === undefined) return parseStackOutputs(exported);
  const { data } = stackOutputsSchema.pick({ members: true }).safeParse(exported);
  if (data !== undefined) return selectClusterOutputs(checkpoint, getClusterName(data));
  throw new Error(
    `the stack has several clusters (${formatClusterNames(all)}): choose one with --cluster`,
  );
}

export function requireBackupBucket({ backupBucket }: ClusterStackOutputs): string {
  if (backupBucket !== undefined) return backupBucket;
  throw new Error("the stack has no bucket: run `pulumi up`, or export backupBucket");
}

/** The CA, certificate and key for mutual TLS, in PEM. */
export interface ClientTlsCredentials {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** The operators' certificate, or that of a user; undefined if the stack has none. */
export function findClientTls(
  stack: ClusterStackOutputs,
  user?: string,
): ClientTlsCredentials | undefined {
  const { caCertificate: ca, clientCertificate, clientKey, userCertificates = {} } = stack;
  const { certificate, key } =
    user === undefined || user === operatorUserName
      ? { certificate: clientCertificate, key: clientKey }
      : (new Map(Object.entries(userCertificates)).get(user) ?? {});
  return ca === undefined || certificate === undefined || key === undefined
    ? undefined
    : { ca, certificate, key };
}

/** Returns the client certificate, or throws an error that lists the users who have one. */
export function requireClientTls(stack: ClusterStackOutputs, user?: string): ClientTlsCredentials {
  const tls = findClientTls(stack, user);
  if (tls !== undefined) return tls;
  const users = Object.keys(stack.userCertificates ?? {}).join(", ");
  throw new Error(
    user === undefined
      ? "the stack has no client certificate: run `pulumi up`, or export caCertificate, clientCertificate and clientKey"
      : `--user ${user}: the stack has certificates for ${users || "no user"}; issueClientCertificate() makes one`,
  );
}

/** Resolves member names, without duplicates. An argument may hold several, separated by commas. */
export function resolveMemberNames(
  stack: ClusterStackOutputs,
  texts: readonly string[],
): StackMember[] {
  const names = texts.flatMap((text) => text.trim().split(/\s*,\s*|\s+/));
  return [...new Set(names.map((name) => requireMember(stack, name)))];
}

/** Validates stack outputs; throws an error that names the missing ones. */
export function parseStackOutputs(outputs: unknown): ClusterStackOutputs {
  const derived = stackOutputsSchema.safeParse(outputs);
  if (derived.success) return derived.data;
  // Print only the outputs' names: zod's own message might quote a secret value.
  const missing = [...new Set(derived.error.issues.map(({ path }) => String(path[0])))].join(", ");
  throw new Error(
    `the stack has no cluster yet (missing: ${missing}): run \`pulumi up\` first, or select another stack${describeFromOption()}`,
  );
}

/** The named member; throws an error that lists the members if there is none. */
export function requireMember(stack: ClusterStackOutputs, name: string): StackMember {
  const found = stack.members.find((member) => member.name === name.toLowerCase());
  if (found === undefined) {
    const names = stack.members.map((member) => member.name).join(", ");
    throw new Error(`there is no member ${name}; the cluster has ${names}`);
  }
  return found;
}
