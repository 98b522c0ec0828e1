/** Rebuilds the records of where things are: `Places`, `Network` and `Built`. */

import { z } from "zod";
import { buildPhysicalNames } from "../../../components/contract/names/names.ts";
import { allMemberNames } from "../../../components/contract/names/storage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import {
  formatResourceLabel,
  hasResourceKind,
  isWatchedResource,
} from "../../../components/contract/stored/runRecords.ts";
import type { PulumiStateResource } from "../stack/deployment.ts";
import {
  buildComponentType,
  getResourceName,
  readResourceProperty,
} from "../stack/stateOutputs.ts";
import {
  findResource,
  isCurrent,
  readDesiredStates,
  readText,
  selectResources,
  type StateResources,
} from "./evidence.ts";

function findClusterTag(resources: StateResources): string | undefined {
  return resources.map((each) => readText(each, "tags", ownerTagKeys.cluster)).find(Boolean);
}

const findInterface = (cluster: StateResources, machine: string): PulumiStateResource | undefined =>
  findResource(cluster, "NetworkInterface", new RegExp(`-${machine}$`));

/** The members that have an address and a volume, even one that a refresh has dropped. */
export function rebuildMembers(cluster: StateResources) {
  const desired = readDesiredStates(cluster.filter(isCurrent));
  const names = buildPhysicalNames(
    findClusterTag(selectResources(cluster, "NetworkInterface")) ?? "",
    "",
  );
  return allMemberNames.flatMap((name) => {
    const own = desired.find(({ member }) => member === name);
    const volumes = selectResources(cluster, "Volume").filter(
      (each) => readText(each, "tags", ownerTagKeys.member) === name,
    );
    // A replacement that the program refused is in the state, but in no desired state.
    const volume = volumes.find(({ id }) => id === own?.volume.id) ?? volumes.find(isCurrent);
    const zone = own?.zone ?? readText(volume, "availabilityZone");
    const address = own?.address ?? readText(findInterface(cluster, name), "privateIp");
    const volumeId = volume?.id ?? own?.volume.id;
    return zone && address && volumeId
      ? [{ name, zone, address, volumeId, groupName: names.group(name) }]
      : [];
  });
}

const encryptionRulesSchema = z.array(
  z.object({ applyServerSideEncryptionByDefault: z.object({ kmsMasterKeyId: z.string() }) }),
);

/** The setting `kmsKeyArn`; empty if the key is one of the resources. */
function findConfiguredKey(resources: StateResources): string | undefined {
  const encryption = findResource(
    resources,
    "BucketServerSideEncryptionConfiguration",
    /:BackupBucket\$aws:/,
  );
  const [rule] =
    encryptionRulesSchema.safeParse(readResourceProperty(encryption, "rules")).data ?? [];
  const arn = rule?.applyServerSideEncryptionByDefault.kmsMasterKeyId;
  return selectResources(resources, "Key").some((key) => readText(key, "arn") === arn) ? "" : arn;
}

/** @param network the resources of the cluster's `Network` */
export function rebuildPlaces(cluster: StateResources, network: StateResources) {
  const iamPath = readText(findResource(cluster, "Role", /-m\d$/), "path");
  return {
    members: rebuildMembers(cluster),
    vpcCidr: readText(findResource(network, "Vpc"), "cidrBlock") ?? "",
    kmsKey: findConfiguredKey(cluster),
    iamPath: iamPath === "/" ? undefined : iamPath,
  };
}

export function findMembersVpcId(cluster: StateResources): string | undefined {
  return readText(findResource(cluster, "SecurityGroup", /:Firewall\$/), "vpcId");
}

/** A subnet's index among the blocks of its size in the VPC. */
function computeBlockIndex(subnet: PulumiStateResource, vpc: PulumiStateResource): number {
  const parse = (resource: PulumiStateResource) => {
    const [address = "", bits] = (readText(resource, "cidrBlock") ?? "").split("/");
    const start = address.split(".").reduce((sum, byte) => sum * 256 + Number(byte), 0);
    return { start, size: 2 ** (32 - Number(bits)) };
  };
  return (parse(subnet).start - parse(vpc).start) / parse(subnet).size;
}

/** Of an existing network, the state shows only the subnets that the cluster's machines use. */
export function rebuildNetwork(network: StateResources, cluster: StateResources) {
  const vpc = findResource(network, "Vpc");
  if (vpc === undefined) {
    const members = rebuildMembers(cluster);
    const findSubnet = (machine: string) => readText(findInterface(cluster, machine), "subnetId");
    return {
      vpcId: findMembersVpcId(cluster),
      privateSubnetIds: Object.fromEntries(
        members.map(({ name, zone }) => [zone, findSubnet(name)]),
      ),
      publicSubnetIds: Object.fromEntries(
        members.slice(0, 1).map(({ zone }) => [zone, findSubnet("bastion")]),
      ),
    };
  }
  const mapZones = (side: string, read: (subnet: PulumiStateResource) => unknown) =>
    Object.fromEntries(
      selectResources(network.filter(isCurrent), "Subnet", new RegExp(`-${side}-[a-z]$`)).map(
        (each) => [readText(each, "availabilityZone") ?? "", read(each)],
      ),
    );
  return {
    vpcId: vpc.id,
    privateSubnetIds: mapZones("private", ({ id }) => id),
    publicSubnetIds: mapZones("public", ({ id }) => id),
    blocks: mapZones("private", (subnet) => computeBlockIndex(subnet, vpc)),
  };
}

/** The state does not show a key's role, so this lists every key and certificate. */
export function rebuildResourceIds(resources: StateResources): Record<string, string> {
  const keyKinds = ["PrivateKey", "SelfSignedCert", "LocallySignedCert"];
  const entries = resources
    .filter(isCurrent)
    .map((each) => [formatResourceLabel(each.type, getResourceName(each)), each.id ?? ""] as const)
    .filter(([label]) => isWatchedResource(label) || hasResourceKind(label, keyKinds));
  return Object.fromEntries(entries);
}

/**
 * Rebuilds a standalone part's record. A setting that no resource shows is left out, and so is free
 * to change in the next run.
 * @param part the part's component, followed by its resources
 * @param cluster the resources of the node group that uses the part, if it is an existing network
 */
export function rebuildBuilt(part: StateResources, cluster: StateResources): object {
  const vpc = findResource(part, "Vpc");
  const region = readText(vpc ?? findResource(part, "Bucket"), "region");
  if (part[0]?.type !== buildComponentType("Network")) {
    const clusterName =
      findClusterTag(part) ??
      readText(findResource(part, "SelfSignedCert"), "subject", "organization");
    const isAuthority = part[0]?.type === buildComponentType("TlsAuthority");
    return {
      fixed: { clusterName, region, kmsKeyArn: findConfiguredKey(part) },
      ...(isAuthority && { resourceIds: rebuildResourceIds(part) }),
    };
  }
  const network = rebuildNetwork(part, cluster);
  const natSubnetId = readText(findResource(part, "NatGateway", /-nat$/), "subnetId");
  return {
    fixed: vpc ? { region, vpcCidr: readText(vpc, "cidrBlock"), "existingNetwork.vpcId": "" } : {},
    network,
    first: readText(
      selectResources(part, "Subnet").find(({ id }) => id === natSubnetId),
      "availabilityZone",
    ),
  };
}
