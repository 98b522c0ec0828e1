/**
 * Records the processor time of test files, on Linux. Loaded with `--import`, it records the file
 * that `node --test` runs in this process.
 */

import { relative } from "node:path";

// The simulation replaces the module `node:fs` with its own disk.
const { appendFileSync, existsSync, readFileSync } = process.getBuiltinModule("fs");

const ticksPerSecond = 100;

function sumTicks(file: string, pick: (text: string) => string[]): number {
  const fields = existsSync(file) ? pick(readFileSync(file, "utf8")) : [];
  return fields.reduce((sum, ticks) => sum + Number(ticks), 0) / ticksPerSecond;
}

/** The processor seconds of this process, and of all descendants whose end was awaited. */
export function readOwnSeconds(): number {
  return sumTicks("/proc/self/stat", (text) => text.replace(/.*\) /, "").split(" ").slice(11, 15));
}

/** The processor seconds of all processes since the host booted. */
export function readHostSeconds(): number {
  return sumTicks("/proc/stat", (text) => text.split(/ +/).slice(1, 4));
}

export function recordFileCost(file: string, seconds: number): void {
  const list = process.env["TEST_COST_FILE"];
  if (list) appendFileSync(list, `${seconds.toFixed(1)}\t${relative(".", file)}\n`);
}

/** Returns the processor seconds by file. */
export function readFileCosts(list: string): Map<string, number> {
  const rows = existsSync(list) ? readFileSync(list, "utf8").trim().split("\n") : [];
  return new Map(rows.map((row) => [row.replace(/.*\t/, ""), parseFloat(row)]));
}

const [, mainFile = ""] = process.argv;
if (mainFile.endsWith(".test.ts") && process.env["NODE_TEST_CONTEXT"] !== undefined) {
  process.once("exit", () => {
    recordFileCost(mainFile, readOwnSeconds());
  });
}
