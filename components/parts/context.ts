/**
 * Validates a standalone part's arguments and builds its context. Inside an `EtcdCluster`, a part
 * gets the cluster's context instead.
 */

import * as pulumi from "@pulumi/pulumi";
import type { z } from "zod";

import {
  throwOnInvalidArgs,
  unknownRegionProblem,
  type ValidatedArgs,
} from "../assembly/checks.ts";
import { builtPartSchema } from "../contract/stored/runRecords.ts";
import { buildNamesAndTags, type PartContext } from "../assembly/context.ts";
import { getTopLevelSetting, type SettingProblem } from "../contract/util/problems.ts";
import { RunStateStore } from "../engine/lastRun.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { isMocked } from "../engine/runtime.ts";
import type { ParsedArgs } from "../parsedArgs.ts";
import { AwsInventory } from "../guards/inventory.ts";
import type { ProblemReporter } from "../guards/lateSettings.ts";
import { checkOutputSettings } from "../guards/outputSettings.ts";
import { checkDefaultTagTexts } from "../plan/settings/defaultTags.ts";
import { getDefaultProviderRegion, checkProviderRegion } from "../guards/providerRegion.ts";
import type { ReplacementGuard } from "../guards/replacements.ts";
import { assumeUnchangedIds } from "../guards/unknownInputs.ts";
import { checkImmutableSettings, type SettingPath } from "../plan/changes/immutableSettings.ts";
import type { UserSettingValues, SettingsTable } from "../plan/settings/entry.ts";
import { flattenSettings, type FlatSettings } from "../plan/settings/flatten.ts";
import { resolveClusterOptions, type ClusterOptions } from "../plan/settings/options.ts";
import { parseSettings, dropFollowOnProblems } from "../plan/settings/parse.ts";
import { validateClusterSettings } from "../plan/settings/validate.ts";

/**
 * What a node group needs from a part. Kept out of the part's fields, because other languages see
 * every field as an output.
 */
export interface PartInternals<Resources> {
  readonly resources: Resources;
  readonly context: PartContext;
  readonly replacements: ReplacementGuard;
}

/** Flattens what each standalone part sets for itself, so that runs can be compared. */
export function flattenPartSettings(
  parts: Readonly<Record<string, PartInternals<unknown>>>,
): FlatSettings {
  const entries = Object.entries(parts).flatMap(([part, { context, replacements }]) => {
    const own = part === "bucket" ? /^(tags\b|deletionProtection$)/ : /^tags\b/;
    return [
      ...Object.entries(flattenSettings(context.args, context.options)).filter(([path]) =>
        own.test(path),
      ),
      ...Object.entries(replacements.options).filter(([, isSet]) => isSet),
    ].map(([path, value]) => [`${part}.${path}`, String(value)] as const);
  });
  return Object.fromEntries(entries);
}

/** How to validate a standalone part's arguments. */
export interface PartValidationRules<Of extends SettingsTable> {
  /** The part's rows of the settings table, plus rows for arguments that only the part has. */
  readonly table: Of;
  /** Maps the part's arguments to cluster settings, so that the cluster's validation applies. */
  readonly asSettings: (values: UserSettingValues<Of>) => ClusterOptions;
  /** Extra checks for arguments that are not cluster settings. */
  readonly problems?: (values: UserSettingValues<Of>) => SettingProblem[];
}

/** Validates a part's arguments with the cluster's rules. Throws if any is invalid. */
export function validatePartArgs<Of extends SettingsTable>(
  component: pulumi.ComponentResource,
  name: string,
  given: object,
  { table, asSettings, problems: extraProblems = () => [] }: PartValidationRules<Of>,
  report: ProblemReporter = throwOnInvalidArgs,
): ValidatedArgs & { readonly values: UserSettingValues<Of> } {
  const { values, problems } = parseSettings(table, { ...given }, "argument");
  const provided = getDefaultProviderRegion(component);
  const own = asSettings(values);
  const args = { ...own, region: own.region ?? provided ?? "" };
  const options = resolveClusterOptions(name, args);
  const found = [
    ...validateClusterSettings(options, isMocked),
    ...checkProviderRegion(options.region, provided),
  ]
    .map((each) => ({ ...each, path: each.path.replace("backup.keepDays", "keepDays") }))
    .filter(({ path }) => Object.hasOwn(table, getTopLevelSetting(path)));
  const unknown = "region" in table && args.region === "" ? [unknownRegionProblem] : [];
  const broken = [
    ...problems,
    ...dropFollowOnProblems([...unknown, ...extraProblems(values)], problems),
  ];
  report([...broken, ...dropFollowOnProblems(found, broken)]);
  return { args: args as ParsedArgs, options, values };
}

