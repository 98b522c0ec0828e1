/** Keeps values in the stack's state from one run to the next. */

import * as pulumi from "@pulumi/pulumi";

/**
 * Stores a value in the stack's state for the next run; it creates nothing in AWS. The engine
 * returns a component's previous outputs, by URN and aliases, until the current run registers new
 * ones. (A `Stash` keeps its first value, not its latest, and the lab's language host has no
 * resource hooks.)
 */
export class RunStateStore extends pulumi.ComponentResource {
  constructor(
    type: "Begun" | "Built" | "Issued" | "Places" | "Transition",
    name: string,
    opts: pulumi.ComponentResourceOptions,
  ) {
    super(`etcd-cluster:index:${type}`, name, {}, opts);
  }

  /** Reads the value that the previous run stored; empty in the first run. */
  readPrevious(): Promise<object> {
    return readPreviousOutputs(this);
  }

  /** Stores the value for the next run once it resolves. Call this only once. */
  saveForNextRun(value: pulumi.Input<pulumi.Inputs>): void {
    this.registerOutputs(value);
  }
}

/**
 * Reads the outputs that a component registered in the previous run. The component must not
 * register new outputs until this resolves.
 */
export async function readPreviousOutputs(component: pulumi.ComponentResource): Promise<object> {
  return (await readEngineState(component)).state ?? {};
}

/** Reads a resource's current id from the engine; empty if the resource is only planned. */
export async function readResourceId(resource: pulumi.Resource): Promise<string> {
  return (await readEngineState(resource)).id ?? "";
}

/**
 * Resolves a resource's URN without `urn.apply`: that output depends on all of the component's
 * children, so a child that used it would deadlock.
 */
export async function resolveUrn(resource: pulumi.Resource): Promise<string> {
  const { urn } = (await pulumi.runtime.serializeProperties("memory", {
    urn: resource.urn,
  })) as { urn: string };
  return urn;
}

async function readEngineState(
  resource: pulumi.Resource,
): Promise<{ id?: string; state?: object }> {
  const urn = await resolveUrn(resource);
  return (await pulumi.runtime.invoke("pulumi:pulumi:getResource", { urn })) as {
    id?: string;
    state?: object;
  };
}
