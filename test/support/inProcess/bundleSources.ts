/** Bundles the product's sources into CommonJS, for a test that evaluates them more than once. */

import { createRequire } from "node:module";
import { join } from "node:path";

const require = createRequire(import.meta.url);

/** All evaluations share these large packages, which Node loads once and from its compile cache. */
const external = [
  "@aws-sdk/*",
  "@smithy/*",
  "@grpc/*",
  "etcd3",
  "protobufjs",
  "signal-exit",
  "zod",
];

/** @param contents the entry point's text, with paths from the repository's root */
export function bundleSources(contents: string, define: Record<string, string> = {}): string {
  // Most test files find their bundle on disk, and never load esbuild.
  const { buildSync } = require("esbuild") as typeof import("esbuild");
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: join(import.meta.dirname, "../../..") },
    bundle: true,
    external,
    supported: { "dynamic-import": false },
    define,
    write: false,
    platform: "node",
    format: "cjs",
  });
  return outputFiles[0]?.text ?? "";
}
