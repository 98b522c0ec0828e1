/** Stops the program with a readable error. */

import * as pulumi from "@pulumi/pulumi";

import { describeProblems, type Problem } from "../contract/problems.ts";

/** Ends the program with all problems as its message, if there are any. For problems that are found only while the program runs. */
export function refuse(problems: readonly Problem[]): void {
  if (problems.length > 0) {
    stop(describeProblems(problems));
  }
}

/** Marks an error as a `RunError` too. Pulumi then prints its message alone, and not its stack and all of its fields. */
export function printedPlainly<Refusal extends Error>(error: Refusal): Refusal {
  return Object.assign(error, new pulumi.RunError());
}

/** Ends the program with a message. */
export function stop(message: string): never {
  const error = new pulumi.RunError(message);
  // Everything that waits fails with this same error, and Pulumi would put the name of each waiting property before its message.
  Object.defineProperty(error, "message", { get: () => message, set: () => undefined });
  // Some of Pulumi's handlers print the stack instead of the message.
  error.stack = message;
  throw error;
}
