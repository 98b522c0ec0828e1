/** Deletes resources by hand under load, and follows what is printed and docs/runbooks/deleted.md. */

import assert from "node:assert/strict";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { eventually } from "../../../support/poll.ts";
import { now } from "../../faults/writer/clock.ts";
import { must, run, uninterrupted } from "../../lab/support.ts";
import { Janitor } from "../harness/janitor.ts";
import { assertUnnoticed, endLoad, underLoad } from "../harness/load.ts";
import { rolls, untilAllWell, type Stage } from "../harness/roll.ts";
import type { RollStack } from "../harness/stack.ts";

export function addDeletionRolls(): void {
  addDeletionRoll("deleted-interface", restoreInterface);
  addDeletionRoll("deleted-wrong-address", restoreAddress);
  addDeletionRoll("deleted-resources", restoreResources);
}

function addDeletionRoll(
  name: string,
  act: (stage: Stage, janitor: Janitor) => Promise<void>,
): void {
  rolls.step(name, async (context) => {
    const stack = await rolls.lab();
    const { cluster } = stack;
    const before = cluster.declared;
    const setting = { stack, context, note: () => undefined };
    await underLoad(setting, `rolls/${name}/${Date.now()}/`, {}, async (stage) => {
      const from = now();
      await act(stage, new Janitor(cluster));
      const ending = await endLoad(stage, before.length, now());
      const { acknowledged, lost } = ending.verdict;
      context.diagnostic(`${acknowledged} writes acknowledged, ${lost.length} lost`);
      assertUnnoticed(ending, from, 1);
      await cluster.reload();
      assert.deepEqual(cluster.declared, before);
    });
  });
}

/** Runs `etcd-cluster`, which must fail with this output. */
async function assertCliFails(
  { cluster }: RollStack,
  line: string,
  message: RegExp,
): Promise<void> {
  const { code, stdout, stderr } = await run("etcd-cluster", line.split(" "), {
    env: cluster.environment,
  });
  assert.match(`${stdout}${stderr}`.replaceAll(/\s+/g, " "), message);
  assert.notEqual(code, 0);
}

/** `status` skips a lookup that AWS fails, so this asks again. */
async function waitForStatus(stack: RollStack, message: RegExp): Promise<void> {
  await eventually(() => assertCliFails(stack, "status", message));
}

async function fenceMember({ cluster }: RollStack, member: string): Promise<void> {
  await cluster.runCli("fence", member, "--confirm", cluster.name);
}

/** Runs `pulumi up --refresh`, and returns the last word of each type that it has created. */
async function refreshStack(stack: RollStack): Promise<string[]> {
  const { code, output, steps } = await stack.start(uninterrupted, ["--refresh"]).end();
  assert.equal(code, 0, output);
  return steps
    .filter(({ when, op }) => when === "ends" && op === "create")
    .map(({ type }) => type.replace(/.*:/, ""))
    .sort();
}

async function restoreInterface({ stack }: Stage, janitor: Janitor): Promise<void> {
  await fenceMember(stack, "m2");
  await janitor.deleteInterface("m2");
  const advice =
    /m2: its network interface was deleted.*pulumi up --refresh.*something-was-deleted/;
  await waitForStatus(stack, advice);
  await eventually(() => assertCliFails(stack, "unfence m2", advice));
  assert.deepEqual(await refreshStack(stack), ["NetworkInterface"]);
  await waitForStatus(stack, /Next: etcd-cluster unfence m2/);
  await stack.cluster.runCli("unfence", "m2");
}

/** Changes m2's address in the record of the last completed run. */
async function forgeCompletedAddress({ cluster }: RollStack, address: string): Promise<void> {
  const env = cluster.environment;
  const state = JSON.parse((await must("pulumi", ["stack", "export"], { env })).stdout) as {
    deployment: { resources: { type: string; outputs: { members: { address: string }[] } }[] };
  };
  const record = state.deployment.resources.find(({ type }) => type.endsWith(":Transition"));
  (record?.outputs.members[1] ?? assert.fail("m2 is not recorded")).address = address;
  await must("pulumi", ["stack", "import"], { env, input: JSON.stringify(state) });
}

async function restoreAddress({ stack }: Stage, janitor: Janitor): Promise<void> {
  const right = stack.cluster.addressOf("m2");
  const wrong = right.replace(/\d+$/, "200");
  // Stage what older releases leave: a failed run that has given m2 another address.
  await janitor.deleteGroup("m2");
  await janitor.deleteInterface("m2");
  await forgeCompletedAddress(stack, wrong);
  const failed = await stack.start(uninterrupted, ["--refresh"]).end();
  assert.ok(failed.output.includes(`m2 cannot change from ${right}`), failed.output);
  await forgeCompletedAddress(stack, right);

  assert.match(
    await stack.refusedPreview(),
    RegExp(`address ${wrong}, but the cluster knows m2 as ${right}[^]*#a-member-has-the-wrong`),
  );
  await fenceMember(stack, "m2");
  await janitor.deleteInterface("m2");
  const up = stack.start(uninterrupted, ["--refresh"]);
  await up.until("advice to unfence", 300, () =>
    up.output.includes("m2 waits for `etcd-cluster unfence m2`"),
  );
  await stack.cluster.runCli("unfence", "m2");
  const { code, output } = await up.end();
  assert.equal(code, 0, output);
}

async function restoreResources(stage: Stage, janitor: Janitor): Promise<void> {
  const { stack } = stage;
  const { cluster } = stack;
  const pointer = bucketKeys.approved("m1");
  const approved = await janitor.readObject(pointer);
  const config = JSON.parse(
    await janitor.readObject(bucketKeys.config("m1", approved)),
  ) as MemberConfig;
  await eventually(async () => {
    const { stdout } = await run("etcd-cluster", ["alarms"], { env: cluster.environment });
    assert.match(stdout, /alarms reach no one/);
  });
  await janitor.deleteObject(bucketKeys.artifact(config.artifacts.agent.sha256));
  await waitForStatus(stack, /m1.* could not be replaced: .*artifacts\/.*pulumi up --refresh/);
  await assertCliFails(stack, `replace m1 --confirm ${cluster.name}`, /m1 keeps its machine/);

  await janitor.deleteGroup("m2");
  await waitForStatus(stack, /m2: its group was deleted.*Next: pulumi up --refresh/);
  await janitor.deleteTemplate("m1");
  await janitor.deletePeerKey("m1");
  await janitor.deleteObject(pointer);
  await janitor.deleteDnsRecord("m1");
  await janitor.deleteProfile("m3");
  assert.deepEqual(await refreshStack(stack), [
    "BucketObjectv2",
    "BucketObjectv2",
    "Group",
    "InstanceProfile",
    "LaunchTemplate",
    "Parameter",
    "Record",
  ]);
  await untilAllWell(stage);

  // m3 needs a new machine for its new profile, and loses its group while it is fenced for that.
  await fenceMember(stack, "m3");
  await janitor.deleteGroup("m3");
  await eventually(() => assertCliFails(stack, "unfence m3", /m3: its group was deleted/));
  await janitor.deletePeerRule();
  assert.deepEqual(await refreshStack(stack), ["Group", "SecurityGroupIngressRule"]);
  await untilAllWell(stage);

  assert.equal(await janitor.readObject(pointer), "wanted");
  await cluster.runCli("replace", "m1", "--confirm", cluster.name);
  assert.equal(await janitor.readObject(pointer), approved);
  assert.deepEqual(await stack.left(), []);
}
