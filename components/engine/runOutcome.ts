/**
 * Finds out whether a run has applied what the program asked for. The engine does not tell the
 * program: for a resource that `--target`, `--exclude` or `refresh --run-program` leaves out, it
 * answers with the outputs of an earlier run.
 */

import * as pulumi from "@pulumi/pulumi";

import { toCanonicalJson } from "../contract/util/canonicalJson.ts";
import { resolveIfKnown } from "./knownValues.ts";
import { readResult, waitForResources } from "./order.ts";
import { abortProgram } from "./refusal.ts";

/** A resource, and what the program asked of it. */
export type Registration = pulumi.ResourceTransformationArgs;

/**
 * The inputs that carry a configuration to the members, by resource type. Their providers return
 * them unchanged as outputs, so a different output is from an earlier run.
 */
const echoedInputs: Readonly<Record<string, readonly string[]>> = {
  "command:remote:Command": ["create", "triggers"],
  "aws:s3/bucketObjectv2:BucketObjectv2": ["key", "content"],
  "aws:ssm/parameter:Parameter": ["value"],
};

/**
 * Whether an output is known to lack the input that it should repeat. A user's transform may have
 * wrapped a text, or appended to a list.
 */
export async function isStaleOutput(output: unknown, input: unknown): Promise<boolean> {
  const [actual = null, asked]: unknown[] = (await resolveIfKnown([output, input])) ?? [];
  if (typeof actual === "string" && typeof asked === "string") {
    // Terraform's providers normalize Unicode.
    return !actual.normalize().includes(asked.normalize());
  }
  const own: unknown =
    Array.isArray(actual) && Array.isArray(asked) ? actual.slice(0, asked.length) : actual;
  return asked !== undefined && toCanonicalJson(own) !== toCanonicalJson(asked);
}

async function isApplied({ resource, type, props, opts }: Registration): Promise<boolean> {
  const stale = (echoedInputs[type] ?? [])
    .filter((key) => opts.ignoreChanges?.includes(key) !== true)
    .map((key) => isStaleOutput(Reflect.get(resource, key), props[key]));
  return !(await Promise.all(stale)).includes(true) && (await readResult(resource)) === "exists";
}

/**
 * Ends a run with a `Stash` that comes after all registrations, and resolves to the names of the
 * resources that the run left out. If a resource has failed, it aborts the program instead: under
 * `--continue-on-error` the engine would go on to delete what the members still use.
 * @param input a value that changes with the configuration
 */
export async function concludeRun(
  name: string,
  input: pulumi.Input<object>,
  registrations: Promise<readonly Registration[]>,
  parent: pulumi.Resource,
): Promise<string[]> {
  const others = registrations.then((all) => all.filter(({ resource }) => resource !== last));
  const dependsOn = waitForResources(others.then((all) => all.map(({ resource }) => resource)));
  const last: pulumi.Stash = new pulumi.Stash(name, { input }, { parent, dependsOn });
  const [asked, result] = await Promise.all([resolveIfKnown(input), readResult(last)]);
  if (pulumi.runtime.isDryRun()) return [];
  // Without a known input, a stash that a targeted first run leaves out would seem to have failed.
  if (asked !== undefined && result === "failed") {
    abortProgram(
      "A resource of the cluster has failed, so this run stops before it deletes anything.\n" +
        "    Remedy: mend the cause of that error, then run `pulumi up` again.",
    );
  }
  const names = await Promise.all(
    (await others).map(async (each) => ((await isApplied(each)) ? [] : [each.name])),
  );
  const isCurrent = result === "exists" && !(await isStaleOutput(last.input, asked));
  return [...names.flat(), ...(isCurrent ? [] : [name])];
}
