/** Orders resources within one run. */

import * as pulumi from "@pulumi/pulumi";

/**
 * For `dependsOn`: waits for resources without leaving a dependency in the stack's state. Use it for resources that are created in order
 * but can be deleted in any. When a deletion fails, the engine follows every path of dependencies. If every command named all earlier ones,
 * that would be 10^10 paths for three members, and `pulumi destroy` would not end.
 */
export function after(resources: readonly pulumi.Resource[]): pulumi.Output<pulumi.Resource[]> {
  // Not `urn.apply`: an output depends on its resource, and waiting for one that fails would never end.
  const there = resources.map(({ urn }) =>
    pulumi.runtime.serializeProperties("what comes first", { urn }),
  );
  return pulumi.output(Promise.all(there).then(() => []));
}
