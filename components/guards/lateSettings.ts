/**
 * Lets the settings that `plan/settings/lateValues.ts` lists be outputs, and still get every check.
 * The constructor validates with placeholders. The safety check then awaits the outputs and
 * validates again, so records and messages have the real values.
 *
 * Resources read these settings through `LateSettings`, because `EarlyOptions` hides them; those
 * that are named after a value are constructed late. Only ids and ARNs depend on their source:
 * before Pulumi replaces a source, it would delete the desired states that depend on it.
 */

import * as pulumi from "@pulumi/pulumi";

import type { SettingProblem } from "../contract/util/problems.ts";
import { applyEvenIfUnknown } from "../engine/knownValues.ts";
import { addLateChildren } from "../engine/lateResource.ts";
import { abortOnProblems, noteSettingWithSource } from "../engine/refusal.ts";
import { isMocked } from "../engine/runtime.ts";
import { getValueAtPath } from "../plan/settings/entry.ts";
import type { FlatSettings } from "../plan/settings/flatten.ts";
import {
  assumeRecordedValues,
  checkValuesPresent,
  copyPlainData,
  dropPlaceholderProblems,
  findLateSettings,
  flattenUnknownParts,
  hasUnknownPart,
  insertPlainValues,
  restoreEntryIndex,
  type LatePath,
  type LateSetting,
} from "../plan/settings/lateValues.ts";
import type { ResolvedClusterOptions } from "../plan/settings/options.ts";
import { isUnresolvedValue, splitListText } from "../plan/settings/schemas.ts";
import { resolveOutputParts } from "./outputParts.ts";

export type ProblemReporter = (problems: readonly SettingProblem[]) => void;

/** The settings whose resources depend on their source. */
const idPaths = [
  "backup.copyTo.bucketArn",
  "backup.copyTo.kmsKeyArn",
  "hostedZone",
  "machines.policyArns",
  "permissionsBoundary",
] as const satisfies readonly LatePath[];

type IdPath = (typeof idPaths)[number];

/** The settings once the outputs have resolved. Only a preview leaves any of them unknown. */
interface SettledSettings {
  readonly options: ResolvedClusterOptions;
  readonly settings: readonly LateSetting[];
}

/**
 * Validates a component's arguments as far as they are plain. The result has placeholders for the
 * others, so resources must read every `LatePath` through `late`.
 * @param validate parses and validates plain arguments; it runs again when the outputs resolve
 */
export function validateWithOutputs<Checked extends { readonly options: ResolvedClusterOptions }>(
  given: object,
  validate: (plain: Readonly<Record<string, unknown>>, report: ProblemReporter) => Checked,
  report: ProblemReporter,
): Checked & { readonly late: LateSettings } {
  const settings = findLateSettings(Object(given) as Record<string, unknown>);
  // The program may change its objects before the outputs resolve.
  const args = Object(settings.length === 0 ? given : copyPlainData(given)) as Record<
    string,
    unknown
  >;
  const validateWith = (known: readonly LateSetting[], refuse: ProblemReporter): Checked =>
    validate(insertPlainValues(args, known), (problems) => {
      refuse(
        dropPlaceholderProblems(problems, known).map((each) => restoreEntryIndex(each, known)),
      );
    });
  const checked = validateWith(settings, report);
  const early = { options: checked.options, settings };
  return { ...checked, late: new LateSettings(early, (...all) => validateWith(...all).options) };
}

/** Gives resources the settings that may be outputs. Without any output, it waits for nothing. */
export class LateSettings {
  /** The settings that are outputs, or lists that contain one. */
  readonly paths: readonly LatePath[];

  private readonly early: SettledSettings;
  private readonly settled: Promise<SettledSettings>;
  private readonly recorded = Promise.withResolvers<FlatSettings | undefined>();

  constructor(early: SettledSettings, validate: LateValidator) {
    this.early = early;
    this.paths = early.settings.map(({ path }) => path);
    // A preview deletes nothing.
    if (!pulumi.runtime.isDryRun() && !isMocked())
      for (const path of idPaths) if (this.paths.includes(path)) noteSettingWithSource(path);
    this.settled =
      this.paths.length === 0
        ? Promise.resolve(early)
        : this.recorded.promise.then((recorded) =>
            resolveLateSettings(early.settings, recorded, validate),
          );
  }

  /**
   * Starts to wait for the outputs. The safety check must await the result, which rejects if a
   * value is refused.
   * @param readRecorded reads the settings of the last run, which a preview may assume
   */
  async resolve(
    readRecorded: () => Promise<FlatSettings | undefined>,
  ): Promise<{ options: ResolvedClusterOptions; unknown: FlatSettings }> {
    if (this.paths.length > 0) this.recorded.resolve(readRecorded());
    const { options, settings } = await this.settled;
    return { options, unknown: flattenUnknownParts(settings) };
  }

  /**
   * Computes a resource's input from settings; it is unknown if one of them is. It records no
   * dependency: before the engine replaces a source, it would delete the members' desired states.
   */
  derive<Value>(
    paths: readonly LatePath[],
    compute: (options: ResolvedClusterOptions) => Value,
  ): pulumi.Input<Value> {
    if (!paths.some((path) => this.paths.includes(path))) return compute(this.early.options);
    return this.settled.then(({ options, settings }) =>
      settings.some((each) => paths.includes(each.path) && hasUnknownPart(each))
        ? pulumi.output(pulumi.unknown)
        : compute(options),
    ) as Promise<Value>;
  }

