/** Warns in a scheduled run that needs SSH, because such a job often runs outside `adminCidrs`. */

import * as pulumi from "@pulumi/pulumi";

import { resolveIfKnown } from "../engine/knownValues.ts";
import { readPreviousOutputs } from "../engine/lastRun.ts";
import { withholdUntil } from "../engine/order.ts";
import { isRenewOnly, renewOnlyVariable } from "../plan/changes/renewOnly.ts";
import { describeSshNeed } from "../plan/changes/sshNeed.ts";
import type { MemberMachine } from "./memberMachine.ts";
import type { SharedMachineArgs } from "./memberMachineArgs.ts";

/**
 * Returns the run's attempt, which every command waits for, once Pulumi has the warning: a failed
 * command ends the program. Call this right after constructing the machines, while the engine has
 * their previous outputs.
 */
export function warnBeforeAttempt(
  { allowed, extraTags }: SharedMachineArgs,
  members: readonly { readonly machine: MemberMachine }[],
  parent: pulumi.Resource,
): pulumi.Output<number> {
  if (!isRenewOnly(process.env[renewOnlyVariable])) return allowed.attempt;
  const warned = resolveIfKnown({
    hasLastRunFinished: allowed.apply(({ run, completedRun }) => completedRun === run - 1),
    machines: members.map(({ machine }) => ({
      before: readPreviousOutputs(machine),
      now: { configSha256: machine.configSha256, tags: extraTags.launched },
    })),
  }).then(async (facts) => {
    const warning = facts && describeSshNeed(facts);
    if (warning !== undefined) await pulumi.log.warn(warning, parent);
  });
  return withholdUntil(warned, allowed.attempt);
}
