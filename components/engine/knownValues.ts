/**
 * Awaits outputs that may be unknown. They are not only in previews: in an update, a resource has
 * unknown outputs if it failed, or if a flag such as `--target` kept it from being created.
 */

import * as pulumi from "@pulumi/pulumi";

/** Resolves to the value, or to undefined if any part of it is unknown. Records no dependency. */
export async function resolveIfKnown<Value>(
  input: pulumi.Input<Value>,
): Promise<pulumi.Unwrap<Value> | undefined> {
  let known: pulumi.Unwrap<Value> | undefined;
  const applied = pulumi.output(input).apply((value) => {
    known = value;
  });
  await pulumi.runtime.serializeProperties("a value that may be unknown", { applied });
  return known;
}
