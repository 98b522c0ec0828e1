/** Tests examples/existing-vpc. */

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import { EC2 } from "@aws-sdk/client-ec2";
import { IAM } from "@aws-sdk/client-iam";
import { z } from "zod";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { defaultLabEtcdVersion, findBuiltEtcdFolder } from "../../../lab/toolchain/artifacts.ts";
import { waitFor } from "../../support/poll.ts";
import { inside, source } from "../lab/support.ts";
import { account, customerKeys } from "./harness/account.ts";
import { example } from "./harness/example.ts";
import type { ExampleStack } from "./harness/stack.ts";

/** Adds a machine that is only in the application's security group, and exports for the test. */
const additions = `
const image = aws.ec2.getAmiOutput({
  mostRecent: true,
  owners: ["136693071363"],
  filters: [{ name: "name", values: ["debian-13-amd64-*"] }],
});
const card = new aws.ec2.NetworkInterface("app", { subnetId: privateSubnetIds[0], securityGroups: [appGroup.id] });
export const clientId = new aws.ec2.Instance("app", {
  ami: image.id,
  instanceType: "t3.small",
  primaryNetworkInterface: { networkInterfaceId: card.id },
  metadataOptions: { httpEndpoint: "enabled", httpTokens: "required" },
}).id;
export const { caCertificate, clientCertificate, clientKey } = cluster;
export const literals = {
  existingNetwork: {
    vpcId,
    subnets: zones.map((zone, at) => ({ zone, privateSubnetId: privateSubnetIds[at], publicSubnetId: publicSubnetIds[at] })),
  },
  hostedZone: dnsZone.zoneId,
  domain: "etcd.corp.example",
  permissionsBoundary: boundary.arn,
  machines: { bootScript: onCall.arn.apply((arn) => "echo 'Alarms go to " + arn + "' > /etc/motd") },
};
`;

/** Makes `adminCidrs` an output too, which is unknown in the first preview. */
const adminCidrsOutput = '{ adminCidrs: vpcId.apply(() => config.requireObject("adminCidrs")) }';

const outputSchema = z.object({
  clientId: z.string(),
  clientEndpoints: z.array(z.string()),
  loadBalancerEndpoint: z.string(),
  caCertificate: z.string(),
  clientCertificate: z.string(),
  clientKey: z.string(),
  onCallArn: z.string(),
  literals: z.looseObject({ permissionsBoundary: z.string() }),
});
type Outputs = z.infer<typeof outputSchema>;

/** Writes the example's program, with arguments that override its own. */
function writeProgram({ folder }: ExampleStack, overrides: string): void {
  const parts = source("examples/existing-vpc/index.ts").split("  deletionProtection,\n");
  assert.equal(parts.length, 2);
  writeFileSync(
    join(folder, "index.ts"),
    parts.join(`deletionProtection,\n...${overrides},\n`) + additions,
  );
}

/** The cluster uses the network, the key and the topic that it was given, and made none of its own. */
async function assertUsesGivenResources(outputs: Record<string, unknown>): Promise<void> {
  const members = outputs["members"] as {
    name: string;
    zone: string;
    address: string;
    volumeId: string;
  }[];
  assert.deepEqual(
    members.map(({ name, zone, address }) => [name, zone, address.replace(/\.\d+$/, "")]),
    [
      ["m1", "eu-central-1a", "10.77.16"],
      ["m2", "eu-central-1b", "10.77.17"],
      ["m3", "eu-central-1c", "10.77.18"],
    ],
  );
  assert.deepEqual((await account())["networks"], [outputs["vpcId"]]);

  const { Volumes } = await new EC2().describeVolumes();
  const encrypted = (Volumes ?? []).filter(({ KmsKeyId }) => KmsKeyId === outputs["keyArn"]);
  const ids = members.map(({ volumeId }) => volumeId);
  assert.deepEqual(
    ids.filter((id) => !encrypted.some(({ VolumeId }) => VolumeId === id)),
    [],
  );
  assert.deepEqual(await customerKeys(), [outputs["keyArn"]]);

  assert.equal(outputs["alarmTopicArn"], outputs["onCallArn"]);
  const { MetricAlarms } = await new CloudWatch().describeAlarms();
  const alarms = (MetricAlarms ?? []).filter(({ AlarmName }) => AlarmName?.startsWith("shared-"));
  assert.ok(alarms.length > 10, `${alarms.length} alarms`);
  for (const { AlarmName, AlarmActions } of alarms) {
    assert.deepEqual(AlarmActions, [outputs["onCallArn"]], AlarmName);
  }
}

