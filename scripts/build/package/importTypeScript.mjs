// Imports a TypeScript module through esbuild, for scripts that npm runs with the host's Node,
// which may be too old to strip types.
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const absWorkingDir = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

/** `path` is relative to the checkout's root. */
export async function importTypeScript(path) {
  const { outputFiles } = await build({
    absWorkingDir,
    entryPoints: [path],
    bundle: true,
    write: false,
    platform: "node",
    format: "esm",
  });
  return import(
    `data:text/javascript;base64,${Buffer.from(outputFiles[0].contents).toString("base64")}`
  );
}
