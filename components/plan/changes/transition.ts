/**
 * Refuses unsafe changes to a running cluster at preview time. The agents check the same rules
 * again, against what really runs.
 */

import type { z } from "zod";

import { checkCaRotationStep, initialCaRotation } from "../../contract/access/authorities.ts";
import type {
  keySettingsSchema,
  previousRunSettingsSchema,
} from "../../contract/stored/runRecords.ts";
import {
  checkEtcdMinorFlaw,
  checkEtcdVersionRecommended,
  classifyVersionChange,
  findPrefixLeakFix,
  type EtcdVersionProblem,
} from "../../contract/limits/etcdVersions.ts";
import { getInstanceArchitecture } from "../machine/artifacts.ts";
import { validClusterSizes } from "../network/layout.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";

/** The properties of a cluster that cannot change freely, which each run records for the next. */
export interface GuardedClusterSettings {
  readonly etcdVersion: string;
  readonly size: number;
  readonly volumeSizeGiB: number;
  /** The generations of certificate authorities that sign and are trusted, such as `1+2`. */
  readonly certificateAuthorities: string;
  /** The same for the roots; absent in the state of a release that could not rotate them. */
  readonly rootAuthorities?: string;
  /** The configured `kmsKeyArn`; empty if the cluster has its own key. */
  readonly kmsKey: string;
  /** The CIDR of the cluster's own VPC; empty with `existingNetwork`. */
  readonly vpcCidr: string;
  readonly instanceType: string;
  /** Empty if the cluster creates no bastion. */
  readonly bastionInstanceType: string;
  /** Absent in the record of a release that could not replace SSH keys. */
  readonly sshKeyGeneration?: number;
  /** The IAM roles' path; absent for the default, `/`. */
  readonly iamPath?: string;
  /**
   * Whether `rebootForUpdates` defaults to true; absent in clusters created before that setting.
   */
  readonly rebootsByDefault?: true;
  /** Whether `monitoring.enabled: false` also stops the agents' metrics; absent in old clusters. */
  readonly metricsFollowMonitoring?: true;
}

export type KeySettings = z.output<typeof keySettingsSchema>;

type PreviousRunSettings = z.output<typeof previousRunSettingsSchema>;

/**
 * Only a new cluster gets the default etcd version, so that upgrading this package never restarts
 * etcd by itself.
 */
export function resolveEtcdVersion(
  configured: string | undefined,
  before: PreviousRunSettings,
  byDefault: string,
): string {
  return configured ?? before.etcdVersion ?? byDefault;
}

/**
 * A single node, or a cluster created before `rebootForUpdates` existed, reboots for updates only
 * if that is set.
 */
export function shouldRebootForUpdates(
  configured: boolean | undefined,
  { rebootsByDefault, size }: GuardedClusterSettings,
): boolean {
  return configured ?? (rebootsByDefault === true && size > 1);
}

/**
 * A cluster created before `monitoring.agentMetrics` existed keeps sending metrics unless that is
 * false, because its owner's own alarms may depend on them.
 */
export function shouldSendAgentMetrics(
  monitoring: { readonly enabled: boolean; readonly agentMetrics: boolean | undefined },
  { metricsFollowMonitoring }: Pick<GuardedClusterSettings, "metricsFollowMonitoring">,
): boolean {
  return monitoring.agentMetrics ?? (monitoring.enabled || metricsFollowMonitoring !== true);
}

function checkPrefixLeak(version: string): EtcdVersionProblem | undefined {
  const fixed = findPrefixLeakFix(version);
  if (fixed === undefined) return undefined;
  return {
    rule: "a user that accessControl limits to some prefixes can read the keys and values of other prefixes",
    remedy: `upgrade to 3.7, or set etcdVersion to ${fixed}`,
  };
}

/**
 * Warns of a minor that can lose data, of a patch older than the recommended one, and of reads that
 * get past access control.
 */
export function listEtcdVersionWarnings(
  { etcdVersion: version }: GuardedClusterSettings,
  hasAccessControl: boolean,
): string[] {
  return [
    checkEtcdMinorFlaw(version),
    checkEtcdVersionRecommended(version),
    hasAccessControl ? checkPrefixLeak(version) : undefined,
  ]
    .filter((problem) => problem !== undefined)
    .map(({ rule, remedy }) => `etcdVersion is ${version}: ${rule}. It is accepted; ${remedy}`);
}

/**
 * Returns every reason why the running cluster cannot change from `before` to `after` in one run.
 */
