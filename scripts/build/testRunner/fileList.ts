/**
 * A step's list of finished test files. The reporters add a line as each file ends, so the list is
 * right even after Ctrl-C.
 */

import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { relative } from "node:path";

export interface FinishedFile {
  /** From the checkout's root. */
  readonly file: string;
  readonly hasPassed: boolean;
  readonly seconds: number;
}

/** Adds a file to the list of the step that has started this process. */
export function recordFinishedFile(path: string, hasPassed: boolean, milliseconds: number): void {
  const line: FinishedFile = { file: relative(".", path), hasPassed, seconds: milliseconds / 1000 };
  appendFileSync(process.env["TEST_FILE_LIST"] ?? "", `${JSON.stringify(line)}\n`);
}

export function readFinishedFiles(list: string): FinishedFile[] {
  const lines = existsSync(list) ? readFileSync(list, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as FinishedFile);
}
