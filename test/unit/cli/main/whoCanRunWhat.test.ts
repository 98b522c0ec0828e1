/**
 * Runs each command in the table of docs/without-the-state.md in its row's role, and checks its AWS
 * calls against its row's policy. No member answers, so a command that needs one ends there.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, test } from "node:test";
import { gzipSync } from "node:zlib";
import { execa } from "execa";
import { buildLogKey } from "../../../../components/contract/stored/memberLogs.ts";
import { description } from "../../../support/operatorStack.ts";
import { findLeastPolicy, type AwsCall } from "../../../support/peopleAccess.ts";
import { poll } from "../../../support/poll.ts";
import { startShell } from "../twoAccounts.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";

const root = join(import.meta.dirname, "../../../..");
const shell = await startShell();
after(() => {
  shell.stop();
});

const page = readFileSync(join(root, "docs/without-the-state.md"), "utf8");
const rows = [...page.matchAll(/^\|(.+)\| `(\w+Policy)` +\| `?(\w+)`? +\|$/gm)];
const theRest = ["backup create", "move-leader", "replace-volume", "restart", "usage"];
const argumentsByCommand: Record<string, string> = {
  connect: "-- true",
  etcdctl: "get a",
  fence: "m1 --confirm dev",
  logs: "m1 --lines all",
  "move-leader": "m1",
  replace: "m1 --confirm dev",
  "replace-volume": "m1 --confirm dev --timeout-seconds 1",
  restart: "m1 --confirm dev",
  revert: "--prefix a --before-revision 5",
  ssh: "m1",
  unfence: "m1",
};
const loginByRole: Record<string, string> = { viewer: "--operator vic", admin: "--operator ada" };

const hash = createHash("sha256").update("data").digest("hex");
const one = "1".padStart(16, "0");
const backupKey = `backups/m1/g000001-t0000000001-i${one}-r${one}-20260101T000000Z-${hash}.db`;
const logName = { since: 1000, until: 2000, instanceId: "i-1", units: ["etcd"] };
const objects: Record<string, string | Buffer> = {
  "description.json": JSON.stringify(description),
  "control/cluster.json": JSON.stringify({
    clusterUid: crypto.randomUUID(),
    generation: 1,
    source: { kind: "new" },
  }),
  "events/m1/1.json": "[]",
  [buildLogKey("m1", logName)]: gzipSync("1500 etcd a stored line\n"),
  [backupKey]: "data",
};
const parseObjectKey = (url: string): string =>
  decodeURIComponent(/^\/[^/]+\/([^?]*)/.exec(url)?.[1] ?? "");

beforeEach(() => {
  shell.reset([]);
  shell.replies.set("GET", ({ url = "" }) => {
    const prefix = new URLSearchParams(url.split("?")[1]).get("prefix");
    if (prefix === null) return [200, objects[parseObjectKey(url)] ?? ""];
    const keys = Object.keys(objects).filter((key) => key.startsWith(prefix));
    return [200, `<R>${keys.map((key) => `<Contents><Key>${key}</Key></Contents>`).join("")}</R>`];
  });
  const setGroup = (fields: string): void => {
    const tags = "<Tags><member><Key>etcd-cluster:cluster</Key><Value>dev</Value></member></Tags>";
    const groups = `<AutoScalingGroups><member>${fields}${tags}</member></AutoScalingGroups>`;
    shell.results.set("DescribeAutoScalingGroups", groups);
  };
  setGroup("<DesiredCapacity>1</DesiredCapacity>");
  shell.replies.set("UpdateAutoScalingGroup", () => {
    setGroup("<DesiredCapacity>0</DesiredCapacity>");
    return [200, ""];
  });
  const volumes = "<R><volumeSet><item><volumeId>vol-1</volumeId></item></volumeSet></R>";
  shell.replies.set("DescribeVolumes", () => [200, volumes]);
  const alarm = {
    AlarmName: "dev-a",
    StateValue: "OK",
    AlarmActions: ["arn:aws:sns:eu-central-1:111111111111:dev-alarms"],
    Dimensions: [{ Name: "Cluster", Value: "dev" }],
  };
  shell.results.set("DescribeAlarms", JSON.stringify({ MetricAlarms: [alarm] }));
});

function parseAwsCall({ service, action, url, body }: (typeof shell.requests)[number]): AwsCall {
  if (service === "s3") {
    const object = parseObjectKey(url);
    if (object === "") return { action: "s3:ListBucket" };
    return {
      action: `s3:${{ GET: "Get", HEAD: "Get", PUT: "Put" }[action] ?? action}Object`,
      object,
    };
  }
  const { "Tag.1.Key": tag, "Tag.1.Value": value = "" } = Object.fromEntries(
    new URLSearchParams(body),
  );
  return {
    action: `${service === "monitoring" ? "cloudwatch" : service}:${action}`,
    context: tag === undefined ? {} : { "aws:tagkeys": [tag], [`aws:requesttag/${tag}`]: [value] },
  };
}

const hasRunSsh = (): boolean => readFileSync(shell.file("ran"), "utf8").includes("ssh");

async function runCommand(command: string, role: string) {
  const line = `--cluster dev --region eu-central-1 ${loginByRole[role] ?? ""} ${command} ${argumentsByCommand[command] ?? ""}`;
  const args = line.trim().split(/ +/);
  const env = { ...shell.variables, AWS_PROFILE: "staging" };
  const place = { env, extendEnv: false, cwd: shell.file(".") };
  if (!command.endsWith("--watch")) return callCli(args, place);
  const child = execa(process.execPath, [shippedCommand, ...args], {
    ...place,
    stdin: "ignore",
    reject: false,
  });
  const hasAsked = (name: string) => shell.requests.some(({ action }) => action === name);
  await poll(
    () => ["DescribeAlarms", "DescribeScalingActivities"].every(hasAsked) || undefined,
    60,
  ).finally(() => child.kill("SIGINT"));
  return child;
}

test("the table has its rows", () => {
  assert.deepEqual(
    rows.map((row) => row[3]),
    ["none", "viewer", "none", "admin"],
  );
});

for (const [, cell = "", policy = "", role = ""] of rows) {
  const named = [...cell.matchAll(/`([^`]+)`/g)].map(([, command = ""]) => command);
  for (const command of [...named, ...(cell.includes("the rest") ? theRest : [])]) {
    test(`${command}, with ${policy} and the role ${role}`, async () => {
      const { exitCode, stderr } = await runCommand(command, role);
      assert.equal(hasRunSsh(), role !== "none", stderr);
      if (role === "none") assert.equal(exitCode, command === "status" ? 3 : 0, stderr);
      // GetCallerIdentity needs no permission.
      const requests = shell.requests.filter(({ action }) => action !== "GetCallerIdentity");
      const denied: AwsCall[] = [];
      for (const call of requests.map(parseAwsCall)) {
        if (!["viewerPolicy", policy].includes(await findLeastPolicy(call))) denied.push(call);
      }
      // `logs` tries the stored logs with any policy, and goes on if it is denied.
      const storedLog = { action: "s3:GetObject", object: buildLogKey("m1", logName) };
      const tried = command === "logs" && role === "viewer" ? [storedLog] : [];
      // So does `backup list` with the first backup's reason.
      if (command === "backup list") tried.push({ action: "s3:GetObject", object: backupKey });
      assert.deepEqual(denied, tried);
    });
  }
}
