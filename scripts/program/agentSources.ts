/** Detects a stale agent bundle, for example after a `git pull` without `npm ci`. */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The file in which the build stores the hash of the agent's sources. */
export const sourcesFile = "components/dist/agent.tar.gz.sources";

const agentSourceFolders = ["scripts/agent", "components/contract", "scripts/machine/systemd"];

/** The files of scripts/machine that the agent bundle carries. */
export const agentScripts: readonly string[] = [
  "hide-debug.sh",
  "launcher.sh",
  "logins.py",
  "root-disk-watch.py",
  "start-in-turn.py",
];

/** Hashes all source files of the agent bundle. */
export function sourcesHash(checkout: string): string {
  const hash = createHash("sha256");
  const files = agentSourceFolders.flatMap((folder) =>
    readdirSync(join(checkout, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => /\.(ts|service|timer|path)$/.test(name))
      .map((name) => join(folder, name)),
  );
  for (const file of [...files.sort(), ...agentScripts.map((name) => `scripts/machine/${name}`)]) {
    hash.update(readFileSync(join(checkout, file)));
  }
  return hash.digest("hex");
}

/** Whether the folder is a checkout whose agent bundle was built from different sources. */
export function hasStaleAgent(checkout: string): boolean {
  if (!existsSync(join(checkout, "scripts/agent"))) return false;
  const file = join(checkout, sourcesFile);
  return !existsSync(file) || readFileSync(file, "utf8") !== sourcesHash(checkout);
}
