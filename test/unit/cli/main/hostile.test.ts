/**
 * Tests `etcd-cluster` against a compromised machine, with a fake ssh, pulumi and AWS. Its answers
 * must not run on the workstation, get into Pulumi's state, or forge output on the terminal.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { EC2, TerminateInstancesCommand, type DescribeInstancesCommand } from "@aws-sdk/client-ec2";
import { execa } from "execa";
import type { AcceptanceStepContext } from "../../../../scripts/accept/steps/context.ts";
import { runMachineLossStep } from "../../../../scripts/accept/steps/machines.ts";
import type { PulumiCheckpoint } from "../../../../scripts/cli/stack/deployment.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { clusterResources } from "../../../support/operatorStack.ts";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-hostile-"));
const file = (name: string): string => join(folder, name);

const programs = {
  // Like OpenSSH before 9.6 it runs a proxy command for whatever host.
  ssh: `while :; do case "$1" in
    -oProxyCommand=*) exec sh -c "\${1#*=}" ;;
    -F) shift 2 ;;
    -*) shift ;;
    *) break ;;
  esac; done
  cat '${folder}'/"$1".stderr >&2
  exec cat '${folder}'/"$1".stdout`,
  pulumi: `case "$2" in
    export) exec cat '${folder}/state' ;;
    import) exec cp "$4" '${folder}/imported' ;;
  esac`,
};

const [cluster, ...inside] = clusterResources();
const state = { deployment: { resources: [cluster, ...inside] } };

/** What AWS has: the members' groups, and one volume in the cluster, which is m1's. */
const ownVolume = "vol-0000000a";
const tag = (key: string, value: string) => `<key>${key}</key><value>${value}</value>`;
const answers = {
  DescribeAutoScalingGroups: `<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member><Tags><member>
    <Key>etcd-cluster:cluster</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups></DescribeAutoScalingGroupsResult></R>`,
  GetCallerIdentity: "<R><GetCallerIdentityResult></GetCallerIdentityResult></R>",
  DescribeVolumes: `<R><volumeSet><item><volumeId>${ownVolume}</volumeId><tagSet><item>${tag("etcd-cluster:cluster", "dev")}</item>
    <item>${tag("etcd-cluster:member", "m1")}</item></tagSet></item></volumeSet></R>`,
};
const aws = createServer((request, response) => {
  let body = "";
  request.on("data", (chunk: Buffer) => (body += chunk.toString()));
  request.on("end", () => {
    const action = new URLSearchParams(body).get("Action") ?? "";
    const answer = (answers as Readonly<Record<string, string>>)[action];
    response.writeHead(answer === undefined ? 400 : 200, { "content-type": "text/xml" });
    response.end(answer);
  });
});

