/** The variables of `make test-size`, and its progress lines. */

import { z } from "zod";

export const keepsLab: boolean = process.env["SIZE_KEEP"] === "1";

export const sizePercent: number = z.coerce
  .number()
  .min(1)
  .max(100)
  .parse(process.env["SIZE_PERCENT"] || 100, {
    error: () =>
      `SIZE_PERCENT=${process.env["SIZE_PERCENT"] ?? ""}: expected a percentage from 1 to 100`,
  });

export function scaleSize(atFullSize: number): number {
  return Math.ceil((atFullSize * sizePercent) / 100);
}

/** Prints at once; the test runner holds diagnostics back until a case has ended. */
export function printProgress(text: string): void {
  process.stdout.write(`${new Date().toISOString()} ${text}\n`);
}
