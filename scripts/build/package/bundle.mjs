// Bundling code shared by the builds of the agent and of the `etcd-cluster` command.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { formatBundledLicenses, listBundledPackages } from "./licenses.mjs";
import { assertMatchesLockfile } from "./lockfile.mjs";

export const repositoryRoot = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

/** etcd3 is CommonJS and needs `require` and `__dirname`, which an ES module lacks. */
const commonJsShimBanner = [
  'import { createRequire } from "node:module";',
  "const require = createRequire(import.meta.url);",
  "const __dirname = import.meta.dirname;",
].join("\n");

/** Reads a text file with LF line endings, so that a checkout on Windows builds the same bundle. */
export const readTextWithLf = (file) => readFileSync(file, "utf8").replaceAll("\r\n", "\n");

/** esbuild drops the unused parts of zod, such as translations, only from a namespace import. */
export const smallerZodPlugin = {
  name: "smaller-zod",
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: readTextWithLf(path).replace('import { z } from "zod"', 'import * as z from "zod"'),
      loader: "ts",
    }));
  },
};

/**
 * Writes a file atomically and only if it differs, because it may be in use. The temporary file is
 * created next to the path `beside`.
 */
export function writeFileIfChanged(file, content, beside = file) {
  if (existsSync(file) && readFileSync(file).equals(Buffer.from(content))) return;
  mkdirSync(dirname(file), { recursive: true });
  const temporary = `${beside}.${process.pid}`;
  writeFileSync(temporary, content);
  renameSync(temporary, file);
}

/** Reads a folder's text files, keyed by `prefix/name`. */
export function readFolderFiles(folder, prefix) {
  return Object.fromEntries(
    readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => [`${prefix}/${name}`, readTextWithLf(join(folder, name))]),
  );
}

/** Runs esbuild, and throws unless it and all that it has bundled are the lockfile's packages. */
export async function bundleLockedPackages(options) {
  assertMatchesLockfile(repositoryRoot, ["node_modules/esbuild"]);
  const { build } = await import("esbuild");
  const result = await build({
    ...options,
    absWorkingDir: repositoryRoot,
    metafile: true,
    // Modules keep the lockfile's paths, even if node_modules is a link.
    preserveSymlinks: true,
  });
  assertMatchesLockfile(repositoryRoot, listBundledPackages(result.metafile));
  return result;
}

/**
 * Bundles a program into files by name: a chunk in `lib` for each lazy import, and the proto files
 * that etcd3 loads. Libraries' ES modules are preferred because they can be tree-shaken, which
 * removes nine tenths of the EC2 client. `LICENSES.txt` has the licences of the bundled libraries.
 */
export async function bundleProgram(options) {
  const { outputFiles, warnings, metafile } = await bundleLockedPackages({
    chunkNames: "lib/[hash]",
    // Nothing is written there. The path must be absolute, which "/" is not on Windows.
    outdir: repositoryRoot,
    bundle: true,
    splitting: true,
    write: false,
    platform: "node",
    format: "esm",
    mainFields: ["module", "main"],
    banner: { js: commonJsShimBanner },
    legalComments: "eof",
    logLevel: "warning",
    ...options,
  });
  if (warnings.length > 0) throw new Error("the bundler warned, see above");
  const etcd3 = dirname(createRequire(import.meta.url).resolve("etcd3/package.json"));
  return {
    "package.json": JSON.stringify({ type: "module" }),
    "LICENSES.txt": formatBundledLicenses(metafile, repositoryRoot),
    ...Object.fromEntries(
      outputFiles.map(({ path, contents }) => [
        relative(repositoryRoot, path).replaceAll(sep, "/"),
        contents,
      ]),
    ),
    ...readFolderFiles(join(etcd3, "proto"), "proto"),
  };
}
