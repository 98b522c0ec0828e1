/** Constructs resources whose options depend on an output. */

import * as pulumi from "@pulumi/pulumi";

const lateChildren = new WeakMap<pulumi.Resource, Promise<pulumi.Resource>>();

/**
 * Constructs a component's one late child once `input` has resolved. Unlike `apply`, it also does
 * so for an unknown input, so that the resource is never missing from a run.
 */
export function constructLateChild<Value, Child extends pulumi.Resource>(
  parent: pulumi.Resource,
  input: pulumi.Output<Value>,
  construct: (known: Value | undefined) => Child,
): Promise<Child> {
  let known: Value | undefined;
  const seen = input.apply((value) => {
    known = value;
  });
  const child = pulumi.runtime.serializeProperties("late", { seen }).then(() => construct(known));
  lateChildren.set(parent, child);
  return child;
}

/** Resolves to the late children of these components once they are constructed. */
export function waitForLateChildren(
  parents: readonly pulumi.Resource[],
): Promise<pulumi.Resource[]> {
  return Promise.all(parents.flatMap((parent) => lateChildren.get(parent) ?? []));
}
