/** Tests the output of `status`, and the plans of the commands that share its diagnosis. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { isClusterAlarm } from "../../../../scripts/cli/aws/alarms.ts";
import { parseBootProgress } from "../../../../scripts/cli/aws/console.ts";
import { runFenceCommand } from "../../../../scripts/cli/commands/fence.ts";
import { runReplaceCommand, runRestartCommand } from "../../../../scripts/cli/commands/replace.ts";
import { runReplaceVolumeCommand } from "../../../../scripts/cli/commands/replaceVolume.ts";
import { runStatusCommand } from "../../../../scripts/cli/commands/status.ts";
import type { SshSession } from "../../../../scripts/cli/remote/sshSession.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import { queryMemberStatus } from "../../../../scripts/cli/status/members.ts";
import { CommandRefusedError } from "../../../../scripts/cli/terminal/errors.ts";
import { buildLossNoticeKey } from "../../../../components/contract/stored/lossNotices.ts";
import { buildResourceLossKey } from "../../../../components/contract/stored/resourceLosses.ts";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import { buildStateWithOutputs, hostKey, outputs } from "../../../support/operatorStack.ts";
import { frozen, healthy, noQuorum, stopped } from "../agentAnswers.ts";
import { capture } from "../capture.ts";
import { confirmByFlag } from "../confirmation.ts";
import { member, outcome } from "../outcomes.ts";
import { production, staging, startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});
for (const name of Object.keys(process.env)) {
  if (name.startsWith("AWS_")) Reflect.deleteProperty(process.env, name);
}
Object.assign(process.env, shell.variables, { AWS_PROFILE: "staging" });
setClusterSelection({ stack: "dev" });

/** A cluster whose members answer every command of the agent with these values. */
function deploy(...answers: object[]): void {
  const names = answers.map((_, at) => `m${at + 1}`);
  const stack = {
    ...outputs,
    members: names.map((name) => ({ ...member, name, groupName: `dev-${name}` })),
    memberHostKeys: Object.fromEntries(names.map((name) => [name, hostKey(name)])),
    backupBucket: `dev-${staging}-eu-central-1`,
    deletionProtection: false,
  };
  shell.reset(buildStateWithOutputs(stack).deployment.resources);
  const cases = answers.map((each, at) => `*" m${at + 1} "*) echo '${JSON.stringify(each)}';;`);
  shell.program("ssh", `case "$*" in ${cases.join(" ")} esac`);
}

const alarm = (StateValue: string) =>
  JSON.stringify({
    MetricAlarms: [
      {
        AlarmName: "dev-fsync-slow",
        StateValue,
        AlarmDescription: "See docs/operations.md#corrupt. (docs/operations.md#fsync-slow)",
        Dimensions: [{ Name: "Cluster", Value: "dev" }],
      },
    ],
  });

test("a frozen member: the whole status, in 80 columns", async () => {
  const notice =
    "AWS retires the host of this machine in an hour, so it is replaced in its turn, long before";
  deploy({ ...healthy, role: "leader" }, { ...healthy, notice }, frozen);
  shell.results.set("DescribeAlarms", alarm("OK"));
  const { result, text } = await capture(async () => runStatusCommand(false, false));
  assert.equal(result, 3);
  assert.equal(
    text,
    `dev serves, but m3 is not healthy.
stack dev, account ${staging}, eu-central-1

MEMBER  ZONE  ROLE      SIZE     QUOTA    FREE    HEALTH
m1      1a    leader    1.0 GiB  2.0 GiB  16 GiB  healthy
m2      1a    follower  1.0 GiB  2.0 GiB  16 GiB  healthy
m3      1a    -         -        2.0 GiB  16 GiB  etcd is frozen

m2: AWS retires the host of this machine in an hour, so it is replaced in its
  turn, long before
quorum: etcd's member list is not known
alarms raised: none
the bucket cannot be read: control/cluster.json in dev-${staging}-eu-central-1
  is not a cluster's record
deletion protection is OFF: \`pulumi destroy\` deletes data and backups

Next:
  etcd-cluster restart m3 --stack dev
      restarts its etcd, which loses no data
  etcd-cluster replace m3 --stack dev
      if it stays so: a new machine
`,
  );
});

