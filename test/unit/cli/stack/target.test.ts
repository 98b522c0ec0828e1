/**
 * Tests that commands act on the stack's cluster, whatever the shell's credentials and region are.
 */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { createCliProgram } from "../../../../scripts/cli/main/program.ts";
import { getAwsClientConfig, identifyCaller } from "../../../../scripts/cli/aws/credentials.ts";
import { runUnfenceCommand } from "../../../../scripts/cli/commands/fence.ts";
import { classifyCommandOutcome } from "../../../../scripts/cli/run/runCommand.ts";
import { readStackOutputs } from "../../../../scripts/cli/stack/outputs.ts";
import { runPulumi } from "../../../../scripts/cli/stack/pulumi.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import {
  formatCliCommand,
  addStackFlagsToCommands,
  formatPulumiCommand,
} from "../../../../scripts/cli/stack/suggestedCommands.ts";
import { getTargetCluster, deriveTargetCluster } from "../../../../scripts/cli/stack/target.ts";
import { CommandRefusedError } from "../../../../scripts/cli/terminal/errors.ts";
import { production, staging, startShell, stateIn } from "../twoAccounts.ts";
import { callCli } from "../../../support/inProcess/programs.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

function enter(variables: object, state: object[] = stateIn(staging)): void {
  for (const name of Object.keys(process.env)) {
    if (/^(AWS|PULUMI)_/.test(name)) Reflect.deleteProperty(process.env, name);
  }
  Object.assign(process.env, shell.variables, variables);
  shell.reset(state);
  setClusterSelection({});
}

const typed = async (line: string) =>
  createCliProgram().parseAsync(line.split(" "), { from: "user" });
const changes = () => shell.calls.filter((call) => !/GetCallerIdentity|AssumeRole/.test(call));
const bothAccounts = new RegExp(`credentials are for account ${production}.*account ${staging}`);

test("with another account's credentials no command changes anything, in AWS, by SSH or in the state", async () => {
  const lines = [
    "unfence m1",
    "move-leader m1",
    "backup create",
    "backup download",
    "ssh m1",
    "etcdctl put a b",
    "connect",
    "history --values",
    "get --prefix a --before-revision 5",
    "migrate in http://127.0.0.1:1 --switch",
    ...[
      "fence m1",
      "replace m1",
      "restart m1",
      "replace-volume m1",
      "restore",
      "revert --prefix a --before-revision 5",
      "backup import --from other-bucket",
      "migrate out http://127.0.0.1:1 --switch",
      "state repair",
      "state adopt-volumes",
      `purge dev --region eu-central-1 --account ${staging}`,
    ].map((line) => `${line} --confirm dev`),
  ];
  const untested = createCliProgram()
    .commands.flatMap((each) =>
      each.commands.length > 0
        ? each.commands.map((below) => `${each.name()} ${below.name()}`)
        : each.name(),
    )
    .filter((name) => !lines.some((line) => `${line} `.startsWith(`${name} `)));
  // These change nothing; `accept` builds a cluster of its own in the shell's account.
  assert.equal(
    untested.join(),
    "status,verify,usage,alarms,events,settings,clients,logs,backup list,policy,explain-denied,accept,runbook,completion",
  );
  for (const line of lines) {
    enter({ AWS_PROFILE: "production" }, stateIn(staging, { profile: "staging" }));
    await assert.rejects(typed(line), bothAccounts, line);
    assert.deepEqual(changes(), [], line);
    assert.doesNotMatch(readFileSync(shell.file("ran"), "utf8"), /ssh|cancel|refresh/, line);
  }
});

test("a command names its target before it refuses another account", async (t) => {
  const write = t.mock.method(process.stderr, "write", () => true);
  for (const line of [
    "unfence m1",
    "fence m1 --confirm dev",
    "replace m1 --confirm dev",
    "restore --fence m2 --confirm dev",
    "backup import --from other-bucket --confirm dev",
    "state adopt-volumes --confirm dev",
    "state repair --confirm dev",
  ]) {
    enter({ AWS_PROFILE: "production" });
    write.mock.resetCalls();
    await assert.rejects(typed(line), bothAccounts, line);
    const stderr = write.mock.calls.map((call) => String(call.arguments[0])).join("");
    assert.match(stderr, new RegExp(`^target: .*stack dev, account ${staging}`, "m"), line);
  }
});

