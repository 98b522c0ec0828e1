/** Generates docs/reference/policies.md from the functions that build the deployed policies. */

import { isDeepStrictEqual } from "node:util";
import { buildReplicationRolePolicy } from "../../../components/plan/policies/replicationPolicies.ts";
import {
  buildBastionRolePolicy,
  buildMemberRolePolicy,
} from "../../../components/plan/policies/iamDocuments.ts";
import {
  buildOperatorPolicy,
  buildViewerPolicy,
} from "../../../components/plan/policies/peoplePolicies.ts";
import type { PolicyDocument } from "../../../components/plan/policies/policyDocument.ts";
import { buildKmsKeyPolicy } from "../../../components/plan/policies/resourcePolicies.ts";

const examplePolicyScope = {
  partition: "aws",
  region: "eu-central-1",
  accountId: "123456789012",
  cluster: "etcd-dev",
  keyArn: "arn:aws:kms:eu-central-1:123456789012:key/KEY-ID",
  topicArn: "arn:aws:sns:eu-central-1:123456789012:etcd-dev-alarms",
  member: "m1",
  zone: "eu-central-1a",
  bucketArn: "arn:aws:s3:::BUCKET",
  volumeSizeGiB: 20,
  journal: true,
  destinations: [
    {
      bucketArn: "arn:aws:s3:::BUCKET-OF-THE-COPY",
      kmsKeyArn: "arn:aws:kms:eu-west-1:123456789012:key/KEY-ID-OF-THE-COPY",
    },
  ],
};

const formatValues = (values: string | readonly string[]): string =>
  [values]
    .flat()
    .map((value) => `\`${value}\``)
    .join(", ");

/** Formats a statement of a role's policy as a list item, and throws rather than omit a field. */
function formatStatement(statement: PolicyDocument["Statement"][number]): string {
  const { Sid, Effect, Action, Resource, Condition = {}, ...rest } = statement;
  if (Resource === undefined || Object.keys(rest).length > 0) {
    throw new Error(`the page cannot show the statement ${Sid}`);
  }
  const conditions = Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) => `\`${key}\` ${operator} ${formatValues(values)}`),
  );
  const verb = Effect === "Allow" ? "allows" : "**denies**";
  const when = conditions.length === 0 ? "" : `, if ${conditions.join(" and ")}`;
  return `- **${Sid}** ${verb} ${formatValues(Action)} on ${formatValues(Resource)}${when}.`;
}

const formatPolicySection = (title: string, about: string, policy: PolicyDocument): string =>
  `## ${title}\n\n${about}\n\n${policy.Statement.map(formatStatement).join("\n")}`;

/** Formats a policy that readers copy. */
const formatJsonSection = (title: string, about: string, policy: PolicyDocument): string =>
  `## ${title}\n\n${about}\n\n\`\`\`json\n${JSON.stringify(policy, undefined, 2)}\n\`\`\``;

/** Returns the operator's policy without the viewer's statements, which the page shows above it. */
function buildOperatorAdditions(): PolicyDocument {
  const policy = buildOperatorPolicy(examplePolicyScope);
  const shared = buildViewerPolicy(examplePolicyScope).Statement;
  const Statement = policy.Statement.filter(
    (statement) => !shared.some((each) => isDeepStrictEqual(each, statement)),
  );
  return { ...policy, Statement };
}

export function formatPolicyReference(): string[] {
  return [
    `These are the policies of the cluster \`${examplePolicyScope.cluster}\` in account ${examplePolicyScope.accountId}, in ${examplePolicyScope.region}. A \`permissionsBoundary\` must allow everything that the roles' policies allow. [Controls](controls.md#policy-decisions) says how they are tested.`,
    formatJsonSection(
      "The KMS key",
      "Use this as the model for the policy of your own `kmsKeyArn`. `AWSServiceRoleForEC2Spot` is needed only with `spot`, and the statement for CloudWatch only if the cluster creates the alarms' topic.",
      buildKmsKeyPolicy(examplePolicyScope, examplePolicyScope, true),
    ),
    formatPolicySection(
      "A member's role",
      `Every member has its own role. This is ${examplePolicyScope.member}'s, with a volume of ${examplePolicyScope.volumeSizeGiB} GiB.`,
      buildMemberRolePolicy(examplePolicyScope),
    ),
    formatPolicySection(
      "The bastion's role",
      "The bastion reads its host key, and asks Auto Scaling why a member has no machine.",
      buildBastionRolePolicy(examplePolicyScope),
    ),
    formatPolicySection(
      "A viewer",
      "The output `viewerPolicy`, for [commands without the state](../without-the-state.md).",
      buildViewerPolicy(examplePolicyScope),
    ),
    formatPolicySection(
      "An operator",
      "The output `operatorPolicy` has the viewer's statements except `DecryptObjects`, and these.",
      buildOperatorAdditions(),
    ),
    formatPolicySection(
      "The replication role",
      "S3 assumes this role to copy the bucket. It exists only with `backup.secondRegion` or `backup.copyTo`.",
      buildReplicationRolePolicy(examplePolicyScope),
    ),
  ];
}