test("the second region is as recent as the best-informed member says", async () => {
  const show = async (...copies: (object | undefined)[]) => {
    deploy(...copies.map((copy) => ({ ...healthy, upkeep: { at: 1, problems: {}, copy } })));
    const { text } = await capture(async () => runStatusCommand(false, false));
    return /^backup copy: (.*)/m.exec(text)?.[1];
  };
  const hoursAgo = (hours: number) => ({ copiedAt: Date.now() - hours * 3_600_000 });
  assert.equal(await show(hoursAgo(9), hoursAgo(5), {}), "its newest backup was taken 5 h ago");
  assert.equal(await show({}), "no backup is known to have arrived");
  assert.equal(await show(undefined), undefined);
});

test("etcd's errors are shown only on request", async () => {
  deploy(healthy, healthy, frozen);
  assert.ok(
    (await capture(async () => runStatusCommand(false, true))).text.includes(frozen.health),
  );
});

test("a raised alarm sets the exit code and leaves `healthy`; one that cannot be read sets nothing", async () => {
  const run = async (alarms: string) => {
    deploy(healthy);
    shell.results.set("DescribeAlarms", alarms);
    const { result, text } = await capture(async () => runStatusCommand(true, false));
    const shown = JSON.parse(text) as {
      healthy: boolean;
      summary: string;
      next: { command: string }[];
    };
    return [result, shown.healthy, shown.summary, ...shown.next.map(({ command }) => command)];
  };
  assert.deepEqual(await run(alarm("ALARM")), [
    3,
    true,
    "dev serves (1 of 1 members is up), but the alarm fsync-slow is raised.",
    "etcd-cluster runbook fsync-slow",
  ]);
  assert.deepEqual(await run("denied"), [0, true, "dev is healthy: 1 of 1 members is up."]);
});

test("the last lost machine or volume is shown, and changes neither verdict nor exit code", async () => {
  deploy(healthy);
  const now = Date.now();
  const machine = { at: now - 6 * 86_400_000, member: "m2", kind: "machine", id: "i-0000000a" };
  const volume = { at: now - 60_000, member: "m2", kind: "volume", id: "vol-0000000b" };
  const expired = { ...machine, at: now - 8 * 86_400_000, id: "i-0000000c" };
  const repeated = { ...machine, at: now - 1000 };
  const record = { clusterUid: randomUUID(), generation: 1, source: { kind: "new" } };
  shell.results.set("DescribeAlarms", alarm("OK"));
  shell.replies.set("GET", ({ url = "" }) => {
    const prefix = new URL(url, "http://s3").searchParams.get("prefix");
    if (prefix === null) return [200, JSON.stringify(record)];
    const contents = [expired, machine, volume, repeated]
      .map(buildResourceLossKey)
      .flatMap((key) => (key.startsWith(prefix) ? `<Contents><Key>${key}</Key></Contents>` : []));
    return [200, `<ListBucketResult>${contents.join("")}</ListBucketResult>`];
  });
  const { result, text } = await capture(async () => runStatusCommand(false, false));
  const time = `${new Date(volume.at).toISOString().slice(0, 19)}Z`;
  assert.deepEqual(
    [result, text.match(/^dev .*|.*loss.*/gm)],
    [
      0,
      [
        "dev is healthy: 1 of 1 members is up.",
        `last loss: m2's volume, noticed ${time} (2 losses in 7 days)`,
      ],
    ],
  );
  const json = await capture(async () => runStatusCommand(true, false));
  const { bucket } = JSON.parse(json.text) as { bucket: { recentLosses: unknown } };
  assert.deepEqual([json.result, bucket.recentLosses], [0, [volume, machine]]);
});

