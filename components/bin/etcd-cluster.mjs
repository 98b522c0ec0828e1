#!/usr/bin/env node
// The operator's command; scripts/build/cli.mjs bundles it.
import module from "node:module";

// Node 22 and later keep what they compile.
module.enableCompileCache?.();
await import("../dist/cli/lib/main.js");
