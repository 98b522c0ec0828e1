/** AWS's error codes for things that do not exist, where moto has others. A provider recognises a repeated deletion by them. */

import { AwsError } from "../errors.ts";
import { refusing, type Rule, type Rules } from "../rule.ts";

const ruleMustExist: Rule = refusing(async ({ params, region }, records) => {
  const ids = params.list("SecurityGroupRuleId");
  if (ids.length === 0) return;
  const { SecurityGroupRules = [] } = await records.ec2(region).describeSecurityGroupRules({
    Filters: [{ Name: "group-id", Values: [params.text("GroupId") ?? ""] }],
  });
  const missing = ids.find(
    (id) => !SecurityGroupRules.some((rule) => rule.SecurityGroupRuleId === id),
  );
  if (missing === undefined) return;
  throw new AwsError(
    "InvalidSecurityGroupRuleId.NotFound",
    `The security group rule ID '${missing}' does not exist`,
  );
});

/** Deletions of rules and launch templates. */
export const missingRules: Rules = {
  "ec2:RevokeSecurityGroupEgress": ruleMustExist,
  "ec2:RevokeSecurityGroupIngress": ruleMustExist,
  "ec2:DeleteLaunchTemplate": refusing(async ({ params, region }, records) => {
    const id = params.text("LaunchTemplateId");
    const { LaunchTemplates = [] } = await records.ec2(region).describeLaunchTemplates({});
    if (id === undefined || LaunchTemplates.some((each) => each.LaunchTemplateId === id)) return;
    throw new AwsError(
      "InvalidLaunchTemplateId.NotFound",
      `The specified launch template, with template ID ${id}, does not exist.`,
    );
  }),
};
