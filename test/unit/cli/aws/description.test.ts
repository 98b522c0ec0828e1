/** Tests the commands with --cluster and --region, which read the published description. */

import assert from "node:assert/strict";
import { readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, mock, test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { execa } from "execa";
import { createCliProgram } from "../../../../scripts/cli/main/program.ts";
import { SshSession } from "../../../../scripts/cli/remote/sshSession.ts";
import { readStackOutputs } from "../../../../scripts/cli/stack/outputs.ts";
import {
  addStackFlagsToCommands,
  formatCliCommand,
} from "../../../../scripts/cli/stack/suggestedCommands.ts";
import { description } from "../../../support/operatorStack.ts";
import { needs } from "../../../support/programs.ts";
import { staging, startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

const bucket = `dev-${staging}-eu-central-1`;
const dev = "--cluster dev --region eu-central-1";
const record = { clusterUid: crypto.randomUUID(), generation: 1, source: { kind: "new" } };
const s3Error = (code: string): [number, string] => [400, `<Error><Code>${code}</Code></Error>`];

function publish(published: object): void {
  shell.replies.set("GET", ({ url = "", headers }) => {
    if (url.includes("list-type")) return [200, "<ListBucketResult/>"];
    if (url.startsWith(`/${bucket}/control/cluster.json`)) return [200, JSON.stringify(record)];
    const isOwn = headers["x-amz-expected-bucket-owner"] === staging;
    const isDescription = url.startsWith(`/${bucket}/description.json`);
    return isOwn && isDescription ? [200, JSON.stringify(published)] : s3Error("NoSuchBucket");
  });
}

/** Each member's reports: their age in seconds, and their metrics. */
function report(reports: Record<string, [number, Record<string, number>][]>): void {
  const now = Math.floor(Date.now() / 1000);
  shell.replies.set("GetMetricStatistics", (_, body) => {
    const { MetricName, Dimensions, Statistics, StartTime } = JSON.parse(body) as {
      MetricName: string;
      Dimensions: { Value: string }[];
      Statistics: [string];
      StartTime: number;
    };
    const name = [MetricName, ...Dimensions.slice(2).map(({ Value }) => Value)].join(" ");
    const Datapoints = (reports[Dimensions[1]?.Value ?? ""] ?? [])
      .filter(([age, values]) => now - age >= StartTime && name in values)
      .map(([age, values]) => ({ Timestamp: now - age, [Statistics[0]]: values[name] }));
    return [200, JSON.stringify({ Datapoints })];
  });
}

beforeEach(() => {
  for (const name of Object.keys(process.env)) {
    if (/^(AWS|PULUMI)_/.test(name)) Reflect.deleteProperty(process.env, name);
  }
  Object.assign(process.env, shell.variables, { AWS_PROFILE: "staging" });
  shell.reset([]);
  const alarm = { AlarmName: "dev-no-leader", StateValue: "OK" };
  const MetricAlarms = [{ ...alarm, Dimensions: [{ Name: "Cluster", Value: "dev" }] }];
  shell.results.set("DescribeAlarms", JSON.stringify({ MetricAlarms }));
  group("<DesiredCapacity>1</DesiredCapacity>");
  publish(description);
});

function group(capacity: string): void {
  const tags = "<member><Key>etcd-cluster:cluster</Key><Value>dev</Value></member>";
  const instances = "<Instances><member><InstanceId>i-1</InstanceId></member></Instances>";
  const groups = `<member>${capacity}${instances}<Tags>${tags}</Tags></member>`;
  shell.results.set(
    "DescribeAutoScalingGroups",
    `<AutoScalingGroups>${groups}</AutoScalingGroups>`,
  );
}

async function typed(line: string): Promise<{ code: unknown; text: string }> {
  let text = "";
  const write = process.stdout.write.bind(process.stdout);
  // The test runner's own messages are buffers.
  const writing = mock.method(process.stdout, "write", (chunk: string | Buffer) =>
    typeof chunk === "string" ? Boolean((text += chunk)) : write(chunk),
  );
  try {
    await createCliProgram().parseAsync(line.split(" "), { from: "user" });
    return { code: process.exitCode, text: stripVTControlCharacters(text) };
  } finally {
    writing.mock.restore();
    process.exitCode = 0;
  }
}

const programsRun = () => readFileSync(shell.file("ran"), "utf8");
const [well, leading] = [
  { healthy: 1, isLeader: 0, noSpace: 0, corrupt: 0 },
  { healthy: 1, isLeader: 1, noSpace: 0, corrupt: 0, dbSize: 5e6 },
];

test("status, alarms, events and backup list run neither Pulumi nor ssh, and write nothing", async () => {
  report({ m1: [[20, leading]], m2: [[70, well]] });
  const { code, text } = await typed(`${dev} status`);
  assert.equal(code, 0);
  assert.match(text, /^dev is healthy: 2 of 2 members are up\.\naccount 1{12}, eu-central-1\n/);
  assert.match(text, /^m1 +1a +leader +4\.8 MiB .* healthy$/m);
  assert.match(
    text,
    /^not live: the members' facts are from CloudWatch, and up to [7-9]\d s old$/m,
  );
  assert.match((await typed(`alarms ${dev}`)).text, /none of 1 alarms is raised/);
  assert.equal((await typed(`events ${dev}`)).text, "no events in this period\n");
  const listed = await typed(`backup list ${dev} --json`);
  assert.deepEqual(JSON.parse(listed.text), { bucket, backups: [] });
  assert.equal(programsRun(), "");
  assert.deepEqual([...new Set(shell.calls.map((call) => call.split(" ")[2]))].sort(), [
    "DescribeAlarms",
    "DescribeAutoScalingGroups",
    "DescribeScalingActivities",
    "GET",
    "GetCallerIdentity",
    "GetMetricStatistics",
  ]);
  assert.equal(shell.calls.filter((call) => call.endsWith("GetCallerIdentity")).length, 4);
});

test("status goes by each member's last report, and trusts no old one", async () => {
  const judge = async (reports: Parameters<typeof report>[0]) => {
    report(reports);
    const { code, text } = await typed(`${dev} status --json`);
    const { verdict, members } = JSON.parse(text) as {
      verdict: string;
      members: { cause: string }[];
    };
    return [code, verdict, ...members.map(({ cause }) => cause)].join(" ");
  };
  const sick = { healthy: 0 };
  const m1: [number, Record<string, number>][] = [[20, leading]];
  const fell: typeof m1 = [
    [140, well],
    [20, sick],
    [80, well],
  ];
  assert.equal(await judge({ m1, m2: fell }), "3 degraded healthy unhealthy");
  assert.equal(await judge({ m1: fell, m2: fell }), "3 down unhealthy unhealthy");
  assert.equal(await judge({ m1, m2: [[200, well]] }), "3 degraded healthy noMetrics");
  assert.equal(await judge({}), "3 unknown noMetrics noMetrics");
  const atLimit = { ...well, healthy: 0, connectionsAtLimit: 420 };
  assert.equal(
    await judge({ m1: [[20, atLimit]], m2: [[20, atLimit]] }),
    "3 degraded connectionLimit connectionLimit",
  );
  assert.equal(await judge({ m1, m2: [[80, atLimit], ...m1] }), "0 healthy healthy healthy");
  assert.equal(
    await judge({
      m1: fell,
      m2: [
        [140, atLimit],
        [20, sick],
      ],
    }),
    "3 down unhealthy unhealthy",
  );
  // CloudWatch shows the metrics of one report at different times.
  const lagging: typeof m1 = [
    [80, atLimit],
    [20, sick],
  ];
  assert.equal(
    await judge({ m1: lagging, m2: lagging }),
    "3 degraded connectionLimit connectionLimit",
  );
  const full = { ...well, noSpace: 1 };
  assert.equal(await judge({ m1, m2: [[20, full]] }), "3 databaseFull healthy databaseFull");
  assert.equal(await judge({ m1, m2: [[80, full], ...m1] }), "0 healthy healthy healthy");
  const fullThenDown: typeof m1 = [
    [80, full],
    [20, { healthy: 0 }],
  ];
  assert.equal(await judge({ m1: fell, m2: fullThenDown }), "3 down unhealthy unhealthy");
  const early: typeof m1 = [[20, { healthy: 1 }]];
  assert.equal(
    await judge({ m1, m2: [[80, full], ...early] }),
    "3 databaseFull healthy databaseFull",
  );
  assert.equal(await judge({ m1, m2: early }), "3 degraded healthy unknown");
  assert.equal(
    await judge({ m1, m2: [[20, { ...well, memberCount: 3 }]] }),
    "3 healthy healthy healthy",
  );
  group("<DesiredCapacity>0</DesiredCapacity>");
  assert.equal(await judge({ m1, m2: m1 }), "3 down fenced fenced");
});

test("status names a member that could not be replaced, until it no longer reports that", async () => {
  const stranded = { ...well, "waiting successor": 1 };
  const note = /m2.*could not be replaced: `etcd-cluster [^`]*events[^`]*` names what is missing/;
  const readStatus = async (m2: [number, Record<string, number>][]) => {
    report({ m1: [[20, leading]], m2 });
    return (await typed(`${dev} status`)).text.replace(/\s+/g, " ");
  };
  assert.match(await readStatus([[20, stranded]]), note);
  assert.doesNotMatch(
    await readStatus([
      [140, stranded],
      [20, well],
    ]),
    /replaced/,
  );
  assert.doesNotMatch(await readStatus([[20, { ...well, waiting: 1 }]]), /replaced/);
});

test("fence needs neither an admin's login nor the metrics", async () => {
  const tags = "<member><Key>etcd-cluster:cluster</Key><Value>dev</Value></member>";
  shell.results.set(
    "DescribeAutoScalingGroups",
    `<AutoScalingGroups><member><DesiredCapacity>0</DesiredCapacity><Tags>${tags}</Tags></member></AutoScalingGroups>`,
  );
  shell.results.set("GetMetricStatistics", "denied");
  for (const who of [dev, `${dev} --operator vic`]) {
    shell.calls.length = 0;
    const { code } = await typed(`${who} fence m1 --confirm dev`);
    const updates = shell.calls.filter((call) => call.endsWith("UpdateAutoScalingGroup"));
    assert.deepEqual([code, updates.length], [0, 1]);
  }
});

test("what cannot work is refused with a remedy, before ssh or Pulumi runs", async () => {
  const refusals: [string, RegExp][] = [
    ["status --region eu-central-1", /--region needs --cluster NAME$/],
    ["status --cluster dev --region Frankfurt", /--region Frankfurt: expected an AWS region/],
    ["status --cluster Dev --region eu-central-1", /--cluster Dev: .* lower-case letters/],
    ["status --cluster shop --region eu-central-1", /shop, account 1{12}.* no such cluster/],
    [`status ${dev} --stack prod`, /leave one out$/],
    ["status --operator ada", /--operator needs --cluster NAME and --region R$/],
    [`status ${dev} --ssh-key x`, /need --operator NAME$/],
    [`status ${dev} --operator ada --ssh-key /none`, /--ssh-key \/none: there is no such file$/],
    [`status ${dev} --operator ada --bastion-user x`, /only for a bastion that the cluster did/],
    [`status ${dev} --operator constructor`, /`operators` names ada, vic$/],
    [`status ${dev} --jump-host tools`, /--jump-host with --region needs --operator NAME$/],
    ...["", "-v", "a;b", "a,b", "%h", "a:0", "a:65536", "me@"].map((value): [string, RegExp] => [
      `status --jump-host=${value}`,
      /expected \[user@\]host\[:port\]/,
    ]),
    [`logs m1 ${dev}`, /this needs SSH: add --operator NAME/],
    ...["ssh m1", "verify", "history", "connect", "replace m1 --confirm dev"].map(
      (line): [string, RegExp] => [`${dev} --operator vic ${line}`, /admin, and vic is a viewer$/],
    ),
    [`${dev} --operator ada connect --user app`, /--user app needs Pulumi's state/],
    [`${dev} state repair`, /state repair needs Pulumi's state: run it without --region/],
    [`state ${dev} adopt-volumes`, /state adopt-volumes needs Pulumi's state/],
    [`settings ${dev}`, /settings needs Pulumi's state/],
  ];
  for (const [line, message] of refusals) await assert.rejects(typed(line), message, line);
  for (const [code, message] of [
    ["NoSuchKey", /needs one `pulumi up` with this release/],
    ["AccessDenied", /need the cluster's viewerPolicy or operatorPolicy/],
  ] as const) {
    shell.replies.set("GET", () => s3Error(code));
    await assert.rejects(typed(`events ${dev}`), message);
  }
  publish({ ...description, bastionHost: "two words" });
  await assert.rejects(typed(`events ${dev}`), /not a description that this release can read/);
  assert.equal(programsRun(), "");
});

test("a later release may add fields to the description", async () => {
  publish({ ...description, more: true });
  assert.equal((await typed(`events ${dev}`)).code, 0);
});

test("a command's event names the operator, and suggestions keep the options", async () => {
  await typed(`${dev} --operator ada unfence m1`);
  const texts = [...shell.objects.values()].join();
  assert.match(texts, /"text":"unfence m1, by ada as user\/ada \([^"]*","outcome":"done"/);
  assert.equal(formatCliCommand("logs", "m1"), `etcd-cluster logs m1 ${dev} --operator ada`);
  assert.equal(
    addStackFlagsToCommands("`etcd-cluster status`, `etcd-cluster state adopt-volumes`"),
    `\`etcd-cluster ${dev} --operator ada status\`, \`etcd-cluster --cluster dev state adopt-volumes\``,
  );
});

test("ssh logs in as the operator, with their key file or their agent", needs("ssh"), async () => {
  const configure = async (options: string, host: string) => {
    await typed(`events ${dev} ${options}`);
    const { folder } = new SshSession(await readStackOutputs(), "viewer");
    const env = { PATH: "/usr/bin:/bin" };
    const { stdout } = await execa("ssh", ["-G", "-F", join(folder, "config"), host], { env });
    const lines = stdout.replaceAll(`${folder}/`, "").match(/^(user|port|identity\w+) .*/gm);
    return { folder, settings: lines?.join(", ") };
  };
  const byAgent = await configure("--operator vic", "m1");
  assert.match(byAgent.settings ?? "", /^user op-vic, port 22, identityfile key, .*id_ed25519/);
  assert.equal(
    readFileSync(join(byAgent.folder, "key.pub"), "utf8"),
    `${description.operators.vic.sshPublicKey}\n`,
  );
  const keyFile = shell.file("100%d");
  writeFileSync(keyFile, "");
  publish({ ...description, bastionLogin: { port: 2222, user: "jump" } });
  const byFile = await configure(
    `--operator ada --ssh-key ${keyFile} --bastion-user al`,
    "bastion",
  );
  assert.equal(byFile.settings, "user al, port 2222, identityfile key, identityfile agent-key");
  assert.equal(readlinkSync(join(byFile.folder, "key")), keyFile);
});

test("`events` does not call a period empty whose events it cannot read", async () => {
  const readable = shell.replies.get("GET");
  shell.replies.set("GET", (request, body) => {
    const listing = `<R><CommonPrefixes><Prefix>events/m1/</Prefix></CommonPrefixes><Contents><Key>events/m1/x.json</Key></Contents></R>`;
    return request.url?.includes("prefix=events") ? [200, listing] : readable(request, body);
  });
  assert.match((await typed(`events ${dev}`)).text, /^no events could be read$/m);
});
