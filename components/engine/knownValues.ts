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

/**
 * Like `apply`, but also runs for an unknown value, which it passes as undefined. The result keeps
 * the input's dependencies and secrecy, so that a saved plan fits the update.
 */
export function applyEvenIfUnknown<Value, Result>(
  input: pulumi.Output<Value>,
  transform: (known: Value | undefined) => pulumi.Input<Result>,
): pulumi.Output<Result> {
  const internal = input as unknown as {
    apply(run: (value: Value) => unknown, runWithUnknowns: true): pulumi.Output<Result>;
  };
  return internal.apply(
    (value) => transform(pulumi.containsUnknowns(value) ? undefined : value),
    true,
  );
}
