/** Asks the operator for confirmation before a destructive step. */

import { promptForLine } from "../terminal/prompt.ts";
import { commandContext } from "./context.ts";

/** How a destructive command gets its confirmation: from a flag or a prompt. */
export interface OperatorConfirmation {
  /** The name after `--confirm`. */
  readonly given?: string | undefined;
  /** False if there is neither a flag nor a terminal, so that the command is only a dry run. */
  readonly isPossible: boolean;
  /** Whether the operator is prompted after the plan is shown. */
  readonly isInteractive: boolean;
  /** Throws if `--confirm` names another cluster. */
  check(cluster: string): void;
  /** Returns whether to proceed; if not, prints how to confirm. `verb` completes "to …". */
  ask(cluster: string, verb: string): Promise<boolean>;
}

function assertClusterNameMatches(cluster: string, typed: string): void {
  if (typed.trim() !== cluster) throw new Error(`this is the cluster ${cluster}, not ${typed}`);
}

/** Requires the cluster's name: `given` by `--confirm`, or else typed at a prompt on a terminal. */
export function confirmByClusterName(given: string | undefined): OperatorConfirmation {
  const isInteractive = given === undefined && process.stdin.isTTY && process.stderr.isTTY;
  return {
    given,
    isPossible: given !== undefined || isInteractive,
    isInteractive,
    check(cluster: string): void {
      if (given !== undefined) assertClusterNameMatches(cluster, given);
    },
    async ask(cluster: string, verb: string): Promise<boolean> {
      const question = `\nTo ${verb}, type the cluster's name (${cluster}): `;
      const typed = given ?? (isInteractive ? await promptForLine(question, process.stderr) : "");
      if (typed !== "" || given !== undefined) {
        assertClusterNameMatches(cluster, typed);
        commandContext.isConfirmed = true;
        return true;
      }
      process.stderr.write(`\nnothing was changed; to ${verb}: --confirm ${cluster}\n`);
      return false;
    },
  };
}
