/** Tests `logs` and `events` with the real command, a scripted member and a bucket. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, beforeEach, test } from "node:test";
import { gzipSync } from "node:zlib";
import { decodeRemoteArgv } from "../../../../components/contract/api/agentWire.ts";
import {
  buildLogKey,
  maxLogUploadBytes,
} from "../../../../components/contract/stored/memberLogs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { currentMachine as current, startShellWithBucket } from "../shellWithBucket.ts";

const shell = await startShellWithBucket();
const objects = shell.stored;
const denied: [number, string] = [403, "<Error><Code>AccessDenied</Code></Error>"];
const old = "i-0000000a";

/** Times count in seconds from 03:00. */
const ms = (second: number) => Date.parse("2026-01-02T03:00:00Z") + 1000 * second;
const time = (second: number) => new Date(ms(second)).toISOString().replace(".000Z", "+00:00");
const shown = (second: number) => `${time(second)} host line ${second}`;
const gap = (from: number, to: number) =>
  `-- No logs are stored from ${time(from)} to ${time(to)} --`;
const machine = (id: string) => `-- Machine ${id} --`;

/** Lines at even seconds are etcd's, the others the agent's. */
function store(instanceId: string, from: number, to: number, seconds: number[], body?: Buffer) {
  const unitAt = (second: number) => (second % 2 === 0 ? "etcd" : "agent");
  const units = [...new Set(seconds.map(unitAt))];
  const text = seconds.map((at) => `${ms(at)} ${unitAt(at)} host line ${at}\n`).join("");
  const key = buildLogKey("m1", { since: ms(from), until: ms(to), instanceId, units });
  objects.set(key, body ?? gzipSync(text));
}

function setJournal(...seconds: number[]) {
  writeFileSync(shell.file("journal"), `${seconds.map(shown).join("\n") || "-- No entries --"}\n`);
  shell.program("ssh", `: > "$ETCD_LOGGED_IN"; cat '${shell.file("journal")}'`);
}

const consequences = String.raw`kex_exchange_identification: Connection closed by remote host\r\nConnection closed by UNKNOWN port 65535\r\n`;
const unreachable =
  "Connection timed out\nSSH does not reach m1, whose machine may be booting or gone: see `etcd-cluster status`";

const setConsole = (text: string) => {
  const output = `<output>${Buffer.from(text).toString("base64")}</output>`;
  // Unlike other services, EC2 answers outside the element that the stand-in puts around a result.
  shell.results.set(
    "GetConsoleOutput",
    `</GetConsoleOutputResult>${output}<GetConsoleOutputResult>`,
  );
};

const breakSsh = () => {
  shell.program("ssh", `printf 'Connection timed out\\r\\n${consequences}' >&2; exit 255`);
};

async function run(line: string) {
  const place = { env: shell.variables, extendEnv: false };
  const ran = await callCli(line.split(" "), place);
  return { code: ran.exitCode, lines: ran.stdout.split("\n"), stderr: ran.stderr };
}

const listDownloads = () => shell.requests.filter(({ url }) => url.includes(".gz?"));

after(() => {
  shell.stop();
});

beforeEach(() => {
  shell.reset();
  setConsole("cloud-init[7]: == boot: the agent takes over (3 s)\r\n");
  store(old, 0, 60, [10, 11]);
  store(old, 60, 120, []);
  store(old, 120, 180, [130]);
  // The answer to the previous upload was lost.
  store(old, 120, 240, [130, 200]);
  store(current, 300, 360, [310, 311]);
  setJournal(310, 311, 400);
});

const oldLines = [10, 11, 130, 200].map(shown);
const change = [gap(240, 300), machine(current)];
const journal = [310, 311, 400].map(shown);

test("an earlier machine's lines come first, each once, and silence is no gap", async () => {
  const lines = [machine(old), ...oldLines, ...change, ...journal];
  assert.deepEqual(await run("logs m1"), { code: 0, lines, stderr: "" });
  assert.deepEqual((await run("logs m1 --lines all")).lines, lines);
});

