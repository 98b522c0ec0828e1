/** Removes a run's cluster, whatever state it is in. */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { STSServiceException } from "@aws-sdk/client-sts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { exportPulumiState } from "../../cli/stack/deployment.ts";
import { listPulumiProcesses, readEnvironVariable } from "../../cli/stateRepair/processes.ts";
import type { LeftoverResource } from "../leftovers.ts";
import { startStopwatch, pollUntilDefined } from "./clock.ts";
import type { AcceptanceStepContext } from "./context.ts";
import { getCallerIdentity } from "./accountFacts.ts";
import {
  findLeftoverResources,
  listNamedResources,
  deleteUntrackedResources,
} from "./findLeftovers.ts";
import { getPulumiProgramFolder } from "../../cli/stack/pulumi.ts";

/** How long AWS may take to terminate instances, release volumes and stop listing deletions. */
const cleanupTimeoutSeconds = 600;

export interface CleanupResult {
  /** Why the last attempt at `pulumi destroy` failed. */
  readonly failure: string | undefined;
  /** Whether `pulumi destroy` succeeded at the first attempt. */
  readonly atOnce: boolean;
  readonly destroySeconds: number;
  readonly left: readonly LeftoverResource[];
}

/**
 * Destroys the stack, and searches for leftover resources. Until none is left or the time is up,
 * retries a failed destroy and deletes resources that Pulumi may not know.
 *
 * @param killed whether Pulumi may have been killed, leaving resources that are not in its state
 * @throws if the search for leftover resources fails
 */
export async function destroyAcceptanceStack(
  context: AcceptanceStepContext,
  killed: boolean,
): Promise<CleanupResult> {
  const { stack, signal, printLine } = context;
  await checkSameAwsAccount(context);
  if (killed) {
    await stopOrphanedPulumiEngines(stack.cluster);
    await stack.operator("state", "repair", "--confirm", stack.cluster).catch((error: unknown) => {
      signal.throwIfAborted();
      printLine(
        `resources that were being created are searched only by tag and name: ${errorMessage(error)}`,
      );
    });
  }
  const state = await exportPulumiState().catch(toError);
  const named = state instanceof Error ? [] : listNamedResources(state);
  const destroy = () => stack.destroy().catch(toError);
  const elapsed = startStopwatch();
  let destroyed = await destroy();
  const destroySeconds = elapsed();
  const atOnce = !(destroyed instanceof Error) && destroyed.atOnce;
  for (const waited = startStopwatch(); ;) {
    if (destroyed instanceof Error) destroyed = await destroy();
    signal.throwIfAborted();
    const isLast = waited() > cleanupTimeoutSeconds;
    const left = await findLeftoverResources(context, named).catch((error: unknown) => {
      if (isLast) throw error;
      return undefined;
    });
    const isGone = left?.length === 0 && !(destroyed instanceof Error);
    if (left !== undefined && (isGone || isLast)) {
      // If the state could not be exported, the search by name was incomplete.
      if (state instanceof Error) throw state;
      if (isGone) await stack.remove();
      const failure = destroyed instanceof Error ? destroyed.message : undefined;
      return { failure, atOnce, destroySeconds, left };
    }
    await deleteUntrackedResources(context, left ?? []);
    await sleep(5000, undefined, { signal });
  }
}

/**
 * Throws if the credentials belong to another account, in which everything would seem to be gone.
 * Waits out a lost connection to AWS, which may be why the run is ending.
 */
async function checkSameAwsAccount({
  region,
  account,
  signal,
  printLine,
}: AcceptanceStepContext): Promise<void> {
  let reason = "";
  const caller = await pollUntilDefined("AWS answers", 1800, signal, () =>
    getCallerIdentity(region).catch((error: unknown) => {
      if (error instanceof STSServiceException) throw error;
      const message = errorMessage(error);
      if (message !== reason) printLine(`waiting for AWS: ${message}`);
      reason = message;
      return undefined;
    }),
  );
  if (caller.account !== account) {
    throw new Error(
      "these credentials belong to another account than the run's; nothing was touched",
    );
  }
}

/** Stops the Pulumi engines that a killed run left running on its stack, and no others. */
async function stopOrphanedPulumiEngines(cluster: string): Promise<void> {
  if (process.platform !== "linux") return;
  const engines = (): number[] =>
    listPulumiProcesses(getPulumiProgramFolder())
      .filter(({ kind, pid }) => kind === "engine" && readProcessPulumiStack(pid) === cluster)
      .map(({ pid }) => pid);
  for (const [name, seconds] of [
    ["SIGINT", 60],
    ["SIGKILL", 10],
  ] as const) {
    const elapsed = startStopwatch();
    for (const pid of engines()) {
      try {
        process.kill(pid, name);
      } catch {
        // The Pulumi process has already exited.
      }
    }
    while (engines().length > 0 && elapsed() < seconds) await sleep(500);
  }
}

function readProcessPulumiStack(pid: number): string | undefined {
  try {
    return readEnvironVariable(readFileSync(`/proc/${pid}/environ`, "utf8"), "PULUMI_STACK");
  } catch {
    // The process has exited, so its environment is gone.
    return undefined;
  }
}

function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}