export function checkClusterTransition(
  before: PreviousRunSettings,
  after: GuardedClusterSettings,
): SettingProblem[] {
  return [
    ...checkEtcdVersionChange(before.etcdVersion, after.etcdVersion),
    ...(before.size === undefined ? [] : checkClusterShrink(before.size, after.size)),
    ...checkResizeDuringUpgrade(before, after),
    ...checkArchitectureChange(before, after),
    ...checkSshKeyGenerationChange(before, after),
    ...(before.volumeSizeGiB === undefined
      ? []
      : checkVolumeSizeChange(before.volumeSizeGiB, after.volumeSizeGiB)),
    ...checkAuthoritiesChange(before, after),
  ];
}

function checkEtcdVersionChange(before: string | undefined, after: string): SettingProblem[] {
  const problem = classifyVersionChange(before ?? after, after);
  return typeof problem === "string" ? [] : [{ path: "etcdVersion", value: after, ...problem }];
}

function checkClusterShrink(before: number, after: number): SettingProblem[] {
  const next = validClusterSizes.filter((each) => each < before).at(-1);
  return next === undefined || after >= next
    ? []
    : [
        {
          path: "size",
          value: after,
          rule: `a cluster of ${before} can shrink only to ${next} in one step: the members that leave together must not hold the only copies of a write`,
          remedy: `go to ${next} first, then continue from there`,
        },
      ];
}

function checkResizeDuringUpgrade(
  before: PreviousRunSettings,
  after: GuardedClusterSettings,
): SettingProblem[] {
  const { etcdVersion = after.etcdVersion, size = after.size } = before;
  return etcdVersion === after.etcdVersion || size === after.size
    ? []
    : [
        {
          path: "size",
          value: after.size,
          rule: `it changes from ${size} while etcd goes from ${etcdVersion} to ${after.etcdVersion}, and new members would start with a version that the others do not have yet`,
          remedy: "change one of them, run `pulumi up`, then change the other",
        },
      ];
}

function checkArchitectureChange(
  before: PreviousRunSettings,
  after: GuardedClusterSettings,
): SettingProblem[] {
  const { etcdVersion = after.etcdVersion, instanceType = "", size, anyProcessor } = before;
  const [from, to] = [
    getInstanceArchitecture(instanceType),
    getInstanceArchitecture(after.instanceType),
  ];
  if (size === undefined || from === to) {
    return [];
  }
  const change = { path: "instanceType", value: after.instanceType };
  if (anyProcessor !== true) {
    return [
      {
        ...change,
        rule: `it changes from ${from} to ${to}, and the members still have the agent of an earlier version of this package, which supports only ${from}`,
        remedy: "run `pulumi up` once with the present type, then change it",
      },
    ];
  }
  return etcdVersion === after.etcdVersion
    ? []
    : [
        {
          ...change,
          rule: `it changes from ${from} to ${to} while etcd goes from ${etcdVersion} to ${after.etcdVersion}, and a member whose machine dies before its turn would get both at once`,
          remedy: "change one of them, run `pulumi up`, then change the other",
        },
      ];
}

function checkSshKeyGenerationChange(
  { size, sshKeyGeneration: from }: PreviousRunSettings,
  { sshKeyGeneration: to = 1 }: GuardedClusterSettings,
): SettingProblem[] {
  const change = { path: "sshKeyGeneration", value: to };
  if (size !== undefined && from === undefined && to > 1) {
    const rule =
      "the members still have the agent of an earlier version of this package, which cannot take new SSH keys, so Pulumi would be locked out";
    return [{ ...change, rule, remedy: "run `pulumi up` once without it, then raise it" }];
  }
  if (from !== undefined && to < from) {
    const rule = `the cluster is at ${from}, and the keys of earlier generations are gone`;
    return [{ ...change, rule, remedy: `set it to ${from}, or to ${from + 1} for new keys` }];
  }
  return [];
}

function checkVolumeSizeChange(before: number, after: number): SettingProblem[] {
  return after >= before
    ? []
    : [
        {
          path: "volumeSizeGiB",
          value: after,
          rule: `the volumes have ${before} GiB, and an EBS volume cannot shrink`,
          remedy: `choose ${before} or more`,
        },
      ];
}

function checkAuthoritiesChange(
  before: PreviousRunSettings,
  after: GuardedClusterSettings,
): SettingProblem[] {
  if (before.size === undefined) {
    return [];
  }
  if (before.certificateAuthorities === undefined) {
    return [
      {
        path: "certificateAuthorities",
        value: after.certificateAuthorities,
        rule: "this cluster was created when its members trusted a single certificate authority without a root; members with the root and members without it would reject each other's certificates",
        remedy:
          "keep the version of the program that created it, or create another cluster and move the keys (docs/moving.md)",
      },
    ];
  }
  const { rootAuthorities: from = initialCaRotation } = before;
  return [
    checkCaRotationStep(before.certificateAuthorities, after.certificateAuthorities) ?? [],
    checkCaRotationStep(from, after.rootAuthorities ?? initialCaRotation, "rootAuthorities") ?? [],
  ].flat();
}