test("--lines counts both sources, and older uploads are not read if the journal has enough", async () => {
  assert.deepEqual((await run("logs m1 -n 3")).lines, journal);
  assert.equal(listDownloads().length, 1);
  assert.deepEqual((await run("logs m1 -n 6")).lines, [
    machine(old),
    ...oldLines.slice(1),
    ...change,
    ...journal,
  ]);
});

test("--since, --until and --unit apply to stored lines", async () => {
  setJournal();
  const period = `--since ${time(11)} --until ${time(130)}`;
  assert.deepEqual((await run(`logs m1 ${period}`)).lines, [machine(old), shown(11), shown(130)]);
  shell.requests.length = 0;
  assert.deepEqual((await run(`logs m1 ${period} -u agent -n all`)).lines, [
    machine(old),
    shown(11),
  ]);
  assert.equal(listDownloads().length, 1);
});

test("missing periods are named: before the first upload, between two, and before a machine without any", async () => {
  objects.clear();
  store(old, 0, 60, [10]);
  store(old, 120, 180, [130]);
  assert.deepEqual((await run(`logs m1 --since ${time(-90)}`)).lines, [
    gap(-90, 0),
    machine(old),
    shown(10),
    gap(60, 120),
    shown(130),
    gap(180, 310),
    machine(current),
    ...journal,
  ]);
});

test("on a member's only machine, the output is the journal's", async () => {
  objects.clear();
  store(current, 300, 360, [310, 311]);
  assert.deepEqual(await run("logs m1"), { code: 0, lines: journal, stderr: "" });
});

test("without SSH, the bucket's lines are shown with their age; without those too, ssh's code stays", async () => {
  breakSsh();
  const { code, lines, stderr } = await run("logs m1");
  assert.deepEqual(
    [code, lines.slice(0, -1)],
    [0, [machine(old), ...oldLines, ...change, shown(310), shown(311)]],
  );
  assert.ok(lines.at(-1)?.startsWith(`-- No logs are stored from ${time(360)} to `));
  assert.equal(
    stderr.replace(/\d+ h ago/, "long ago"),
    `${unreachable}\nwithout m1's journal, these are the stored logs; they end long ago`,
  );
  assert.equal((await run("logs m1 --follow")).code, 255);
  objects.clear();
  assert.deepEqual(await run("logs m1"), {
    code: 255,
    lines: [""],
    stderr: `${unreachable}\nthe bucket has no logs of m1 for this period`,
  });
});

test("a machine whose boot is stuck before sshd shows its console, unless another unit is asked for", async () => {
  breakSsh();
  objects.clear();
  const messages = ["== boot: member m1 of dev (0 s)", "== boot: config/m1/approved: 403 (1 s)"];
  setConsole(`other\r\n${messages.map((each) => `[ 9.1] cloud-init[7]: ${each}\r\n`).join("")}`);
  const { code, lines } = await run("logs m1 -u boot");
  assert.deepEqual([code, lines], [0, [`-- Console of machine ${current} --`, ...messages]]);
  assert.deepEqual((await run("logs m1 -u etcd")).lines, [""]);
});

test("lines that the journal has lost come from the bucket, each once, and count for --lines", async () => {
  objects.clear();
  store(current, 300, 360, [310, 311, 312, 350]);
  store(current, 360, 420, [370, 400, 410]);
  setJournal(310, 311, 400, 401);
  const lines = [310, 311, 312, 350, 370, 400, 401, 410].map(shown);
  assert.deepEqual(await run("logs m1"), { code: 0, lines, stderr: "" });
  assert.deepEqual((await run("logs m1 -n 4")).lines, lines.slice(-4));
});

test("a machine that shuts down while its successor boots doubles none of the successor's lines", async () => {
  objects.clear();
  store(old, 280, 320, [290, 315]);
  store(current, 300, 360, [310, 311, 330, 340]);
  setJournal(310, 311, 340);
  assert.deepEqual((await run("logs m1")).lines, [
    machine(old),
    shown(290),
    machine(current),
    ...[310, 311, 315, 330, 340].map(shown),
  ]);
});

