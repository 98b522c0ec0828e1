/** The agent's logging. */

import { explainAccessDenied } from "../../../../components/contract/util/denial.ts";
import { errorMessage } from "../../../../components/contract/util/errorMessage.ts";
import { describeFailures } from "../../../../components/contract/util/retry.ts";

/**
 * Logs progress to stderr, one line each. stdout is for the one line of JSON that a command prints.
 */
export function logLine(message: string): void {
  process.stderr.write(`${message.replaceAll("\n", " ")}\n`);
}

/**
 * The message of anything thrown. If a policy of AWS denied a call, the message includes the
 * remedy.
 */
export function describeError(error: unknown): string {
  return describeFailures(error, (each) => explainAccessDenied(errorMessage(each)));
}

/** Returns a logger that skips a message or error if it repeats the previous one. */
export function createDedupingLogger(): (cause: unknown) => void {
  let previous = "";
  return (cause) => {
    const reason = describeError(cause);
    if (reason !== previous) logLine(reason);
    previous = reason;
  };
}
