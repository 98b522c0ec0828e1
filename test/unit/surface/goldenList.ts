/** Compares lists with the golden ones of the public surface. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";

import { expectGolden } from "../../support/golden.ts";

/** Fails if the lines, sorted and without duplicates, differ from `golden/<name>.txt`. */
export function expectGoldenList(name: string, lines: readonly string[]): void {
  expectGolden(import.meta.dirname, `${name}.txt`, `${[...new Set(lines)].sort().join("\n")}\n`);
}

/** The lines of a golden list; none if there is no such file. */
export function linesOf(path: string): string[] {
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").filter(Boolean) : [];
}

/**
 * Throws if a line of the golden list is missing, whatever `update` says, or if a line is new. With
 * `update`, new lines are written into the list instead.
 */
export function assertOnlyGrows(
  path: string,
  found: readonly string[],
  update: boolean = process.env["UPDATE_GOLDEN"] === "1",
): void {
  const golden = linesOf(path);
  const actual = [...new Set(found)].sort();
  const gone = golden.filter((line) => !actual.includes(line)).map((line) => `- ${line}`);
  const added = actual.filter((line) => !golden.includes(line)).map((line) => `+ ${line}`);
  if (gone.length > 0) {
    const rule = `${path}: a line is gone or has changed, and Pulumi deletes a resource whose URN disappears`;
    throw new Error([rule, ...gone, ...added].join("\n"));
  }
  if (added.length === 0) return;
  if (!update)
    throw new Error([`${path}: new lines; npm run generate adds them`, ...added].join("\n"));
  writeFileSync(path, `${actual.join("\n")}\n`);
}
