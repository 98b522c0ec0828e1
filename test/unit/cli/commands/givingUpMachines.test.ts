/** Tests when the commands keep a machine for lack of a successor, and when they skip its shutdown. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import { runFenceCommand } from "../../../../scripts/cli/commands/fence.ts";
import { runReplaceCommand } from "../../../../scripts/cli/commands/replace.ts";
import { runReplaceVolumeCommand } from "../../../../scripts/cli/commands/replaceVolume.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import { CommandRefusedError } from "../../../../scripts/cli/terminal/errors.ts";
import { buildStateWithOutputs, hostKey, outputs } from "../../../support/operatorStack.ts";
import { frozen, healthy } from "../agentAnswers.ts";
import { capture } from "../capture.ts";
import { confirmByFlag } from "../confirmation.ts";
import { member } from "../outcomes.ts";
import { startShell } from "../twoAccounts.ts";
import "../../../support/inheritedEnvironment.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});
process.env = { ...shell.variables, AWS_PROFILE: "staging" };
setClusterSelection({ stack: "dev" });

const hanging = {
  ...frozen,
  instanceId: "i-3",
  agent: { ...frozen.agent, state: "waiting", wait: "volumeHangs" },
};
const allKeys = ["server-key-2", "peer-key-2", "agent-key-2", "ssh-host-key"];

/** m1 and m2 are healthy. m3 answers like this, or not at all, and has these parameters. */
function deploy(m3: object | "noSsh", keys = allKeys): void {
  const names = ["m1", "m2", "m3"];
  const stack = {
    ...outputs,
    members: names.map((name) => ({ ...member, name, groupName: `dev-${name}` })),
    memberHostKeys: Object.fromEntries(names.map((name) => [name, hostKey(name)])),
  };
  shell.reset(buildStateWithOutputs(stack).deployment.resources);
  const answer = m3 === "noSsh" ? "exit 255" : `echo '${JSON.stringify(m3)}'`;
  shell.program(
    "ssh",
    `case "$*" in *" m3 "*) ${answer};; *) echo '${JSON.stringify(healthy)}';; esac`,
  );
  shell.results.set(
    "DescribeAutoScalingGroups",
    `<AutoScalingGroups><member><DesiredCapacity>1</DesiredCapacity><Instances><member><InstanceId>i-3</InstanceId></member></Instances><Tags><member><Key>${ownerTagKeys.cluster}</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>`,
  );
  // SSM may answer with an empty page although more follow.
  const Parameters = keys.map((key) => ({ Name: `/dev/m3/${key}` }));
  shell.replies.set("DescribeParameters", (_, body) => [
    200,
    JSON.stringify(body.includes("NextToken") ? { Parameters } : { NextToken: "1" }),
  ]);
}

function setStatusCheck(check: string, status: string): void {
  const item = `<item><${check}><status>${status}</status></${check}></item>`;
  const answer = `<R><instanceStatusSet>${item}</instanceStatusSet></R>`;
  shell.replies.set("DescribeInstanceStatus", () => [200, answer]);
}

function denyEc2Action(action: string): void {
  const error = "<Error><Code>UnauthorizedOperation</Code><Message>denied</Message></Error>";
  shell.replies.set(action, () => [403, `<R><Errors>${error}</Errors></R>`]);
}

const commands = {
  replace: () => runReplaceCommand("m3", 0, confirmByFlag(true)),
  "replace-volume": () => runReplaceVolumeCommand(["m3"], 0, confirmByFlag(true)),
  fence: () => runFenceCommand(["m3"], 0, confirmByFlag(true)),
};

/** Runs a command, and lists how it has ended m3's machine. */
async function runCommand(name: keyof typeof commands) {
  const { result, text } = await capture(commands[name]);
  const endings = shell.requests.flatMap(({ action, body }) => {
    if (action === "UpdateAutoScalingGroup") return "fenced";
    if (action !== "TerminateInstances") return [];
    const form = new URLSearchParams(body);
    assert.equal(form.get("InstanceId.1"), "i-3");
    return form.get("SkipOsShutdown") === "true" ? "switched off" : "shut down";
  });
  return { result, text, endings };
}

