/** Results go to standard output, everything else to standard error. */

import { styleText } from "node:util";

import { progressReporter } from "./progress.ts";
import { formatTerminalSafeJson, escapeControlCharacters } from "./untrustedText.ts";

export const exitCodes = { ok: 0, failed: 1, usage: 2, unhealthy: 3, notConfirmed: 4 } as const;

/** Prints a result on standard output. */
export function printResult(text: string): void {
  progressReporter.clear();
  process.stdout.write(`${text}\n`);
}

/** Prints a long result in parts, no faster than standard output takes them. */
export async function streamResult(parts: AsyncIterable<string>): Promise<void> {
  for await (const part of parts) {
    if (part === "") continue;
    progressReporter.clear();
    await new Promise((resolve) => process.stdout.write(part, resolve));
  }
}

/** Prints a result as JSON. Pass etcd keys and values as Buffers: see `formatTerminalSafeJson`. */
export function printJson(value: unknown): void {
  printResult(formatTerminalSafeJson(value));
}

/** Prints a message on standard error, with control characters escaped. */
export function printProgress(text: string): void {
  progressReporter.clear();
  process.stderr.write(`${escapeControlCharacters(text)}\n`);
}

/** Colours text green or red, if standard output is a colour terminal. */
export function colourByHealth(text: string, isGood: boolean): string {
  return styleText(isGood ? "green" : "red", text);
}
