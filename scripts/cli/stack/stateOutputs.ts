/**
 * Finds the clusters in Pulumi's state, and derives their outputs from their resources. A program
 * need not export anything, and a failed `up` leaves machines to inspect but no outputs.
 */

import { z } from "zod";
import { formatSshKeySuffix } from "../../../components/contract/access/operators.ts";
import { unknownValueMarker } from "../../../components/contract/stored/runRecords.ts";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import {
  getStateResources,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "./deployment.ts";

/** One cluster's resources. The first is its `EtcdCluster`, or a standalone `EtcdNodeGroup`. */
export type ClusterStateResources = readonly PulumiStateResource[];

export const buildComponentType = (name: string): string => `etcd-cluster:index:${name}`;

/**
 * Returns the resources with these URNs and all their descendants, the first URN's at the front.
 */
export function collectResourceSubtrees(
  resources: ClusterStateResources,
  urns: readonly unknown[],
): PulumiStateResource[] {
  const parents = new Map(resources.map(({ urn, parent }) => [urn, parent]));
  const isInside = (urn: unknown): boolean =>
    typeof urn === "string" && (urns.includes(urn) || isInside(parents.get(urn)));
  const found = resources.filter(({ urn }) => isInside(urn));
  return [
    ...found.filter(({ urn }) => urn === urns[0]),
    ...found.filter(({ urn }) => urn !== urns[0]),
  ];
}

/** Finds a stack's clusters. A standalone node group names its CA and bucket in its inputs. */
export function findClustersInState(checkpoint: PulumiCheckpoint): ClusterStateResources[] {
  const resources = getStateResources(checkpoint).filter((each) => each.delete !== true);
  const isCluster = ({ type, inputs }: PulumiStateResource): boolean =>
    type === buildComponentType("EtcdCluster") ||
    (type === buildComponentType("EtcdNodeGroup") && inputs?.["authority"] !== undefined);
  return resources
    .filter(isCluster)
    .map(({ urn, inputs }) =>
      collectResourceSubtrees(resources, [urn, inputs?.["authority"], inputs?.["bucket"]]),
    );
}

/** Returns a resource's logical name, the last part of its URN. */
export function getResourceName({ urn }: PulumiStateResource): string {
  return urn.split("::").slice(3).join("::");
}

/** `pulumi stack export --show-secrets` stores a secret's value as JSON in `plaintext`. */
const exportedSecretSchema = z.object({ plaintext: z.string() });

/** Replaces the secret wrappers in a state value with their plaintext, at any depth. */
export function unwrapStateSecrets(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(unwrapStateSecrets);
  const secret = exportedSecretSchema.safeParse(value);
  return secret.success
    ? unwrapStateSecrets(JSON.parse(secret.data.plaintext))
    : Object.fromEntries(
        Object.entries(value).map(([key, each]) => [key, unwrapStateSecrets(each)]),
      );
}

/** A targeted or failed run leaves Pulumi's marker in the outputs that it could not compute. */
export const isKnownValue = (value: unknown): boolean =>
  value !== undefined && !JSON.stringify(value).includes(unknownValueMarker);

/** Reads an output, or else the input of that name. An unknown value counts as absent. */
export function readResourceProperty(
  resource: PulumiStateResource | undefined,
  key: string,
): unknown {
  return [resource?.outputs?.[key] ?? undefined, resource?.inputs?.[key]]
    .map(unwrapStateSecrets)
    .find(isKnownValue);
}

/** The key that marks an object in the state as a secret, an asset or the like. */
export const signatureKey = "4dabf18193072939515e22adb298388d";

/** Reads the record in a component's outputs. Earlier releases wrapped a secret one as a whole. */
export function readRunRecord(component: PulumiStateResource | undefined): Record<string, unknown> {
  const outputs = component?.outputs ?? {};
  const record = signatureKey in outputs ? (outputs["value"] ?? outputs) : outputs;
  return Object(unwrapStateSecrets(record)) as Record<string, unknown>;
}

/** Finds a cluster's resource by its type, and by its name without the component's prefix. */
type ResourceLookup = (type: string, name: string) => PulumiStateResource | undefined;

/** A component's children are named `<component name>-…`; returns that prefix. */
const getChildNamePrefix = ([first]: ClusterStateResources): string =>
  first ? `${getResourceName(first)}-` : "";

function createResourceLookup(resources: ClusterStateResources): ResourceLookup {
  const prefix = getChildNamePrefix(resources);
  return (type, name) =>
    resources.find((each) => each.type === type && getResourceName(each) === prefix + name);
}

/** Finds the newest generation of an SSH key; an interrupted rotation leaves two in the state. */
function findNewestSshKey(
  cluster: ClusterStateResources,
  find: ResourceLookup,
  name: string,
): PulumiStateResource | undefined {
  const generations = cluster.map((each) => Number(/-(\d+)$/.exec(each.urn)?.[1] ?? 1));
  return [...new Set(generations)]
    .sort((a, b) => b - a)
    .map((generation) => find(privateKeyResourceType, name + formatSshKeySuffix(generation)))
    .find((key) => key !== undefined);
}

const privateKeyResourceType = "tls:index/privateKey:PrivateKey";

/** Derives the outputs that this repository's program would export. The caller validates them. */
export function deriveOutputsFromState(cluster: ClusterStateResources): Record<string, unknown> {
  // Find parts by type, not by name: standalone components may all have the same name.
  const findPart = (kind: string): ClusterStateResources =>
    collectResourceSubtrees(cluster, [
      cluster.find(({ type }) => type === buildComponentType(kind))?.urn,
    ]);
  const [authority, bucket] = [findPart("TlsAuthority"), findPart("BackupBucket")];
  const find = createResourceLookup(cluster.filter((each) => !authority.includes(each)));
  const members = allMemberNames.flatMap((name) => deriveMemberOutputs(name, cluster, find));
  const hostKey = (owner: string): unknown =>
    readResourceProperty(findNewestSshKey(cluster, find, `${owner}-ssh-host`), "publicKeyOpenssh");
  const { operator, ...consumers } = collectClientCertificates(authority);
  const address = find("aws:ec2/eip:Eip", "bastion");
  return {
    ...(address === undefined
      ? deriveExternalBastion(find)
      : {
          bastionHost: readResourceProperty(address, "publicIp"),
          bastionHostKey: hostKey("bastion"),
        }),
    members,
    memberHostKeys: Object.fromEntries(members.map(({ name }) => [name, hostKey(name)])),
    sshPrivateKey: readResourceProperty(
      findNewestSshKey(cluster, find, "operator"),
      "privateKeyOpenssh",
    ),
    backupBucket: bucket.find(({ type }) => type === "aws:s3/bucket:Bucket")?.id,
    // Read protection from the state, which `pulumi destroy` obeys, not from the program's
    // settings.
    deletionProtection: cluster
      .filter(({ type }) => type === "aws:ebs/volume:Volume" || type === "aws:s3/bucket:Bucket")
      .every((each) => each["retainOnDelete"] === true),
    ...(hasAccessControl(cluster) && { hasAccessControl: true }),
    caCertificate: readResourceProperty(authority[0], "caBundlePem") ?? deriveCaBundle(authority),
    issued: collectIssuedCertificates(authority),
    clientCertificate: operator?.certificate,
    clientKey: operator?.key,
    userCertificates: Object.fromEntries(
      Object.entries(consumers).map(([name, pair]) => [name.slice("consumer-".length), pair]),
    ),
  };
}

function hasAccessControl(cluster: ClusterStateResources): boolean {
  const record = readRunRecord(
    cluster.find(({ type }) => type === buildComponentType("Transition")),
  );
  return z.object({ "accessControl.enabled": z.literal("true") }).safeParse(record["settings"])
    .success;
}

/** Joins the self-signed certificates of the clients' intermediate CAs. */
function deriveCaBundle(authority: ClusterStateResources): string | undefined {
  const pems = authority
    .filter(({ type }) => type === "tls:index/selfSignedCert:SelfSignedCert")
    .filter(({ urn }) => /-client-ca(-\d+)?(~root\d+)?$/.test(urn))
    .map((each) => readResourceProperty(each, "certPem"));
  return z.array(z.string()).min(1).safeParse(pems).data?.join("");
}

const recordedMembersSchema = z.array(
  z.object({ name: z.string(), zone: z.string(), volumeId: z.string() }),
);

const completedMembersSchema = z.array(
  z.object({ name: z.string(), address: z.string(), groupName: z.string() }),
);

/** Returns an empty list for a member that has no Auto Scaling group yet. */
function deriveMemberOutputs(
  name: string,
  cluster: ClusterStateResources,
  find: ResourceLookup,
): { name: string }[] {
  const volume = find("aws:ebs/volume:Volume", name);
  // A refresh drops a lost volume from the state, but the components' outputs still have its id.
  const remembered = cluster
    .flatMap(({ outputs }) => recordedMembersSchema.safeParse(outputs?.["members"]).data ?? [])
    .find((each) => each.name === name && isKnownValue(each));
  // A member whose deleted interface or group a refresh has dropped is still a voter.
  const record = readRunRecord(
    cluster.find(({ type }) => type === buildComponentType("Transition")),
  );
  const completed = completedMembersSchema
    .safeParse(record["members"])
    .data?.find((each) => each.name === name && isKnownValue(each));
  const member = {
    name,
    zone: readResourceProperty(volume, "availabilityZone") ?? remembered?.zone,
    address:
      readResourceProperty(find("aws:ec2/networkInterface:NetworkInterface", name), "privateIp") ??
      completed?.address,
    volumeId: volume?.id ?? remembered?.volumeId,
    groupName:
      readResourceProperty(find("aws:autoscaling/group:Group", name), "name") ??
      completed?.groupName,
  };
  return Object.values(member).includes(undefined) ? [] : [member];
}

/**
 * Handles clusters with an existing bastion or none; m1's wait command shows which case applies.
 */
function deriveExternalBastion(find: ResourceLookup): Record<string, unknown> {
  if (find("command:local:Command", "m1-wait") !== undefined) {
    return { bastionHost: "", bastionHostKey: "" };
  }
  const connection = readResourceProperty(find("command:remote:Command", "m1-wait"), "connection");
  const { host, hostKey, ...bastionLogin } = Object(connection) as Record<string, unknown>;
  return host === undefined ? {} : { bastionHost: host, bastionHostKey: hostKey, bastionLogin };
}

/** The end of a resource's name after rotations and revocations: `@2~root2~key2`, or a part. */
const generationSuffixPattern = /(@\d+)?(~root\d+)?(~key\d+)?$/;

const certificateSubjectSchema = z.object({ commonName: z.string() });

/** Returns each client's certificate chain and key, as `operator` and `consumer-<name>`. */
function collectClientCertificates(
  authority: ClusterStateResources,
): Record<string, { certificate: string; key: unknown }> {
  const [prefix, find] = [getChildNamePrefix(authority), createResourceLookup(authority)];
  const getKeyNumber = ({ urn }: PulumiStateResource): number =>
    Number(/~key(\d+)$/.exec(urn)?.[1] ?? 1);
  // After a failed `up` the state still has a revoked key, so the newest one must come last.
  const oldestKeyFirst = [...authority].sort((a, b) => getKeyNumber(a) - getKeyNumber(b));
  const entries = oldestKeyFirst.flatMap((each) => {
    const name = getResourceName(each).slice(prefix.length);
    const base = name.replace(generationSuffixPattern, "");
    const isClient = base === "operator" || base.startsWith("consumer-");
    if (each.type !== "tls:index/locallySignedCert:LocallySignedCert" || !isClient) return [];
    const chain = z
      .array(z.string())
      .safeParse([readResourceProperty(each, "certPem"), readResourceProperty(each, "caCertPem")]);
    const key = readResourceProperty(find(privateKeyResourceType, name), "privateKeyPemPkcs8");
    // Only the subject tells the client `a@2` from the client `a` under CA 2.
    const request = find("tls:index/certRequest:CertRequest", name);
    const subject = certificateSubjectSchema.safeParse(readResourceProperty(request, "subject"));
    const owner =
      subject.success && base !== "operator" ? `consumer-${subject.data.commonName}` : base;
    return chain.success ? [[owner, { certificate: chain.data.join(""), key }] as const] : [];
  });
  return Object.fromEntries(entries);
}

/** Returns every member and client certificate by name, and the CA certificate that signed each. */
function collectIssuedCertificates(authority: ClusterStateResources): Record<string, unknown> {
  const prefix = getChildNamePrefix(authority);
  const entries = authority
    .filter(({ type }) => type === "tls:index/locallySignedCert:LocallySignedCert")
    .filter((each) => readResourceProperty(each, "isCaCertificate") !== true)
    .flatMap((each) => {
      const name = getResourceName(each).slice(prefix.length).replace(generationSuffixPattern, "");
      return [
        [name, readResourceProperty(each, "certPem")],
        [`of the authority of ${name}`, readResourceProperty(each, "caCertPem")],
      ] as const;
    });
  return Object.fromEntries(entries);
}