/** The context of a part that is used outside an `EtcdCluster`. */
export interface StandalonePartContext extends PartContext {
  /** The values that the part stored in the previous run. */
  readonly last: Promise<z.output<typeof builtPartSchema>>;
  /**
   * Stores values and the immutable settings for the next run, after the safety check. The part
   * must call this exactly once.
   */
  readonly remember: (values?: pulumi.Input<object>) => void;
}

/** Whether a part has its own context, rather than that of an `EtcdCluster`. */
export function isStandalone(context: PartContext): context is StandalonePartContext {
  return "last" in context;
}

type ImmutableSettings = Readonly<Partial<Record<SettingPath, pulumi.Input<string>>>>;

/**
 * Builds a standalone part's context. Its `allowed` fails, before the part changes, if the provider
 * is in another region or an immutable setting differs from the previous run.
 * @param asked the settings to compare with the previous run
 * @param fixed the subset to record as immutable for the next run
 */
export function createStandaloneContext(
  component: pulumi.ComponentResource,
  name: string,
  checked: ValidatedArgs,
  asked: ImmutableSettings,
  fixed: ImmutableSettings = asked,
): StandalonePartContext {
  // Store in a child: the component's own outputs are lost when a run fails on an invalid
  // argument.
  const built = new RunStateStore("Built", `${name}-built`, builtPartSchema, component);
  const last: StandalonePartContext["last"] = built
    .readPrevious()
    .then((record) => record ?? { fixed: {} });
  const args = assumeUnchangedIds(
    checked.args,
    last.then(({ fixed: { kmsKeyArn }, network }) => ({ kmsKeyArn, network })),
  );
  const assumed: ImmutableSettings = {
    ...asked,
    ...(args.kmsKeyArn !== undefined && { kmsKeyArn: args.kmsKeyArn }),
    ...(args.existingNetwork && { "existingNetwork.vpcId": args.existingNetwork.vpcId }),
  };
  const allowed = pulumi.output(assumed).apply(async (now): Promise<pulumi.Resource[]> => {
    if (now.region !== undefined && getDefaultProviderRegion(component) === undefined) {
      abortOnProblems(checkProviderRegion(now.region, await new AwsInventory(component).region()));
    }
    abortOnProblems(checkImmutableSettings((await last).fixed, now));
    return [];
  });
  return {
    ...checked,
    args,
    ...buildNamesAndTags(checked),
    allowed,
    last,
    remember: (values = {}) => {
      void built.saveForNextRun(
        pulumi.all([values, allowed]).apply(([known]) => ({ ...known, fixed })),
      );
    },
  };
}

/**
 * Refuses default tags, and values of `tags` that are outputs, with characters that S3 and Elastic
 * Load Balancing reject.
 */
export async function checkResolvedTags(
  { args, options }: ValidatedArgs,
  defaults: Readonly<Record<string, string>>,
): Promise<void> {
  await checkOutputSettings(args);
  abortOnProblems(checkDefaultTagTexts(defaults, Object.keys(options.tags)));
}

/** Looks up a part's internals. Throws if this copy of the package did not construct the part. */
export function getPartInternals<Part extends object, Resources>(
  all: WeakMap<Part, PartInternals<Resources>>,
  part: Part,
): PartInternals<Resources> {
  const found = all.get(part);
  if (found === undefined) throw new Error("this part was not built by this copy of the package");
  return found;
}
