/** Loads the agent's code for a folder that stands for a machine's /. */

import { createRequire } from "node:module";
import { compileFunction } from "node:vm";
import { bundleSources } from "../inProcess/bundleSources.ts";

export type RootedAgent = typeof import("./rootedModules.ts");

type Evaluate = (module: object, require: NodeJS.Require) => void;
let evaluate: Evaluate | undefined;

function compileModules(): Evaluate {
  const code = bundleSources('export * from "./test/support/agent/rootedModules.ts";');
  return compileFunction(code, ["module", "require"], { filename: "library.cjs" }) as Evaluate;
}

/** Returns a new instance each time, because the agent fixes its paths when it is loaded. */
export function loadAgentAtRoot(root: string): RootedAgent {
  evaluate ??= compileModules();
  const before = process.env["ETCD_AGENT_ROOT"];
  process.env["ETCD_AGENT_ROOT"] = root;
  try {
    const module = { exports: {} };
    evaluate(module, createRequire(import.meta.url));
    return module.exports as RootedAgent;
  } finally {
    if (before === undefined) delete process.env["ETCD_AGENT_ROOT"];
    else process.env["ETCD_AGENT_ROOT"] = before;
  }
}
