/** Builds the agent and the operator's command. */

import { join } from "node:path";
import { execa } from "execa";
import { repository } from "./engine.ts";

/**
 * Builds the bundles from their present sources, so that the next `pulumi up` delivers every edit. Takes a second or two, and writes only what
 * differs.
 */
export async function ensureAgent(): Promise<void> {
  const builds = ["agent.mjs", "cli.mjs"].map(async (script) =>
    execa(process.execPath, [join(repository, "scripts", "build", script)], {
      stdout: 2,
      stderr: "inherit",
    }),
  );
  await Promise.all(builds);
}
