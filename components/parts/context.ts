/** Gives a part what it is built from: its cluster's context, or one of its own. */

import * as pulumi from "@pulumi/pulumi";
import { z } from "zod";

import { refuseArguments, type Checked } from "../assembly/checks.ts";
import { labelsOf, type ClusterContext, type PartContext } from "../assembly/context.ts";
import { rootOf, type Problem } from "../contract/problems.ts";
import { LastRun } from "../engine/lastRun.ts";
import { refuse } from "../engine/refusal.ts";
import type { EtcdClusterArgs } from "../etcdClusterArgs.ts";
import { Inventory } from "../guards/inventory.ts";
import { knownRegion, regionProblems } from "../guards/providerRegion.ts";
import type { Replacements } from "../guards/replacements.ts";
import { fixedProblems, type Setting } from "../plan/settings/changes.ts";
import type { Given, Table } from "../plan/settings/entry.ts";
import { resolveOptions, type ClusterOptions } from "../plan/settings/options.ts";
import { parseSettings, withoutBroken } from "../plan/settings/parse.ts";
import { validate } from "../plan/settings/validate.ts";

const contexts = new WeakMap<object, ClusterContext>();

/** Arguments of a part of an `EtcdCluster`: the part takes the cluster's settings, which are checked already, and waits for its guards. */
export function within<Args extends object>(context: ClusterContext, args: Args): Args {
  contexts.set(args, context);
  return args;
}

/** The context of the cluster whose part has these arguments; undefined for a part that stands alone. */
export function clusterOf(args: object): ClusterContext | undefined {
  return contexts.get(args);
}

/** What a node group needs of a part. It is no field, because other languages see every field as an output. */
export interface Inside<Resources> {
  readonly resources: Resources;
  readonly context: PartContext;
  readonly replacements: Replacements;
}

/** How a part's arguments are checked. */
export interface Rules<Of extends Table> {
  /** Its rows of the table of settings, and its own. */
  readonly table: Of;
  /** The settings of a cluster that has only this part. */
  readonly asSettings: (values: Given<Of>) => ClusterOptions;
  /** Problems beside those of the settings. */
  readonly problems?: (values: Given<Of>) => Problem[];
}

/** Checks a part's arguments by the rules of the whole cluster, and throws if one is wrong. */
export function checkPart<Of extends Table>(
  component: pulumi.ComponentResource,
  name: string,
  given: object,
  { table, asSettings, problems: further = () => [] }: Rules<Of>,
): Checked & { readonly values: Given<Of> } {
  const { values, problems } = parseSettings(table, { ...given }, "argument");
  const provided = knownRegion(component);
  const own = asSettings(values);
  const args = { ...own, region: own.region ?? provided ?? "" };
  const options = resolveOptions(name, args);
  const found = [...validate(options), ...regionProblems(options.region, provided)]
    .map((each) => ({ ...each, path: each.path.replace("backup.keepDays", "keepDays") }))
    .filter(({ path }) => Object.hasOwn(table, rootOf(path)));
  const unknown = "region" in table && args.region === "" ? [noRegion] : [];
  const broken = [...problems, ...withoutBroken([...unknown, ...further(values)], problems)];
  refuseArguments([...broken, ...withoutBroken(found, broken)]);
  return { args: args as EtcdClusterArgs, options, values };
}

const noRegion: Problem = {
  path: "region",
  value: undefined,
  rule: "it is known beforehand only for the default AWS provider, from aws:region",
  remedy: "give the region of the provider in use",
};

/** The context of a part that stands alone. */
export interface OwnContext extends PartContext {
  /** What the part has left for this run. */
  readonly last: Promise<object>;
  /** Leaves values for the next run, and the fixed settings, once the change is allowed. The part has to call it once. */
  readonly remember: (values?: pulumi.Inputs) => void;
}

const rememberedFixed = z.object({ fixed: z.record(z.string(), z.string()).default({}) });

type Fixed = Readonly<Partial<Record<Setting, pulumi.Input<string>>>>;

/**
 * Refuses a provider of another region, and settings that differ from those that the last run has fixed, before anything of the part changes.
 * @param asked settings that are compared
 * @param fixed those of them that the next run cannot change
 */
export function ownContext(
  component: pulumi.ComponentResource,
  name: string,
  checked: Checked,
  asked: Fixed,
  fixed: Fixed = asked,
): OwnContext {
  // Not in the component's own outputs, which are lost in a run with a wrong argument.
  const built = new LastRun("Built", `${name}-built`, { parent: component });
  const last = built.last();
  const allowed = pulumi.output(asked).apply(async (now): Promise<pulumi.Resource[]> => {
    if (now.region !== undefined && knownRegion(component) === undefined) {
      refuse(regionProblems(now.region, await new Inventory(component).region()));
    }
    refuse(fixedProblems(rememberedFixed.parse(await last).fixed, now));
    return [];
  });
  return {
    ...checked,
    ...labelsOf(checked),
    allowed,
    last,
    remember: (values = {}) => {
      built.leave(allowed.apply((): pulumi.Inputs => ({ ...values, fixed })));
    },
  };
}

/** What was stored about a part; throws for an object that is not one. */
export function insideOf<Part extends object, Resources>(
  all: WeakMap<Part, Inside<Resources>>,
  part: Part,
): Inside<Resources> {
  const found = all.get(part);
  if (found === undefined) throw new Error("this part was not built by this copy of the package");
  return found;
}
