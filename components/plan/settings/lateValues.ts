/**
 * The settings that may be outputs, and what takes their place while their values are not known.
 * The parser and the validation only ever see plain values of these.
 */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { getValueAtPath } from "./entry.ts";
import { unknownSettingMarker, unresolvedOutputPlaceholder, type FlatSettings } from "./flatten.ts";
import type { ResolvedClusterOptions } from "./options.ts";
import { isPlainObject, isUnresolvedValue } from "./schemas.ts";

export const lateSettingKinds = {
  adminCidrs: "list",
  clientCidrs: "list",
  "monitoring.scrapeCidrs": "list",
  "machines.policyArns": "list",
  endpointNames: "list",
  hostedZone: "text",
  domain: "text",
  permissionsBoundary: "text",
  "machines.bootScript": "text",
  "bastion.host": "text",
  "bastion.hostKey": "text",
  "backup.copyTo.bucketArn": "text",
  "backup.copyTo.kmsKeyArn": "text",
  "monitoring.email": "text",
} as const;

export type LatePath = keyof typeof lateSettingKinds;

type HidePaths<Settings, Path extends string> = Settings extends object
  ? {
      [Key in keyof Settings]: Key extends Path
        ? unknown
        : [PathsBelow<Key, Path>] extends [never]
          ? Settings[Key]
          : HidePaths<Settings[Key], PathsBelow<Key, Path>>;
    }
  : Settings;

type PathsBelow<Key, Path> = Path extends `${Key & string}.${infer Rest}` ? Rest : never;

/**
 * The options as constructors get them. A setting that may be a placeholder has the type `unknown`:
 * they can tell whether a text is set, but cannot pass it to AWS.
 */
export type EarlyOptions = HidePaths<ResolvedClusterOptions, LatePath>;

type GivenSettings = Readonly<Record<string, unknown>>;

/** A setting that is an output, or a list that contains one. */
export interface LateSetting {
  readonly path: LatePath;
  /** Whether the only part is the whole setting. Otherwise each part is an entry of the list. */
  readonly isWhole: boolean;
  /** A part that is not known is an output or a promise. */
  readonly parts: readonly unknown[];
}

export function findLateSettings(given: GivenSettings): LateSetting[] {
  return (Object.keys(lateSettingKinds) as LatePath[]).flatMap((path) => {
    // Do not descend into an output: every field of it is an output too.
    const value = path
      .split(".")
      .reduce<unknown>((outer, key) => (isPlainObject(outer) ? outer[key] : undefined), given);
    const isWhole = lateSettingKinds[path] === "text" || !Array.isArray(value);
    const parts: unknown[] = isWhole ? [value] : Array.from(value);
    return parts.some(isUnresolvedValue) ? [{ path, isWhole, parts }] : [];
  });
}

/** Copies lists and object literals at any depth, but not outputs or components. */
export function copyPlainData(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copyPlainData);
  // A literal of another realm, as under Jest, has another `Object.prototype`.
  const isLiteral =
    isPlainObject(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? {}) === null;
  return isLiteral
    ? Object.fromEntries(Object.entries(value).map(([key, each]) => [key, copyPlainData(each)]))
    : value;
}

export function hasUnknownPart({ parts }: LateSetting): boolean {
  return parts.some(isUnresolvedValue);
}

/** A list has only its known entries. An unknown text is a placeholder, so that it counts as set. */
function toPlainValue(setting: LateSetting): unknown {
  const { path, isWhole, parts } = setting;
  if (isWhole && !hasUnknownPart(setting)) return parts[0];
  return lateSettingKinds[path] === "text"
    ? unresolvedOutputPlaceholder
    : parts.filter((part) => !isUnresolvedValue(part));
}

function replaceAtPath(given: unknown, [key, ...rest]: string[], value: unknown): unknown {
  if (key === undefined) return value;
  const outer = given as GivenSettings;
  return { ...outer, [key]: replaceAtPath(outer[key], rest, value) };
}