test("possible data loss and a diverged copy are shown, and change neither verdict nor exit code", async () => {
  const folder = "set-aside-1-2026-12-17T150310.000Z";
  deploy({ ...healthy, divergedCopies: [{ folder, at: 1 }] });
  const at = Date.now() - 6 * 86_400_000;
  const source = `control/sources/${"a".repeat(64)}`;
  const key = buildLossNoticeKey({ member: "m1", at, generation: 2, source });
  const notice = { what: "the cluster recovered", copy: "m1", missing: "writes after revision 7" };
  const record = {
    clusterUid: randomUUID(),
    generation: 2,
    source: { kind: "snapshot", key: source },
  };
  shell.results.set("DescribeAlarms", alarm("OK"));
  shell.replies.set("GET", ({ url = "" }) => {
    const { pathname, searchParams } = new URL(url, "http://s3");
    const prefix = searchParams.get("prefix");
    if (prefix === null) return [200, JSON.stringify(pathname.endsWith(key) ? notice : record)];
    const contents = key.startsWith(prefix) ? `<Contents><Key>${key}</Key></Contents>` : "";
    return [200, `<ListBucketResult>${contents}</ListBucketResult>`];
  });
  const { result, text } = await capture(async () => runStatusCommand(false, false));
  assert.equal(result, 0);
  assert.match(text, /^dev is healthy: 1 of 1 members is up\.$/m);
  assert.equal(
    /^possible data loss.*(?=\nrestorable)/ms.exec(text)?.[0],
    `possible data loss at ${new Date(at).toISOString().slice(0, 19)}Z: the cluster recovered. May be
  missing: writes after revision 7.
Restart clients that cache without watching, such as Vault, if they have run
  since before the recovery: they may serve what was lost, and lose the writes
  that they acknowledge.
m1: /var/lib/etcd/${folder} differed from the
  majority's data, and may hold acknowledged writes:
  \`etcd-cluster runbook find-the-writes-that-a-diverged-member-had\``,
  );
  const json = await capture(async () => runStatusCommand(true, false));
  const shown = JSON.parse(json.text) as {
    verdict: string;
    bucket: { possibleDataLoss: unknown };
    members: { divergedCopies: unknown }[];
  };
  assert.deepEqual(
    [json.result, shown.verdict, shown.bucket.possibleDataLoss, shown.members[0]?.divergedCopies],
    [
      0,
      "healthy",
      [{ at, cause: "recovery", member: "m1", generation: 2, ...notice }],
      [{ folder, at: 1 }],
    ],
  );
});

test("fencing counts the members that serve, not those that have a machine", async () => {
  deploy(healthy, healthy, frozen);
  const { text } = await capture(async () => runFenceCommand(["m1"], 1, confirmByFlag(false)));
  assert.match(
    text,
    /^that leaves 1 of 3 members serving \(m3: etcd is frozen\): the cluster stops serving$/m,
  );
});

test("a frozen member's machine, as its group names it, is terminated only while the others serve", async () => {
  const group = `<AutoScalingGroups><member><DesiredCapacity>1</DesiredCapacity><Instances><member><InstanceId>i-1</InstanceId></member></Instances><Tags><member><Key>${ownerTagKeys.cluster}</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>`;
  const run = async (...answers: object[]) => {
    deploy(...answers);
    shell.results.set("DescribeAutoScalingGroups", group);
    const { result } = await capture(async () => runReplaceCommand("m3", 0, confirmByFlag(true)));
    return [
      result instanceof CommandRefusedError,
      shell.calls.filter((call) => call.includes("Terminate")).length,
    ];
  };
  assert.deepEqual(await run(healthy, healthy, frozen), [false, 1]);
  assert.deepEqual(await run(healthy, noQuorum, frozen), [true, 0]);
  assert.deepEqual(await run(noQuorum, frozen, frozen), [true, 0]);
});

test("replace only waits for a machine that terminates, or that boots and is young", async () => {
  const group = `<AutoScalingGroups><member><DesiredCapacity>1</DesiredCapacity><Instances><member><InstanceId>i-2</InstanceId></member></Instances><Tags><member><Key>${ownerTagKeys.cluster}</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>`;
  /** m3 is as described for its first answer, and then serves on i-1. */
  const run = async (first: string, state: string, ageMinutes: number) => {
    deploy(healthy, healthy, healthy);
    const asked = shell.file(randomUUID());
    const verified = { id: "1", clusterId: "1", version: "3.6.0", revision: 1, dbSizeBytes: 1 };
    const answer = JSON.stringify({ ...healthy, ...verified, name: "m3", checkedAt: new Date() });
    shell.program(
      "ssh",
      `case "$*" in *" m3 "*) [ -e ${asked} ] || { : > ${asked}; ${first}; exit; };; esac; echo '${answer}'`,
    );
    shell.results.set("DescribeAutoScalingGroups", group);
    const launchTime = new Date(Date.now() - 60_000 * ageMinutes).toISOString();
    const instance = `<instanceState><name>${state}</name></instanceState><launchTime>${launchTime}</launchTime>`;
    shell.replies.set("DescribeInstances", () => [
      200,
      `<R><reservationSet><item><instancesSet><item>${instance}</item></instancesSet></item></reservationSet></R>`,
    ]);
    const { result } = await capture(async () => runReplaceCommand("m3", 5, confirmByFlag(true)));
    return [result, shell.calls.filter((call) => call.includes("Terminate")).length];
  };
  assert.deepEqual(await run("exit 255", "running", 9), [0, 0]);
  assert.deepEqual(await run("exit 255", "shutting-down", 600), [0, 0]);
  assert.deepEqual(await run("exit 255", "running", 11), [0, 1]);
  assert.deepEqual(await run(`echo '${JSON.stringify(frozen)}'`, "running", 9), [0, 1]);
});

