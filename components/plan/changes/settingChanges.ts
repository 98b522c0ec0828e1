/** Compares the settings of a run with those of the last completed one. */

import { getTopLevelSetting } from "../../contract/util/problems.ts";
import type { RecordedClusterState, RunDescription } from "./runRecords.ts";
import type { FlatSettings } from "../settings/flatten.ts";

/** Recorded in the place of a secret output's value. */
export const secretOutputMarker = "(a secret)";

export type ComparedState = Pick<
  RecordedClusterState,
  "lastCompleted" | "unfinishedChanges" | "memberNames"
>;

/** A setting's values in the last completed run and in this one. */
export interface ComparedSetting {
  readonly path: string;
  readonly from: string | undefined;
  readonly to: string | undefined;
  readonly isSecret?: boolean;
}

export function hasChanged({ from, to }: ComparedSetting): boolean {
  return from !== to;
}

/** Compares only the settings if the earlier run's release recorded nothing else. */
export function compareSettings(
  before: RunDescription | undefined,
  after: RunDescription,
): ComparedSetting[] {
  if (before === undefined) return [];
  const from = { ...before.settings, ...before.inputs };
  const to = { ...after.settings, ...(before.inputs && after.inputs) };
  const secret = ["machines.bootScript", before.secretSettings, after.secretSettings].flat();
  return Object.keys({ ...to, ...from }).map((path) => {
    // A value that has become secret may still be the one that was recorded.
    const isSecret = secret.includes(path) || to[path] === secretOutputMarker;
    return { path, from: from[path], to: to[path], isSecret };
  });
}

/**
 * Finds the settings that hold a value of the stack's secret config. Pulumi masks only a secret's
 * present value, and only where it is printed whole.
 * @param secrets the secret values, by config key
 */
export function listSecretSettings(
  settings: FlatSettings,
  secrets: Readonly<Record<string, string>>,
): string[] {
  const isSecret = ([path, value]: [string, string]): boolean =>
    `etcd-cluster:${getTopLevelSetting(path)}` in secrets ||
    Object.values(secrets).some(
      (secret) =>
        (secret !== "" && value.includes(secret)) || secret.includes(JSON.stringify(value)),
    );
  return Object.entries(settings)
    .filter(isSecret)
    .map(([path]) => path);
}
