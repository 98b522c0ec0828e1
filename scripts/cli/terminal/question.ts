/** Asks a question on the terminal. */

import { createInterface } from "node:readline";
import { progress } from "./progress.ts";

/** The line that is typed in answer, or "" after Ctrl-C or Ctrl-D. */
export async function typedAnswer(question: string, output: NodeJS.WriteStream): Promise<string> {
  progress.clear();
  const terminal = createInterface({ input: process.stdin, output });
  // Callbacks keep the order of the keys: a complete line counts even if Ctrl-D follows it in the same read.
  return new Promise<string>((resolve) => {
    terminal.once("close", () => {
      resolve("");
    });
    terminal.question(question, (answer) => {
      resolve(answer);
      terminal.close();
    });
  });
}
