/** Bundles a checkout's `EtcdCluster` into a Pulumi project that starts quickly. */

import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { buildSync } from "esbuild";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

const preload = (file: string): string => `--require "${join(import.meta.dirname, file)}"`;

export const noTsNodeVariables = { NODE_OPTIONS: preload("../lab/noTsNode.cjs") };

/** These spare a run ts-node, the SDK's stack traces and serialiser, and most writes of its state. */
export const quickRunVariables = {
  NODE_OPTIONS: `${noTsNodeVariables.NODE_OPTIONS} ${preload("quickStart.cjs")}`,
  STACK_TRACES: process.env["STACK_TRACES"] ?? "",
  // The state is written once, at the end of a run, even of a failed or cancelled one.
  PULUMI_SKIP_CHECKPOINTS: "true",
};

/** Pulumi goes without its automatic log if it cannot create the folder. That log is a fifth of its work. */
export function disableAutomaticLog(pulumiHome: string): void {
  mkdirSync(pulumiHome, { recursive: true });
  writeFileSync(join(pulumiHome, "logs"), "");
}

const program = `
import { Topic } from "@pulumi/aws/sns/topic.js";
import { Subnet } from "@pulumi/aws/ec2/subnet.js";
import { Key } from "@pulumi/aws/kms/key.js";
import { Provider } from "@pulumi/aws/provider.js";
import * as pulumi from "@pulumi/pulumi";
import * as components from "./components/index.ts";

const { SETTINGS, OPTIONS, PROGRAM, TRANSFORM } = process.env;
if (TRANSFORM) pulumi.runtime.registerStackTransformation((0, eval)(TRANSFORM));
new Topic("unrelated", { name: "unrelated" });
const [settings, options] = [JSON.parse(SETTINGS), JSON.parse(OPTIONS)];
export const { members, caCertificate } = PROGRAM
  ? (0, eval)(PROGRAM)({ ...components, pulumi, Key, Provider, Subnet, Topic, settings, options })
  : new components.EtcdCluster("etcd", settings, options);
`;

/** Fills `folder`, and returns the project's folder in it. The SDK is the checkout's, if it has one. */
export function buildProject(checkout: string, folder: string): string {
  const [project, dist] = [join(folder, "project"), join(folder, "dist")];
  mkdirSync(project, { recursive: true });
  // The language host would search all of node_modules for plugins if it were in the project.
  const modules = join(
    existsSync(join(checkout, "node_modules")) ? checkout : repositoryRoot,
    "node_modules",
  );
  symlinkSync(modules, join(folder, "node_modules"));
  cpSync(join(checkout, "scripts/machine"), dist, { recursive: true });
  writeFileSync(join(dist, "agent.tar.gz"), "agent");
  const runtime = { name: "nodejs", options: { typescript: false } };
  writeFileSync(
    join(project, "Pulumi.yaml"),
    JSON.stringify({ name: "runs", runtime, stackConfigDir: "../.." }),
  );
  writeFileSync(join(project, "package.json"), JSON.stringify({ main: "index.js" }));
  buildSync({
    stdin: { contents: program, resolveDir: checkout },
    bundle: true,
    external: ["@pulumi/*"],
    nodePaths: [modules],
    platform: "node",
    define: {
      "import.meta.dirname": JSON.stringify(join(dist, "artifacts")),
      "import.meta.filename": "__filename",
    },
    outfile: join(project, "index.js"),
  });
  return project;
}
