/** The `Network` component: the VPC and its subnets, standalone or in a cluster. */

import * as pulumi from "@pulumi/pulumi";

import { abortOnProblems } from "../engine/refusal.ts";
import type { ExistingNetworkArgs } from "../etcdClusterArgs.ts";
import { runRecordVersion } from "../contract/stored/runRecords.ts";
import { keepKnownOutputs, preserveOutputs, readPreviousOutputs } from "../engine/lastRun.ts";
import { resolveIfKnown } from "../engine/knownValues.ts";
import { withholdUntil } from "../engine/order.ts";
import { resolveExistingSubnets } from "../guards/existingSubnets.ts";
import { ReplacementGuard } from "../guards/replacements.ts";
import type { Egress } from "../plan/settings/choices.ts";
import { pickSettings } from "../plan/settings/entry.ts";
import {
  planStandaloneNetworkZones,
  checkZonesFitVpc,
  type ExistingCluster,
} from "../plan/changes/placement.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { NetworkResources, type NetworkResourcesArgs } from "../resources/network.ts";
import type { PartClusterInputs } from "./clusterInputs.ts";
import {
  validatePartArgs,
  isStandalone,
  createStandaloneContext,
  type PartInternals,
  type StandalonePartContext,
} from "./context.ts";
import { protectPart } from "../assembly/protection.ts";

/** The arguments of a Network. */
export interface NetworkArgs {
  /** Cluster name used in the resources' tags. Defaults to the component's name. */
  clusterName?: string | undefined;
  /** Region of the AWS provider in use. Defaults to `aws:region`. It cannot change. */
  region?: string | undefined;
  /**
   * Availability zones, at most eight. Defaults to the region's first three. A zone that is removed
   * from the list keeps its subnets.
   */
  zones?: string[] | undefined;
  /** CIDR of the VPC, /16 to /24. Defaults to `10.42.0.0/16`. It cannot change. */
  vpcCidr?: string | undefined;
  /**
   * How private subnets reach the AWS API: `nat`, `natPerZone` or `vpcEndpoints`. Defaults to
   * `nat`.
   */
  egress?: Egress;
  /**
   * An existing VPC and subnets to use, in which case nothing is created. By default a VPC is
   * created.
   */
  existingNetwork?: ExistingNetworkArgs | undefined;
  /** Tags for all resources, in addition to the cluster's name tag. Defaults to none. */
  tags?: Record<string, pulumi.Input<string>> | undefined;
}

const networkSettings = pickSettings(settingsTable, [
  "clusterName",
  "region",
  "zones",
  "vpcCidr",
  "egress",
  "existingNetwork",
  "tags",
]);

/**
 * The internals of each `Network`, for the node group that uses it.
 * @internal
 */
export const networkInternals = new WeakMap<Network, PartInternals<NetworkResources>>();

/**
 * A VPC with a public and a private subnet in each zone, an S3 gateway endpoint, and a route from
 * the private subnets to the AWS API.
 */
export class Network extends pulumi.ComponentResource {
  /** Id of the VPC. */
  readonly vpcId: pulumi.Output<string>;
  /** Ids of all private subnets, sorted by zone name. */
  readonly subnetIds: pulumi.Output<string[]>;
  /** Ids of the private subnets by zone. */
  readonly privateSubnetIds: pulumi.Output<Record<string, string>>;
  /** Ids of the public subnets by zone. */
  readonly publicSubnetIds: pulumi.Output<Record<string, string>>;

  constructor(
    name: string,
    args: NetworkArgs = {},
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Passed by the enclosing `EtcdCluster`, which has validated the settings. */
    cluster?: PartClusterInputs,
  ) {
    const replacements = new ReplacementGuard();
    super("etcd-cluster:index:Network", name, {}, preserveOutputs(replacements.attachTo(opts)));
    const context = cluster?.context ?? createStandaloneNetworkContext(this, name, args);
    const places = isStandalone(context)
      ? planStandaloneSubnets(context)
      : context.transition.allowed.places;
    const { options, allowed, tags } = context;
    const existing = context.args.existingNetwork;
    const resources = new NetworkResources(
      name,
      { ...options, existing, allowed, places, tags },
      this,
    );
    networkInternals.set(this, { resources, context, replacements });
    this.vpcId = resources.vpcId;
    this.privateSubnetIds = resources.getSubnetIdsByZone("privateSubnetId");
    this.publicSubnetIds = resources.getSubnetIdsByZone("publicSubnetId");
    this.subnetIds = this.privateSubnetIds.apply((ids) => Object.values(ids));
    if (isStandalone(context)) {
      context.remember({ network: resources.remembered, first: places.first });
      protectPart(this, name, replacements, resources.subnets);
    }
    const version = places.apply(() => runRecordVersion);
    const record = keepKnownOutputs(this, { ...resources.remembered, version });
    // Keep the fields that a newer release has recorded.
    this.registerOutputs(
      readPreviousOutputs(this).then((previous) => ({ ...previous, ...record })),
    );
  }
}

function createStandaloneNetworkContext(
  component: Network,
  name: string,
  given: NetworkArgs,
): StandalonePartContext {
  const checked = validatePartArgs(component, name, given, {
    table: networkSettings,
    // Assume one member and no bastion: the node group checks the zone count and public subnets
    // itself.
    asSettings: (values) => ({ ...values, size: 1, bastion: { create: false } }),
  });
  const { region, vpcCidr, zones } = checked.options;
  const { existingNetwork } = checked.args;
  if (existingNetwork === undefined) {
    const own = { region, vpcCidr, "existingNetwork.vpcId": "" };
    return createStandaloneContext(component, name, checked, own);
  }
  const { vpcId } = existingNetwork;
  const running = Promise.withResolvers<ExistingCluster["network"] | undefined>();
  const { network, checked: subnetsChecked } = resolveExistingSubnets(existingNetwork, {
    component,
    zones,
    // A node group may put its bastion into any zone.
    needsPublicSubnets: true,
    running: running.promise,
  });
  // An existing VPC may be swapped for another, because this component created nothing in it.
  const context = createStandaloneContext(
    component,
    name,
    { ...checked, args: { ...checked.args, existingNetwork: network } },
    { region, "existingNetwork.vpcId": vpcId },
    { region },
  );
  running.resolve(
    Promise.all([context.last, resolveIfKnown(vpcId)]).then(([last, id]) =>
      id === undefined || id === last.network?.vpcId ? last.network : undefined,
    ),
  );
  return { ...context, allowed: withholdUntil(subnetsChecked, context.allowed) };
}

function planStandaloneSubnets({
  allowed,
  last,
  args,
  options,
}: StandalonePartContext): NetworkResourcesArgs["places"] {
  return pulumi.all([args.existingNetwork?.vpcId ?? "", allowed]).apply(async ([vpcId]) => {
    const places = planStandaloneNetworkZones(await last, options.zones, vpcId);
    abortOnProblems(checkZonesFitVpc(places, options.zones));
    return places;
  });
}
