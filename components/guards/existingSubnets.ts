/** Looks up the subnets of `existingNetwork`, to sort its lists by zone and to check its entries. */

import * as pulumi from "@pulumi/pulumi";

import { errorMessage } from "../contract/util/errorMessage.ts";
import { formatProblem, type SettingProblem } from "../contract/util/problems.ts";
import * as aws from "../engine/aws.ts";
import { applyEvenIfUnknown, resolveIfKnown } from "../engine/knownValues.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { isMocked } from "../engine/runtime.ts";
import type { ExistingNetworkArgs } from "../etcdClusterArgs.ts";
import type { ZonedNetwork } from "../parsedArgs.ts";
import type { ExistingCluster } from "../plan/changes/placement.ts";
import {
  checkSubnetLocation,
  chooseZoneSubnet,
  type SubnetLookup,
} from "../plan/network/existingSubnets.ts";
import { checkEc2ResourceId } from "../plan/settings/validateNetwork.ts";
import { resolveOutputParts } from "./outputParts.ts";

type ListName = "privateSubnetIds" | "publicSubnetIds";

interface SubnetSearch {
  readonly component: pulumi.ComponentResource;
  readonly zones: readonly string[];
  readonly needsPublicSubnets: boolean;
  /** The network that is in use; undefined for a new cluster. */
  readonly running: Promise<ExistingCluster["network"] | undefined>;
}

/** The search, once the VPC and the last run's record are known. */
interface ResolvedSearch extends Omit<SubnetSearch, "running"> {
  readonly running: ExistingCluster["network"] | undefined;
  readonly vpcId: string | undefined;
  readonly lookUp: (id: string) => Promise<SubnetLookup>;
}

/**
 * Returns the network with its subnets listed by zone, however they were given. `checked` rejects
 * if a subnet is refused, so everything that uses the network must wait for it.
 */
export function resolveExistingSubnets(
  given: ExistingNetworkArgs,
  search: SubnetSearch,
): { network: ZonedNetwork; checked: Promise<void> } {
  const { vpcId, subnets = [], privateSubnetIds, publicSubnetIds } = given;
  const resolved = resolveSearch(search, vpcId);
  if (privateSubnetIds === undefined) {
    const checked = resolved.then((known) => checkEntries(subnets, known));
    return { network: { vpcId, subnets }, checked };
  }
  const chosen = resolved.then((known) =>
    Promise.all([
      chooseFromList("privateSubnetIds", privateSubnetIds, known),
      publicSubnetIds && chooseFromList("publicSubnetIds", publicSubnetIds, known),
    ]),
  );
  const select = (side: 0 | 1, zone: string): pulumi.Output<string> =>
    pulumi.output(chosen.then((sides) => sides[side]?.get(zone) ?? pulumi.output("")));
  const entries = search.zones.map((zone) => ({
    zone,
    privateSubnetId: select(0, zone),
    ...(publicSubnetIds && { publicSubnetId: select(1, zone) }),
  }));
  return { network: { vpcId, subnets: entries }, checked: chosen.then(() => undefined) };
}

async function resolveSearch(
  search: SubnetSearch,
  givenVpcId: pulumi.Input<string>,
): Promise<ResolvedSearch> {
  const [running, vpcId] = await Promise.all([search.running, resolveIfKnown(givenVpcId)]);
  const lookUp = (id: string): Promise<SubnetLookup> =>
    aws.ec2.getSubnet({ id }, { parent: search.component }).then(
      (found) => ({ zone: found.availabilityZone, vpcId: found.vpcId }),
      (error: unknown) => ({ error: errorMessage(error).replaceAll(/\s+/g, " ").trim() }),
    );
  return { ...search, running, vpcId, lookUp };
}

/** A running cluster gets only a warning, because its private subnets cannot change. */
async function reportMisplaced(problems: SettingProblem[], search: ResolvedSearch): Promise<void> {
  if (search.running === undefined) abortOnProblems(problems);
  const remedy =
    "correct a public subnet; a private one cannot change, so take its zone out of `zones`";
  for (const problem of problems) {
    await pulumi.log.warn(formatProblem({ ...problem, remedy }), search.component);
  }
}

async function checkEntries(
  subnets: ZonedNetwork["subnets"],
  search: ResolvedSearch,
): Promise<void> {
  // Users' mocks may refuse calls that they do not know, or give every subnet the same zone.
  if (isMocked()) return;
  const { zones, vpcId, lookUp } = search;
  const found = subnets.flatMap(({ zone, ...ids }, index) =>
    Object.entries(zones.includes(zone) ? ids : {}).map(async ([field, input]) => {
      const id = await resolveIfKnown(input);
      const path = `existingNetwork.subnets[${index}].${field}`;
      return id ? checkSubnetLocation(path, await lookUp(id), { zone, vpcId }) : [];
    }),
  );
  await reportMisplaced((await Promise.all(found)).flat(), search);
}

