/**
 * Checks the AWS account before a command that changes or reveals data, and records the command.
 */

import { errorMessage } from "../../../components/contract/errorMessage.ts";
import type { CommandOutcome } from "../../../components/contract/events.ts";
import { getClusterSelection } from "../stack/pulumi.ts";
import { onTargetClusterKnown, type TargetCluster } from "../stack/target.ts";
import { confirmationCounter } from "../terminal/confirmation.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";

export interface CommandInvocation {
  /** The command's name and member arguments, such as `fence m2 m3`. */
  readonly words: string;
  /** Whether the command has `--confirm`, and changes nothing until it is confirmed. */
  readonly asks: boolean;
  /** Whether the command was given `--check`. */
  readonly isCheck: boolean;
}

/** A command's exit code, or the error that it threw. */
export type CommandExit = { readonly code: number } | { readonly error: unknown };

export function classifyCommandOutcome(
  { asks, isCheck }: CommandInvocation,
  exit: CommandExit,
  isConfirmed: boolean,
): CommandOutcome {
  if (isCheck) return "checked";
  if ("error" in exit) {
    const isRefusal = exit.error instanceof CommandRefusedError || exit.error instanceof UsageError;
    return isRefusal || (asks && !isConfirmed) ? "refused" : "failed";
  }
  if (exit.code === exitCodes.ok) return "done";
  // `ssh` and `etcdctl` pass on another program's exit code, so 4 does not mean "not confirmed".
  if (!asks || isConfirmed) return "failed";
  return exit.code === exitCodes.notConfirmed ? "notConfirmed" : "refused";
}

/**
 * Records the command once its target is known, and returns the function that adds its outcome.
 * A command that needs only SSH goes on without AWS, but not with another account's credentials.
 */
export function recordCommandEvent(
  invocation: CommandInvocation,
): (exit: CommandExit) => Promise<void> {
  let write: ((outcome: CommandOutcome) => Promise<void>) | undefined;
  let started: Promise<void> | undefined;
  const warn = (error: unknown): void => {
    write = undefined;
    printProgress(
      `this command, or its outcome, will be missing from the cluster's events: ${errorMessage(error)}`,
    );
  };
  onTargetClusterKnown(async (target: TargetCluster) => {
    if (target.bucket === undefined && target.account === undefined) return;
    const { identifyCaller } = await import("../aws/credentials.ts");
    const caller = await identifyCaller("quick").catch((error: unknown) => {
      if (error instanceof CommandRefusedError) throw error;
      warn(error);
    });
    if (caller === undefined || target.bucket === undefined) return;
    const { createCommandEventWriter } = await import("../aws/events.ts");
    const { operator } = getClusterSelection();
    write = createCommandEventWriter(target.bucket, invocation.words, caller.arn, operator);
    started = write("started").catch(warn);
  });
  return async (exit) => {
    await started;
    await write?.(classifyCommandOutcome(invocation, exit, confirmationCounter.granted > 0)).catch(
      warn,
    );
  };
}
