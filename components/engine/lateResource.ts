/** Constructs resources whose options depend on an output. */

import type * as pulumi from "@pulumi/pulumi";

import { resolveIfKnown } from "./knownValues.ts";

const lateChildren = new WeakMap<pulumi.Resource, Promise<pulumi.Resource>[]>();

/**
 * Constructs a component's late child once `input` has resolved. Unlike `apply`, it also does
 * so for an unknown input, so that the resource is never missing from a run.
 */
export function constructLateChild<Value, Child extends pulumi.Resource>(
  parent: pulumi.Resource,
  input: pulumi.Output<Value>,
  construct: (known: pulumi.Unwrap<Value> | undefined) => Child,
): Promise<Child> {
  const child = resolveIfKnown<Value>(input).then(construct);
  lateChildren.set(parent, [...(lateChildren.get(parent) ?? []), child]);
  return child;
}

/** Resolves to the late children of these components once they are constructed. */
export function waitForLateChildren(
  parents: readonly pulumi.Resource[],
): Promise<pulumi.Resource[]> {
  return Promise.all(parents.flatMap((parent) => lateChildren.get(parent) ?? []));
}