for (const [command, m3] of [
  ["replace", "noSsh"],
  ["replace-volume", "noSsh"],
  ["replace-volume", healthy],
] as const) {
  const state = m3 === "noSsh" ? "may serve" : "serves";
  test(`${command} keeps a machine that ${state} if one of its keys is deleted`, async () => {
    for (const key of allKeys) {
      deploy(
        m3,
        allKeys.filter((each) => each !== key),
      );
      const { result, endings } = await runCommand(command);
      assert.ok(result instanceof CommandRefusedError, String(result));
      assert.equal(
        result.message,
        `m3 keeps its machine, because no other could launch: Parameter Store lacks /dev/m3/${key.replace("-2", "")}. Remedy: run \`pulumi up --refresh\`. To terminate it anyway: \`etcd-cluster fence m3 --stack dev\``,
      );
      assert.deepEqual(endings, []);
    }
  });
}

test("a listing of the parameters that is denied blocks nothing", async () => {
  deploy("noSsh", []);
  const denial = JSON.stringify({ __type: "AccessDeniedException", message: "denied" });
  shell.replies.set("DescribeParameters", () => [400, denial]);
  const { text, endings } = await runCommand("replace");
  assert.match(text, /^m3: cannot check that its keys still exist: denied$/m);
  assert.deepEqual(endings, ["shut down"]);
});

for (const [command, endings] of [
  ["replace", ["switched off"]],
  ["replace-volume", ["fenced", "switched off"]],
  ["fence", ["fenced", "switched off"]],
] as const) {
  test(`${command} waits neither for the keys nor for the shutdown if the volume hangs`, async () => {
    deploy(hanging, []);
    assert.deepEqual((await runCommand(command)).endings, endings);
  });
}

for (const command of ["fence", "replace-volume"] as const) {
  test(`${command} shuts down a machine that has replaced the hanging one meanwhile`, async () => {
    deploy({ ...hanging, instanceId: "i-before" });
    assert.deepEqual((await runCommand(command)).endings, ["fenced"]);
  });
}

test("fence ends a healthy machine whose keys are deleted", async () => {
  deploy(healthy, []);
  assert.deepEqual((await runCommand("fence")).endings, ["fenced"]);
});

for (const [check, status, isSkipped] of [
  ["systemStatus", "impaired", true],
  ["instanceStatus", "impaired", true],
  ["attachedEbsStatus", "impaired", true],
  ["instanceStatus", "ok", false],
  ["instanceStatus", "initializing", false],
  ["systemStatus", "insufficient-data", false],
] as const) {
  test(`without SSH, and with ${check} ${status}, the shutdown is skipped: ${isSkipped}`, async () => {
    const run = async (command: keyof typeof commands) => {
      deploy("noSsh");
      setStatusCheck(check, status);
      return (await runCommand(command)).endings;
    };
    assert.deepEqual(await run("replace"), [isSkipped ? "switched off" : "shut down"]);
    assert.deepEqual(await run("fence"), isSkipped ? ["fenced", "switched off"] : ["fenced"]);
  });
}

test("status checks that cannot be read leave the shutdown as it is", async () => {
  deploy("noSsh");
  denyEc2Action("DescribeInstanceStatus");
  const { text, endings } = await runCommand("replace");
  assert.match(text, /^m3: i-3 gets a normal shutdown, because .* cannot be read: denied$/m);
  assert.deepEqual(endings, ["shut down"]);
});

test("fence goes on waiting if it may not terminate the machine itself", async () => {
  deploy(hanging);
  denyEc2Action("TerminateInstances");
  const { result, text } = await runCommand("fence");
  assert.match(text, /^m3: leaving the termination to its group: denied$/m);
  assert.match(String(result), /not fenced after/);
});
