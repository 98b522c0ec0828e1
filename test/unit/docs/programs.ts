/** Runs the shipped stacks, examples and pages' programs under mocks. */

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { transformSync } from "@swc/core";
import { parse } from "yaml";

import * as components from "../../../components/index.ts";
import { parseStackConfig } from "../../../config.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { readPage } from "../../support/markdown.ts";
import { record, type Recording } from "../../support/recordingMocks.ts";
import { root } from "./files.ts";

export interface Program {
  /** The file that it is in, relative to the checkout. */
  readonly path: string;
  readonly source: string;
  readonly config: Record<string, string>;
}

/** Reads a stack file's config as Pulumi passes it on, under the project name of the mocks. */
function readStackConfig(path: string): Record<string, string> {
  const { config } = parse(readFileSync(join(root, path), "utf8")) as { config: object };
  return Object.fromEntries(
    Object.entries(config).map(([key, value]) => [
      key.replace(/^(?!aws:)[^:]+/, "etcd-cluster"),
      typeof value === "string" ? value : JSON.stringify(value),
    ]),
  );
}

export function readStackArgs(name: string): components.EtcdClusterArgs {
  return parseStackConfig(readStackConfig(`Pulumi.${name}.yaml`), () => "").config.args;
}

export function readExample(stackFile: string): Program {
  const path = join(dirname(stackFile), "index.ts");
  return {
    path,
    source: readFileSync(join(root, path), "utf8"),
    config: readStackConfig(stackFile),
  };
}

/** The blocks of a page that are whole programs. */
export function readPagePrograms(path: string): Program[] {
  const subnets = ["a", "b", "c"].map((letter) => ({
    zone: `eu-central-1${letter}`,
    privateSubnetId: `subnet-0000000${letter}`,
    publicSubnetId: `subnet-1111111${letter}`,
  }));
  const config = {
    "aws:region": "eu-central-1",
    "etcd-cluster:logBucket": "logs",
    "etcd-cluster:network": JSON.stringify({ vpcId: "vpc-00000000", subnets }),
  };
  return readPage(root, path)
    .blocks.filter(({ text }) => /from "etcd-cluster";.*new EtcdCluster\(/s.test(text))
    .map(({ text }) => ({ path, source: text, config }));
}

/**
 * Runs a program up to its `EtcdCluster`, whose arguments are the result. What follows may need
 * other providers, or a build.
 */
export async function recordProgram({
  path,
  source,
  config,
}: Program): Promise<Recording<Partial<components.EtcdClusterArgs>>> {
  const stop = new Error("the cluster is constructed");
  let given: Partial<components.EtcdClusterArgs> = {};
  function EtcdCluster(name: string, args: components.EtcdClusterArgs): never {
    given = args;
    new components.EtcdCluster(name, args);
    throw stop;
  }
  const load = (name: string): unknown =>
    name === "etcd-cluster"
      ? { ...components, EtcdCluster }
      : jest.requireActual(name.startsWith(".") ? join(root, dirname(path), name) : name);
  const { code } = transformSync(source, {
    jsc: { target: "es2022", parser: { syntax: "typescript" } },
    module: { type: "commonjs" },
  });
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the project's own programs
  const run = new Function("require", "exports", code) as (...args: unknown[]) => void;
  const build = (): typeof given => {
    try {
      run(load, {});
    } catch (error) {
      if (error !== stop) throw error;
    }
    return given;
  };
  pulumi.runtime.setAllConfig(config);
  try {
    return await record(build, outputs, answers);
  } finally {
    pulumi.runtime.setAllConfig({});
  }
}
