/**
 * `npm run generate`: regenerates every page, schema, golden file and list that needs no lab.
 * It runs all steps even if one fails, and then exits with 1.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";

import { formatPrometheusRules } from "../../components/plan/monitoring/prometheusRules.ts";
import { documentedCluster, withAlarmRunbooks } from "./pages/alarmRunbooks.ts";
import { renderCliReference, cliReferencePath } from "./pages/cliReference.ts";

const repositoryRoot = join(import.meta.dirname, "../..");

async function runGeneratorStep(
  title: string,
  [program, ...args]: [string, ...string[]],
): Promise<void> {
  console.error(`== ${title}`);
  const { failed } = await execa(program, args, {
    cwd: repositoryRoot,
    env: { UPDATE_GOLDEN: "1", NODE_NO_WARNINGS: "1" },
    preferLocal: true,
    stdio: "inherit",
    reject: false,
  });
  if (!failed) return;
  console.error(`== ${title}: failed`);
  process.exitCode = 1;
}

/** Finds the Jest tests that write a golden file, a list or a part of a page. */
async function findGoldenTests(): Promise<string[]> {
  const writers = "expectGolden|expectGeneratedPart|assertOnlyGrows|UPDATE_GOLDEN";
  const files = ["test/unit/*.test.ts", ":!test/unit/cli"];
  const { stdout } = await execa("git", ["grep", "--untracked", "-lE", writers, "--", ...files], {
    cwd: repositoryRoot,
  });
  return stdout.split("\n");
}

// Pages come first, because the package contains them.
const operationsPagePath = join(repositoryRoot, "docs/operations.md");
writeFileSync(operationsPagePath, withAlarmRunbooks(readFileSync(operationsPagePath, "utf8")));
writeFileSync(
  join(repositoryRoot, "docs/prometheus-rules.yml"),
  formatPrometheusRules(documentedCluster),
);
writeFileSync(cliReferencePath, await renderCliReference());
await runGeneratorStep("reference pages", ["node", "scripts/build/reference.mjs"]);
await runGeneratorStep("schema", ["node", "--test", "test/integration/package/schema.test.ts"]);
await runGeneratorStep("golden files and lists", ["jest", ...(await findGoldenTests())]);
await runGeneratorStep("formatting", ["prettier", "--write", "--log-level=warn", "docs"]);
await runGeneratorStep("the package's list of files", [
  "node",
  "--test",
  "--test-name-pattern=it has exactly these files",
  "test/integration/package/package.test.ts",
]);