  /** Calls `use` once a setting is known: at once if it is plain, and never if it is refused. */
  whenKnown(path: LatePath, use: (options: ResolvedClusterOptions) => void): void {
    Promise.resolve(this.derive([path], use)).catch(() => undefined);
  }

  /** Reads a text that is set, without a dependency on its source. */
  readText(path: LatePath): pulumi.Input<string> {
    return this.derive([path], (options) => getValueAtPath(options, path.split(".")) as string);
  }

  /** Reads an id or ARN that is set. It depends on its source, which is then deleted later. */
  readId(path: IdPath): pulumi.Input<string> {
    const source = this.early.settings.find((each) => each.path === path)?.parts ?? [];
    return addDependencies(this.readText(path), source);
  }

  /** Like `readId`, for an entry of a list that `construct` has passed on. */
  readListedId(path: IdPath, entry: string): pulumi.Input<string> {
    const given = this.early.settings.find((each) => each.path === path);
    if (given === undefined) return entry;
    return this.settled.then(({ settings }) => {
      const values = settings.find((each) => each.path === path)?.parts ?? [];
      const sources = given.parts.filter((_, index) =>
        (splitListText([values[index]].flat()) as unknown[]).includes(entry),
      );
      return addDependencies(entry, sources);
    }) as Promise<string>;
  }

  /**
   * Constructs the resources that are named after the entries of lists. A preview leaves out the
   * entries that it neither knows nor assumes.
   */
  construct(
    parent: pulumi.Resource,
    paths: readonly LatePath[],
    build: (options: ResolvedClusterOptions) => pulumi.Resource[],
  ): Promise<pulumi.Resource[]> {
    if (!paths.some((path) => this.paths.includes(path))) {
      return Promise.resolve(build(this.early.options));
    }
    const children = this.settled.then(({ options }) => build(options));
    addLateChildren(parent, children);
    return children;
  }
}

type LateValidator = (
  settings: readonly LateSetting[],
  report: ProblemReporter,
) => ResolvedClusterOptions;

function addDependencies(
  value: pulumi.Input<string>,
  sources: readonly unknown[],
): pulumi.Input<string> {
  return sources.some(isUnresolvedValue)
    ? applyEvenIfUnknown(pulumi.output(sources), () => pulumi.output(value))
    : value;
}

async function resolveLateSettings(
  given: readonly LateSetting[],
  recorded: FlatSettings | undefined,
  validate: LateValidator,
): Promise<SettledSettings> {
  const answers = await Promise.all(given.map(resolveSetting));
  abortOnProblems(answers.flatMap(({ problems }) => problems));
  const resolved = answers.map(({ setting }) => setting);
  const options = validate(resolved, abortOnProblems);
  if (options.hostedZone === "none" && given.some(({ path }) => path === "hostedZone")) {
    const rule = "an output must be a zone's id, because `none` decides which resources exist";
    abortOnProblems([{ path: "hostedZone", value: "none", rule, remedy: "give `none` as text" }]);
  }
  // Under mocks the placeholders pass for values, so that all of the cluster's outputs resolve.
  if (isMocked() || !resolved.some(hasUnknownPart)) {
    return { options, settings: resolved.filter((each) => !hasUnknownPart(each)) };
  }
  const settings = resolved.map((each) => assumeRecordedValues(each, recorded ?? {}, options));
  for (const { path } of resolved.filter(hasUnknownPart)) {
    await pulumi.log.warn(
      settings.some((each) => each.path === path && hasUnknownPart(each))
        ? `${path} is not known yet, so this preview cannot check it, or show all that it changes.`
        : `${path} is not known yet, so this preview assumes that it stays the same. If it changes, the update does more than is shown.`,
    );
  }
  // An assumed value is no reason to refuse: the update checks the real one.
  return { options: validate(settings, () => undefined), settings };
}

/** Replaces the known outputs of a setting with their values. No problem shows a value. */
async function resolveSetting(
  given: LateSetting,
): Promise<{ setting: LateSetting; problems: SettingProblem[] }> {
  const { path } = given;
  const { known, problems: secrecyProblems } = await resolveOutputParts(path, given.parts);
  const parts = known.map((each, index) =>
    // A unit test's mocks leave out most outputs of other resources.
    each === undefined || (each.value === undefined && isMocked())
      ? given.parts[index]
      : each.value,
  );
  const setting = { ...given, parts };
  const isMissing = hasUnknownPart(setting) && !pulumi.runtime.isDryRun() && !isMocked();
  const problems = [
    ...secrecyProblems,
    ...(isMissing ? [{ path, ...missingSourceProblem }] : []),
    ...checkValuesPresent(given, setting),
  ];
  return { setting, problems };
}

const missingSourceProblem = {
  rule: "it comes from a resource that has failed or was left out, so this run cannot be checked",
  remedy: "mend any other error of this run, then run `pulumi up` without --target or --exclude",
};
