/** Flattens settings into path-value pairs of text, so that they can be recorded and compared. */

import { listSettingDefinitions, getValueAtPath } from "./entry.ts";
import { isUnresolvedValue } from "./schemas.ts";
import type { ClusterOptions, ResolvedClusterOptions } from "./options.ts";
import { parseSettings, formatPathSegment } from "./parse.ts";
import { settingsTable } from "./table.ts";

/** Settings' values as text, by paths in the syntax of `pulumi config set --path`. */
export type FlatSettings = Readonly<Record<string, string>>;

export const unresolvedOutputPlaceholder = "(an output)";

/** Stands for a value that a preview does not know. */
export const unknownSettingMarker = "(not known yet)";

function listLeaves(path: string, value: unknown): [string, unknown][] {
  if (value === undefined || value === null) return [];
  if (isUnresolvedValue(value) || typeof value !== "object") return [[path, value]];
  return Object.entries(value).flatMap(([key, each]) =>
    listLeaves(path + formatPathSegment(Array.isArray(value) ? Number(key) : key), each),
  );
}

function listSettingLeaves(values: object): [string, unknown][] {
  return listSettingDefinitions(settingsTable).flatMap(([path]) =>
    listLeaves(path, getValueAtPath(values, path.split("."))),
  );
}

function flattenAllSettingValues(values: object): [string, string][] {
  return listSettingLeaves(values).map(([path, value]) => {
    if (isUnresolvedValue(value)) return [path, unresolvedOutputPlaceholder];
    return [path, typeof value === "string" ? value : JSON.stringify(value)];
  });
}

/** The settings that are outputs or promises, with their paths. */
export function listUnresolvedSettings(options: object): [string, unknown][] {
  return listSettingLeaves(options).filter(([, value]) => isUnresolvedValue(value));
}

/**
 * Flattens a cluster's settings, defaults included. `accessControl.users` stays as the user wrote
 * it.
 */
export function flattenSettings(
  args: ClusterOptions,
  options: Readonly<Record<keyof ResolvedClusterOptions, unknown>> & { accessControl: object },
): FlatSettings {
  const accessControl = { ...options.accessControl, users: args.accessControl?.users };
  return Object.fromEntries(flattenAllSettingValues({ ...options, accessControl }));
}

/** Leaves out the bastion's key, and the artifacts' URLs, which may contain credentials. */
export function omitSecrets(flat: FlatSettings): FlatSettings {
  const secret = /^(bastion\.privateKey|artifacts\.)/;
  return Object.fromEntries(Object.entries(flat).filter(([path]) => !secret.test(path)));
}

/**
 * Whether the cluster's settings match a value in the stack's config. A Pulumi output matches any
 * value.
 */
export function matchesStackConfigValue(flat: FlatSettings, name: string, value: unknown): boolean {
  const { values, problems } = parseSettings(settingsTable, { [name]: value }, "setting");
  const matches = ([path, text]: [string, string]): boolean =>
    flat[path] === text ||
    [flat[path], flat[path.replace(/\[\d+\]$/, "")]].includes(unresolvedOutputPlaceholder);
  return problems.length === 0 && flattenAllSettingValues(values).every(matches);
}
