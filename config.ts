/** Reads the stack's settings, and turns them into the component's arguments. */

import { readFileSync } from "node:fs";

import * as pulumi from "@pulumi/pulumi";

import type { EtcdClusterArgs } from "./components/index.ts";
import { sha256 } from "./components/plan/machine/artifacts.ts";
import {
  schemas,
  parseSettings,
  rootOf,
  withoutBroken,
  type SettingName,
  type SettingValues,
  type SettingWords,
} from "./components/plan/settings/schema.ts";
import { resolveOptions } from "./components/plan/settings/options.ts";
import { describeProblems, type Problem } from "./components/contract/problems.ts";
import { validate } from "./components/plan/settings/validate.ts";

/** What the stack's configuration asks for. */
export interface StackConfig {
  /** Name of the component, and of the cluster unless `clusterName` is set. */
  name: string;
  /** Arguments of the component. */
  args: EtcdClusterArgs;
}

/** Pulumi's configuration: keys like `etcd-cluster:size`, values as text (lists and objects as JSON). */
export type RawConfig = Readonly<Record<string, string>>;

const namespace = "etcd-cluster";

/** Name of the component in every stack. The cluster's own name is a setting: a stack's resources keep their URNs whatever it is. */
const logicalName = "etcd";

/** Names of all settings, without the namespace: every argument but the region, which is Pulumi's own setting. */
const settingNames = (Object.keys(schemas) as SettingName[]).filter((name) => name !== "region");

/** How problems speak of settings. */
const words: SettingWords = {
  thing: "setting",
  names: settingNames,
  remedy: "correct it in the stack's file; docs/reference/configuration.md has every setting",
};

/** Reads Pulumi's configuration of this stack. The only place that does; all problems come in one error. */
export function readStackConfig(): StackConfig {
  const raw = pulumi.runtime.allConfig();
  const { config, problems } = readConfig(raw, (path) => sha256(readFileSync(path)));
  if (problems.length > 0) {
    // The names of what is encrypted come to programs this way only.
    const encrypted = JSON.parse(process.env["PULUMI_CONFIG_SECRET_KEYS"] ?? "[]") as string[];
    // RunError: the message is for people, a stack trace would bury it.
    throw new pulumi.RunError(describeUnseen(problems, raw, encrypted));
  }
  return config;
}

/** The message about all problems, without anything of the settings that are encrypted. Pulumi itself blots these out only as a whole. */
export function describeUnseen(
  problems: readonly Problem[],
  raw: RawConfig,
  encrypted: readonly string[],
): string {
  const shown = problems.map((problem) =>
    encrypted.includes(rootOf(problem.path)) ? { ...problem, value: "[secret]" } : problem,
  );
  return encrypted
    .flatMap((key) => textsIn(decode(raw[key] ?? "")))
    .flatMap((text) => [text, JSON.stringify(text).slice(1, -1)])
    .reduce((message, text) => message.replaceAll(text, "[secret]"), describeProblems(shown));
}

/** All texts in a value but the shortest, which would be found everywhere. */
function textsIn(value: unknown): string[] {
  return typeof value === "object" && value !== null
    ? Object.values(value).flatMap(textsIn)
    : [String(value)].filter(({ length }) => length > 2);
}

/** The same without Pulumi. `hashFile` gives a local artifact's SHA-256, or throws. */
export function readConfig(
  raw: RawConfig,
  hashFile: (path: string) => string,
): { config: StackConfig; problems: Problem[] } {
  const form = readSettings(raw);
  const region = raw["aws:region"];
  if (region === undefined) {
    form.problems.push({
      path: "aws:region",
      value: undefined,
      rule: "the region decides where everything is built",
      remedy: "run `pulumi config set aws:region eu-central-1`",
    });
  }
  const { adminCidrs = [], artifacts, ...rest } = form.values;
  const hashed = hashArtifacts(artifacts, hashFile);
  const args: EtcdClusterArgs = {
    ...rest,
    clusterName: rest.clusterName ?? logicalName,
    region: region ?? "",
    adminCidrs,
    artifacts: hashed.artifacts,
  };
  const found = withoutBroken(
    validate(resolveOptions(logicalName, args)).map((problem) => ({
      ...problem,
      path: configPath(problem.path),
    })),
    [...form.problems, ...hashed.problems],
  );
  return {
    config: { name: logicalName, args },
    problems: [...form.problems, ...hashed.problems, ...found],
  };
}

/** `existingNetwork.subnets[0]` is `etcd-cluster:existingNetwork.subnets[0]` in the stack's file. */
function configPath(path: string): string {
  return path === "region" ? "aws:region" : `${namespace}:${path}`;
}

function readSettings(raw: RawConfig): { values: SettingValues; problems: Problem[] } {
  const own = Object.entries(raw).flatMap(([path, value]): [string, unknown][] => {
    const [space, key = ""] = path.split(/:(.*)/s);
    return space === namespace ? [[key, decode(value)]] : [];
  });
  const { values, problems } = parseSettings(Object.fromEntries(own), words);
  return { values, problems: problems.map((each) => ({ ...each, path: configPath(each.path) })) };
}

/** Lists and objects are JSON. What is none stays text, and then has the wrong form. */
function decode(value: string): unknown {
  try {
    return /^[[{]/.test(value) ? (JSON.parse(value) as unknown) : value;
  } catch {
    return value;
  }
}

type Artifacts = NonNullable<SettingValues["artifacts"]>;

function hashArtifacts(
  artifacts: Artifacts | undefined,
  hashFile: (path: string) => string,
): { artifacts: Artifacts; problems: Problem[] } {
  const problems: Problem[] = [];
  const hashed: Artifacts = {};
  for (const what of ["node", "etcd"] as const) {
    const source = artifacts?.[what];
    if (source === undefined) {
      continue;
    }
    hashed[what] = source;
    if (source.path === undefined || source.sha256 !== undefined) {
      continue;
    }
    try {
      hashed[what] = { ...source, sha256: hashFile(source.path) };
    } catch (error) {
      problems.push({
        path: `${namespace}:artifacts.${what}.path`,
        value: source.path,
        rule: `the file cannot be read (${error instanceof Error ? error.message : String(error)})`,
        remedy: "name an existing file by its absolute path",
      });
    }
  }
  return { artifacts: hashed, problems };
}
