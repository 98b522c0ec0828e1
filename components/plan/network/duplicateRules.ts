/**
 * Finds planned security group rules that were already added by hand, since AWS refuses duplicates.
 */

import type { SettingProblem } from "../../contract/util/problems.ts";
import type { FirewallRule, SecurityGroupName } from "./firewall.ts";

/** A security group rule as EC2 describes it. */
export interface ExistingSecurityGroupRule {
  readonly securityGroupRuleId: string;
  readonly securityGroupId: string;
  readonly isEgress: boolean;
  readonly ipProtocol: string;
  readonly fromPort: number;
  readonly toPort: number;
  readonly cidrIpv4: string;
}

export function checkDuplicateIngressRules(
  planned: readonly FirewallRule[],
  groupIds: Readonly<Record<SecurityGroupName, string>>,
  existing: readonly ExistingSecurityGroupRule[],
  region: string,
): SettingProblem[] {
  return planned.flatMap(({ group, direction, port, peer, setting = "" }) =>
    existing
      .filter(
        (rule) =>
          direction === "ingress" &&
          peer.kind === "cidr" &&
          !rule.isEgress &&
          rule.securityGroupId === groupIds[group] &&
          rule.ipProtocol === "tcp" &&
          rule.fromPort === port &&
          rule.toPort === port &&
          rule.cidrIpv4 === peer.cidr,
      )
      .map(({ securityGroupId, securityGroupRuleId, cidrIpv4 }) => ({
        path: setting,
        value: cidrIpv4,
        rule: `the security group ${securityGroupId} has the same rule already, added by hand. Pulumi does not manage it, and AWS refuses a run that creates a second one`,
        // Only a refresh creates a rule again that was deleted by hand, and is still in the state.
        remedy: `remove it, and run \`pulumi up --refresh\` right afterwards: aws ec2 revoke-security-group-ingress --region ${region} --group-id ${securityGroupId} --security-group-rule-ids ${securityGroupRuleId}`,
      })),
  );
}
