/** Checks that numbers are within their limits. */

import type { SettingProblem } from "../../contract/util/problems.ts";
import {
  listSettingDefinitions,
  getValueAtPath,
  type SettingDefinition,
  type SettingsTable,
} from "./entry.ts";

/**
 * Checks a number against its minimum, maximum and step. `why` explains limits that depend on other
 * settings.
 */
export function checkNumberRange(
  path: string,
  value: number,
  [min, max, step = 1]: NonNullable<SettingDefinition["range"]>,
  why?: string,
): SettingProblem[] {
  const kind = step === 1 ? "whole number" : `multiple of ${step}`;
  const rule = `${why === undefined ? "" : `${why}: `}it is a ${kind} from ${min} to ${max}`;
  return Number.isSafeInteger(value / step) && value >= min && value <= max
    ? []
    : [{ path, value, rule, remedy: "choose one in that range, or leave it out" }];
}

/** Checks every numeric setting that has a range in the table. */
export function checkSettingRanges(table: SettingsTable, values: object): SettingProblem[] {
  return listSettingDefinitions(table).flatMap(([path, entry]) => {
    const value = getValueAtPath(values, path.split("."));
    return entry.range && typeof value === "number"
      ? checkNumberRange(path, value, entry.range)
      : [];
  });
}
