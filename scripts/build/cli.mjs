// Builds components/dist/cli: the `etcd-cluster` command, and the pages that it prints. npm runs
// this script with the host's Node, so it is plain JavaScript.
import { readdirSync, rmSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import {
  bundleProgram,
  readFolderFiles,
  repositoryRoot,
  smallerZodPlugin,
  writeFileIfChanged,
} from "./package/bundle.mjs";
import { relinkForPackage } from "./package/links.mjs";

const cliBundleDir = join(repositoryRoot, "components", "dist", "cli");

/** Reads the files of docs/ and its subfolders, keyed by their paths in the bundle. */
function readManualPages() {
  const folders = readdirSync(join(repositoryRoot, "docs"), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => `docs/${name}`);
  const files = ["docs", ...folders].flatMap((folder) =>
    Object.entries(readFolderFiles(join(repositoryRoot, folder), folder)),
  );
  return Object.fromEntries(files.map(([path, text]) => [path, relinkForPackage(path, text)]));
}

try {
  const { "lib/main.js": entry, ...rest } = await bundleProgram({
    entryPoints: ["scripts/cli/main/main.ts"],
    entryNames: "lib/main",
    target: "node20",
    // Identifiers are not minified, because AWS's errors and stack traces show them.
    minifyWhitespace: true,
    minifySyntax: true,
    plugins: [smallerZodPlugin],
  });
  const programs = readFolderFiles(join(repositoryRoot, "scripts/machine/remote"), "remote");
  // Write the entry point last, so that a command started meanwhile finds all of its imports.
  const files = { ...rest, ...programs, ...readManualPages(), "lib/main.js": entry };
  for (const [name, content] of Object.entries(files))
    writeFileIfChanged(join(cliBundleDir, name), content, cliBundleDir);
  for (const path of readdirSync(cliBundleDir, { recursive: true })) {
    const name = path.replaceAll(sep, "/");
    if (!name.includes("/") || name in files) continue;
    const file = join(cliBundleDir, name);
    if (statSync(file, { throwIfNoEntry: false })?.isFile()) rmSync(file, { force: true });
  }
} catch (error) {
  console.error(`etcd-cluster: ${String(error?.message ?? error).split("\n", 1)[0]}`);
  process.exitCode = 1;
}
