/** A Pulumi project with the whole component, for a lab without machines. */

import assert from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import type { RealEngine } from "./realEngine.ts";

/**
 * Returns the folder of a project whose commands run nothing. Its cluster `etcd` takes its settings
 * from the variable SETTINGS, and the files `node` and `etcd` stand in for the artifacts.
 */
export function createIdleProject(engine: RealEngine, name: string): string {
  const [plugin = ""] = globSync(join(engine.folder, "home/plugins/*/pulumi-resource-command"));
  const launcher = readFileSync(plugin, "utf8");
  const idle = launcher.replace(
    "lab/providers/command/main.ts",
    "test/support/lab/idleCommands.ts",
  );
  assert.notEqual(idle, launcher);
  writeFileSync(plugin, idle);
  const place = join(engine.folder, name);
  mkdirSync(place);
  symlinkSync(join(repositoryRoot, "node_modules"), join(engine.folder, "node_modules"));
  const runtime = { name: "nodejs", options: { typescript: false } };
  const files = {
    "Pulumi.yaml": JSON.stringify({ name, runtime }),
    "package.json": JSON.stringify({ type: "module", main: "index.ts" }),
    "index.ts": `import { EtcdCluster } from ${JSON.stringify(join(repositoryRoot, "components/index.ts"))};
      new EtcdCluster("etcd", JSON.parse(process.env.SETTINGS));`,
    node: "node",
    etcd: "etcd",
  };
  for (const [file, text] of Object.entries(files)) writeFileSync(join(place, file), text);
  return place;
}
