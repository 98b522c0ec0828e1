/**
 * Rules about changes of a running cluster; `validate` has those about a configuration in itself. The machines check the same rules again,
 * against what really runs. These are for the preview.
 */

import { z } from "zod";

import { authoritiesStepProblem } from "../../contract/authorities.ts";
import { defaultEtcdVersion, etcdFloorProblem, etcdStep } from "../../contract/etcdVersions.ts";
import { architectureOf } from "../machine/artifacts.ts";
import { sizes } from "../network/layout.ts";
import type { Problem } from "../../contract/problems.ts";

/** Properties of a cluster that cannot change freely. */
export interface Shape {
  /** Version of etcd, for instance `3.6.17`. */
  readonly etcdVersion: string;
  /** Number of members. */
  readonly size: number;
  /** Size of each data volume, GiB. */
  readonly volumeSizeGiB: number;
  /** The authorities that sign and are trusted, for instance `1+2`. */
  readonly certificateAuthorities: string;
  /** ARN of the existing key that was configured; empty with the cluster's own. */
  readonly kmsKey: string;
  /** CIDR of the cluster's own VPC; empty in an existing network. */
  readonly vpcCidr: string;
  /** Type of the members' machines. */
  readonly instanceType: string;
  /** Type of the bastion; empty without one. */
  readonly bastionInstanceType: string;
  /** Path of the roles; absent for IAM's own. */
  readonly iamPath?: string;
  /** Whether members reboot for updates unless that is turned off; absent in clusters from before that setting. */
  readonly rebootsByDefault?: true;
}

/** What an earlier run left in the state. Early versions left nothing, and an incomplete run left only the version of etcd. */
export const recordedShape = z.object({
  etcdVersion: z.string().optional(),
  size: z.number().optional(),
  volumeSizeGiB: z.number().optional(),
  certificateAuthorities: z.string().optional(),
  kmsKey: z.string().optional(),
  vpcCidr: z.string().optional(),
  instanceType: z.string().optional(),
  bastionInstanceType: z.string().optional(),
  iamPath: z.string().optional(),
  rebootsByDefault: z.boolean().optional(),
  /** Whether the members' agents support more than one processor type. */
  anyProcessor: z.boolean().optional(),
});

type Recorded = z.output<typeof recordedShape>;

/**
 * The version of etcd for a run: the configured one, or else the cluster's present one. Only a new cluster gets the default, so that an
 * update of this package with another default restarts no etcd.
 */
export function etcdVersionFor(asked: string | undefined, before: Recorded): string {
  return asked ?? before.etcdVersion ?? defaultEtcdVersion;
}

/** Whether members reboot for updates. A cluster that ran before, or has one member, does so only when it is asked to. */
export function rebootsFor(asked: boolean | undefined, { rebootsByDefault, size }: Shape): boolean {
  return asked ?? (rebootsByDefault === true && size > 1);
}

/** A warning for a cluster, new or running, whose patch of etcd is older than the recommended one. */
export function etcdVersionWarning(version: string): string | undefined {
  const problem = etcdFloorProblem(version);
  return problem && `etcdVersion is ${version}: ${problem.rule}. It is accepted; ${problem.remedy}`;
}

/** All problems with changing a cluster from one shape to another. */
export function transitionProblems(before: Recorded, after: Shape): Problem[] {
  return [
    ...version(before.etcdVersion, after.etcdVersion),
    ...(before.size === undefined ? [] : size(before.size, after.size)),
    ...together(before, after),
    ...processor(before, after),
    ...(before.volumeSizeGiB === undefined
      ? []
      : volumeSize(before.volumeSizeGiB, after.volumeSizeGiB)),
    ...authorities(before, after),
  ];
}

function version(before: string | undefined, after: string): Problem[] {
  const problem = etcdStep(before ?? after, after);
  return typeof problem === "string" ? [] : [{ path: "etcdVersion", value: after, ...problem }];
}

function size(before: number, after: number): Problem[] {
  const next = sizes.filter((each) => each < before).at(-1);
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

function together(before: Recorded, after: Shape): Problem[] {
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

function processor(before: Recorded, after: Shape): Problem[] {
  const { etcdVersion = after.etcdVersion, instanceType = "", size, anyProcessor } = before;
  const [from, to] = [architectureOf(instanceType), architectureOf(after.instanceType)];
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

function volumeSize(before: number, after: number): Problem[] {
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

function authorities(before: Recorded, after: Shape): Problem[] {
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
  const problem = authoritiesStepProblem(
    before.certificateAuthorities,
    after.certificateAuthorities,
  );
  return problem === undefined ? [] : [problem];
}