export function insertPlainValues(
  given: GivenSettings,
  settings: readonly LateSetting[],
): GivenSettings {
  return settings.reduce(
    (all, each) => replaceAtPath(all, each.path.split("."), toPlainValue(each)) as GivenSettings,
    given,
  );
}

/** Drops what the validation says about placeholders. A setting that must be removed still must. */
export function dropPlaceholderProblems(
  problems: readonly SettingProblem[],
  settings: readonly LateSetting[],
): SettingProblem[] {
  const unknown = settings.filter(({ parts }) => parts.every(isUnresolvedValue));
  return problems.filter(
    ({ path, command }) => command === "rm" || !unknown.some((each) => each.path === path),
  );
}

/** Gives a list's entry its index in the program: the validation saw only the known entries. */
export function restoreEntryIndex(
  problem: SettingProblem,
  settings: readonly LateSetting[],
): SettingProblem {
  const [, path, seen] = /^(.*)\[(\d+)\]$/.exec(problem.path) ?? [];
  const parts = settings.find((each) => each.path === path)?.parts ?? [];
  const index = parts.flatMap((part, at) => (isUnresolvedValue(part) ? [] : at))[Number(seen)];
  return index === undefined ? problem : { ...problem, path: `${path ?? ""}[${index}]` };
}

/** Reads the entries that were recorded as `path[0]`, `path[1]` and so on. */
function readRecordedList(recorded: FlatSettings, path: LatePath): string[] {
  const entries: string[] = [];
  for (;;) {
    const entry = recorded[`${path}[${entries.length}]`];
    if (entry === undefined) return entries;
    entries.push(entry);
  }
}

/**
 * Puts recorded values in the place of unknown parts. An unknown entry of a list gets a recorded
 * one that the list lacks, if possible the one from its own position.
 * @param parsed the settings with the known entries, which have the recorded spelling only there
 */
export function assumeRecordedValues(
  setting: LateSetting,
  recorded: FlatSettings,
  parsed: object,
): LateSetting {
  const { path, isWhole, parts } = setting;
  if (!hasUnknownPart(setting)) return setting;
  const entries = readRecordedList(recorded, path);
  if (isWhole)
    return { ...setting, parts: [entries.length > 0 ? entries : (recorded[path] ?? parts[0])] };
  const known = getValueAtPath(parsed, path.split(".")) as readonly string[];
  const spare = new Set(entries.filter((entry) => !known.includes(entry)));
  const fillFrom = (part: unknown, entry: string | undefined): unknown =>
    isUnresolvedValue(part) && entry !== undefined && spare.delete(entry) ? entry : part;
  return {
    ...setting,
    parts: parts
      .map((part, index) => fillFrom(part, entries[index]))
      .map((part) => fillFrom(part, [...spare][0])),
  };
}

/** Marks what is not known, in the flat form in which runs are compared. */
export function flattenUnknownParts(settings: readonly LateSetting[]): FlatSettings {
  return Object.fromEntries(
    settings.filter(hasUnknownPart).map(({ path, isWhole, parts }) => {
      const known = parts.filter((part) => !isUnresolvedValue(part));
      return [isWhole ? path : `${path}[${known.length}]`, unknownSettingMarker];
    }),
  );
}

/** Refuses an output without a value: leaving the setting out would delete or create resources. */
export function checkValuesPresent(given: LateSetting, resolved: LateSetting): SettingProblem[] {
  return resolved.parts.flatMap((value, index) =>
    isUnresolvedValue(given.parts[index]) && (value === undefined || value === null)
      ? {
          path: given.isWhole ? given.path : `${given.path}[${index}]`,
          rule: "this output has no value",
          remedy:
            "check its name if it is another stack's output, and run without --target or --exclude if its resource is new; or leave it out",
        }
      : [],
  );
}
