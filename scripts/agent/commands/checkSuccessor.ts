/** The command `check-successor`, which the agent runs regularly. */

import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import {
  readSuccessorProblem,
  storeSuccessorProblem,
} from "../adapters/machine/successorProblem.ts";
import { logLine } from "../adapters/os/log.ts";
import { SuccessorCheck } from "../rollout/bootObjects.ts";

/** Stores and returns why the member's next machine would not start; null if nothing is known. */
export async function runCheckSuccessorCommand(
  machine: Machine,
): Promise<{ readonly problem: string | null }> {
  const known = await readSuccessorProblem();
  const desired = await loadCachedApprovedState(machine);
  const problem = await new SuccessorCheck(machine, known?.faults).findProblem(desired);
  // `pulumi up` deletes what only the previous desired state needed.
  const isOutdated = (await loadCachedApprovedState(machine)).sha256 !== desired.sha256;
  if (isOutdated) return runCheckSuccessorCommand(machine);
  await storeSuccessorProblem(problem);
  if (problem?.reason !== known?.reason) {
    const text = problem ? `could not be replaced: ${problem.reason}` : "can be replaced again";
    logLine(text);
    recordEvent("machine", text);
  }
  return { problem: problem?.reason ?? null };
}
