// Imports a TypeScript module through esbuild, for scripts that npm runs with the host's Node,
// which may be too old to strip types.
import { bundleLockedPackages } from "./bundle.mjs";

/** `path` is relative to the checkout's root. */
export async function importTypeScript(path) {
  const { outputFiles } = await bundleLockedPackages({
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
