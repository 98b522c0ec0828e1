/** The arguments of `EtcdNodeGroup`, validated together with the settings of its four parts. */

import type * as pulumi from "@pulumi/pulumi";

import {
  throwOnInvalidArgs,
  type ValidatedArgs,
  type ValidatedInputs,
} from "../assembly/checks.ts";
import type { SettingProblem } from "../contract/util/problems.ts";
import { isMocked } from "../engine/runtime.ts";
import type { BackupArgs, EtcdClusterArgs } from "../etcdClusterArgs.ts";
import { validateWithOutputs, type ProblemReporter } from "../guards/lateSettings.ts";
import { getDefaultProviderRegion, checkProviderRegion } from "../guards/providerRegion.ts";
import type { ParsedArgs } from "../parsedArgs.ts";
import { pickSettings } from "../plan/settings/entry.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import { resolveClusterOptions } from "../plan/settings/options.ts";
import { parseSettings, dropFollowOnProblems } from "../plan/settings/parse.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { validateClusterSettings } from "../plan/settings/validate.ts";
import { bucketInternals, type BackupBucket } from "./backupBucket.ts";
import { getPartInternals } from "./context.ts";
import { loadBalancerInternals, type LoadBalancer } from "./loadBalancer.ts";
import { networkInternals, type Network } from "./network.ts";
import { tlsAuthorityInternals, type TlsAuthority } from "./tlsAuthority.ts";

/**
 * Settings of `EtcdCluster` that a node group does not accept, mostly because another part owns
 * them.
 */
const nonNodeGroupSettings = [
  "region",
  "zones",
  "vpcCidr",
  "egress",
  "existingNetwork",
  "memberAddresses",
  "certificateValidityDays",
  "certificateRenewalDays",
  "certificateAuthorities",
  "rootAuthorities",
  "revokedClientKeys",
  "clientCertificates",
  "kmsKeyArn",
  "objectTags",
  "loadBalancer",
  "backup",
] as const;

/**
 * The arguments of an EtcdNodeGroup: its four parts, and the member settings of `EtcdCluster` with
 * the same defaults.
 */
export interface EtcdNodeGroupArgs extends Omit<
  EtcdClusterArgs,
  (typeof nonNodeGroupSettings)[number]
> {
  /** The network in whose zones the members are placed. */
  network: Network;
  /** The CA that issues all certificates. It must not be shared with another cluster. */
  authority: TlsAuthority;
  /**
   * The backup bucket, whose KMS key also encrypts the disks. It must not be shared with another
   * cluster.
   */
  bucket: BackupBucket;
  /** The load balancer, with no `targets` of its own. Required unless `loadBalancer` is false. */
  balancer?: LoadBalancer | undefined;
  /**
   * False for a group without `balancer`, so that a forgotten argument removes no targets. Defaults
   * to true.
   */
  loadBalancer?: boolean | undefined;
  /**
   * Backups and restore drills, as in `EtcdCluster`. By default one backup every two hours. Set
   * `keepDays` on the bucket.
   */
  backup?: Omit<BackupArgs, "keepDays" | "secondRegion" | "copyTo"> | undefined;
}

const nodeGroupSettingNames = (Object.keys(settingsTable) as (keyof typeof settingsTable)[]).filter(
  (name): name is Exclude<typeof name, (typeof nonNodeGroupSettings)[number]> =>
    nonNodeGroupSettings.every((other) => other !== name),
);
const nodeGroupSettings = {
  ...pickSettings(settingsTable, [...nodeGroupSettingNames, "loadBalancer"]),
  backup: {
    fields: pickSettings(settingsTable.backup.fields, [
      "everyMinutes",
      "keepLast",
      "drillEveryHours",
      "journalSeconds",
    ]),
  },
};

/**
 * The four components that a node group is built on.
 * @internal
 */
export type NodeGroupParts = Pick<
  EtcdNodeGroupArgs,
  "network" | "authority" | "bucket" | "balancer"
>;

/**
 * Reports each part that is not an instance of the expected component of this package.
 * @internal
 */
export function checkPartTypes({
  network,
  authority,
  bucket,
  balancer,
}: NodeGroupParts): SettingProblem[] {
  const found = [
    ["network", "Network", networkInternals.has(network)],
    ["authority", "TlsAuthority", tlsAuthorityInternals.has(authority)],
    ["bucket", "BackupBucket", bucketInternals.has(bucket)],
    ["balancer", "LoadBalancer", balancer === undefined || loadBalancerInternals.has(balancer)],
  ] as const;
  return found
    .filter(([, , isBuilt]) => !isBuilt)
    .map(([path, kind]) => ({
      path,
      rule: `this is not a ${kind} from this package`,
      remedy: `give the result of \`new ${kind}(…)\``,
    }));
}

