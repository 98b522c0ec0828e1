/** `etcd-cluster policy`: prints the IAM policy for a role that runs Pulumi. */

import { checkClusterName, checkDnsDomain } from "../../../components/contract/names/names.ts";
import { getAwsPartition, looksLikeRegionName } from "../../../components/plan/network/regions.ts";
import {
  buildDeployPolicy,
  buildPreviewPolicy,
  type DeployScope,
} from "../../../components/plan/policies/deployPolicies.ts";
import { checkKmsKeyArn } from "../../../components/plan/settings/kmsKey.ts";
import { managedPolicyArnPattern } from "../../../components/plan/settings/schemas.ts";
import {
  countPolicyChars,
  maxInlinePolicyChars,
  shortenInlinePolicy,
} from "../../../components/plan/policies/policyDocument.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printJson } from "../terminal/output.ts";

export interface PolicyOptions extends Partial<Omit<DeployScope, "partition" | "accountId">> {
  readonly account?: string;
}

/** Refuses malformed values, because a wildcard in one would widen the policy. */
function parseDeployScope(options: PolicyOptions): DeployScope {
  const { cluster, region, account } = options;
  if (cluster === undefined || region === undefined || account === undefined)
    throw new UsageError("name the cluster with --cluster, --region and --account");
  const requireForm = (pattern: RegExp, example: string) => (value: string) =>
    pattern.test(value) ? undefined : `write it like ${example}`;
  const checks = [
    ["cluster", cluster, checkClusterName],
    [
      "region",
      region,
      () => (looksLikeRegionName(region) ? undefined : "write it like eu-central-1"),
    ],
    ["account", account, requireForm(/^\d{12}$/, "123456789012")],
    [
      "permissions-boundary",
      options.permissionsBoundary,
      requireForm(managedPolicyArnPattern, "arn:aws:iam::123456789012:policy/boundary"),
    ],
    ["iam-path", options.iamPath, requireForm(/^\/([^\s/*?$]+\/)*$/, "/platform/")],
    ["kms-key-arn", options.kmsKeyArn, (arn: string) => checkKmsKeyArn(arn, region)?.remedy],
    ["domain", options.domain, checkDnsDomain],
    [
      "network-ids",
      options.networkIds,
      requireForm(/^(vpc|subnet|sg)-[0-9a-f]+$/, "vpc-0a1b subnet-2c3d sg-4e5f"),
    ],
    [
      "parameter-names",
      options.parameterNames,
      requireForm(/^\/?[\w.-][\w./-]*\*?$/, "/app/etcd or '/app/etcd/*'"),
    ],
  ] as const;
  const problems = checks.flatMap(([flag, values, check]) =>
    [values ?? []].flat().flatMap((value) => {
      const problem = check(value);
      return problem === undefined ? [] : `--${flag} ${JSON.stringify(value)}: ${problem}`;
    }),
  );
  if (problems.length > 0) throw new UsageError(problems.join("\n"));
  return { ...options, cluster, region, accountId: account, partition: getAwsPartition(region) };
}

export function runPolicyCommand(role: "deploy" | "preview", options: PolicyOptions): number {
  const buildPolicy = role === "deploy" ? buildDeployPolicy : buildPreviewPolicy;
  const policy = shortenInlinePolicy(buildPolicy(parseDeployScope(options)));
  const length = countPolicyChars(policy);
  if (length > maxInlinePolicyChars) {
    throw new UsageError(
      `the policy has ${length} characters, and IAM allows ${maxInlinePolicyChars}: give --parameter-names a prefix such as '/app/*', or shorten --network-ids or --iam-path`,
    );
  }
  printJson(policy);
  return exitCodes.ok;
}
