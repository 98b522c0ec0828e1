/** Finds the scripts, the agent and the archives that the machines need. */

import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import { downloadPath } from "./downloads.ts";
import { sha256, type Artifact, type ArtifactSource } from "../plan/machine/artifacts.ts";

/** The folder of the component's index. */
const root = dirname(import.meta.dirname);

/** Whether this is the compiled package, which contains all files for the machines, or a checkout, where they are in their own folders. */
const compiled = basename(root) === "dist";

/** Reads a script that runs on the machines, or that Pulumi runs for them. Line ends are LF, whatever git or an editor made of them. */
export function machineScript(name: "boot.sh" | "bastion.sh" | "wait.py" | "reach.mjs"): string {
  return readFileSync(
    compiled ? join(root, name) : join(root, "../scripts/machine", name),
    "utf8",
  ).replaceAll("\r\n", "\n");
}

/** The agent's bundle. In a checkout `npm ci` builds it. */
export function agentArtifact(): Artifact {
  const path = compiled ? join(root, "agent.tar.gz") : join(root, "dist/agent.tar.gz");
  if (!existsSync(path)) {
    throw new Error(`${path} is missing: the agent was not built. Run \`npm ci\` again`);
  }
  return { path, sha256: sha256(readFileSync(path)) };
}

/** The file of a validated source: a local one, whose hash is computed if it was not given, or a downloaded one. */
export function resolveArtifact({ path, sha256: given }: ArtifactSource): Artifact {
  if (path !== undefined) {
    return { path, sha256: given ?? sha256(readFileSync(path)) };
  }
  if (given === undefined) {
    throw new Error("an artifact without a local file needs its hash");
  }
  return { path: downloadPath(given), sha256: given };
}
