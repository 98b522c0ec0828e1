/** Stops the program with a readable error. */

import * as pulumi from "@pulumi/pulumi";

import { formatProblems, type SettingProblem } from "../contract/util/problems.ts";

/**
 * Aborts the program if there are problems. For problems that are only found asynchronously, after
 * the arguments were validated.
 */
export function abortOnProblems(problems: readonly SettingProblem[]): void {
  if (problems.length > 0) {
    abortProgram(formatProblems(problems));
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
