/** Builds the agent. */

import { join } from "node:path";
import { execa } from "execa";
import { repository } from "./engine.ts";

/**
 * Builds the agent's bundle from its present sources, so that the next `pulumi up` delivers every edit. Takes a fraction of a second, and
 * writes only what differs.
 */
export async function ensureAgent(): Promise<void> {
  await execa(process.execPath, [join(repository, "scripts", "build", "agent.mjs")], {
    stdout: 2,
    stderr: "inherit",
  });
}