/** An element of a list, or a whole list that is an output. `ids` is undefined if it is unknown. */
interface ListSource {
  readonly input: pulumi.Output<unknown>;
  readonly ids: readonly string[] | undefined;
}

async function readList(
  path: string,
  list: pulumi.Input<pulumi.Input<string>[]>,
): Promise<ListSource[]> {
  const parts: unknown[] = Array.isArray(list) ? list : [list];
  const { known, problems } = await resolveOutputParts(path, parts);
  abortOnProblems(problems);
  return known.map((each, index) => {
    const input = pulumi.output({ value: parts[index] });
    if (each === undefined) return { input, ids: undefined };
    const ids = [each.value].flat().map((id) => (typeof id === "string" ? id.trim() : ""));
    if (!isMocked()) abortOnProblems(ids.flatMap((id) => checkEc2ResourceId(path, id, "subnet")));
    return { input, ids: ids.filter((id) => id !== "") };
  });
}

async function chooseFromList(
  name: ListName,
  given: pulumi.Input<pulumi.Input<string>[]>,
  search: ResolvedSearch,
): Promise<Map<string, pulumi.Output<string>>> {
  const { zones, vpcId, running, lookUp } = search;
  const path = `existingNetwork.${name}`;
  const sources = await readList(path, given);
  const ids = [...new Set(sources.flatMap((source) => source.ids ?? []))];
  const lookupsById = new Map(
    await Promise.all(ids.map(async (id) => [id, await lookUp(id)] as const)),
  );
  const inUse = running?.[name] ?? {};
  // A provider whose config is unknown answers every lookup with nothing.
  const isUnknown =
    sources.some((source) => source.ids === undefined) ||
    (!isMocked() && [...lookupsById.values()].some(({ zone, error }) => !zone && !error));
  const isRequired = name === "privateSubnetIds" || search.needsPublicSubnets;
  const choose = (zone: string, index: number): string | SettingProblem | undefined => {
    // A cluster without a bastion may have recorded an empty id, which a new bastion cannot use.
    if (isUnknown) return isRequired && inUse[zone] === "" ? undefined : inUse[zone];
    const choice = chooseZoneSubnet({ path, lookupsById, vpcId, isRequired }, zone, inUse[zone]);
    const isSubnet = typeof choice === "string" && choice !== "";
    // Mocks seldom know a subnet's zone, so a unit test gets the subnets in the order of the list.
    return isMocked() && !isSubnet ? (ids[index] ?? `subnet-${zone}`) : choice;
  };
  if (isUnknown) await reportUnknownList(path, search);
  const choices = zones.map((zone, index) => ({ zone, id: choose(zone, index) }));
  abortOnProblems(choices.flatMap(({ id }) => (typeof id === "object" ? id : [])));
  const chosen = choices as { zone: string; id: string | undefined }[];
  const misplaced = chosen.flatMap(({ zone, id = "" }) =>
    checkSubnetLocation(path, lookupsById.get(id) ?? {}, { zone, vpcId }),
  );
  if (!isMocked()) await reportMisplaced(misplaced, search);
  return new Map(chosen.map(({ zone, id }) => [zone, dependOnSource(id, sources)]));
}

async function reportUnknownList(path: string, search: ResolvedSearch): Promise<void> {
  if (search.running === undefined) return;
  if (!pulumi.runtime.isDryRun()) {
    const rule = "it comes from a resource that has failed or was left out";
    const remedy =
      "mend any other error of this run, then run `pulumi up` without --target or --exclude";
    abortOnProblems([{ path, rule, remedy }]);
  }
  await pulumi.log.warn(
    `${path} is not known yet, so this preview assumes that it still has the subnets in use.`,
    search.component,
  );
}

/**
 * Makes an id depend only on the element that has it. When Pulumi deletes a resource before it
 * replaces it, it also replaces what depends on it, and that must not happen for an unused subnet.
 */
function dependOnSource(
  id: string | undefined,
  sources: readonly ListSource[],
): pulumi.Output<string> {
  const source = sources.find(({ ids }) => ids?.includes(id ?? ""));
  const candidates = source ? [source] : sources.filter(({ ids }) => ids === undefined);
  return applyEvenIfUnknown(pulumi.output(candidates.map(({ input }) => input)), () =>
    pulumi.output(id ?? (pulumi.unknown as string)),
  );
}
