/** Turns a command's result or error into an exit code and a message. */

import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { describeInterruption, hasInterruptionReport } from "./interruption.ts";
import { escapeControlCharacters } from "./untrustedText.ts";

let isClosedStdoutIgnored = false;

/** For a command whose work is done, but which has yet to record that. */
export function ignoreClosedStdout(): void {
  isClosedStdoutIgnored = true;
}

/** Exits with 0, as for `logs | head`, unless that leaves the command's work undone. */
function exitForClosedStdout(): never {
  if (!hasInterruptionReport()) process.exit(0);
  const message = describeInterruption("standard output was closed");
  process.stderr.write(`${escapeControlCharacters(message)}\n`);
  process.exit(1);
}

/**
 * Runs a command: its return value is the exit code. An error is printed without a stack trace, and
 * ends the process.
 * @param onStdoutClosed handles a closed stdout; by default `exitForClosedStdout`
 */
export async function runCliMain(
  script: () => Promise<number>,
  onStdoutClosed: () => void = exitForClosedStdout,
): Promise<void> {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE" && !isClosedStdoutIgnored) onStdoutClosed();
  });
  try {
    process.exitCode = await script();
  } catch (error) {
    // Escape the message: it may quote text that a compromised machine controls.
    process.stderr.write(`etcd-cluster: ${escapeControlCharacters(errorMessage(error))}\n`);
    process.exitCode = error instanceof UsageError ? 2 : 1;
    // Calls that ran beside the failed one would go on, print their progress, and keep members busy.
    await Promise.all([process.stdout, process.stderr].map(flushOutput));
    process.exit();
  }
}

/** Waits until a stream has passed on what was written: `process.exit` would cut that off. */
async function flushOutput(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.writableLength > 0) await new Promise((resolve) => stream.write("", resolve));
}

/** The command was called with invalid arguments; it exits with code 2. */
export class UsageError extends Error {}

/** A safety check stopped the command before it changed anything. */
export class CommandRefusedError extends Error {}
