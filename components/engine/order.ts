/** Orders resource creation within one run, and stops the sequence at its first failure. */

import * as pulumi from "@pulumi/pulumi";

import { unknownValueMarker } from "../contract/runRecords.ts";
import { resolveIfKnown } from "./knownValues.ts";

/**
 * A `dependsOn` value that waits for resources but records no dependency in the stack's state. Use
 * it for resources that are created in order but can be deleted in any order. After a failed
 * deletion the engine walks every dependency path. If each command depended on all earlier ones,
 * three members would give 10^10 paths and `pulumi destroy` would hang.
 *
 * A resource that has failed does become a dependency, so that the engine skips whatever waits for
 * it, even under `--continue-on-error`.
 */
export function waitForResources(
  resources: readonly pulumi.Resource[] | Promise<readonly pulumi.Resource[]>,
): Promise<pulumi.Resource[]> {
  return Promise.resolve(resources).then(async (all) => {
    const results = await Promise.all(all.map(hasResult));
    return all.filter((_, index) => results[index] === false);
  });
}

/** Returns the same output, which resolves only after the promise. */
export function withholdUntil<Value>(done: Promise<void>, value: pulumi.Output<Value>): pulumi.Output<Value> {
  return pulumi.output(done.then(() => true)).apply(() => value);
}

/** Whether the engine has answered with outputs: false if the resource failed or was skipped. */
export async function hasResult(resource: pulumi.Resource): Promise<boolean> {
  await resolveIfKnown(resource.urn);
  if (pulumi.runtime.isDryRun() || !pulumi.CustomResource.isInstance(resource)) return true;
  // The id does not tell, because a resource keeps it when its update fails.
  const outputs = Object.values(resource).filter((each) => pulumi.Output.isInstance(each));
  const serialized = await pulumi.runtime.serializeProperties("outputs", { outputs });
  return !JSON.stringify(serialized).includes(unknownValueMarker);
}
