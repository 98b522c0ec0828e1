/** The `LoadBalancer` component: an internal NLB for etcd clients, standalone or in a cluster. */

import * as pulumi from "@pulumi/pulumi";

import { tcpPorts } from "../contract/names/ports.ts";
import type { SettingProblem } from "../contract/util/problems.ts";
import * as aws from "../engine/aws.ts";
import { isMocked } from "../engine/runtime.ts";
import { AwsInventory } from "../guards/inventory.ts";
import { validateWithOutputs, type LateSettings } from "../guards/lateSettings.ts";
import { ReplacementGuard } from "../guards/replacements.ts";
import { parseIpv4Address } from "../plan/network/ipv4.ts";
import { pickSettings, type UserSettingValues } from "../plan/settings/entry.ts";
import * as is from "../plan/settings/schemas.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { checkEc2ResourceId } from "../plan/settings/validateNetwork.ts";
import { createSecurityGroup } from "../resources/firewall.ts";
import { LoadBalancerResources } from "../resources/loadBalancer.ts";
import type { PartClusterInputs } from "./clusterInputs.ts";
import {
  validatePartArgs,
  isStandalone,
  createStandaloneContext,
  checkResolvedTags,
  type PartInternals,
  type PartValidationRules,
  type StandalonePartContext,
} from "./context.ts";
import type { LoadBalancerArgs } from "./loadBalancerArgs.ts";
import { throwOnInvalidArgs } from "../assembly/checks.ts";
import { protectPart } from "../assembly/protection.ts";

const inPlaceChange = { kind: "inPlace" } as const;
const loadBalancerSettings = {
  vpcId: { form: is.allowPulumiOutput(is.trimmedTextSchema), change: inPlaceChange },
  subnetIds: {
    form: is.allowPulumiOutput(is.buildWordListSchema(is.allowPulumiOutput(is.trimmedTextSchema))),
    most: [32],
    change: inPlaceChange,
  },
  securityGroupId: { form: is.allowPulumiOutput(is.trimmedTextSchema), change: inPlaceChange },
  targets: {
    form: is.buildMapSchema(is.allowPulumiOutput(is.trimmedTextSchema)),
    most: [9],
    change: inPlaceChange,
  },
  ...pickSettings(settingsTable, ["clusterName", "clientCidrs", "tags"]),
} as const;

/**
 * The internals of each `LoadBalancer`. `isInUse` means that it has its own targets or client
 * CIDRs.
 * @internal
 */
export const loadBalancerInternals = new WeakMap<
  LoadBalancer,
  PartInternals<LoadBalancerResources> & { isInUse: boolean }
>();

/**
 * An internal network load balancer that passes TCP on 2379 through, so that TLS stays between
 * client and member. It checks its targets at `http://<address>:2381/readyz`, which etcd answers
 * with `--listen-metrics-urls`.
 */
export class LoadBalancer extends pulumi.ComponentResource {
  /** DNS name of the load balancer. The targets' certificates must include this name. */
  readonly dnsName: pulumi.Output<string>;
  /** The client URL, `https://<dnsName>:2379`. */
  readonly endpoint: pulumi.Output<string>;
  /** Id of the load balancer's security group, which targets must allow on ports 2379 and 2381. */
  readonly securityGroupId: pulumi.Output<string>;
  /** ARN of the load balancer's target group. */
  readonly targetGroupArn: pulumi.Output<string>;

  constructor(
    name: string,
    args: LoadBalancerArgs,
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Passed by the enclosing `EtcdCluster`, which has validated the settings. */
    cluster?: PartClusterInputs,
  ) {
    const replacements = new ReplacementGuard();
    super("etcd-cluster:index:LoadBalancer", name, {}, replacements.attachTo(opts));
    const context = cluster?.context ?? createStandaloneBalancerContext(this, name, args);
    const given = isStandalone(context) ? context.given : args;
    const { vpcId, subnetIds, targets = {} } = given;
    const { options, names, tags, allowed } = context;
    const group =
      given.securityGroupId ??
      createSecurityGroup(name, "balancer", { ...options, vpcId, tags, allowed }, this);
    this.securityGroupId = pulumi.output(group);
    const resources = new LoadBalancerResources(
      name,
      {
        balancerName: names.balancer,
        targetGroupName: names.targetGroup,
        allowed,
        vpcId,
        subnetIds,
        securityGroupId: this.securityGroupId,
        tags,
      },
      this,
    );
    const hasClients =
      isStandalone(context) &&
      (context.late.paths.length > 0 || (context.args.clientCidrs ?? []).length > 0);
    const isInUse = hasClients || Object.keys(targets).length > 0;
    loadBalancerInternals.set(this, { resources, context, replacements, isInUse });
    for (const [target, address] of Object.entries(targets))
      resources.registerTarget(target, address, []);
    this.dnsName = resources.dnsName;
    this.endpoint = resources.endpoint;
    this.targetGroupArn = resources.targetGroupArn;
    const outputs = { dnsName: this.dnsName, endpoint: this.endpoint };
    this.registerOutputs(outputs);
    if (!isStandalone(context)) return;
    createSecurityGroupRules(name, context, this, replacements);
    context.remember(context.record);
    protectPart(this, name, replacements, allowed);
  }
}

