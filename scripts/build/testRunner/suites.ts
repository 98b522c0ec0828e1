/** Reads the table of test suites. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

/** A row of test/suites.tsv. */
export interface TestSuite {
  readonly name: string;
  readonly runner: string;
  /** A test file, or a folder of them. */
  readonly path: string;
  readonly needs: string;
  readonly about: string;
}

export function readTestSuites(repository: string): TestSuite[] {
  return readFileSync(join(repository, "test/suites.tsv"), "utf8")
    .split("\n")
    .filter((line) => /^[a-z]/.test(line))
    .map((line) => {
      const [name = "", runs = "", needs = "", about = ""] = line.split("\t");
      const [runner = "", path = ""] = runs.split(" ");
      return { name, runner, path, needs, about };
    });
}
