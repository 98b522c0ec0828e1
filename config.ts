/** Reads the stack's config and converts it to the arguments of `EtcdCluster`. */

import { existsSync, readFileSync } from "node:fs";

import * as pulumi from "@pulumi/pulumi";

import { hashFile as hashFileCached } from "./components/artifacts/fileHash.ts";
import { errorMessage } from "./components/contract/util/errorMessage.ts";
import type { SettingProblem } from "./components/contract/util/problems.ts";
import type { ParsedArgs } from "./components/parsedArgs.ts";
import { pickSettings } from "./components/plan/settings/entry.ts";
import { resolveClusterOptions, type ClusterOptions } from "./components/plan/settings/options.ts";
import { parseSettings, dropFollowOnProblems } from "./components/plan/settings/parse.ts";
import { settingsTable } from "./components/plan/settings/table.ts";
import { validateClusterSettings } from "./components/plan/settings/validate.ts";
import {
  recoverLiteralValues,
  findRewrittenDateTags,
  listFoldedScriptWarnings,
  listNumericTagWarnings,
} from "./scripts/program/literalValues.ts";
import { toStackConfigKey, checkConfigKey, configNamespace } from "./scripts/program/configKeys.ts";
import { formatConfigProblems } from "./scripts/program/configMessage.ts";

export interface StackConfig {
  /** Logical name of the component. It is also the cluster's name unless `clusterName` is set. */
  name: string;
  args: ParsedArgs;
}

/**
 * Pulumi's configuration: keys like `etcd-cluster:size`, values as text (lists and objects as
 * JSON).
 */
export type RawStackConfig = Readonly<Record<string, string>>;

/** All settings except the region, which comes from Pulumi's `aws:region`. */
const stackSettings = pickSettings(
  settingsTable,
  (Object.keys(settingsTable) as (keyof typeof settingsTable)[]).filter(
    (name) => name !== "region",
  ),
);

/**
 * The component's logical name is the same in every stack, so URNs do not depend on the
 * `clusterName` setting.
 */
const componentName = "etcd";

function readStackFile(file: string): string {
  const bytes = readFileSync(file);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (error) {
    throw new pulumi.RunError(`${file} is not UTF-8: save it as UTF-8 (${errorMessage(error)})`);
  }
}

/** Reads and validates the current stack's config. Reports all problems in a single error. */
export function readStackConfig(): StackConfig {
  const raw = pulumi.runtime.allConfig();
  const file = ["yaml", "yml"].map((end) => `Pulumi.${pulumi.getStack()}.${end}`).find(existsSync);
  const stackFile = file === undefined ? "" : readStackFile(file);
  const project = pulumi.getProject();
  const { config, problems } = parseStackConfig(raw, hashFileCached, { stackFile, project });
  // This variable is the only way for a program to learn which config keys are secrets.
  const encrypted = JSON.parse(process.env["PULUMI_CONFIG_SECRET_KEYS"] ?? "[]") as string[];
  if (problems.length > 0) {
    // Pulumi prints a RunError without a stack trace, which would bury the message.
    throw new pulumi.RunError(formatRedactedProblems(problems, raw, encrypted));
  }
  for (const name of ["tags", "objectTags"] as const) {
    const key = toStackConfigKey(name);
    const received = encrypted.includes(key) ? undefined : decodeJsonValues(raw)[key];
    for (const text of listNumericTagWarnings(key, received, config.args[name]))
      void pulumi.log.warn(text);
  }
  for (const text of listFoldedScriptWarnings(stackFile, project, config.args.machines?.bootScript))
    void pulumi.log.warn(text);
  return config;
}

/** Formats all config problems as one message, with the values of secret keys redacted. */
export function formatRedactedProblems(
  problems: readonly SettingProblem[],
  raw: RawStackConfig,
  encrypted: readonly string[],
): string {
  return formatConfigProblems(problems, decodeJsonValues(raw), encrypted);
}

/**
 * Parses and validates raw stack config without calling Pulumi. `hashFile` returns a local
 * artifact's SHA-256 or throws; `stackFile` is the content of Pulumi.<stack>.yaml.
 */
export function parseStackConfig(
  raw: RawStackConfig,
  hashFile: (path: string) => string,
  { stackFile = "", project = configNamespace }: { stackFile?: string; project?: string } = {},
): { config: StackConfig; problems: SettingProblem[] } {
  const misplacedKeyProblems = Object.keys(raw).flatMap(
    (key) => checkConfigKey(key, project) ?? [],
  );
  const own = Object.entries(recoverLiteralValues(decodeJsonValues(raw), stackFile, project))
    .filter(
      ([key]) =>
        key.startsWith(`${configNamespace}:`) && checkConfigKey(key, project) === undefined,
    )
    .map(([key, value]) => [key.slice(configNamespace.length + 1), value] as const);
  const parsed = parseSettings(stackSettings, Object.fromEntries(own), "setting");
  const region = raw["aws:region"];
  const { adminCidrs = [], clusterName = componentName } = parsed.values;
  const hashed = hashLocalArtifacts(parsed.values.artifacts, hashFile);
  const args = {
    ...parsed.values,
    clusterName,
    region: region ?? "",
    adminCidrs,
    artifacts: hashed.artifacts,
  };
  const parseProblems = [
    ...parsed.problems,
    ...(region === undefined ? [missingRegionProblem] : []),
    ...hashed.problems,
    ...findRewrittenDateTags("tags", args.tags),
    ...findRewrittenDateTags("objectTags", args.objectTags),
  ];
  const found = [
    ...parseProblems,
    ...dropFollowOnProblems(
      validateClusterSettings(resolveClusterOptions(componentName, args)),
      parseProblems,
    ),
  ];
  return {
    config: { name: componentName, args: args as ParsedArgs },
    problems: [
      ...misplacedKeyProblems,
      ...found.map((each) => ({ ...each, path: toStackConfigKey(each.path) })),
    ],
  };
}

const missingRegionProblem: SettingProblem = {
  path: "region",
  value: undefined,
  rule: "the region decides where everything is built",
  remedy: "choose one, such as",
  instead: "eu-central-1",
};

/** Parses the config values that are JSON lists or objects. Other values stay strings. */
function decodeJsonValues(raw: RawStackConfig): Record<string, unknown> {
  const decode = (value: string): unknown => {
    try {
      return /^\s*[[{]/.test(value) ? (JSON.parse(value) as unknown) : value;
    } catch {
      return value;
    }
  };
  return Object.fromEntries(Object.entries(raw).map(([key, value]) => [key, decode(value)]));
}

type ArtifactSources = NonNullable<ClusterOptions["artifacts"]>;

function hashLocalArtifacts(
  artifacts: ArtifactSources | undefined,
  hashFile: (path: string) => string,
): { artifacts: ArtifactSources; problems: SettingProblem[] } {
  const problems: SettingProblem[] = [];
  const hashed: ArtifactSources = {};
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
        path: `artifacts.${what}.path`,
        value: source.path,
        rule: `the file cannot be read (${errorMessage(error)})`,
        remedy: "name an existing file by its absolute path",
      });
    }
  }
  return { artifacts: hashed, problems };
}
