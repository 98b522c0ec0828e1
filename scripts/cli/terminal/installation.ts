/** Locates the command's own files, in an installed package or in a git checkout. */

import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

const moduleFolder = import.meta.dirname;

/** The bundle's code is in dist/cli/lib. */
const isBundled = basename(moduleFolder) === "lib";

const repositoryRoot = isBundled
  ? join(moduleFolder, "..", "..", "..", "..")
  : join(moduleFolder, "..", "..", "..");

/** The root of the git checkout; undefined in an installed package. */
export const gitCheckoutFolder: string | undefined =
  existsSync(join(repositoryRoot, "scripts/cli/main/main.ts")) &&
  (!isBundled || basename(join(moduleFolder, "..", "..", "..")) === "components")
    ? repositoryRoot
    : undefined;

/** The folder of the package `etcd-cluster`. */
export const packageFolder: string = isBundled
  ? join(moduleFolder, "..", "..", "..")
  : join(repositoryRoot, "components");

export const docsFolder: string = isBundled
  ? join(moduleFolder, "..", "docs")
  : join(repositoryRoot, "docs");

/** The path of the script that starts `etcd-cluster`. */
export const cliEntryPath: string = isBundled
  ? join(moduleFolder, "main.js")
  : join(repositoryRoot, "scripts/cli/main/main.ts");

/** Reads a program that is sent to a member, where it works even if the agent is old or broken. */
export function readRemoteProgram(name: string): string {
  const parent = isBundled ? join(moduleFolder, "..") : join(repositoryRoot, "scripts/machine");
  return readFileSync(join(parent, "remote", name), "utf8").replaceAll("\r\n", "\n");
}
