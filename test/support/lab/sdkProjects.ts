/** Builds projects for the real engine, with the newest or the oldest supported Pulumi SDK. */

import { cpSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buildSync } from "esbuild";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import type { RealEngine } from "./realEngine.ts";

export const sdks = ["newest", "oldest"] as const;

const sdkPackages = { newest: "@pulumi/pulumi", oldest: "pulumi-oldest" };

/**
 * Creates the project `test` with a new, selected stack, and returns its folder. `program` is
 * TypeScript, whose relative imports start at the repository's root. Of the providers, it can use
 * command and tls.
 */
export async function createSdkProject(
  engine: RealEngine,
  sdk: (typeof sdks)[number],
  program: string,
): Promise<string> {
  const project = mkdtempSync(join(engine.folder, `${sdk}-`));
  const installed = join(repositoryRoot, "node_modules");
  const modules = join(project, "node_modules");
  mkdirSync(join(modules, "@pulumi"), { recursive: true });
  symlinkSync(join(installed, sdkPackages[sdk]), join(modules, "@pulumi/pulumi"));
  // Node resolves imports from a file's real path, so a linked provider would load the newest SDK.
  for (const name of ["@pulumi/command", "@pulumi/tls"])
    cpSync(join(installed, name), join(modules, name), { recursive: true });

  const runtime = { name: "nodejs", options: { typescript: false } };
  writeFileSync(join(project, "Pulumi.yaml"), JSON.stringify({ name: "test", runtime }));
  writeFileSync(join(project, "package.json"), JSON.stringify({ main: "index.js" }));
  buildSync({
    stdin: { contents: program, loader: "ts", resolveDir: repositoryRoot },
    bundle: true,
    external: ["@pulumi/*"],
    platform: "node",
    outfile: join(project, "index.js"),
  });
  const { failed, said } = await engine.pulumi(project, ["stack", "init", basename(project)]);
  if (failed) throw new Error(said);
  return project;
}
