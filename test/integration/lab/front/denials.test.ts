/** Tests that the lab phrases a denial as each service does, and that the product can read it. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { SNS } from "@aws-sdk/client-sns";
import { parseAccessDenials } from "../../../../components/contract/util/denial.ts";
import { makeRole } from "../../../support/lab/frontFixtures.ts";
import { createAwsClients, region } from "../../../support/lab/frontSupport.ts";
import { aws, bucket, lab } from "./runningFront.ts";

const account = "123456789012";
const user = `User: arn:aws:sts::${account}:assumed-role/shop/test is not authorized to perform:`;
const lack = (action: string, resource?: string): string =>
  `${user} ${action}${resource === undefined ? "" : ` on resource: ${resource}`} because no identity-based policy allows the ${action} action`;
const arn = (service: string, name: string): string =>
  `arn:aws:${service}:${region}:${account}:${name}`;

test("each service has its own status, code and words", async () => {
  const Action = ["ssm:GetParameter", "s3:GetObject"];
  await makeRole(aws, "shop", [{ Effect: "Allow", Action, Resource: "*" }]);
  const KeyId = (await aws.kms.createKey({})).KeyMetadata?.Arn ?? "";
  await aws.ssm.putParameter({ Name: "/key", Value: "x", Type: "SecureString", KeyId });
  const { endpoint, assembly } = lab.lab;
  const credentials = assembly.credentials.mint({
    kind: "role",
    roleName: "shop",
    instanceId: "test",
    region,
  });
  const { s3, ec2, iam, kms, ssm, sts, cloudWatch } = createAwsClients(endpoint, credentials);
  const sns = new SNS({ endpoint, region, credentials, maxAttempts: 1 });
  const role = `arn:aws:iam::${account}:role/shop`;
  const refused = "403 UnauthorizedOperation: You are not authorized to perform this operation.";
  const cases: readonly (readonly [() => Promise<unknown>, string])[] = [
    [
      () => s3.putObject({ Bucket: bucket, Key: "a", Body: "x" }),
      `403 AccessDenied: ${lack("s3:PutObject", `"arn:aws:s3:::${bucket}/a"`)}`,
    ],
    [
      () => s3.getObject({ Bucket: bucket, Key: "missing" }),
      `403 AccessDenied: ${lack("s3:ListBucket", `"arn:aws:s3:::${bucket}"`)}`,
    ],
    [() => ec2.describeVpcs({}), `${refused} ${lack("ec2:DescribeVpcs")}`],
    [
      () => ec2.createVolume({ AvailabilityZone: `${region}a`, Size: 1 }),
      `${refused} ${lack("ec2:CreateVolume", arn("ec2", "volume/*"))}. Encoded authorization failure message: …`,
    ],
    [
      () => iam.getRole({ RoleName: "shop" }),
      `403 AccessDenied: ${lack("iam:GetRole", "role shop")}`,
    ],
    [
      () => iam.getInstanceProfile({ InstanceProfileName: "shop" }),
      `403 AccessDenied: ${lack("iam:GetInstanceProfile", "instance profile shop")}`,
    ],
    [
      () => iam.createRole({ RoleName: "shop", AssumeRolePolicyDocument: "{}" }),
      `403 AccessDenied: ${lack("iam:CreateRole", role)}`,
    ],
    [() => kms.createKey({}), `400 AccessDeniedException: ${lack("kms:CreateKey", "*")}`],
    [
      () => ssm.getParameter({ Name: "/key", WithDecryption: true }),
      `400 AccessDeniedException: ${lack("kms:Decrypt", KeyId)} (Service: AWSKMS; Status Code: 400; Error Code: AccessDeniedException; Request ID: …; Proxy: null)`,
    ],
    [
      () => sns.createTopic({ Name: "shop" }),
      `403 AuthorizationErrorException: ${lack("SNS:CreateTopic", arn("sns", "shop"))}`,
    ],
    [
      () =>
        cloudWatch.putMetricData({ Namespace: "a", MetricData: [{ MetricName: "b", Value: 1 }] }),
      `403 AccessDenied: ${lack("cloudwatch:PutMetricData")}`,
    ],
    [
      () => sts.assumeRole({ RoleArn: role, RoleSessionName: "again" }),
      `403 AccessDenied: ${user} sts:AssumeRole on resource: ${role}`,
    ],
  ];
  const answers: string[] = [];
  for (const [call] of cases) {
    await call().catch((error: unknown) => {
      const { name, message, $metadata } = error as Error & {
        $metadata: { httpStatusCode: number };
      };
      const steady = message.replace(/(?<=(Request ID|failure message): )[\w-]+/, "…");
      answers.push(`${$metadata.httpStatusCode} ${name}: ${steady}`);
    });
  }
  assert.deepEqual(
    answers,
    cases.map(([, expected]) => expected),
  );
  assert.deepEqual(
    parseAccessDenials(answers.join("\n")).map(({ cause }) => cause),
    [...Array<string>(cases.length - 1).fill("notAllowed"), "unsaid"],
  );
});