test("replace shows why Auto Scaling does not name the machine", async (t) => {
  deploy(healthy, healthy, frozen);
  const error = "<Error><Code>ValidationError</Code><Message>its own words</Message></Error>";
  shell.replies.set("DescribeAutoScalingGroups", () => [400, `<R>${error}</R>`]);
  t.after(() => shell.replies.delete("DescribeAutoScalingGroups"));
  const { result } = await capture(async () => runReplaceCommand("m3", 0, confirmByFlag(true)));
  assert.ok(result instanceof CommandRefusedError);
  assert.equal(result.message, "AWS does not say which machine m3 has: its own words");
});

test("replace names both accounts when it cannot terminate a machine with these credentials", async (t) => {
  deploy(healthy, healthy, frozen);
  process.env["AWS_PROFILE"] = "production";
  t.after(() => (process.env["AWS_PROFILE"] = "staging"));
  const { result } = await capture(async () => runReplaceCommand("m3", 0, confirmByFlag(true)));
  assert.match(String(result), new RegExp(`for account ${production}.*account ${staging}`));
});

test("under NOSPACE a member is back when it votes again", async () => {
  const full = { ...healthy, health: "memberID:1 alarm:NOSPACE " };
  deploy(full, full, full);
  const { result, text } = await capture(async () =>
    runRestartCommand("m3", 0, confirmByFlag(true)),
  );
  assert.equal(result, 0);
  assert.match(text, /^m3: serving on i-1 after/m);
});

test("the agent's refusal of a restart is the command's", async () => {
  deploy({ ...healthy, refusal: "it has to wait" });
  const { result } = await capture(async () => runRestartCommand("m1", 0, confirmByFlag(true)));
  assert.deepEqual(result, new CommandRefusedError("m1 was not restarted: it has to wait"));
});

test("a slow agent is told from a broken SSH", async () => {
  const contactWith = async (code: number) => {
    const session = {
      run: (_: string, command: string) =>
        Promise.resolve(
          command === "true" ? { ...outcome, code } : { ...outcome, code: -1, timedOut: true },
        ),
    };
    return (await queryMemberStatus(session as unknown as SshSession, member)).contact;
  };
  assert.deepEqual([await contactWith(0), await contactWith(255)], ["agentSlow", "noSsh"]);
});

const showStatus = async (verbose = false) => capture(async () => runStatusCommand(false, verbose));
const entry = (id: string, name: string, isLearner = false) => ({
  id,
  name,
  isLearner,
  peerUrls: [`https://${id}:2380`],
});
const threeVoters = [1, 2, 3].map((at) => entry(`a${at}`, `m${at}`));

function deployWithList(etcdMembers: object[], m3: object = healthy): void {
  deploy(
    ...[healthy, healthy, m3].map((each, at) => ({ memberId: `a${at + 1}`, etcdMembers, ...each })),
  );
}

test("the quorum is that of etcd's member list", async () => {
  const show = async (list: object[], m3?: object) => {
    deployWithList(list, m3);
    const { result, text } = await showStatus();
    return [result, ...(/^quorum: (.*)\nalarms/ms.exec(text)?.[1]?.split("\n") ?? [])];
  };
  const usual = "needs 2 of 3 voters, 3 known to serve; survives the loss of 1";
  assert.deepEqual(await show(threeVoters), [0, usual]);
  assert.deepEqual(await show([...threeVoters, entry("b", "")]), [
    3,
    "needs 3 of 4 voters, 3 known to serve; survives the loss of none",
    "etcd's voter b (never started, https://b:2380) is not in the stack",
  ]);
  assert.deepEqual(await show([...threeVoters, entry("b", "x", true)]), [
    3,
    usual,
    "etcd's learner b (x, https://b:2380) is not in the stack",
  ]);
  assert.deepEqual(await show(threeVoters.slice(0, 2), { ...noQuorum, etcdMembers: threeVoters }), [
    3,
    "needs 2 of 2 voters, 2 known to serve; survives the loss of none",
    "m3 is not a voter in etcd's member list",
  ]);
});

