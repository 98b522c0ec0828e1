/**
 * Calls `etcd-cluster` and the agent in the test's process. Each call evaluates the program anew, so
 * none of its state outlives a call; only the large libraries stay loaded. A test of signals,
 * terminals, kills, locks, memory or Node's own variables starts a real process instead.
 */

import { existsSync, renameSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { computeCacheKey } from "../../../lab/toolchain/cacheEntry.ts";
import { shippedCommand } from "../shippedCommand.ts";
import { bundleSources } from "./bundleSources.ts";
import { runAsProcess, type CallOptions, type CallResult, type Program } from "./standInProcess.ts";

const cacheFolder = join(import.meta.dirname, "../../../node_modules/.cache");
const require = createRequire(import.meta.url);

const entryPoints = {
  agent: 'require("./scripts/agent/main.ts");',
  cli: `import { runCliMain } from "./scripts/cli/terminal/errors.ts";
    import { runCommandLine } from "./scripts/cli/main/commandLine.ts";
    runCliMain(runCommandLine).then(() => process.exit());`,
};

function bundleProgram(contents: string): string {
  // The command finds its manual and its remote programs where the shipped one does.
  const folder = JSON.stringify(join(dirname(shippedCommand), "../dist/cli/lib"));
  const code = bundleSources(contents, { "import.meta.dirname": folder });
  return `module.exports = (process, require) => {\n${code}\n};\n`;
}

const programs = new Map<string, Program>();

/** The bundle is kept in a file, so that all test files share it and Node's compile cache. */
function loadProgram(name: keyof typeof entryPoints): Program {
  const loaded = programs.get(name);
  if (loaded !== undefined) return loaded;
  // Building the shipped command has left a hash of all sources in this file.
  const sources = { file: join(cacheFolder, "etcd-cluster-bundles") };
  const bundler = { file: join(import.meta.dirname, "bundleSources.ts") };
  const key = computeCacheKey([sources, bundler, { file: import.meta.filename }]);
  const file = join(cacheFolder, `etcd-cluster-${name}-${key}.cjs`);
  if (!existsSync(file)) {
    writeFileSync(`${file}.${process.pid}`, bundleProgram(entryPoints[name]));
    renameSync(`${file}.${process.pid}`, file);
  }
  const program = require(file) as Program;
  programs.set(name, program);
  return program;
}

/** Runs `etcd-cluster` with these arguments. */
export function callCli(args: readonly string[], options: CallOptions = {}): Promise<CallResult> {
  return runAsProcess(loadProgram("cli"), [shippedCommand, ...args], options);
}

/** Runs the agent. `bundle` is the delivered agent, which this one starts for its own children. */
export function callAgent(
  bundle: string,
  args: readonly string[],
  options: CallOptions,
): Promise<CallResult> {
  return runAsProcess(loadProgram("agent"), [bundle, ...args], options);
}
