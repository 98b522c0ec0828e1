/** Checks a cluster's arguments, and the machine that runs the program. */

import * as pulumi from "@pulumi/pulumi";

import { describeProblems, type Problem } from "../contract/problems.ts";
import { artifactProblems } from "../artifacts/downloads.ts";
import type { EtcdClusterArgs } from "../etcdClusterArgs.ts";
import { resolveArtifact } from "../artifacts/machineFiles.ts";
import { sourcesOf } from "../plan/machine/artifacts.ts";
import {
  schemas,
  parseSettings,
  withoutBroken,
  type SettingWords,
} from "../plan/settings/schema.ts";
import { resolveOptions, type ResolvedOptions } from "../plan/settings/options.ts";
import { validate } from "../plan/settings/validate.ts";
import { validateArtifacts } from "../plan/settings/validateArtifacts.ts";
import { regionProblems } from "../guards/providerRegion.ts";
import { sshAgentProblems } from "../guards/sshAgent.ts";

/** The form of every argument; a new argument without one does not compile. */
const argumentSchemas: Readonly<Record<keyof EtcdClusterArgs, unknown>> = schemas;

/** The words for arguments in messages. */
const words: SettingWords = {
  thing: "argument",
  names: Object.keys(argumentSchemas) as (keyof EtcdClusterArgs)[],
  remedy: "correct it; docs/reference/etcdCluster.md has every argument",
};

/**
 * Checks everything that can be checked before anything is created, and fills in the defaults. Programs are not always type-checked, or
 * written in TypeScript.
 */
export function validated(
  name: string,
  args: EtcdClusterArgs,
  providerRegion: string | undefined,
): ResolvedOptions {
  const form = parseSettings(Object(args) as Record<string, unknown>, words);
  const options = resolveOptions(name, { region: "", adminCidrs: [], ...form.values });
  const found = [...validate(options), ...regionProblems(options.region, providerRegion)];
  const problems = [...form.problems, ...withoutBroken(found, form.problems)];
  if (problems.length > 0) {
    throw new pulumi.InputPropertiesError({
      message: describeProblems(problems),
      errors: problems.map(({ path, rule, remedy }) => ({
        propertyPath: path,
        reason: `${rule}; ${remedy}`,
      })),
    });
  }
  return options;
}

/** Problems on the machine that runs this program: missing files for the members, or the shell's SSH agent. */
export async function hostProblems(
  options: ResolvedOptions,
  etcdVersion: string,
): Promise<Problem[]> {
  const wrong = validateArtifacts(options, etcdVersion);
  if (wrong.length > 0) {
    return wrong;
  }
  // Under Pulumi's mocks there are none: a program's unit tests upload nothing and run no command.
  const isReal = pulumi.runtime.getEngine() !== undefined;
  const sources = sourcesOf(options, etcdVersion);
  const found = await Promise.all([
    artifactProblems(sources, { download: isReal }),
    isReal ? sshAgentProblems() : [],
  ]);
  if (found.flat().length > 0) {
    return found.flat();
  }
  // Checked again, because now the local files' hashes are known, and may be those of another release.
  const artifacts = { node: resolveArtifact(sources.node), etcd: resolveArtifact(sources.etcd) };
  return validateArtifacts({ ...options, artifacts }, etcdVersion);
}
