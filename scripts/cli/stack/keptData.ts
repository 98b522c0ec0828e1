/** Finds what `pulumi destroy` would delete although the data that it keeps depends on it. */

import type { PulumiStateResource } from "./deployment.ts";
import {
  buildComponentType,
  readResourceProperty,
  type ClusterStateResources,
} from "./stateOutputs.ts";

/** By type, the property that has the ARNs of the data's keys, and of the buckets of its copies. */
const arnPropertiesByType: Readonly<Record<string, string>> = {
  "aws:ebs/volume:Volume": "kmsKeyId",
  "aws:s3/bucketServerSideEncryptionConfiguration:BucketServerSideEncryptionConfiguration": "rules",
  "aws:s3/bucketReplicationConfig:BucketReplicationConfig": "rules",
};

/** Deleting this resource gives the key the default policy, which admits only the key's account. */
const keyPolicyType = "aws:kms/keyPolicy:KeyPolicy";

function listArns(value: unknown): string[] {
  if (typeof value === "string") return value.startsWith("arn:") ? [value] : [];
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(listArns) : [];
}

const isRetained = (resource: PulumiStateResource): boolean => resource["retainOnDelete"] === true;

/** A destroy ends the whole stack, so what other clusters and standalone buckets keep counts too. */
function listNeededArns(
  stack: readonly PulumiStateResource[],
  cluster: ClusterStateResources,
): string[] {
  const kept = stack.filter(
    (each) => isRetained(each) && each.urn.includes(buildComponentType("")),
  );
  return [...cluster, ...kept].flatMap((each) => {
    const property = arnPropertiesByType[each.type];
    return property === undefined ? [] : listArns(readResourceProperty(each, property));
  });
}

/** Goes by ARN, so that a key counts whatever its provider, and however it reached the cluster. */
function isNeeded(resource: PulumiStateResource, arns: readonly string[]): boolean {
  const value = readResourceProperty(resource, resource.type === keyPolicyType ? "keyId" : "arn");
  return (
    typeof value === "string" && arns.some((arn) => arn === value || arn.endsWith(`:key/${value}`))
  );
}

/**
 * `protect` does not count as keeping a resource, because the runbook lifts it before the destroy.
 * A resource that was read with `get` is external, and Pulumi never deletes it.
 */
function findNeededDeletions(
  stack: readonly PulumiStateResource[],
  cluster: ClusterStateResources,
): PulumiStateResource[] {
  const arns = listNeededArns(stack, cluster);
  return stack
    .filter((each) => each.custom === true && each["external"] !== true && !isRetained(each))
    .filter((each) => isNeeded(each, arns));
}

function describeRemedy({ urn }: PulumiStateResource): string {
  return urn.includes(`${buildComponentType("ClusterKey")}$`)
    ? "set `deletionProtection: true` on the component that created it"
    : "add `retainOnDelete: true` to its resource options, the constructor's third argument";
}

/** Names resources by their URNs, because an ARN may be a secret. */
export function assertDestroyKeepsData(
  stack: readonly PulumiStateResource[],
  cluster: ClusterStateResources,
): void {
  const doomed = findNeededDeletions(stack, cluster);
  if (doomed.length === 0) return;
  throw new Error(
    [
      "deletionProtection is true, but `pulumi destroy` would delete what the kept volumes and backups need. Without their KMS key, nobody can ever read them.",
      ...doomed.map((each) => `  ${each.urn}\n    ${describeRemedy(each)}`),
      "Change your program, run `pulumi up`, and check again.",
    ].join("\n"),
  );
}
