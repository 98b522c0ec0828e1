/** Runs a command: selects the cluster, and records the command's event. */

import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type { CommandOutcome } from "../../../components/contract/stored/events.ts";
import { setClusterSelection } from "../stack/selection.ts";
import { describeTargetCluster, type TargetCluster } from "../stack/target.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import { type ClusterSelection, commandContext } from "../stack/context.ts";

export interface CommandInvocation {
  /** The command's name and member arguments, such as `fence m2 m3`. */
  readonly words: string;
  /** Whether the command has `--confirm`, and changes nothing until it is confirmed. */
  readonly asks: boolean;
  /** Whether the command was given `--check`. */
  readonly isCheck: boolean;
}

export interface CommandSpec extends CommandInvocation {
  readonly selection?: ClusterSelection;
  /** A command that neither changes nor reveals data is not recorded. */
  readonly isReadOnly: boolean;
  readonly printsTarget: boolean;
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

/** Returns the exit code. A command that needs only SSH goes on if AWS cannot be reached. */
export async function runCommand(spec: CommandSpec, run: () => Promise<number>): Promise<number> {
  const { selection = {} } = spec;
  setClusterSelection(selection);
  commandContext.readCluster =
    selection.region === undefined
      ? undefined
      : (await import("../aws/description.ts")).readClusterDescription;
  const runAndExplain = async (): Promise<number> =>
    run()
      .catch(async (error: unknown) => {
        (await import("./lostConnection.ts")).explainLostConnection(error, spec.isReadOnly);
        throw error;
      })
      .finally(() => {
        setInterruptionReport(undefined);
      });
  if (spec.isReadOnly) return runAndExplain();
  let write: ((outcome: CommandOutcome, revisions?: number[]) => Promise<void>) | undefined;
  let started: Promise<void> | undefined;
  const warn = (error: unknown): void => {
    write = undefined;
    printProgress(
      `this command, or its outcome, will be missing from the cluster's events: ${errorMessage(error)}`,
    );
  };
  commandContext.onTarget = async (target: TargetCluster): Promise<void> => {
    if (spec.printsTarget) printProgress(`target: ${describeTargetCluster(target)}`);
    if (target.bucket === undefined && target.account === undefined) return;
    const { identifyCaller } = await import("../aws/credentials.ts");
    const caller = await identifyCaller("quick").catch((error: unknown) => {
      if (error instanceof CommandRefusedError) throw error;
      warn(error);
    });
    if (caller === undefined || target.bucket === undefined) return;
    if (selection.region !== undefined) {
      const { assertOneShellAccount } = await import("../aws/shellConflicts.ts");
      await assertOneShellAccount(caller.account, selection.region);
    }
    const { createCommandEventWriter } = await import("../aws/events.ts");
    const command = { words: spec.words, verb: commandContext.verb };
    write = createCommandEventWriter(target.bucket, command, caller.arn, selection.operator);
    started = write("started").catch(warn);
  };
  const exit: CommandExit = await runAndExplain().then(
    (code) => ({ code }),
    (error: unknown) => ({ error }),
  );
  commandContext.onTarget = undefined;
  commandContext.verb = undefined;
  await started;
  const { isConfirmed, revisions } = commandContext;
  await write?.(classifyCommandOutcome(spec, exit, isConfirmed), revisions.splice(0)).catch(warn);
  if ("error" in exit) throw exit.error;
  return exit.code;
}