test("every plan counts a voter that was added by hand", async () => {
  deployWithList([...threeVoters, entry("b", "")]);
  const no = confirmByFlag(false);
  for (const plan of [
    async () => runFenceCommand(["m3"], 0, no),
    async () => runRestartCommand("m3", 0, no),
    async () => runReplaceCommand("m3", 0, no),
    async () => runReplaceVolumeCommand(["m3"], 0, no),
  ]) {
    assert.match(
      (await capture(plan)).text,
      /that leaves 2 of 4 members serving: the cluster stops serving\netcd's voter b /,
    );
  }
  deployWithList([...threeVoters, entry("b", "x")], frozen);
  const { result } = await capture(async () => runReplaceCommand("m3", 0, no));
  assert.match(String(result), /m3 is not replaced .* 2 of 4 .*: the cluster may stop serving/);
});

test("a volume is not replaced at the cost of a quorum, under NOSPACE or on old facts", async () => {
  const full = { ...healthy, health: "memberID:1 alarm:NOSPACE " };
  const old = { ...healthy, ageMs: 30_001 };
  for (const answers of [
    [full, full, frozen],
    [healthy, old, old],
  ]) {
    deploy(...answers);
    const { result } = await capture(async () =>
      runReplaceVolumeCommand(["m1"], 0, confirmByFlag(false)),
    );
    assert.match(String(result), /dev serves, and would have no quorum without m1/);
  }
});

test("a busy agent's facts have their age, and count for 30 seconds", async () => {
  deploy({ ...healthy, ageMs: 30_000 });
  const recent = await showStatus();
  assert.equal(recent.result, 0);
  assert.match(recent.text, /^m1: its agent is busy, and its facts are 30 s old$/m);
  deploy(healthy, { ...healthy, ageMs: 30_001 }, frozen);
  const { text } = await capture(async () => runStatusCommand(true, false));
  const { ageMs, cause, health } =
    (JSON.parse(text) as { members: Record<string, unknown>[] }).members[1] ?? {};
  assert.deepEqual(
    [ageMs, cause, health],
    [30_001, "agentSlow", "its health is not known; its last role: follower"],
  );
  const { result } = await capture(async () => runReplaceCommand("m3", 0, confirmByFlag(false)));
  assert.match(String(result), /m3 is not replaced .*\(m2: its agent is slow\)/);
});

test("a single member whose etcd does not start lacks no quorum, and needs no restore", async () => {
  const agent = { ...stopped.agent, reason: "needs a quorum. Run `etcd-cluster restore`" };
  for (const etcdFailure of ["EACCES", undefined]) {
    deploy({ ...stopped, service: "activating", agent, etcdFailure });
    for (const verbose of [false, true]) {
      const { text } = await showStatus(verbose);
      assert.match(text, /^dev is down: etcd does not run\.$/m);
      assert.doesNotMatch(text, /needs a quorum|restore/);
      assert.equal(/^m1: etcd cannot be executed: (.*)/m.exec(text)?.[1], etcdFailure);
    }
  }
});

test("the volume in use and the facts that are not known are named", async () => {
  deploy({ ...healthy, volumeId: "vol-09", unknown: { notice: "EIO" } });
  assert.match(
    (await showStatus()).text,
    /^m1: not known \(notice\): EIO\nm1 has the volume vol-09, not the stack's vol-01:/m,
  );
});

