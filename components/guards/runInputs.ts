/** Collects what a run is made from, and compares that with the last completed run. */

import * as pulumi from "@pulumi/pulumi";

import { resolveArtifact } from "../artifacts/machineFiles.ts";
import { hashPackage } from "../artifacts/packageHash.ts";
import { resolveIfKnown } from "../engine/knownValues.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { checkRenewOnly, renewOnlyVariable } from "../plan/changes/renewOnly.ts";
import type { RecordedClusterState, RunDescription } from "../plan/changes/runRecords.ts";
import { summarizeRun } from "../plan/changes/runSummary.ts";
import {
  compareSettings,
  hasChanged,
  listSecretSettings,
  secretOutputMarker,
} from "../plan/changes/settingChanges.ts";
import { resolveArtifactSources } from "../plan/machine/artifacts.ts";
import { listUnresolvedSettings, unknownSettingMarker } from "../plan/settings/flatten.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";

/** Other outputs, such as a security group in the cluster's VPC, may wait for the safety check. */
const awaitedSettings = /^(amiId|existingNetwork|kmsKeyArn|tags)\b/;

async function describeOutput(value: unknown): Promise<string> {
  const output = pulumi.output(value as pulumi.Input<string>);
  if (await pulumi.isSecret(output)) return secretOutputMarker;
  const known = await resolveIfKnown({ output });
  return known === undefined ? unknownSettingMarker : [known.output].join();
}

/** Adds the hashes of the package and the artifacts, and the values of outputs, to `given`. */
export async function describeRun(
  options: EarlyOptions,
  etcdVersion: string,
  given: RunDescription,
): Promise<RunDescription> {
  const { node, etcd } = resolveArtifactSources(options, etcdVersion);
  const outputs = listUnresolvedSettings(options)
    .filter(([path]) => awaitedSettings.test(path))
    .map(async ([path, value]) => [path, await describeOutput(value)] as const);
  const inputs = {
    ...given.inputs,
    ...Object.fromEntries(await Promise.all(outputs)),
    "package.sha256": hashPackage(),
    "artifacts.node.sha256": resolveArtifact(node).sha256,
    "artifacts.etcd.sha256": resolveArtifact(etcd).sha256,
  };
  const settings = { ...given.settings, etcdVersion };
  return {
    settings,
    inputs,
    secretSettings: listSecretSettings({ ...settings, ...inputs }, readSecretConfig()),
  };
}

function readSecretConfig(): Record<string, string> {
  // The SDK exports this function, but leaves it out of its types.
  const { isConfigSecret } = pulumi.runtime as unknown as {
    isConfigSecret: (key: string) => boolean;
  };
  return Object.fromEntries(
    Object.entries(pulumi.runtime.allConfig()).filter(([key]) => isConfigSecret(key)),
  );
}

/**
 * Aborts a run that may only renew, and would do more. Returns the message about this run, and the
 * settings that it and the unfinished runs before it change, if all of those are known.
 */
export function compareWithLastRun(
  state: RecordedClusterState,
  run: RunDescription,
  isBehind: boolean,
): { message: string | undefined; begunChanges: string[] | undefined } {
  const compared = compareSettings(state.lastCompleted, run);
  const changes = compared.filter(hasChanged);
  abortOnProblems(checkRenewOnly(process.env[renewOnlyVariable] ?? "", compared, state, isBehind));
  const earlier = state.unfinishedChanges;
  return {
    message: summarizeRun(compared, state),
    begunChanges: earlier && [...new Set([...earlier, ...changes.map(({ path }) => path)])],
  };
}
