/** Tests `etcd-cluster policy`, without a stack and without credentials. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildDeployPolicy,
  buildPreviewPolicy,
} from "../../../../components/plan/policies/deployPolicies.ts";
import { callCli } from "../../../support/inProcess/programs.ts";

const runCli = (line: string) =>
  callCli(line.split(/\s+/), {
    extendEnv: false,
  });
const accountId = "123456789012";

test("the longest names fit IAM's limit with every option", async () => {
  const scope = {
    partition: "aws",
    accountId,
    cluster: "a".repeat(24),
    region: "ap-southeast-2",
    iamPath: "/platform/",
    permissionsBoundary: `arn:aws:iam::${accountId}:policy/boundary`,
    kmsKeyArn: `arn:aws:kms:ap-southeast-2:${accountId}:key/${crypto.randomUUID()}`,
    domain: "etcd.corp.example",
    networkIds: ["vpc", "sg", ...Array<string>(6).fill("subnet")].map(
      (type, at) => `${type}-${String(at).repeat(17)}`,
    ),
    parameterNames: ["/app/*"],
  };
  const { stdout, stderr } =
    await runCli(`policy deploy --cluster ${scope.cluster} --region ${scope.region}
    --account ${accountId} --iam-path ${scope.iamPath} --domain ${scope.domain}
    --permissions-boundary ${scope.permissionsBoundary} --kms-key-arn ${scope.kmsKeyArn}
    --network-ids ${scope.networkIds.join(" ")} --parameter-names /app/*`);
  assert.equal(stderr, "");
  assert.deepEqual(JSON.parse(stdout), buildDeployPolicy(scope));
});

test("the cluster may precede the command, and its region decides the partition", async () => {
  const { stdout } = await runCli(
    `--cluster shop --region cn-north-1 policy preview --account ${accountId}`,
  );
  assert.deepEqual(
    JSON.parse(stdout),
    buildPreviewPolicy({ partition: "aws-cn", accountId, cluster: "shop", region: "cn-north-1" }),
  );
});

test("a missing account, wildcards and an oversized policy are refused", async () => {
  const flags = [
    "cluster",
    "region",
    "account",
    "permissions-boundary",
    "iam-path",
    "kms-key-arn",
    "domain",
    "network-ids",
    "parameter-names",
  ];
  for (const [options, message] of [
    ["", /--region and --account$/],
    [
      flags.map((flag) => ` --${flag} *`).join(""),
      new RegExp(flags.map((flag) => `--${flag} "\\*": .+`).join("\n")),
    ],
    [` --account ${accountId} --parameter-names${" /app/etcd".repeat(50)}`, /IAM allows 10240/],
  ] as const) {
    const { exitCode, stdout, stderr } = await runCli(
      `policy deploy --cluster shop --region eu-central-1${options}`,
    );
    assert.match(stderr, message);
    assert.deepEqual([exitCode, stdout], [2, ""]);
  }
});
