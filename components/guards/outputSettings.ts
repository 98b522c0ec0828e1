/** Gives settings that arrive as outputs, such as secrets, the checks of plain values. */

import { setImmediate } from "node:timers/promises";

import * as pulumi from "@pulumi/pulumi";

import { resolveIfKnown } from "../engine/knownValues.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import type { ParsedArgs } from "../parsedArgs.ts";
import { isUnresolvedValue } from "../plan/settings/schemas.ts";
import { checkSshPrivateKey } from "../plan/settings/sshKeyFormats.ts";
import { checkTagValue } from "../plan/settings/validate.ts";

/** Returns the arguments with a `bastion.privateKey` that fails if no login can use it. */
export function guardBastionKey(args: ParsedArgs): ParsedArgs {
  const { bastion } = args;
  if (bastion?.privateKey === undefined || !isUnresolvedValue(bastion.privateKey)) return args;
  const path = "bastion.privateKey";
  const privateKey = pulumi.output(bastion.privateKey).apply(async (key) => {
    // A resource that `--target` has skipped may give no value.
    if (typeof key !== "string") return key;
    const problem = checkSshPrivateKey(key);
    abortOnProblems(problem === undefined ? [] : [{ path, ...problem }]);
    if (!key.startsWith("-----BEGIN ")) {
      await pulumi.log.warn(
        `${path} has text or a blank line before -----BEGIN, which Pulumi skips, but the command etcd-cluster does not: remove it`,
      );
    }
    return key;
  });
  return { ...args, bastion: { ...bastion, privateKey } };
}

/**
 * Aborts on an invalid tag, or if the key of `guardBastionKey` has failed. It does not wait for the
 * key, because that may come from a resource which waits for the safety check.
 */
export async function checkOutputSettings({ tags = {}, bastion }: ParsedArgs): Promise<void> {
  await Promise.race([resolveIfKnown(bastion?.privateKey), setImmediate()]);
  const found = Object.entries(tags).map(async ([key, value]) =>
    checkTagValue(`tags[${JSON.stringify(key)}]`, await resolveIfKnown(value)),
  );
  abortOnProblems((await Promise.all(found)).flat());
}
