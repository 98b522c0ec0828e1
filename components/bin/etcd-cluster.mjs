#!/usr/bin/env node
// Entry point of the `etcd-cluster` CLI, which scripts/build/cli.mjs bundles.
import module from "node:module";
import { assertBuilt } from "../assertBuilt.cjs";

try {
  assertBuilt("cli/lib/main.js");
} catch (error) {
  console.error(error.message);
  process.exit(1);
}

// Start faster by caching compiled code, on Node 22 and later.
module.enableCompileCache?.();
await import("../dist/cli/lib/main.js");