test("an event has the command's name and its members", async () => {
  for (const [line, words, outcome] of [
    ["unfence m1 m2", "unfence m1 m2", "done"],
    ["fence m2", "fence m2", "notConfirmed"],
    ["restore --confirm dev", "restore", "refused"],
    ["replace m7 --confirm dev", "replace m7", "refused"],
  ] as const) {
    enter({ AWS_PROFILE: "staging" });
    await callCli(line.split(" "));
    const events = [...shell.objects.values()].join();
    assert.match(events, RegExp(`"text":"${words}, by [^"]*","outcome":"${outcome}"`));
  }
});

test("commands that change something without a question name their target too", async (t) => {
  const write = t.mock.method(process.stderr, "write", () => true);
  for (const line of ["move-leader m1", "migrate in snapshot.db"]) {
    enter({ AWS_PROFILE: "production" });
    write.mock.resetCalls();
    await assert.rejects(typed(line), bothAccounts);
    assert.match(String(write.mock.calls[0]?.arguments[0]), /^target: cluster dev, stack dev/);
  }
});

test("a credential_process runs once, and its prompt does not count as STS's delay", async (t) => {
  enter({ AWS_PROFILE: "vault" });
  await readStackOutputs();
  const countRuns = () => readFileSync(shell.file("ran"), "utf8").split("vault").length - 1;
  const runsAtTimer: number[] = [];
  t.mock.method(AbortSignal, "timeout", () => {
    runsAtTimer.push(countRuns());
    return new AbortController().signal;
  });
  await Promise.all([identifyCaller("quick"), identifyCaller("quick")]);
  assert.deepEqual([countRuns(), runsAtTimer], [1, [1]]);
});

test("nothing is changed while STS does not confirm the account", async () => {
  enter({ AWS_PROFILE: "staging" });
  shell.results.set("GetCallerIdentity", "denied");
  await assert.rejects(runUnfenceCommand(["m1"]), /cannot sign in to AWS/);
  assert.deepEqual(changes(), []);
  // A failure is not remembered.
  shell.results.clear();
  assert.equal((await identifyCaller()).account, staging);
});

const roles = [{ roleArn: `arn:aws:iam::${staging}:role/deploy` }];
const keys = { AWS_ACCESS_KEY_ID: staging, AWS_SECRET_ACCESS_KEY: "s" };
for (const [what, variables, settings, key] of [
  ["the stack's profile", {}, { profile: "staging" }, staging],
  ["the shell's keys before the stack's profile", keys, { profile: "production" }, staging],
  ["the stack's role", { AWS_PROFILE: "production" }, { assumeRoles: roles }, `${staging}-role`],
  [
    "the stack's profile and role, as a default provider stores them",
    {},
    { profile: "production", assumeRoles: JSON.stringify(roles) },
    `${staging}-role`,
  ],
] as const) {
  test(`calls use ${what}, in the cluster's region`, async () => {
    enter({ ...variables, AWS_REGION: "us-east-1" }, stateIn(staging, settings));
    await runUnfenceCommand(["m1"]);
    assert.deepEqual(changes(), [`${key} eu-central-1 UpdateAutoScalingGroup`]);
  });
}

test("an operator who may not assume the stack's role uses their own credentials", async () => {
  enter(keys, stateIn(staging, { assumeRoles: roles }));
  shell.results.set("AssumeRole", "denied");
  await runUnfenceCommand(["m1"]);
  assert.deepEqual(changes(), [`${staging} eu-central-1 UpdateAutoScalingGroup`]);
});

test("of two clusters with one name in a stack, the component's name chooses one with its provider", async () => {
  enter({}, [...stateIn(staging, {}, "a"), ...stateIn(production, { profile: "p" }, "b")]);
  setClusterSelection({ cluster: "dev" });
  await assert.rejects(readStackOutputs(), /several clusters are called dev: .* one of a, b/);
  setClusterSelection({ cluster: "b" });
  await readStackOutputs();
  assert.deepEqual([getTargetCluster().account, getTargetCluster().profile], [production, "p"]);
});

test("without the cluster's resources, the bucket's name gives the account and a zone the region", () => {
  for (const [zone, region] of [
    ["us-gov-east-1a", "us-gov-east-1"],
    ["us-west-2-lax-1a", "us-west-2"],
  ]) {
    const target = deriveTargetCluster([], [], {
      zone,
      bucket: `a-${production}-${staging}-${region}`,
    });
    assert.deepEqual([target.account, target.region], [staging, region]);
  }
});

