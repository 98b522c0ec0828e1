/** Awaits the outputs in a setting, so that its value can be checked before anything is created. */

import * as pulumi from "@pulumi/pulumi";

import type { SettingProblem } from "../contract/util/problems.ts";
import { awaitOrReportDeadlock } from "../engine/deadlock.ts";
import { resolveIfKnown } from "../engine/knownValues.ts";
import { abortProgram, formatRefusal } from "../engine/refusal.ts";

const deadlockProblem = {
  rule: "this output never resolves. Most likely it depends on this component, which creates nothing until it has checked the value",
  remedy: "take the value from a resource that does not depend on the component",
};

const secretProblem = {
  rule: "it is a secret, but would be in plain text in AWS, in Pulumi's state and in messages",
  remedy: "if that does no harm, pass it through `pulumi.unsecret`",
};

export interface ResolvedParts {
  /** One entry for each part; undefined if this run does not know its value. */
  readonly known: readonly ({ readonly value: unknown } | undefined)[];
  /** The caller must refuse these before it shows or uses a value. */
  readonly problems: readonly SettingProblem[];
}

/**
 * Ends the program if an output never resolves.
 * @param parts the entries of a list, or the whole setting as the only part
 */
export async function resolveOutputParts(
  path: string,
  parts: readonly unknown[],
): Promise<ResolvedParts> {
  const known = await awaitOrReportDeadlock(
    Promise.all(parts.map((value) => resolveIfKnown({ value }))),
    () => abortProgram(formatRefusal([{ path, ...deadlockProblem }])),
  );
  const isSecret = await pulumi.isSecret(pulumi.output(parts));
  return { known, problems: isSecret ? [{ path, ...secretProblem }] : [] };
}