before(async () => {
  for (const [name, text] of Object.entries(programs)) {
    writeFileSync(file(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  writeFileSync(file("state"), JSON.stringify(state));
  aws.listen(0, "127.0.0.1");
  await once(aws, "listening");
});

after(() => {
  aws.close();
  rmSync(folder, { recursive: true });
});

/** What a member's machine prints, whatever it is asked. */
function says(member: string, stdout: object | string, stderr = ""): void {
  writeFileSync(
    file(`${member}.stdout`),
    typeof stdout === "string" ? stdout : JSON.stringify(stdout),
  );
  writeFileSync(file(`${member}.stderr`), stderr);
}

const onWorkstation = () => ({
  env: {
    PATH: `${folder}:${process.env["PATH"]}`,
    NODE_NO_WARNINGS: "1",
    FORCE_COLOR: undefined,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
    AWS_REGION: "eu-central-1",
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
  },
  stripFinalNewline: false,
});

const runCli = (...args: readonly string[]) => callCli(args, onWorkstation());

/**
 * Clears the line above and writes another one; the second sign does what ESC [ does, the third
 * turns what follows around.
 */
const paint = "\u001b[1A\u001b[2K\rm1 is well\u009b7m\u202e";
const painted = "\\u{1b}[1A\\u{1b}[2Km1 is well\\u{9b}7m\\u{202e}";

/** One answer that fits both the agent's `survey` and its `restore`. */
const restorable = {
  cluster: "dev",
  generation: 2,
  roster: ["m1", "m2"],
  sees: [],
  canAttest: true,
  hasQuorum: false,
  isRestoring: false,
  phase: "rollCall",
  epoch: 5,
  attested: [],
  unaccounted: [],
  candidates: [{ name: "m2", rank: { generation: 2, term: 3, index: 17 }, holder: "m2" }],
};

test("restore: the holder of a copy must be a member's name, and never an option of ssh", async () => {
  const holder = `-oProxyCommand=touch ${file("owned")}`;
  says("m1", { ...restorable, chosen: { name: "m2", holder } });
  says("m2", restorable);
  const { exitCode, stderr } = await runCli("restore", "--confirm", "dev");
  assert.equal(existsSync(file("owned")), false);
  assert.match(stderr, /^etcd-cluster: m1: the agent's output cannot be read/m);
  assert.equal(exitCode, 1);
});

test("restore: the command that it prints contains nothing that a shell would run", async () => {
  for (const change of [
    { cluster: "dev; reboot" },
    { candidates: [{ ...restorable.candidates[0], name: "$(reboot)" }] },
  ]) {
    for (const member of ["m1", "m2"]) says(member, { ...restorable, ...change });
    assert.equal((await runCli("restore")).stdout, "");
  }
  says("m2", restorable);
  says("m1", restorable, `calls the roll\n${paint}\n`);
  const { stderr, exitCode } = await runCli("restore");
  assert.equal(exitCode, 4, stderr);
  assert.match(stderr, /--confirm dev\n$/);
  assert.deepEqual(stderr.match(/^m1.*/gm), [
    "m1: calls the roll",
    `m1: ${painted.replace("m1", " m1")}`,
  ]);
});

test("status: a member has one row, and control characters are not printed", async () => {
  says("m1", { name: "m1", role: "leader", health: "healthy" });
  says("m2", { name: "m2", role: "follower", health: `ill\nm1${" ".repeat(200)}\u2800${paint}` });
  const { stdout } = await runCli("status", "--verbose");
  assert.deepEqual(stdout.match(/^m\d {2}/gm), ["m1  ", "m2  "]);
  assert.match(stdout, /^m1 .* leader .* healthy$/m);
  const health = `ill m1 \\u{2800}${painted.replace("m1", " m1")}`;
  assert.ok(stdout.includes(`\nm2: ${health}\n`), stdout);
  for (const sign of ["\u001b", "\r", "\u009b", "\u202e", "\u2800"]) {
    assert.ok(!stdout.includes(sign), JSON.stringify(stdout));
  }
});

test("verify: a member cannot answer for another one", async () => {
  const well = { id: "a1", clusterId: "c1", version: "3.6.17", revision: 7, dbSizeBytes: 1 };
  says("m1", "", "");
  says("m2", { ...well, name: "m1", role: "leader" });
  const { stdout, exitCode } = await runCli("verify", "--timeout-seconds", "1");
  assert.match(stdout, /\nm2 {6}leader/);
  assert.equal(exitCode, 3);
});

test("backup: not from one of two members that both claim to lead, and not under another member's name", async () => {
  const hash = "a".repeat(64);
  const taken = (member: string) => ({
    name: "m1",
    role: "leader",
    key: `backups/${member}/x.db`,
    member,
    sha256: hash,
    revision: 1,
    takenAt: 1,
    rank: { generation: 1, term: 1, index: 1 },
  });
  says("m1", taken("m1"));
  says("m2", taken("m1"));
  const unsure = await runCli("backup", "create");
  assert.deepEqual([unsure.stdout, unsure.exitCode], ["", 1]);
  assert.match(unsure.stderr, /m1 and m2 both report that they are the leader/);
  assert.equal((await runCli("backup", "create", "--member", "m1")).stdout, "backups/m1/x.db\n");
  assert.equal((await runCli("backup", "create", "--member", "m2")).stdout, "");
});

test("adopt-volumes: only a volume that AWS confirms as this member's gets into Pulumi's state", async () => {
  says("m1", { volumeId: ownVolume });
  for (const volumeId of [ownVolume, "vol-0123456789abcdef0"]) {
    says("m2", { volumeId });
    const { exitCode, stderr } = await runCli("state", "adopt-volumes", "--confirm", "dev");
    const { deployment } = JSON.parse(readFileSync(file("imported"), "utf8")) as PulumiCheckpoint;
    const volumes = deployment.resources?.filter(({ type }) => type === "aws:ebs/volume:Volume");
    assert.deepEqual(
      volumes?.map(({ id }) => id),
      ["vol-00", ownVolume],
    );
    assert.match(stderr, new RegExp(`^m2 reports that it uses ${volumeId}`, "m"));
    assert.equal(exitCode, 1);
  }
});

test("adopt-volumes: without an answer, a member's only volume is adopted if a machine has it", async (t) => {
  const { DescribeVolumes } = answers;
  t.after(() => Object.assign(answers, { DescribeVolumes }));
  for (const member of ["m1", "m2"]) rmSync(file(`${member}.stdout`), { force: true });
  const adoptedOf = async (...states: string[]) => {
    const items = states.map(
      (status, index) => `<item><volumeId>vol-0000000${index}</volumeId><status>${status}</status>
        <tagSet><item>${tag("etcd-cluster:member", "m1")}</item></tagSet></item>`,
    );
    answers.DescribeVolumes = `<R><volumeSet>${items.join("")}</volumeSet></R>`;
    const { stdout } = await runCli("state", "adopt-volumes", "--confirm", "dev");
    return stdout;
  };
  assert.match(await adoptedOf("deleting", "in-use"), /^m1 uses vol-00000001;.*\nadopted/);
  assert.match(await adoptedOf("available"), /nothing to adopt/);
  assert.match(await adoptedOf("in-use", "available"), /nothing to adopt/);
});

test(
  "logs are printed without control characters; etcdctl's output is unchanged in a pipe, and without them on a terminal",
  needs("script"),
  async () => {
    const line = `ü\t${paint}\n`;
    const shown = `ü\t${painted}`;
    says("m1", line, line);
    const logs = await runCli("logs", "m1");
    assert.deepEqual([logs.stdout, logs.stderr], [`${shown}\n`, `${shown}\n`]);
    const piped = await runCli("etcdctl", "--", "get", "k");
    assert.deepEqual([piped.stdout, piped.stderr], [line, `${shown}\n`]);
    const command = `${process.execPath} ${shippedCommand} etcdctl -- get k`;
    const onTerminal = await execa("script", ["-qec", command, "/dev/null"], {
      ...onWorkstation(),
      reject: false,
      stdin: "ignore",
    });
    assert.ok(onTerminal.stdout.includes(shown), JSON.stringify(onTerminal.stdout));
    assert.ok(!onTerminal.stdout.includes("\u001b"), JSON.stringify(onTerminal.stdout));
  },
);

test("accept: a machine that a member names is terminated only if it is the cluster's", async () => {
  const ended: unknown[] = [];
  const others = [{ Instances: [{ NetworkInterfaces: [{ NetworkInterfaceId: "eni-1" }] }] }];
  const ec2 = Object.assign(new EC2(), {
    send: (command: DescribeInstancesCommand | TerminateInstancesCommand) => {
      if (command instanceof TerminateInstancesCommand) ended.push(command.input.InstanceIds);
      const { Filters = [] } = "Filters" in command.input ? command.input : {};
      const asksForOwn = Filters.some(({ Name }) => Name === "tag:etcd-cluster:cluster");
      return Promise.resolve({ Reservations: asksForOwn ? [] : others });
    },
  });
  const members = ["leader", "follower"].map((role, index) => ({
    name: `m${index + 1}`,
    address: "10.42.0.10",
    volumeId: ownVolume,
    health: "healthy",
    role,
    instanceId: "i-0database",
    memberId: null,
    version: null,
  }));
  const stack = { cluster: "dev", operator: () => Promise.resolve(JSON.stringify({ members })) };
  const context = {
    ec2,
    stack,
    signal: AbortSignal.timeout(scaleDeadline(5000)),
  } as unknown as AcceptanceStepContext;
  await assert.rejects(
    runMachineLossStep(context),
    /m2 reports that it is i-0database, which is not a machine/,
  );
  assert.deepEqual(ended, []);
});

test("adopt-volumes: a stack whose first `up` was refused has no cluster yet", async (t) => {
  t.after(() => {
    writeFileSync(file("state"), JSON.stringify(state));
  });
  writeFileSync(file("state"), JSON.stringify({ deployment: { resources: [cluster] } }));
  const { exitCode, stderr } = await runCli("state", "adopt-volumes", "--confirm", "dev");
  assert.match(stderr, /^etcd-cluster: the stack has no cluster yet \(missing: [\w, ]+\): run/);
  assert.equal(exitCode, 1);
});
