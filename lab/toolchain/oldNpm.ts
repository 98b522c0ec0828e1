/** Downloads the older versions of npm that supported hosts have, for tests of the installation. */

import { join } from "node:path";
import { execa } from "execa";
import { computeCacheKey, ensureCacheEntry } from "./cacheEntry.ts";
import type { LineLogger } from "./progress.ts";

/** Debian 13 has npm 9.2.0, and nodejs.org's Node 20 and 22 come with npm 10. */
export const oldNpmVersions = ["9.2.0", "10.9.3"] as const;

/** Returns the path of that npm's main script. npm's tarball includes all of its dependencies. */
export async function ensureNpmInstalled(version: string, log: LineLogger): Promise<string> {
  const entry = await ensureCacheEntry(
    "npm",
    computeCacheKey([version]),
    log,
    async (cwd, file) => {
      const run = execa({ cwd, stderr: { file, append: true } });
      await run`npm pack --loglevel=error npm@${version}`;
      await run`tar -xzf npm-${version}.tgz`;
    },
  );
  return join(entry, "package/bin/npm-cli.js");
}
