/** Stops the program with a readable error. */

import * as pulumi from "@pulumi/pulumi";

import { formatProblem, formatProblems, type SettingProblem } from "../contract/util/problems.ts";

const settingsWithSource = new Set<string>();

/**
 * Notes that resources depend on the source of this setting. To replace a source, the engine may
 * delete them before any check has seen the new value, so no refusal can say that nothing changed.
 */
export function noteSettingWithSource(path: string): void {
  settingsWithSource.add(path);
}

/** Formats the problems, and says what the run has changed. */
export function formatRefusal(problems: readonly SettingProblem[]): string {
  if (settingsWithSource.size === 0) return formatProblems(problems);
  const paths = [...settingsWithSource].join(" or ");
  const outcome = `the component has changed nothing. But if this run has replaced the source of ${paths}, Pulumi may have deleted what depends on it, which is missing until a \`pulumi up\` succeeds`;
  return formatProblems(problems, formatProblem, outcome);
}

/**
 * Aborts the program if there are problems. For problems that are only found asynchronously, after
 * the arguments were validated.
 */
export function abortOnProblems(problems: readonly SettingProblem[]): void {
  if (problems.length > 0) {
    abortProgram(formatRefusal(problems));
  }
}

/**
 * Marks an error as a `RunError`, so that Pulumi prints only its message, without stack trace and
 * fields.
 */
export function markAsRunError<Refusal extends Error>(error: Refusal): Refusal {
  return Object.assign(error, new pulumi.RunError());
}

export function abortProgram(message: string): never {
  const error = new pulumi.RunError(message);
  // Freeze the message: every pending property fails with this one error, and Pulumi would
  // prepend each property's name to it.
  Object.defineProperty(error, "message", { get: () => message, set: () => undefined });
  // Some of Pulumi's handlers print the stack instead of the message.
  error.stack = message;
  throw error;
}
