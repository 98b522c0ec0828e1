/** Prompts for a line of input on the terminal. */

import { createInterface } from "node:readline";
import { progressReporter } from "./progress.ts";

/** Returns the line that the user types, or "" after Ctrl-D and, by default, Ctrl-C. */
export async function promptForLine(
  question: string,
  output: NodeJS.WriteStream,
  { exitsOnCtrlC = false } = {},
): Promise<string> {
  progressReporter.clear();
  progressReporter.isPaused = true;
  const terminal = createInterface({
    input: process.stdin,
    output,
    ...(exitsOnCtrlC && { terminal: false }),
  });
  // Use callbacks, not promises, so that a complete line counts even if Ctrl-D follows at once.
  return new Promise<string>((resolve) => {
    terminal.once("close", () => {
      progressReporter.isPaused = false;
      resolve("");
    });
    terminal.question(question, (answer) => {
      resolve(answer);
      terminal.close();
    });
  });
}
