/** Finds the scripts, the agent and the archives that the machines need. */

import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import { getDownloadCachePath } from "./downloads.ts";
import { hashFile } from "./fileHash.ts";
import type { HashedArtifactFile, ArtifactSource } from "../plan/machine/artifacts.ts";

/** The folder that contains the package's index module. */
const packageRoot = dirname(import.meta.dirname);

/**
 * The compiled package has the machine scripts in `dist`; a checkout has them in scripts/machine.
 */
const isCompiledPackage = basename(packageRoot) === "dist";

export const machineScriptNames = [
  "boot.sh",
  "bastion.sh",
  "logins.py",
  "wait.py",
  "reach.mjs",
] as const;

/**
 * Reads a script that runs on or for the machines. Normalizes line endings to LF, in case git or an
 * editor changed them.
 */
export function readMachineScript(name: (typeof machineScriptNames)[number]): string {
  return readFileSync(
    isCompiledPackage ? join(packageRoot, name) : join(packageRoot, "../scripts/machine", name),
    "utf8",
  ).replaceAll("\r\n", "\n");
}

/** Locates and hashes the agent bundle. In a checkout, `npm ci` builds the bundle. */
export function locateAgentBundle(): HashedArtifactFile {
  const path = isCompiledPackage
    ? join(packageRoot, "agent.tar.gz")
    : join(packageRoot, "dist/agent.tar.gz");
  if (!existsSync(path)) {
    throw new Error(
      `${path} is missing. If your program is bundled, leave etcd-cluster out of the bundle, as with esbuild's --external:etcd-cluster. Otherwise the agent was not built: run \`npm ci\` again`,
    );
  }
  return { path, sha256: hashFile(path) };
}

/**
 * Resolves a validated artifact source to a local path and hash. Hashes a local file if no hash was
 * configured.
 */
export function resolveArtifact({ path, sha256: given }: ArtifactSource): HashedArtifactFile {
  if (path !== undefined) {
    return { path, sha256: given ?? hashFile(path) };
  }
  if (given === undefined) {
    throw new Error("an artifact without a local file needs its hash");
  }
  return { path: getDownloadCachePath(given), sha256: given };
}
