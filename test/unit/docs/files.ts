/** Lists the project's files for the tests of its pages and sources. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";

/** The checkout's folder. */
export const root = join(import.meta.dirname, "../../..");

/**
 * Paths, relative to `root`, of the existing files that match one of git's patterns and are not
 * ignored.
 */
export function filesMatching(...patterns: string[]): string[] {
  // Unlike `git ls-files`, this works in a source archive too. It leaves out empty files.
  const args = ["grep", "--no-index", "--exclude-standard", "-l", "", "--", ...patterns];
  return execFileSync("git", args, { cwd: root, encoding: "utf8" }).trimEnd().split("\n");
}
