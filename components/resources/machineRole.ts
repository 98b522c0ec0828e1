/** Creates IAM roles and instance profiles. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { canonicalJson } from "../contract/canonicalJson.ts";
import { machineTrustPolicy } from "../plan/policies/iamDocuments.ts";
import type { ResolvedOptions } from "../plan/settings/options.ts";
import type { PolicyDocument } from "../plan/policies/policyDocument.ts";

/** What a role needs. */
export interface RoleArgs {
  /** Name of the role, and of a machine's instance profile; IAM is global, so it names the region. */
  roleName: string;
  /** The service that may assume it. */
  trust: pulumi.Output<PolicyDocument>;
  policyName: string;
  /** Its permissions. */
  policy: pulumi.Output<PolicyDocument>;
  /** Path and permissions boundary that the account requires. */
  options: Pick<ResolvedOptions, "iamPath" | "permissionsBoundary">;
  tags: Record<string, pulumi.Input<string>>;
}

/** What a MachineRole needs. */
export type MachineRoleArgs = Omit<RoleArgs, "trust" | "policyName">;

function pathOf({ iamPath }: RoleArgs["options"]): { path?: string } {
  return iamPath === "/" ? {} : { path: iamPath };
}

/** Creates a role with one inline policy, as the account requires it. */
export function roleWithPolicy(
  name: string,
  args: RoleArgs,
  parent: pulumi.Resource,
): { role: aws.iam.Role; policy: aws.iam.RolePolicy } {
  const { permissionsBoundary } = args.options;
  const role = new aws.iam.Role(
    name,
    {
      name: args.roleName,
      assumeRolePolicy: args.trust.apply(canonicalJson),
      // IAM deletes no role that has a policy, and evicting a member adds one.
      forceDetachPolicies: true,
      ...pathOf(args.options),
      ...(permissionsBoundary === undefined ? {} : { permissionsBoundary }),
      tags: args.tags,
    },
    { parent },
  );
  const policy = new aws.iam.RolePolicy(
    name,
    { name: args.policyName, role: role.name, policy: args.policy.apply(canonicalJson) },
    { parent },
  );
  return { role, policy };
}

/** A machine's identity in AWS: a role with one inline policy, and its instance profile. */
export class MachineRole extends pulumi.ComponentResource {
  /** Name of the instance profile. */
  readonly profileName: pulumi.Output<string>;
  /** The policy. A machine that boots before it exists is denied everywhere. */
  readonly policy: aws.iam.RolePolicy;

  constructor(name: string, args: MachineRoleArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:MachineRole", name, {}, opts);
    const trust = pulumi.output(machineTrustPolicy());
    const { role, policy } = roleWithPolicy(name, { ...args, trust, policyName: "machine" }, this);
    this.policy = policy;
    const profile = new aws.iam.InstanceProfile(
      name,
      { name: args.roleName, role: role.name, ...pathOf(args.options), tags: args.tags },
      { parent: this },
    );
    this.profileName = profile.name;
    this.registerOutputs({ profileName: this.profileName });
  }
}
