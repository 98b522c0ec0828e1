// Loads a module of the component, also with a Node that cannot strip types.
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const absWorkingDir = resolve(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** A module of the component, by its path in the checkout. */
export async function loaded(path) {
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
