/**
 * Records the processor time of test files, on Linux. Loaded with `--import`, it records the file
 * that `node --test` runs in this process, and whether it has passed.
 */

import { relative } from "node:path";

// The simulation replaces the module `node:fs` with its own disk.
const { appendFileSync, existsSync, readFileSync } = process.getBuiltinModule("fs");

const ticksPerSecond = 100;
const listedFileCount = 20;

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
  // The first list is the whole run's. The second is one step's, which shows its progress by it.
  for (const list of [process.env["TEST_COST_FILE"], process.env["TEST_FINISHED_FILE"]]) {
    if (list) appendFileSync(list, `${seconds.toFixed(1)}\t${relative(".", file)}\n`);
  }
}

export function formatCostliestFiles(costFile: string, hostSeconds: number): string {
  const rows = (existsSync(costFile) ? readFileSync(costFile, "utf8").trim().split("\n") : [])
    .toSorted((a, b) => parseFloat(b) - parseFloat(a))
    .slice(0, listedFileCount);
  const title = `Processor seconds of the costliest files, without lab machines (the host used ${hostSeconds.toFixed(0)} in all):`;
  return ["", title, ...rows, ""].join("\n");
}

const [, mainFile = ""] = process.argv;
if (mainFile.endsWith(".test.ts") && process.env["NODE_TEST_CONTEXT"] !== undefined) {
  process.once("exit", (code) => {
    const passedList = process.env["TEST_PASSED_FILE"];
    if (passedList && code === 0) appendFileSync(passedList, `${mainFile}\n`);
    recordFileCost(mainFile, readOwnSeconds());
  });
}
