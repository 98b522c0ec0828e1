/**
 * Deploys, changes and destroys clusters with every optional feature, in a lab without machines.
 * The role may do anything, and its calls are checked afterwards, so that one run lists every
 * permission that the policies lack.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import type { EtcdClusterArgs } from "../../../components/index.ts";
import {
  buildDeployPolicy,
  buildPreviewPolicy,
  type DeployScope,
} from "../../../components/plan/policies/deployPolicies.ts";
import {
  assertPolicyCoversCalls,
  createRoleSession,
  labScope,
} from "../../support/lab/deployRoles.ts";
import { createAwsClients, region, startTestLab } from "../../support/lab/frontSupport.ts";
import { createIdleProject } from "../../support/lab/idleProject.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { buildKmsKeyPolicy } from "../../../components/plan/policies/resourcePolicies.ts";
import { readCalls } from "./recording.ts";

const lab = await startTestLab();
const aws = createAwsClients(lab.lab.endpoint);
const engine = await RealEngine.create(lab.lab.endpoint);
after(async () => {
  await lab.stop();
  engine.remove();
});
const place = createIdleProject(engine, "policies");
const anything = JSON.stringify({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: "*", Resource: "*" }],
});
const session = await createRoleSession(aws, "deployer", anything);
const callFile = join(lab.folder, "calls.jsonl");

async function checkLifeCycle(
  t: TestContext,
  scope: DeployScope,
  first: Partial<EtcdClusterArgs>,
  change: Partial<EtcdClusterArgs>,
): Promise<void> {
  const settings: EtcdClusterArgs = {
    region,
    clusterName: scope.cluster,
    size: 1,
    adminCidrs: ["198.51.100.0/24"],
    deletionProtection: false,
    artifacts: { node: { path: join(place, "node") }, etcd: { path: join(place, "etcd") } },
    ...first,
  };
  await engine.pulumi(place, ["stack", "init", scope.cluster]);
  for (const [command, buildPolicy, changed] of [
    ["up --yes --skip-preview", buildDeployPolicy, {}],
    ["preview --refresh", buildPreviewPolicy, change],
    ["up --yes --skip-preview --refresh", buildDeployPolicy, change],
    ["destroy --yes --skip-preview", buildDeployPolicy, change],
  ] as const) {
    await t.test(command, async () => {
      const earlier = readCalls(callFile).length;
      const { failed, said } = await engine.pulumi(place, command.split(" "), {
        ...session,
        SETTINGS: JSON.stringify({ ...settings, ...changed }),
        PULUMI_SKIP_CHECKPOINTS: "true",
      });
      assert.ok(!failed, said);
      assertPolicyCoversCalls(buildPolicy(scope), readCalls(callFile).slice(earlier));
    });
  }
}

test("a cluster with its own network and key", (t) =>
  checkLifeCycle(
    t,
    { ...labScope, cluster: "own" },
    {
      backup: { secondRegion: "eu-west-1" },
      monitoring: { email: "ops@example.com" },
      tags: { old: "1" },
      objectTags: { old: "1" },
    },
    {
      egress: "vpcEndpoints",
      spot: true,
      sshKeyGeneration: 2,
      volumeSizeGiB: 30,
      tags: { new: "1" },
      objectTags: {},
    },
  ));

test("a cluster with the account's network, key and boundary", async (t) => {
  const zone = `${region}a`;
  const VpcId = (await aws.ec2.createVpc({ CidrBlock: "10.9.0.0/16" })).Vpc?.VpcId ?? "";
  await aws.ec2.modifyVpcAttribute({ VpcId, EnableDnsHostnames: { Value: true } });
  const { Subnet } = await aws.ec2.createSubnet({
    VpcId,
    CidrBlock: "10.9.0.0/24",
    AvailabilityZone: zone,
  });
  const subnetId = Subnet?.SubnetId ?? "";
  const { GroupId = "" } = await aws.ec2.createSecurityGroup({
    VpcId,
    GroupName: "scanner",
    Description: "scanner",
  });
  const { Policy } = await aws.iam.createPolicy({
    PolicyName: "boundary",
    PolicyDocument: anything,
  });
  const { KeyMetadata } = await aws.kms.createKey({
    Policy: JSON.stringify(buildKmsKeyPolicy(labScope)),
  });
  const shared = {
    iamPath: "/platform/",
    permissionsBoundary: Policy?.Arn ?? "",
    kmsKeyArn: KeyMetadata?.Arn ?? "",
    domain: "etcd.corp.example",
  };
  await checkLifeCycle(
    t,
    {
      ...labScope,
      ...shared,
      cluster: "guest",
      networkIds: [VpcId, subnetId, GroupId],
      parameterNames: ["/app/*"],
    },
    {
      ...shared,
      existingNetwork: { vpcId: VpcId, subnets: [{ zone, privateSubnetId: subnetId }] },
      bastion: { create: false },
      monitoring: { enabled: false },
      clientCertificates: { app: { parameterName: "/app/etcd" } },
    },
    { machines: { policyArns: [shared.permissionsBoundary], securityGroupIds: [GroupId] } },
  );
});
