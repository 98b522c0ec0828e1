/** Tests that `replace`, a roll and maintenance keep a machine when no other could launch. */

import assert from "node:assert/strict";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import {
  createLabEc2Client,
  sendInstanceNotice,
  setApiFaultSeed,
} from "../../../../lab/cli/fault/actions.ts";
import { callLabControlApi, requireMachine } from "../../../../lab/cli/fault/members.ts";
import { InstanceNoticeKind } from "../../../../lab/daemon/instanceNotices.ts";
import { labAdminCredentials, labApiEndpoint } from "../../../../lab/paths.ts";
import { createAwsClients } from "../../../support/lab/frontSupport.ts";
import { eventually } from "../../../support/poll.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { must, run, uninterrupted } from "../../lab/support.ts";
import { rolls } from "../harness/roll.ts";
import type { RollStack } from "../harness/stack.ts";

const kept = "m1 keeps its machine, because no other could launch:";

function createSteps({ cluster }: RollStack) {
  const runCommand = async (...words: string[]) => {
    const options = { env: cluster.environment };
    const { code, stdout, stderr } = await run("node", [shippedCommand, ...words], options);
    return `${code}: ${stdout}${stderr}`.replaceAll(/\s+/g, " ");
  };
  return {
    runCommand,
    listMachines: async () =>
      (await cluster.members()).map((each) => requireMachine(each).instanceId),
    announceMaintenance: async () => {
      const m1 = (await cluster.members()).filter(({ name }) => name === "m1");
      await sendInstanceNotice(m1, InstanceNoticeKind.Maintenance, 7200);
    },
    /** The agent looks for notices once a minute. */
    waitForRefusal: async (why: string) => {
      const notice = RegExp(`m1: AWS has scheduled [^;]+; ${kept} ${why}`);
      const look = async () => {
        assert.match(await runCommand("status"), notice);
      };
      await eventually(look, 150, 3000);
    },
  };
}

/** Deletes each of m1's parameters in turn, and follows the remedy for the last one. */
async function deleteEachParameter(stack: RollStack): Promise<void> {
  const { name, region } = stack.cluster;
  const { listMachines, runCommand, announceMaintenance, waitForRefusal } = createSteps(stack);
  const { ssm } = createAwsClients(labApiEndpoint, undefined, region);
  const before = await listMachines();
  const query = { Path: `/${name}/m1`, WithDecryption: true };
  const { Parameters = [] } = await eventually(() => ssm.getParametersByPath(query));
  assert.ok(Parameters.length >= 4, `m1 has ${Parameters.length} parameters`);
  const describeLack = (Name = "") =>
    `Parameter Store lacks ${Name}. Remedy: run .pulumi up --refresh`;
  for (const [at, { Name }] of Parameters.entries()) {
    await eventually(() => ssm.deleteParameter({ Name }));
    const previous = Parameters[at - 1];
    if (previous === undefined) {
      await announceMaintenance();
    } else {
      const KeyId = await eventually(async () => {
        const described = await ssm.describeParameters({
          ParameterFilters: [{ Key: "Path", Values: [`/${name}/m2`] }],
        });
        return described.Parameters?.[0]?.KeyId;
      });
      const back = { Name: previous.Name, Value: previous.Value, KeyId };
      await eventually(() => ssm.putParameter({ ...back, Type: "SecureString" }));
    }
    for (const command of ["replace", "replace-volume"]) {
      const refusal = await runCommand(command, "m1", "--confirm", name);
      assert.match(refusal, RegExp(`^[^0].*${kept} Parameter Store lacks`));
      if (command === "replace") assert.match(refusal, RegExp(describeLack(Name)));
    }
    await waitForRefusal(describeLack(Name));
  }
  assert.deepEqual(await listMachines(), before);

  const { code, output } = await stack.start(uninterrupted, ["--refresh"]).end();
  assert.equal(code, 0, output);
  const isReplaced = async () => {
    assert.notEqual((await listMachines())[0], before[0]);
    await stack.cluster.verify();
  };
  await eventually(isReplaced, 300, 3000);
  const events = await stack.cluster.runCli("events", "--json");
  for (const { Name } of Parameters) {
    assert.equal(
      events.match(RegExp(`AWS has scheduled [^;"]+; ${kept} ${describeLack(Name)}`, "g"))?.length,
      1,
      events,
    );
  }
}

export function noSuccessorRolls(): void {
  rolls.step("deleted-parameters", async () => {
    const stack = await rolls.lab();
    // A lookup that fails blocks nothing, so AWS's faults would let the machine go.
    await setApiFaultSeed(undefined);
    try {
      await deleteEachParameter(stack);
    } finally {
      await stack.cluster.heal();
    }
  });
  rolls.step("no-successor", async () => {
    const stack = await rolls.lab();
    const { environment: env, region, declared } = stack.cluster;
    const { listMachines, runCommand, announceMaintenance, waitForRefusal } = createSteps(stack);
    const before = await listMachines();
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
    await announceMaintenance();
    await waitForRefusal(`the image ${old} is not available. Remedy: set amiId`);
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