test("the command leaves the environment of the programs that it starts as it was", async () => {
  enter({ AWS_REGION: "us-east-1" }, stateIn(staging, { profile: "staging" }));
  const before = { ...process.env };
  await typed("unfence m1 --stack dev");
  assert.deepEqual({ ...process.env }, before);
  assert.match(readFileSync(shell.file("environment"), "utf8"), /^PULUMI_STACK=dev$/m);
  assert.equal(getAwsClientConfig().maxAttempts, 8);
});

test("a stack that does not exist is named", async () => {
  enter({});
  await assert.rejects(typed("status -s none"), {
    message:
      /^pulumi stack export: error: no stack selected\nThere is no stack none: `pulumi stack ls` lists this project's stacks\nIf the cluster was destroyed .* --from CLUSTER-ACCOUNT-REGION$/,
  });
});

test("a failed refresh shows its diagnostics, and a failed export none of its secrets", async () => {
  enter({ PATH: shell.file("failing") });
  mkdirSync(shell.file("failing"));
  shell.program("failing/pulumi", 'echo "output of $1"; echo "error: failed" >&2; exit 255');
  await assert.rejects(runPulumi("refresh", "--yes"), {
    message: "pulumi refresh --yes: output of refresh\nerror: failed",
  });
  await assert.rejects(runPulumi("stack", "export", "--show-secrets"), {
    message: "pulumi stack export: error: failed",
  });
});

test("suggested commands keep the selection", () => {
  setClusterSelection({ stack: "a b", cwd: "/", cluster: "dev" });
  const all = "--cwd / --stack 'a b' --cluster dev";
  assert.equal(formatCliCommand("etcdctl", "--", "get"), `etcd-cluster etcdctl ${all} -- get`);
  assert.equal(formatCliCommand("runbook", "corrupt"), "etcd-cluster runbook corrupt");
  assert.equal(formatPulumiCommand("up"), "pulumi up --cwd / --stack 'a b'");
  const complete = `\`${formatCliCommand("status")}\`, \`etcd-cluster runbook x\``;
  assert.equal(
    addStackFlagsToCommands(`${complete}, \`etcd-cluster logs m1\`, \`pulumi up\``),
    `${complete}, \`etcd-cluster ${all} logs m1\`, \`${formatPulumiCommand("up")}\``,
  );
});

test("suggested commands keep a stack that a variable has selected for one command", () => {
  enter({ PULUMI_STACK: "org/shop/staging" });
  assert.equal(
    formatCliCommand("restart", "m3"),
    "etcd-cluster restart m3 --stack org/shop/staging",
  );
});

test("a command's outcome", () => {
  const asks = { words: "x", asks: true, isCheck: false };
  const error = new Error("x");
  for (const [invocation, ending, isConfirmed, outcome] of [
    [asks, { code: 0 }, true, "done"],
    [asks, { code: 4 }, false, "notConfirmed"],
    [asks, { error }, false, "refused"],
    [asks, { error: new CommandRefusedError("x") }, true, "refused"],
    [asks, { error }, true, "failed"],
    [asks, { code: 3 }, true, "failed"],
    [{ ...asks, isCheck: true }, { code: 0 }, false, "checked"],
    [{ ...asks, asks: false }, { code: 4 }, false, "failed"],
    [{ ...asks, asks: false }, { error }, false, "failed"],
  ] as const) {
    assert.equal(classifyCommandOutcome(invocation, ending, isConfirmed), outcome);
  }
});

test("a plan names its target, and the command leaves one event, with its outcome", async () => {
  for (const [line, outcome] of [
    ["restart m1", "notConfirmed"],
    ["replace m1 --confirm other", "refused"],
    ["unfence m1", "done"],
  ] as const) {
    enter(keys);
    const { stderr } = await callCli(line.split(" "));
    assert.ok(stderr.includes(`target: cluster dev, stack dev, account ${staging}, eu-central-1`));
    const outcomes = [...shell.objects.values()].map((body) => /"outcome":"(\w+)"/.exec(body)?.[1]);
    assert.deepEqual(outcomes, [outcome], stderr);
  }
});
