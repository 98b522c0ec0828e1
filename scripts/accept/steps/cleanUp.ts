/** Removes a run's cluster, whatever state it is in. */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { STSServiceException } from "@aws-sdk/client-sts";
import { exportState } from "../../cli/stack/deployment.ts";
import { pulumiProcesses, variable } from "../../cli/stateRepair/processes.ts";
import type { Left } from "../left.ts";
import { stopwatch, until } from "./clock.ts";
import { asError, type Context } from "./context.ts";
import { callerOf } from "./look.ts";
import { leftOf, namedIn, removeStrays } from "./search.ts";
import { programFolder } from "../../cli/stack/pulumi.ts";

/** Seconds for AWS to end machines, release their volumes, and forget deleted resources. */
const timeoutSeconds = 600;

/** The result of a clean-up. */
export interface Cleaned {
  /** Why the last attempt at `pulumi destroy` failed. */
  readonly failure: string | undefined;
  /** Whether its first run has succeeded. */
  readonly atOnce: boolean;
  readonly destroySeconds: number;
  readonly left: readonly Left[];
}

/**
 * Destroys the stack, and searches for what is left. Until nothing is left or the time is up, it retries a failed destroy, and removes what Pulumi
 * may not know.
 *
 * @param killed whether the last command of Pulumi may have been killed, so that AWS may have resources that are not in its state
 * @throws when it cannot be found out what is left
 */
export async function cleanUp(context: Context, killed: boolean): Promise<Cleaned> {
  const { stack, signal, say } = context;
  await checkAccount(context);
  if (killed) {
    await endEngines(stack.cluster);
    await stack.operator("state", "repair", "--confirm", stack.cluster).catch((error: unknown) => {
      signal.throwIfAborted();
      say(
        `resources that were being created are searched only by tag and name: ${asError(error).message}`,
      );
    });
  }
  const state = await exportState().catch(asError);
  const named = state instanceof Error ? [] : namedIn(state);
  const destroy = () => stack.destroy().catch(asError);
  const past = stopwatch();
  let destroyed = await destroy();
  const destroySeconds = past();
  const atOnce = !(destroyed instanceof Error) && destroyed.atOnce;
  for (const waited = stopwatch(); ;) {
    if (destroyed instanceof Error) destroyed = await destroy();
    signal.throwIfAborted();
    const isLast = waited() > timeoutSeconds;
    const left = await leftOf(context, named).catch((error: unknown) => {
      if (isLast) throw error;
      return undefined;
    });
    const isGone = left?.length === 0 && !(destroyed instanceof Error);
    if (left !== undefined && (isGone || isLast)) {
      // Without the names from the state, the search was incomplete.
      if (state instanceof Error) throw state;
      if (isGone) await stack.remove();
      const failure = destroyed instanceof Error ? destroyed.message : undefined;
      return { failure, atOnce, destroySeconds, left };
    }
    await removeStrays(context, left ?? []);
    await sleep(5000, undefined, { signal });
  }
}

/**
 * With another account's credentials everything would seem to be gone. If the connection is lost, which may be why the run ends, this waits
 * for it.
 */
async function checkAccount({ region, account, signal, say }: Context): Promise<void> {
  let reason = "";
  const caller = await until("AWS answers", 1800, signal, () =>
    callerOf(region).catch((error: unknown) => {
      if (error instanceof STSServiceException) throw error;
      const { message } = asError(error);
      if (message !== reason) say(`waiting for AWS: ${message}`);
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

/** Ends the Pulumi commands that a killed run left running, and no others. */
async function endEngines(cluster: string): Promise<void> {
  if (process.platform !== "linux") return;
  const engines = (): number[] =>
    pulumiProcesses(programFolder())
      .filter(({ kind, pid }) => kind === "engine" && stackOf(pid) === cluster)
      .map(({ pid }) => pid);
  for (const [name, seconds] of [
    ["SIGINT", 60],
    ["SIGKILL", 10],
  ] as const) {
    const past = stopwatch();
    for (const pid of engines()) {
      try {
        process.kill(pid, name);
      } catch {
        // It has ended.
      }
    }
    while (engines().length > 0 && past() < seconds) await sleep(500);
  }
}

function stackOf(pid: number): string | undefined {
  try {
    return variable(readFileSync(`/proc/${pid}/environ`, "utf8"), "PULUMI_STACK");
  } catch {
    // It has ended.
    return undefined;
  }
}
