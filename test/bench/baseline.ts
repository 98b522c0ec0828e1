/** Runs the agent of the checkout in `BASELINE`, so that a benchmark can compare two in one run. */

import assert from "node:assert/strict";
import { copyFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Cluster } from "../e2e/faults/harness/cluster.ts";
import { must, repository } from "../e2e/lab/support.ts";

const bundlePath = "components/dist/agent.tar.gz";
const checkout = process.env["BASELINE"] ?? "";

/** Undefined without `BASELINE`. */
export const baselineBundle: string | undefined =
  checkout === "" ? undefined : resolve(checkout, bundlePath);

assert.ok(
  baselineBundle === undefined || existsSync(baselineBundle),
  `BASELINE=${checkout} has no ${bundlePath}: name a checkout in which \`npm ci\` has run`,
);

/** Measures while the cluster's machines run the baseline's agent. Undefined without a baseline. */
export async function measureBaselineAgent<T>(
  { environment }: Cluster,
  measure: () => Promise<T>,
): Promise<T | undefined> {
  if (baselineBundle === undefined) return undefined;
  const deploy = (): Promise<unknown> =>
    must("pulumi", ["up", "--yes", "--skip-preview"], { env: environment, timeoutSeconds: 1800 });
  const file = join(repository, bundlePath);
  const own = readFileSync(file);
  // If this process is killed, the next `make up` notices the foreign bundle and builds it anew.
  copyFileSync(baselineBundle, file);
  await deploy().finally(() => {
    writeFileSync(file, own);
  });
  return measure().finally(deploy);
}