test("a note on left-out lines appears only with their units", async () => {
  breakSsh();
  objects.clear();
  const text = `${ms(0)} note 7 of etcd\n${ms(0)} noted etcd\n${ms(11)} agent host line 11\n`;
  store(old, 0, 60, [10, 11], gzipSync(text));
  const read = async (unit: string) => (await run(`logs m1 -u ${unit} --until ${time(30)}`)).lines;
  assert.deepEqual(await read("agent"), [machine(old), shown(11)]);
  assert.deepEqual(await read("etcd"), [
    machine(old),
    `-- ${time(0)} to ${time(60)}: 7 of etcd --`,
  ]);
});

test("after an older agent's refusal, a viewer asks as that allows, and hears what is missing", async () => {
  const sent = shell.file("sent");
  writeFileSync(sent, "");
  shell.program(
    "ssh",
    `: > "$ETCD_LOGGED_IN"; for last; do :; done; echo "$last" >> '${sent}'
[ $(wc -l < '${sent}') = 2 ] || exit 77; cat '${shell.file("journal")}'`,
  );
  const { code, lines, stderr } = await run("logs m1 -n 3 -u boot,etcd");
  assert.deepEqual([code, lines], [0, journal]);
  assert.match(stderr, /^asking again .* without the first boot's output/);
  const commands = readFileSync(sent, "utf8").trim().split("\n");
  assert.deepEqual(
    commands.map((each) => decodeRemoteArgv(each).slice(6)),
    [
      ["--unit=cloud-init-main.service", "--unit=etcd.service", "--all"],
      ["--unit=cloud-final.service", "--unit=etcd.service"],
    ],
  );
});

test("--follow with --until is refused", async () => {
  const { code, stderr } = await run("logs m1 --follow --until 10m");
  assert.equal(code, 2);
  assert.match(stderr, /--until.* cannot be used with .*--follow/);
});

test("a removed member's stored logs are shown, and a member that never was is refused", async () => {
  const name = { since: ms(0), until: ms(60), instanceId: old, units: ["etcd"] };
  objects.set(buildLogKey("m3", name), gzipSync(`${ms(10)} etcd host line 10\n`));
  const { code, lines } = await run(`logs M3 --until ${time(30)}`);
  assert.deepEqual([code, lines], [0, [machine(old), shown(10)]]);
  assert.deepEqual(await run("logs m2"), {
    code: 1,
    lines: [""],
    stderr:
      "the bucket has no logs of m2 for this period\netcd-cluster: there is no member m2; the cluster has m1",
  });
});

test("a member that fails after the login counts as not reached", async () => {
  for (const code of [1, 255]) {
    shell.program("ssh", `: > "$ETCD_LOGGED_IN"; exit ${code}`);
    const ran = await run("logs m1 -n 1");
    assert.deepEqual([ran.code, ran.lines.slice(0, 2)], [0, [machine(current), shown(311)]]);
  }
});

test("a dead machine's last minute is a gap, also with --until", async () => {
  setJournal();
  assert.deepEqual((await run(`logs m1 -n 1 --until ${time(270)}`)).lines, [
    machine(old),
    shown(200),
    gap(240, 270),
  ]);
});

test("a period that --lines cuts short says so", async () => {
  const { stderr } = await run(`logs m1 -n 3 --since ${time(0)}`);
  assert.equal(
    stderr.split("\n").at(-1),
    "these are the last 3 lines; --lines all includes earlier machines",
  );
});

test("a viewer, who may only list the bucket, gets the journal and a note", async () => {
  const list = shell.replies.get("GET") ?? assert.fail();
  shell.replies.set("GET", (request, body) =>
    request.url?.includes(".gz?") ? denied : list(request, body),
  );
  for (const flags of ["", " -n all"]) {
    const { code, lines, stderr } = await run(`logs m1${flags}`);
    assert.deepEqual([code, lines], [0, journal]);
    assert.match(stderr, /^stored logs, .* are left out: .*AccessDenied/);
  }
});

test("if the bucket fails half-way, the journal still gets its machine's line", async () => {
  const list = shell.replies.get("GET") ?? assert.fail();
  shell.replies.set("GET", (request, body) =>
    request.url?.includes("120000ms") ? denied : list(request, body),
  );
  assert.deepEqual((await run("logs m1 -n all")).lines, [
    machine(old),
    ...oldLines.slice(0, 3),
    machine(current),
    ...journal,
  ]);
});

test("what a member has written is escaped and bounded, and hides no other upload", async () => {
  objects.clear();
  const forged = `${ms(10)} etcd \u001b[2Jx\n${machine(current)}\n1 note a\u001bb\n${"9".repeat(400)} etcd late\n`;
  store(old, 0, 60, [10], gzipSync(forged));
  store(old, 60, 120, [70], gzipSync(Buffer.alloc(maxLogUploadBytes + 1)));
  store(old, 120, 180, [130], Buffer.from("not gzip"));
  store(old, 180, 240, [200]);
  objects.set("logs/m1/9999-99-99T00:00:00.000Z_1ms_i-0a.gz", Buffer.of());
  const { lines } = await run("logs m1");
  assert.deepEqual(
    lines.slice(0, 6).map((line) => line.replace(/(this upload is left out): .*/, "$1")),
    [
      machine(old),
      `-- ${time(0)} to ${time(60)}: a\\u{1b}b --`,
      `${time(10)} \\u{1b}[2Jx`,
      `-- ${time(60)} to ${time(120)}: this upload is left out`,
      `-- ${time(120)} to ${time(180)}: this upload is left out`,
      shown(200),
    ],
  );
});

test("events has Auto Scaling's machines, also a removed member's, and the rest if it is denied", async () => {
  const activity = (text: string, second: number, state = "Deleted") =>
    `<member><AutoScalingGroupState>${state}</AutoScalingGroupState><Description>${text}</Description><Cause>it was stopped.</Cause><StartTime>${time(second).replace("+00:00", "Z")}</StartTime></member>`;
  const activities = [
    activity(`Launching a new EC2 instance: ${current}`, 280, "InService"),
    activity(`Terminating EC2 instance: ${old}`, 270),
    activity("Terminating EC2 instance: i-00000009", -10),
  ];
  let isDenied = false;
  // m5 was removed and added again, and the other groups never existed.
  shell.replies.set("DescribeScalingActivities", (_request, body) => {
    if (isDenied) return denied;
    if (!body.includes("-m5&IncludeDeletedGroups=true"))
      return [400, "<ErrorResponse><Error><Code>ValidationError</Code></Error></ErrorResponse>"];
    const result = `<DescribeScalingActivitiesResult><Activities>${activities.join("")}</Activities></DescribeScalingActivitiesResult>`;
    return [200, `<Response>${result}</Response>`];
  });
  const events = [{ at: ms(305), kind: "machine", text: "started" }];
  objects.set("events/m1/20260102T030505000Z-a.json", Buffer.from(JSON.stringify(events)));
  const readRows = async () => {
    const { code, lines, stderr } = await run(`events --since ${time(0)}`);
    return [code, lines.slice(1), stderr.includes("INCOMPLETE: Auto Scaling did not say")];
  };
  const started = "2026-01-02T03:05:05.000Z  m1  machine  started";
  const ended = `2026-01-02T03:04:30.000Z  m5  machine  Auto Scaling removes ${old} (of a removed member or an earlier cluster): it was stopped.`;
  const launched = `2026-01-02T03:04:40.000Z  m5  machine  Auto Scaling launches ${current}`;
  assert.deepEqual(await readRows(), [0, [ended, launched, started], false]);
  isDenied = true;
  assert.deepEqual(await readRows(), [0, [started], true]);
});
