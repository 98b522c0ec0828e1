/** Builds the bundles of the agent and of the `etcd-cluster` command. */

import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { execa } from "execa";
import { computeCacheKey } from "./cacheEntry.ts";
import { repositoryRoot } from "./engine.ts";

const bundleSourceGlobs = ["package-lock.json", "tsconfig.json", "{components,docs,scripts}/**"];
const bundleOutputGlobs = ["components/dist/agent.tar.gz*", "components/dist/cli/**"];

/** Hashes the names and contents of the files that match the patterns. */
function hashMatchingFiles(checkout: string, patterns: string[], exclude: string[] = []): string {
  const files = globSync(patterns, { cwd: checkout, exclude })
    .sort()
    .filter((name) => statSync(join(checkout, name), { throwIfNoEntry: false })?.isFile());
  return computeCacheKey(files.flatMap((name) => [name, { file: join(checkout, name) }]));
}

/** Rebuilds the bundles if a source file changed, so the next `pulumi up` delivers the edit. */
export async function ensureBundlesBuilt(checkout: string = repositoryRoot): Promise<void> {
  const stamp = join(checkout, "node_modules", ".cache", "etcd-cluster-bundles");
  const sourcesKey = hashMatchingFiles(checkout, bundleSourceGlobs, [
    "components/dist",
    "**/node_modules",
  ]);
  const state = (): string => `${sourcesKey} ${hashMatchingFiles(checkout, bundleOutputGlobs)}`;
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === state()) return;
  const builds = ["agent.mjs", "cli.mjs"].map(async (script) =>
    execa(process.execPath, [join(checkout, "scripts", "build", script)], {
      stdout: 2,
      stderr: "inherit",
    }),
  );
  // Wait for both before reporting a failure, or the other build would overlap with a retry.
  await Promise.allSettled(builds);
  await Promise.all(builds);
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, state());
}
