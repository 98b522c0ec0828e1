/** Creates IAM roles and instance profiles. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { toCanonicalJson } from "../contract/util/canonicalJson.ts";
import type { LateSettings } from "../guards/lateSettings.ts";
import { buildEc2TrustPolicy } from "../plan/policies/iamDocuments.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import type { PolicyDocument } from "../plan/policies/policyDocument.ts";

export interface IamRoleArgs {
  /** Name of the role and its instance profile. IAM is global, so the name includes the region. */
  roleName: string;
  /** The trust policy, which names the service that may assume the role. */
  trust: pulumi.Output<PolicyDocument>;
  policyName: string;
  /** The role's inline permissions policy. */
  policy: pulumi.Output<PolicyDocument>;
  /** The IAM path and permissions boundary that the account requires. */
  options: Pick<EarlyOptions, "iamPath" | "permissionsBoundary">;
  late: LateSettings;
  tags: Record<string, pulumi.Input<string>>;
}

export type MachineRoleArgs = Omit<IamRoleArgs, "trust" | "policyName">;

function buildIamPathArgs({ iamPath }: IamRoleArgs["options"]): { path?: string } {
  return iamPath === "/" ? {} : { path: iamPath };
}

/**
 * Creates an IAM role with one inline policy, under the configured path and permissions boundary.
 */
export function createRoleWithPolicy(
  name: string,
  args: IamRoleArgs,
  parent: pulumi.Resource,
): { role: aws.iam.Role; policy: aws.iam.RolePolicy } {
  const role = new aws.iam.Role(
    name,
    {
      name: args.roleName,
      assumeRolePolicy: args.trust.apply(toCanonicalJson),
      // IAM refuses to delete a role that still has policies, and evicting a member adds one
      // outside Pulumi.
      forceDetachPolicies: true,
      ...buildIamPathArgs(args.options),
      ...(args.options.permissionsBoundary !== undefined && {
        permissionsBoundary: args.late.readId("permissionsBoundary"),
      }),
      tags: args.tags,
    },
    { parent },
  );
  const policy = new aws.iam.RolePolicy(
    name,
    { name: args.policyName, role: role.name, policy: args.policy.apply(toCanonicalJson) },
    { parent },
  );
  return { role, policy };
}

/** A machine's identity in AWS: a role with its policies, and its instance profile. */
export class MachineRole extends pulumi.ComponentResource {
  readonly profileName: pulumi.Output<string>;
  readonly roleName: pulumi.Output<string>;
  readonly roleArn: pulumi.Output<string>;
  /** The role's policies. Machines must wait for them, or their AWS calls are denied at boot. */
  readonly policies: Promise<pulumi.Resource[]>;

  constructor(name: string, args: MachineRoleArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:MachineRole", name, {}, opts);
    const trust = pulumi.output(buildEc2TrustPolicy());
    const { role, policy } = createRoleWithPolicy(
      name,
      { ...args, trust, policyName: "machine" },
      this,
    );
    this.roleName = role.name;
    this.roleArn = role.arn;
    const path = "machines.policyArns";
    const attachments = args.late.construct(this, [path], ({ machines }) =>
      [...new Set(machines.policyArns)].map(
        (policyArn) =>
          new aws.iam.RolePolicyAttachment(
            // Named after the policy, not its position: when a policy moved up in the list, deleting
            // the attachment at its old position would detach it.
            `${name}-${policyArn.split(":").slice(4).join("-")}`,
            { role: role.name, policyArn: args.late.readListedId(path, policyArn) },
            { parent: this },
          ),
      ),
    );
    this.policies = attachments.then((all) => [policy, ...all]);
    const profile = new aws.iam.InstanceProfile(
      name,
      { name: args.roleName, role: role.name, ...buildIamPathArgs(args.options), tags: args.tags },
      { parent: this },
    );
    this.profileName = profile.name;
    this.registerOutputs({ profileName: this.profileName });
  }
}