/** A bucket with a month of backups, whose listings all begin with an empty page. */
function fillBucket(failingPrefix = "none", moreKeys: readonly string[] = []): void {
  const position = (day: string) => `g000001-t0000000002-i${day.padStart(16, "0")}`;
  const keys = ["01", "29"].flatMap((day) => [
    `backups/m1/${position(day)}-r${"1".repeat(16)}-202601${day}T000000Z-${"a".repeat(64)}.db`,
    `journal/m1/${position(day)}-n00000001-202601${day}T000000000Z-${"a".repeat(64)}.log`,
  ]);
  keys.push(buildLossNoticeKey({ member: "m1", at: Date.now(), generation: 1 }), ...moreKeys);
  const record = { clusterUid: randomUUID(), generation: 1, source: { kind: "new" } };
  shell.replies.set("GET", ({ url = "" }) => {
    const { searchParams } = new URL(url, "http://s3");
    const prefix = searchParams.get("prefix");
    if (prefix === null) return [200, JSON.stringify(record)];
    if (prefix.startsWith(failingPrefix))
      return [400, "<Error><Code>RequestTimeout</Code><Message>slow</Message></Error>"];
    const page = searchParams.has("continuation-token")
      ? keys
          .filter((key) => key.startsWith(prefix))
          .map((key) => `<Contents><Key>${key}</Key></Contents>`)
          .join("")
      : "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>";
    return [200, `<ListBucketResult>${page}</ListBucketResult>`];
  });
}

const wholeMonth = /^restorable from 2026-01-01T00:00:01Z to 2026-01-29T00:00:01Z$/m;

test("an empty, truncated page does not end a listing", async () => {
  deploy(healthy);
  fillBucket();
  const { text } = await showStatus();
  assert.match(text, wholeMonth);
  assert.match(text, /^possible data loss at /m);
});

test("replaced certificates get one note until they expire, and leave the exit code", async () => {
  deploy(healthy);
  shell.results.set("DescribeAlarms", alarm("OK"));
  fillBucket("none", [
    "certificates/3001-01-01/consumer-a/replaces/2999-01-01_2999-02-01_2999-03-01",
    "certificates/3001-01-01/consumer-b/replaces/2000-01-01_3000-01-01/remind/30",
    "certificates/3001-01-01/operator/replaces/2999-01-01",
  ]);
  const { result, text } = await showStatus();
  assert.equal(result, 0);
  assert.deepEqual(text.replaceAll("\n  ", " ").match(/^replaced.*/gm), [
    "replaced certificates, still trusted: consumer-b until 3000-01-01; consumer-a, operator until 2999-01-01; consumer-a until 2999-02-01; 1 more with --verbose",
  ]);
  assert.match((await showStatus(true)).text, /; consumer-a until 2999-03-01$/m);
  fillBucket("none", ["certificates/3001-01-01/operator/replaces/2000-01-01/remind/30"]);
  assert.doesNotMatch((await showStatus()).text, /^replaced/m);
  fillBucket("certificates/");
  assert.match((await showStatus()).text, /^replaced certificates: not known: slow$/m);
});

test("a listing that times out hides no other fact of the bucket", async () => {
  deploy(healthy);
  fillBucket("journal/");
  assert.match(
    (await showStatus()).text,
    /^possible data loss at .*^restorable: not known: slow$/ms,
  );
  fillBucket("events/");
  const { text } = await showStatus();
  assert.match(text, /^notices of data loss: not known: slow$/m);
  assert.match(text, wholeMonth);
});

test("what a boot waits for is its last complaint on the console, until it is through", () => {
  const console = (...lines: string[]) =>
    lines.map((line) => `[ 9.1] cloud-init[7]: == boot: ${line} (3 s)\r\n`).join("");
  const stuck = [
    "member m3 of shop",
    "config/m3/approved: 404",
    "gave up: the approved desired state",
    "not done; retrying",
  ];
  assert.equal(parseBootProgress(console(...stuck)), "config/m3/approved: 404");
  assert.equal(parseBootProgress(console(...stuck, "the agent takes over")), undefined);
  assert.equal(
    parseBootProgress(`${console("the agent takes over")}== boot: no \u001b[2Jkey\r\n`),
    "no \\u{1b}[2Jkey",
  );
  assert.equal(parseBootProgress(""), undefined);
});

test("the load balancer's alarm is the cluster's, but not that of a longer name", () => {
  const isOwn = (Value: string) =>
    isClusterAlarm("etcd", { Dimensions: [{ Name: "LoadBalancer", Value }] });
  assert.deepEqual(["net/etcd/0123", "net/etcd-dev/0123"].map(isOwn), [true, false]);
});
