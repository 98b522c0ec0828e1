/** Tests that `replace` and a roll keep a machine when no other could launch. */

import assert from "node:assert/strict";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { createLabEc2Client } from "../../../../lab/cli/fault/actions.ts";
import { callLabControlApi, requireMachine } from "../../../../lab/cli/fault/members.ts";
import { labAdminCredentials, labApiEndpoint } from "../../../../lab/paths.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { must, run } from "../../lab/support.ts";
import { rolls } from "../harness/roll.ts";

export function noSuccessorRolls(): void {
  rolls.step("no-successor", async () => {
    const stack = await rolls.lab();
    const { environment: env, region, declared } = stack.cluster;
    const listMachines = async () =>
      (await stack.cluster.members()).map((each) => requireMachine(each).instanceId);
    const before = await listMachines();
    const runCommand = async (...words: string[]) => {
      const { code, stdout, stderr } = await run("node", [shippedCommand, ...words], { env });
      return `${code}: ${stdout}${stderr}`.replaceAll(/\s+/g, " ");
    };
    const assertKept = async (who: string, why: string) => {
      assert.match(
        await runCommand("status"),
        RegExp(`^[^0].*${who} could not be replaced: ${why}`),
      );
      const refusal = await runCommand("replace", "m1", "--confirm", "etcd-rolls");
      assert.match(
        refusal,
        RegExp(`^[^0].*m1 keeps its machine, because no other could launch: ${why}`),
      );
    };
    const access = { region, credentials: labAdminCredentials };
    const groups = new AutoScaling({ ...access, endpoint: labApiEndpoint, maxAttempts: 10 });
    const launch = { AutoScalingGroupName: declared[0]?.groupName, ScalingProcesses: ["Launch"] };
    await groups.suspendProcesses(launch);
    await assertKept("m1", "its group has suspended Launch");
    stack.set({ "etcd-cluster:instanceType": "t3.large" });
    await stack.refusedUp(/m1 keeps its machine, because no other could launch: its group has/);
    await groups.resumeProcesses(launch);

    const ec2 = createLabEc2Client(region);
    const { Reservations } = await ec2.describeInstances({ InstanceIds: before });
    const old = Reservations?.[0]?.Instances?.[0]?.ImageId;
    const Filters = [{ Name: "name", Values: ["debian-13-amd64-*"] }];
    const next = (await ec2.describeImages({ Filters })).Images?.find(
      (each) => each.ImageId !== old,
    );
    await callLabControlApi("POST", `images/${old}/deregister`);
    await assertKept("m1, m2, m3", `the image ${old} is not available`);
    const { stdout } = await must("pulumi", ["preview"], { env, timeoutSeconds: 300 });
    assert.equal(stdout.split("Diagnostics:")[1]?.match(/Remedy: set amiId/g)?.length, 1, stdout);
    await stack.refusedUp(/m1 keeps its machine, because no other could launch: the image/);
    assert.deepEqual(await listMachines(), before);

    stack.set({ "etcd-cluster:amiId": next?.ImageId });
    await stack.apply();
    assert.deepEqual(
      (await listMachines()).filter((id) => before.includes(id)),
      [],
    );
    assert.doesNotMatch(await runCommand("status"), /could not be replaced/);
  });
}
