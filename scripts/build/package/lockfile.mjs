// Refuses to build from other packages than those of package-lock.json. Yarn 1 ignores that file,
// and would give the same commit an untested agent, which runs as root.
import { existsSync, lstatSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { tarballAdvice } from "../../../components/assertBuilt.cjs";

const maxListedDifferences = 3;

const readJson = (file) => JSON.parse(readFileSync(file, "utf8"));

/** Describes how a package's folder differs from the lockfile, if it does. */
function findDifference(root, folder, lockedVersion) {
  const manifest = join(root, folder, "package.json");
  if (!existsSync(manifest)) return `${folder} is not installed`;
  // pnpm links packages, and keeps their dependencies at other paths than the lockfile's.
  if (lstatSync(join(root, folder)).isSymbolicLink()) return `${folder} is a link`;
  const { version } = readJson(manifest);
  if (lockedVersion === undefined) return `${folder} is not in the lockfile`;
  return version === lockedVersion ? undefined : `${folder} is ${version}, not ${lockedVersion}`;
}

/**
 * Compares paths as well as versions, because the agent's bundle has its modules' paths in it.
 * @param {string} root the folder of package-lock.json
 * @param {readonly string[]} folders packages' paths from there, such as `node_modules/zod`
 */
export function assertMatchesLockfile(root, folders) {
  const lockfile = join(root, "package-lock.json");
  const differences = existsSync(lockfile)
    ? compareWithLockfile(root, folders, readJson(lockfile).packages)
    : [`${lockfile} is missing`];
  if (differences.length === 0) return;
  const unlisted = differences.splice(maxListedDifferences).length;
  if (unlisted > 0) differences.push(`and ${unlisted} more`);
  throw new Error(
    `not built, because the installed packages differ from package-lock.json: ${differences.join("; ")}. ` +
      `${tarballAdvice} In a checkout, run \`npm ci --include=dev\`.`,
  );
}

function compareWithLockfile(root, folders, locked) {
  return folders.flatMap((folder) => findDifference(root, folder, locked[folder]?.version) ?? []);
}
