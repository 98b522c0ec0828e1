/** Orders resource creation within one run, and stops the sequence at its first failure. */

import * as pulumi from "@pulumi/pulumi";

import { unknownValueMarker } from "../contract/stored/runRecords.ts";
import { resolveIfKnown } from "./knownValues.ts";
import { readResourceId } from "./lastRun.ts";

/**
 * A `dependsOn` value that waits for resources but records no dependency in the stack's state. Use
 * it for resources that are created in order but can be deleted in any order. After a failed
 * deletion the engine walks every dependency path. If each command depended on all earlier ones,
 * three members would give 10^10 paths and `pulumi destroy` would hang.
 *
 * A resource that has failed does become a dependency, so that the engine skips whatever waits for
 * it, even under `--continue-on-error`.
 */
export async function waitForResources(
  resources: readonly pulumi.Resource[] | Promise<readonly pulumi.Resource[]>,
): Promise<pulumi.Resource[]> {
  return filterByResult(await resources, ["failed"]);
}

/** Joins lists for `dependsOn`, of which some have resources that are constructed late. */
export async function joinResources(
  ...lists: (readonly pulumi.Resource[] | Promise<readonly pulumi.Resource[]>)[]
): Promise<pulumi.Resource[]> {
  return (await Promise.all(lists.map(async (list) => list))).flat();
}

/** Like `waitForResources`, for a step of a roll: any earlier step without a result stops it. */
export function waitForSuccess(resources: readonly pulumi.Resource[]): Promise<pulumi.Resource[]> {
  return filterByResult(resources, ["failed", "not created"]);
}

/** Returns the same output, which resolves only after the promise. */
export function withholdUntil<Value>(
  done: Promise<void>,
  value: pulumi.Output<Value>,
): pulumi.Output<Value> {
  return pulumi.output(done.then(() => true)).apply(() => value);
}

/** `failed` includes a resource that the engine skips because a dependency has failed. */
type RegistrationResult = "exists" | "not created" | "failed";

export async function filterByResult(
  resources: readonly pulumi.Resource[],
  wanted: readonly RegistrationResult[],
): Promise<pulumi.Resource[]> {
  const matches = await Promise.all(
    resources.map(async (each) => wanted.includes(await readResult(each))),
  );
  return resources.filter((_, index) => matches[index]);
}

/** Dozens of resources may wait for the same one, and reading its outputs is costly. */
const resultByResource = new WeakMap<pulumi.Resource, Promise<RegistrationResult>>();

export function readResult(resource: pulumi.Resource): Promise<RegistrationResult> {
  const result = resultByResource.get(resource) ?? deriveResult(resource);
  resultByResource.set(resource, result);
  return result;
}

/**
 * Tells by its outputs what became of a resource. One that a flag kept from being created has only
 * its inputs as outputs, and a failed one has none. In a preview, every resource exists.
 */
async function deriveResult(resource: pulumi.Resource): Promise<RegistrationResult> {
  await resolveIfKnown(resource.urn);
  if (pulumi.runtime.isDryRun() || !pulumi.CustomResource.isInstance(resource)) return "exists";
  const { id, outputs } = (await pulumi.runtime.serializeProperties("outputs", {
    id: resource.id,
    // The id proves no success, because a resource keeps it when its update fails.
    outputs: Object.values(resource).filter(
      (each) => pulumi.Output.isInstance(each) && each !== resource.urn && each !== resource.id,
    ),
  })) as { id: unknown; outputs: unknown[] };
  const unknown = outputs.filter((each) => JSON.stringify(each).includes(unknownValueMarker));
  if (unknown.length === 0 && id !== unknownValueMarker) return "exists";
  // A newer engine makes up outputs for a resource that it skips after a failure. But it has no
  // state for that resource, or an earlier one with an id.
  const storedId = await readResourceId(resource).catch(() => undefined);
  return storedId === "" && unknown.length < outputs.length ? "not created" : "failed";
}
