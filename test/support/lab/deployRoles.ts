/** Roles that run Pulumi in the lab, and the check of its logged calls against their policies. */

import assert from "node:assert/strict";
import { buildPhysicalNames } from "../../../components/contract/names/names.ts";
import type { PolicyDocument } from "../../../components/plan/policies/policyDocument.ts";
import type { ApiCallLogEntry } from "../../../lab/front/callLog.ts";
import { evaluatePolicy, parseIamPolicy } from "../../../lab/front/iam/evaluate.ts";
import { labAccountId } from "../../../lab/paths.ts";
import { createAwsClients, type Clients } from "./frontSupport.ts";

export const labScope = { partition: "aws", accountId: labAccountId, region: "eu-central-1" };

/** Fails with every permission that Pulumi's calls needed and the policy lacks. */
export function assertPolicyCoversCalls(
  policy: PolicyDocument,
  calls: readonly Pick<ApiCallLogEntry, "caller" | "needs">[],
): void {
  const statements = parseIamPolicy(JSON.stringify(policy));
  const needed = calls
    .filter(({ caller }) => !caller.includes("/") || caller.endsWith("/pulumi"))
    .flatMap(({ needs = [] }) => needs);
  assert.ok(needed.length > 0, "the log has no call of Pulumi");
  const missing = needed
    .filter((need) => evaluatePolicy(statements, need) !== "allow")
    .map(({ action, resource }) => `${action} on ${resource}`);
  assert.ok(
    missing.length === 0,
    `components/plan/policies/deployPolicies.ts lacks:\n${[...new Set(missing)].sort().join("\n")}`,
  );
}

type SessionVariables = Record<
  "AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY" | "AWS_SESSION_TOKEN",
  string
>;

/** Creates a role with the inline policy `pulumi`. Returns the variables of a two-hour session. */
export async function createRoleSession(
  { iam, sts }: Clients,
  RoleName: string,
  policy: string,
): Promise<SessionVariables> {
  const Principal = { AWS: `arn:aws:iam::${labAccountId}:root` };
  const Statement = [{ Effect: "Allow", Principal, Action: "sts:AssumeRole" }];
  const AssumeRolePolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  const { Role } = await iam.createRole({
    RoleName,
    AssumeRolePolicyDocument,
    MaxSessionDuration: 7200,
  });
  await iam.putRolePolicy({ RoleName, PolicyName: "pulumi", PolicyDocument: policy });
  const { Credentials } = await sts.assumeRole({
    RoleArn: Role?.Arn,
    RoleSessionName: "pulumi",
    DurationSeconds: 7200,
  });
  return {
    AWS_ACCESS_KEY_ID: Credentials?.AccessKeyId ?? "",
    AWS_SECRET_ACCESS_KEY: Credentials?.SecretAccessKey ?? "",
    AWS_SESSION_TOKEN: Credentials?.SessionToken ?? "",
  };
}

/** Checks that the lab denies a session the deletion of a cluster's volume, bucket, key and role. */
export async function assertCannotDeleteCluster(
  endpoint: string,
  session: SessionVariables,
  cluster: string,
): Promise<void> {
  const { ec2, s3, kms, iam } = createAwsClients(endpoint, {
    accessKeyId: session.AWS_ACCESS_KEY_ID,
    secretAccessKey: session.AWS_SECRET_ACCESS_KEY,
    sessionToken: session.AWS_SESSION_TOKEN,
  });
  const names = buildPhysicalNames(cluster, labScope.region);
  const { Volumes } = await ec2.describeVolumes({
    Filters: [{ Name: "tag:Name", Values: [`${cluster}-m1`] }],
  });
  const { KeyMetadata } = await kms.describeKey({ KeyId: names.keyAlias });
  const denied = /because no identity-based policy allows/;
  await assert.rejects(ec2.deleteVolume({ VolumeId: Volumes?.[0]?.VolumeId }), denied);
  await assert.rejects(s3.deleteBucket({ Bucket: names.bucket(labAccountId) }), denied);
  await assert.rejects(kms.scheduleKeyDeletion({ KeyId: KeyMetadata?.KeyId }), denied);
  await assert.rejects(iam.deleteRole({ RoleName: names.role("m1") }), denied);
}