/** Creates security group rules for a standalone load balancer's `clientCidrs` and `targets`. */
function createSecurityGroupRules(
  name: string,
  { given: { targets = {} }, tags, late }: StandaloneBalancerContext,
  parent: LoadBalancer,
  replacements: ReplacementGuard,
): void {
  const rule = (port: number, cidrIpv4: pulumi.Input<string>) => {
    const { securityGroupId } = parent;
    return { securityGroupId, ipProtocol: "tcp", fromPort: port, toPort: port, cidrIpv4, tags };
  };
  const admit = (cidr: string): pulumi.Resource =>
    new aws.vpc.SecurityGroupIngressRule(`${name}-from-${cidr}`, rule(tcpPorts.client, cidr), {
      parent,
    });
  void late.construct(parent, ["clientCidrs"], ({ clientCidrs }) =>
    replacements.constructOwn(() => clientCidrs.map(admit)),
  );
  for (const [target, address] of Object.entries(targets)) {
    for (const port of [tcpPorts.client, tcpPorts.metrics]) {
      const to = rule(port, pulumi.interpolate`${address}/32`);
      new aws.vpc.SecurityGroupEgressRule(`${name}-to-${target}-${port}`, to, { parent });
    }
  }
}

interface StandaloneBalancerContext extends StandalonePartContext {
  readonly given: LoadBalancerArgs;
  readonly late: LateSettings;
  /** What the next run needs to know. */
  readonly record: Promise<object>;
}

function createStandaloneBalancerContext(
  component: LoadBalancer,
  name: string,
  given: LoadBalancerArgs,
): StandaloneBalancerContext {
  const rules: PartValidationRules<typeof loadBalancerSettings> = {
    table: loadBalancerSettings,
    asSettings: ({ clusterName, clientCidrs, tags }) => ({ clusterName, clientCidrs, tags }),
    problems: validateBalancerArgs,
  };
  const { values, late, ...checked } = validateWithOutputs(
    given,
    (plain, report) => validatePartArgs(component, name, plain, rules, report),
    throwOnInvalidArgs,
  );
  const context = createStandaloneContext(component, name, checked, {
    clusterName: checked.options.clusterName,
  });
  const settled = late.resolve(async () => (await context.last).settings);
  const record = settled.then(({ options: { clientCidrs } }) => {
    const entries = clientCidrs.map((cidr, index) => [`clientCidrs[${index}]`, cidr] as const);
    return entries.length === 0 ? {} : { settings: Object.fromEntries(entries) };
  });
  const allowed = context.allowed.apply(async (resources) => {
    await settled;
    // Users' mocks may refuse calls that they do not know, and a load balancer makes no other.
    const defaults = isMocked() ? {} : await new AwsInventory(component).defaultTags();
    await checkResolvedTags(checked, defaults);
    return resources;
  });
  return { ...context, allowed, late, record, given: values as LoadBalancerArgs };
}

function validateBalancerArgs({
  vpcId = "",
  subnetIds = [],
  securityGroupId,
  targets = {},
}: UserSettingValues<typeof loadBalancerSettings>): SettingProblem[] {
  const subnets = Array.isArray(subnetIds) ? subnetIds : [subnetIds];
  return [
    ...checkEc2ResourceId("vpcId", vpcId, "vpc"),
    ...(subnets.length === 0 ? [""] : subnets).flatMap((id, index) =>
      checkEc2ResourceId(`subnetIds[${index}]`, id, "subnet"),
    ),
    ...checkEc2ResourceId("securityGroupId", securityGroupId, "sg"),
    ...Object.entries(targets)
      .filter(([, value]) => typeof value === "string" && parseIpv4Address(value) === undefined)
      .map(([target, value]) => ({
        path: `targets[${JSON.stringify(target)}]`,
        value,
        rule: "this is not an IPv4 address",
        remedy: "write it like 10.42.0.10",
      })),
  ];
}
