/** Keeps values in the stack's state from one run to the next. */

import * as pulumi from "@pulumi/pulumi";

/**
 * A value that one run leaves in the stack's state for the next; nothing of it exists in AWS. The engine returns what a component
 * registered in the last run, by its URN and aliases, until this run registers something new. (A `Stash` keeps its first value, not the
 * last, and the lab's language host has no resource hooks.)
 */
export class LastRun extends pulumi.ComponentResource {
  constructor(
    type: "Begun" | "Built" | "Places" | "Transition",
    name: string,
    opts: pulumi.ComponentResourceOptions,
  ) {
    super(`etcd-cluster:index:${type}`, name, {}, opts);
  }

  /** The last run's value; undefined in the first run. */
  last(): Promise<object> {
    return lastOutputs(this);
  }

  /** Stores a value once it is known. Call it once. */
  leave(value: pulumi.Input<pulumi.Inputs>): void {
    this.registerOutputs(value);
  }
}

/** The outputs that a component registered in the last run. It must not register new ones before this resolves. */
export async function lastOutputs(component: pulumi.ComponentResource): Promise<object> {
  return (await engineState(component)).state ?? {};
}

/** Id of a resource as the engine has it now; empty while it is only planned. */
export async function idOf(resource: pulumi.Resource): Promise<string> {
  return (await engineState(resource)).id ?? "";
}

/** A resource's URN. Not `urn.apply`: an output depends on everything in its component, so whatever used it there would wait for itself. */
export async function urnOf(resource: pulumi.Resource): Promise<string> {
  const { urn } = (await pulumi.runtime.serializeProperties("memory", {
    urn: resource.urn,
  })) as { urn: string };
  return urn;
}

async function engineState(resource: pulumi.Resource): Promise<{ id?: string; state?: object }> {
  const urn = await urnOf(resource);
  return (await pulumi.runtime.invoke("pulumi:pulumi:getResource", { urn })) as {
    id?: string;
    state?: object;
  };
}