async function assertUsesZoneAndBoundary({ literals }: Outputs): Promise<void> {
  assert.deepEqual((await account())["zones"], ["corp.example."]);
  const iam = new IAM();
  const names = ((await iam.listRoles()).Roles ?? []).map(({ RoleName = "" }) => RoleName);
  const roles = await Promise.all(
    names.filter((name) => name.startsWith("shared-")).map((RoleName) => iam.getRole({ RoleName })),
  );
  assert.deepEqual(
    roles.map(({ Role }) => Role?.PermissionsBoundary?.PermissionsBoundaryArn),
    ["bastion", "m1", "m2", "m3"].map(() => literals.permissionsBoundary),
  );
}

async function assertBootScriptRan({ clientId, onCallArn }: Outputs): Promise<void> {
  const machines = (await listLabMachines()).filter(({ id }) => id !== clientId);
  assert.equal(machines.length, 4);
  for (const { id, leaderPid = 0 } of machines) {
    await waitFor(`the boot script on ${id}`, 60, () => {
      const motd = readFileSync(`/proc/${leaderPid}/root/etc/motd`, "utf8");
      assert.equal(motd, `Alarms go to ${onCallArn}\n`);
      return Promise.resolve(true);
    });
  }
}

/** The application writes through each member, the load balancer, and a name in the hosted zone. */
async function assertClientWrites(stack: ExampleStack, outputs: Outputs): Promise<void> {
  const pid = (await listLabMachines()).find(({ id }) => id === outputs.clientId)?.leaderPid;
  assert.ok(pid !== undefined, `${outputs.clientId} does not run`);
  const home = `/proc/${pid}/root/root`;
  copyFileSync(
    join(findBuiltEtcdFolder(defaultLabEtcdVersion) ?? "", "etcdctl"),
    `${home}/etcdctl`,
  );
  writeFileSync(`${home}/ca`, outputs.caCertificate);
  writeFileSync(`${home}/cert`, outputs.clientCertificate);
  writeFileSync(`${home}/key`, outputs.clientKey, { mode: 0o600 });
  const etcdctl = ["/root/etcdctl", "--cacert=/root/ca", "--cert=/root/cert", "--key=/root/key"];
  const byName = "https://m1.etcd.corp.example:2379";
  for (const endpoint of [...outputs.clientEndpoints, outputs.loadBalancerEndpoint, byName]) {
    await waitFor(`a write through ${endpoint}`, 60, async () => {
      const put = await inside(pid, [
        ...etcdctl,
        `--endpoints=${endpoint}`,
        "put",
        "via",
        endpoint,
      ]);
      assert.equal(put.code, 0, put.stderr);
      return true;
    });
    assert.equal(await stack.etcdctl("get", "via", "--print-value-only"), endpoint);
  }
}

example(
  "existing-vpc",
  async (stack) => {
    const all = await stack.outputs();
    const outputs = outputSchema.parse(all);
    await assertUsesGivenResources(all);
    await assertUsesZoneAndBoundary(outputs);
    await assertBootScriptRan(outputs);
    await assertClientWrites(stack, outputs);

    const expectNoChanges = (...command: string[]) =>
      stack.pulumi([...command, "--expect-no-changes", "--diff", "--non-interactive"], 180);
    await expectNoChanges("preview");
    // Outputs become literals and the lists become `subnets`, and then the reverse.
    // `topicArn` stays an output: the run record does not wait for it, so it cannot hold its value.
    const monitoring = 'monitoring: { topicArn: onCall.arn, scrapeCidrs: ["10.77.0.0/16"] }';
    writeProgram(stack, `{ ...${JSON.stringify(outputs.literals)}, ${monitoring} }`);
    await expectNoChanges("up", "--yes");
    writeProgram(stack, adminCidrsOutput);
    await expectNoChanges("preview");
  },
  {
    async prepare(stack) {
      writeProgram(stack, adminCidrsOutput);
      await stack.pulumi(["preview", "--non-interactive"], 180);
    },
  },
);