/**
 * Merges the node group's arguments with its parts' settings and validates them as a whole cluster.
 * Throws if any is invalid.
 * @internal
 */
export function validateNodeGroupArgs(
  component: pulumi.ComponentResource,
  name: string,
  given: EtcdNodeGroupArgs,
): ValidatedInputs {
  return validateWithOutputs(
    given,
    (plain, report) =>
      validatePlainArgs(component, name, plain as typeof plain & EtcdNodeGroupArgs, report),
    throwOnInvalidArgs,
  );
}

function validatePlainArgs(
  component: pulumi.ComponentResource,
  name: string,
  given: EtcdNodeGroupArgs,
  report: ProblemReporter,
): ValidatedArgs {
  const { network, authority, bucket, balancer, ...own } = given;
  const parsed = parseSettings(nodeGroupSettings, own, "argument");
  const missing = checkPartTypes(given);
  throwOnInvalidArgs(missing.length > 0 ? [...missing, ...parsed.problems] : []);
  const [ofNetwork, ofAuthority, ofBucket] = [
    getPartInternals(networkInternals, network).context,
    getPartInternals(tlsAuthorityInternals, authority).context,
    getPartInternals(bucketInternals, bucket).context,
  ];
  const { region, zones, vpcCidr, egress, existingNetwork } = ofNetwork.args;
  const { certificateValidityDays, certificateRenewalDays, certificateAuthorities } =
    ofAuthority.args;
  const { kmsKeyArn, objectTags, backup } = ofBucket.args;
  const args = {
    ...parsed.values,
    region,
    zones,
    vpcCidr,
    egress,
    existingNetwork,
    certificateValidityDays,
    certificateRenewalDays,
    certificateAuthorities,
    rootAuthorities: ofAuthority.args.rootAuthorities,
    revokedClientKeys: ofAuthority.args.revokedClientKeys,
    clientCertificates: ofAuthority.args.clientCertificates,
    kmsKeyArn,
    objectTags,
    backup: { ...parsed.values.backup, ...backup },
  };
  const options = resolveClusterOptions(name, args);
  const found = [
    ...validateClusterSettings(options, isMocked),
    ...checkProviderRegion(region, getDefaultProviderRegion(component)),
    ...checkPartSettingMatches("authority", "clusterName", ofAuthority.options, options),
    ...checkPartSettingMatches("bucket", "clusterName", ofBucket.options, options),
    ...checkPartSettingMatches("bucket", "region", ofBucket.options, options),
    ...checkBalancer(balancer, options),
    ...(options.deletionProtection
      ? checkPartSettingMatches("bucket", "deletionProtection", ofBucket.options, options)
      : []),
  ];
  report([...parsed.problems, ...dropFollowOnProblems(found, parsed.problems)]);
  return { args: args as ParsedArgs, options };
}

function checkBalancer(
  balancer: LoadBalancer | undefined,
  options: EarlyOptions,
): SettingProblem[] {
  const path = "balancer";
  if (balancer === undefined) {
    const rule = "a node group needs a load balancer, unless it is told that it has none";
    const remedy = "give the result of `new LoadBalancer(…)`, or set `loadBalancer: false`";
    return options.loadBalancer ? [{ path, value: undefined, rule, remedy }] : [];
  }
  if (!options.loadBalancer) {
    return [
      { path, rule: "it contradicts `loadBalancer: false`", remedy: "leave one of them out" },
    ];
  }
  return [
    ...checkPartSettingMatches(
      path,
      "clusterName",
      getPartInternals(loadBalancerInternals, balancer).context.options,
      options,
    ),
    ...(loadBalancerInternals.get(balancer)?.isInUse === true ? [balancerInUseProblem] : []),
  ];
}

const balancerInUseProblem: SettingProblem = {
  path: "balancer",
  rule: "it has targets or clientCidrs of its own, and clients would reach another etcd through it",
  remedy: "leave both out there, and give clientCidrs to the node group",
};

function checkPartSettingMatches(
  part: keyof NodeGroupParts,
  setting: "clusterName" | "region" | "deletionProtection",
  theirs: EarlyOptions,
  ours: EarlyOptions,
): SettingProblem[] {
  return theirs[setting] === ours[setting]
    ? []
    : [
        {
          path: `${part}.${setting}`,
          value: theirs[setting],
          rule: `the node group's is ${String(ours[setting])}, and its ${part} has to agree`,
          remedy:
            setting === "clusterName"
              ? `add \`clusterName: "${ours.clusterName}"\` to the arguments of the ${part}; if that is already deployed, add \`clusterName: "${theirs.clusterName}"\` to the node group and its other parts`
              : `give both the same ${setting}`,
        },
      ];
}
