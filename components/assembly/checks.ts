/** Validates a cluster's arguments and checks the host that runs Pulumi. */

import * as pulumi from "@pulumi/pulumi";

import {
  formatProblems,
  limitProblems,
  formatRemedy,
  type SettingProblem,
} from "../contract/util/problems.ts";
import { fetchAndVerifyArtifacts } from "../artifacts/downloads.ts";
import { markAsRunError } from "../engine/refusal.ts";
import { isMocked } from "../engine/runtime.ts";
import type { EtcdClusterArgs } from "../etcdClusterArgs.ts";
import type { ParsedArgs } from "../parsedArgs.ts";
import { resolveArtifact } from "../artifacts/machineFiles.ts";
import { resolveArtifactSources } from "../plan/machine/artifacts.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import { parseSettings, dropFollowOnProblems } from "../plan/settings/parse.ts";
import {
  resolveClusterOptions,
  type ClusterOptions,
  type ResolvedClusterOptions,
} from "../plan/settings/options.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { validateClusterSettings } from "../plan/settings/validate.ts";
import { validateArtifactSources } from "../plan/settings/validateArtifacts.ts";
import {
  validateWithOutputs,
  type LateSettings,
  type ProblemReporter,
} from "../guards/lateSettings.ts";
import { checkProviderRegion } from "../guards/providerRegion.ts";
import { checkSshAgent } from "../guards/sshAgent.ts";

/** Makes all fields of a type required, and unwraps Pulumi inputs to plain values. */
type RequiredPlainValues<Value> = [Extract<Value, string>] extends [never]
  ? [Extract<Value, unknown[]>] extends [never]
    ? { -readonly [Name in keyof Value]-?: RequiredPlainValues<Exclude<Value[Name], undefined>> }
    : RequiredPlainValues<
        Extract<Exclude<Value, pulumi.OutputInstance<unknown>>, unknown[]>[number]
      >[]
  : Extract<Value, string>;

/** A compile-time assertion that two types are equal. */
type AssertSameType<One extends Other, Other extends Again, Again = One> = [One, Other];

/**
 * Fails to compile if `EtcdClusterArgs` and the settings table differ in a name or type, at any
 * depth.
 * @public
 */
export type AssertArgsMatchSettings = AssertSameType<
  RequiredPlainValues<EtcdClusterArgs>,
  RequiredPlainValues<ClusterOptions>
>;

/** Validated arguments, both as given and with defaults applied. */
export interface ValidatedArgs {
  /** The arguments without defaults. Read values that may be Pulumi outputs from here. */
  readonly args: ParsedArgs;
  readonly options: ResolvedClusterOptions;
}

/** Validated arguments in which the settings of `late` may be placeholders. */
export interface ValidatedInputs extends ValidatedArgs {
  readonly late: LateSettings;
}

/**
 * Validates everything that can be checked before any resource is created, and applies defaults.
 */
export function validateClusterArgs(
  name: string,
  given: EtcdClusterArgs,
  providerRegion: string | undefined,
): ValidatedInputs {
  return validateWithOutputs(
    given,
    (plain, report) => validatePlainArgs(name, plain, providerRegion, report),
    throwOnInvalidArgs,
  );
}

function validatePlainArgs(
  name: string,
  given: Readonly<Record<string, unknown>>,
  providerRegion: string | undefined,
  report: ProblemReporter,
): ValidatedArgs {
  const parsed = parseSettings(settingsTable, given, "argument");
  const args = { ...parsed.values, region: parsed.values.region ?? providerRegion ?? "" };
  const options = resolveClusterOptions(name, args);
  const found = [
    ...validateClusterSettings(options, isMocked),
    ...checkProviderRegion(options.region, providerRegion),
  ];
  const unknown = args.region === "" ? [unknownRegionProblem] : [];
  const broken = [...parsed.problems, ...dropFollowOnProblems(unknown, parsed.problems)];
  report([...broken, ...dropFollowOnProblems(found, broken)]);
  return { args: args as ParsedArgs, options };
}

export const unknownRegionProblem: SettingProblem = {
  path: "region",
  value: undefined,
  rule: "it is known beforehand only for the default AWS provider, from aws:region",
  remedy: "give the region of the provider in use",
};

/** Throws Pulumi's `InputPropertiesError` if there are any problems. */
export function throwOnInvalidArgs(problems: readonly SettingProblem[]): void {
  if (problems.length === 0) return;
  const error = new pulumi.InputPropertiesError({
    message: formatProblems(problems),
    errors: limitProblems(problems)
      .filter(({ path, rule }) => path.length + rule.length < 1000)
      .map((problem) => ({
        propertyPath: problem.path,
        reason: `${problem.rule}; ${formatRemedy(problem)}`,
      })),
  });
  throw markAsRunError(error);
}

/** Checks the host that runs Pulumi for missing or corrupt artifacts and a dead SSH agent. */
export async function checkDeployHost(
  options: EarlyOptions,
  etcdVersion: string,
): Promise<SettingProblem[]> {
  const wrong = validateArtifactSources(options, etcdVersion);
  if (wrong.length > 0) {
    return wrong;
  }
  // Skip downloads and the SSH agent under Pulumi's mocks: unit tests upload nothing and run no
  // commands.
  const isReal = !isMocked();
  const sources = resolveArtifactSources(options, etcdVersion);
  const found = await Promise.all([
    fetchAndVerifyArtifacts(sources, { download: isReal }),
    isReal ? checkSshAgent() : [],
  ]);
  if (found.flat().length > 0) {
    return found.flat();
  }
  // Validate again now that local files are hashed: a hash may belong to a different release.
  const artifacts = { node: resolveArtifact(sources.node), etcd: resolveArtifact(sources.etcd) };
  return validateArtifactSources({ ...options, artifacts }, etcdVersion);
}
