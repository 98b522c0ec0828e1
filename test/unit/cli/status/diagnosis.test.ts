/** Tests the diagnosis and the first suggested command for every kind of `make fault`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../../../../lab/cli/fault/kinds.ts";
import { loadManualSections } from "../../../../scripts/cli/commands/runbook.ts";
import { setClusterSelection } from "../../../../scripts/cli/stack/selection.ts";
import { activateTargetCluster } from "../../../../scripts/cli/stack/target.ts";
import {
  listSuggestedCommands,
  summarizeClusterHealth,
} from "../../../../scripts/cli/status/advice.ts";
import {
  chooseReplacementMethod,
  diagnoseCluster,
} from "../../../../scripts/cli/status/diagnosis.ts";
import { describeRemainingQuorum } from "../../../../scripts/cli/status/quorum.ts";
import { formatStatusDetails, wrapText } from "../../../../scripts/cli/status/report.ts";
import {
  buildMemberStatusRow,
  type MemberInstanceStatus,
} from "../../../../scripts/cli/status/members.ts";
import { frozen, healthy, noQuorum, stopped, waitingFor } from "../agentAnswers.ts";
import { member, outcome } from "../outcomes.ts";

/** An agent's answer, or what AWS says about a machine without SSH. */
type State = Record<string, unknown> | { aws: MemberInstanceStatus };

const silent = (aws: MemberInstanceStatus = { machineState: "running" }) => ({ aws });

function examine(states: State[], alarm?: string) {
  const members = states.map((state, at) => {
    const own = { ...member, name: `m${at + 1}` };
    return "aws" in state
      ? {
          ...buildMemberStatusRow(own, { ...outcome, code: 255, stderr: "closed" }),
          ...(state.aws as object),
        }
      : buildMemberStatusRow(own, { ...outcome, stdout: JSON.stringify(state) });
  });
  const findings = { members, alarms: { raised: alarm ? [{ name: alarm, runbook: alarm }] : [] } };
  const diagnosis = diagnoseCluster(findings);
  return { findings, diagnosis, next: listSuggestedCommands(diagnosis, findings) };
}

await activateTargetCluster({ bucket: "b", region: "eu-central-1" });

const onM3 = (state: State) => [healthy, healthy, state];
const well = onM3(healthy);
const wait = "status --watch";
const crashing = { ...stopped, service: "activating" };
const hanging = { ...frozen, ...waitingFor("volumeHangs"), health: "its volume hangs" };
const waiting = (name: string) => onM3({ ...stopped, ...waitingFor(name) });
const etcdAlarm = (name: string) => ({ ...healthy, health: `memberID:1 alarm:${name} ` });
const full = etcdAlarm("NOSPACE");
const booting = onM3(silent({ boot: "waiting for S3" }));

/** The members while the fault lasts, the cause, the first command, and an alarm that it raises. */
const faults: Record<string, [State[], string, string?, string?]> = {
  process: [onM3(crashing), "etcdDown", "logs m3"],
  stop: [onM3(frozen), "frozen", "restart m3"],
  agent: [well, "healthy"],
  memory: [onM3(crashing), "etcdDown", "logs m3"],
  machine: [onM3(silent({ machineState: "terminated" })), "noSsh", wait],
  power: [onM3(silent({ machineState: "terminated" })), "noSsh", wait],
  boot: [booting, "booting", wait],
  terminate: [onM3(silent({ machineState: "shutting-down" })), "noSsh", wait],
  announce: [waiting("nextMachine"), "waiting", wait],
  volume: [waiting("volume"), "waiting", wait],
  detach: [waiting("volume"), "waiting", wait],
  hardware: [waiting("volume"), "waiting", wait],
  stall: [onM3(hanging), "volumeHangs", wait],
  ebs: [[hanging, hanging, hanging], "volumeHangs", "runbook volume-hangs"],
  stuck: [waiting("volume"), "waiting", wait],
  hang: [onM3(hanging), "volumeHangs", wait],
  errors: [onM3(crashing), "etcdDown", "logs m3"],
  full: [onM3({ ...crashing, freeBytes: 0 }), "diskFull", "runbook a-volume-is-full"],
  rot: [onM3(etcdAlarm("CORRUPT")), "corrupt", "runbook corrupt"],
  data: [waiting("damaged"), "waiting", "runbook waits-and-what-ends-them"],
  zone: [onM3(silent()), "noSsh", wait],
  peers: [onM3(noQuorum), "cutOff", wait],
  link: [onM3(noQuorum), "cutOff", wait],
  slow: [well, "healthy", "runbook leader-changes", "leader-changes"],
  s3: [well, "healthy", "runbook journal-old", "journal-old"],
  clock: [well, "healthy"],
  certificate: [
    onM3({ ...crashing, isCertificateExpired: true }),
    "certificateExpired",
    "pulumi up",
  ],
  weather: [well, "healthy"],
  launch: [onM3(silent({ hasNoMachine: true })), "noMachine", wait],
  nospace: [[full, full, full], "databaseFull", "runbook no-space"],
  hand: [well, "healthy", "runbook members-unexpected", "members-unexpected"],
  hostile: [well, "healthy", "runbook member-distrusted", "member-distrusted"],
  heal: [well, "healthy"],
};

test("the table has every kind of fault", () => {
  assert.deepEqual(Object.keys(faults).sort(), Object.keys(faultKinds).sort());
});

const runbooks = loadManualSections().map(({ name }) => name);
const shorten = (command = "") => command.replace("etcd-cluster ", "");

for (const [kind, [states, cause, command = "", alarm]] of Object.entries(faults)) {
  test(`${kind}: ${cause}; ${command || "nothing to do"}`, () => {
    const report = examine(states, alarm);
    const { diagnosis, next, findings } = report;
    assert.deepEqual(
      [diagnosis.sick[0]?.cause ?? "healthy", shorten(next[0]?.command), diagnosis.isAllWell],
      [cause, command, command === ""],
    );
    const text = `${wrapText(summarizeClusterHealth("shop", diagnosis, findings))}\n${formatStatusDetails(report, 0, false)}`;
    assert.doesNotMatch(text, /.{81}/);
    for (const [, name = ""] of text.matchAll(/cluster runbook (\S+)/g)) {
      assert.ok(runbooks.includes(name), name);
    }
  });
}

test("a cluster that `migrate out` has left is not sent to repair, unless a member is corrupt", () => {
  const moved = "memberID:470021465444  alarm:CORRUPT";
  const describe = (health: string) => {
    const state = { ...healthy, health };
    const { diagnosis, findings, next } = examine([state, state, state]);
    const summary = summarizeClusterHealth("shop", diagnosis, findings);
    return [summary, ...next.map(({ command }) => shorten(command))];
  };
  assert.deepEqual(describe(moved), [
    "shop accepts no writes: `migrate out` has moved its keys to another etcd.",
    "etcdctl -- alarm disarm",
  ]);
  assert.deepEqual(describe(`${moved}; alarm:CORRUPT`), [
    "shop accepts no writes: etcd has raised its CORRUPT alarm.",
    "runbook corrupt",
  ]);
});

const failedBackup = { ...healthy, upkeep: { at: 1, problems: { backup: "no room" } } };
const looping = {
  ...stopped,
  agent: { state: "starting" },
  crashLoop: { count: 3, cause: "boom", isApplying: true },
};

const atLimit = {
  ...healthy,
  connectionLimit: { count: 420, topAddresses: [{ address: "10.0.0.9", count: 420 }] },
};

test("members at their connection limit count for the quorum", () => {
  const { diagnosis } = examine([atLimit, atLimit, atLimit]);
  assert.equal(
    describeRemainingQuorum(diagnosis, ["m1"]).split("\n")[0],
    "that leaves 2 of 3 members serving",
  );
  assert.equal(chooseReplacementMethod(diagnosis.members[0]), "agent");
});

const blocked = { ...healthy, areClientsBlocked: true };

test("members that block clients count for the quorum, and are named", () => {
  const { diagnosis, next } = examine([blocked, blocked, blocked]);
  assert.deepEqual(
    [diagnosis.verdict, diagnosis.isAllWell, diagnosis.members[0]?.cause],
    ["clientsBlocked", false, "clientsBlocked"],
  );
  assert.equal(chooseReplacementMethod(diagnosis.members[0]), "agent");
  assert.deepEqual(
    next.map(({ command }) => shorten(command)),
    [wait, "runbook clients-are-blocked"],
  );
});

const clusters: [string, State[], string][] = [
  ["serves, but m3 accepts no new connection", onM3(atLimit), "runbook too-many-connections"],
  [
    "serves, but m1, m2, m3 accept no new connection",
    [atLimit, atLimit, atLimit],
    "runbook too-many-connections",
  ],
  [
    "serves, but m1, m2, m3 are not healthy",
    [atLimit, atLimit, frozen],
    "runbook too-many-connections",
  ],
  [
    "serves, but m2, m3 are not healthy",
    [healthy, atLimit, hanging],
    "runbook too-many-connections",
  ],
  ["is healthy: 3 of 3 members are up", well, ""],
  ["accepts no writes: its database is full", [full, full], "runbook no-space"],
  ["is down: it has no quorum", [noQuorum, silent({ isFenced: true })], "unfence m2"],
  ["is down: it has no quorum", [noQuorum, frozen, frozen], "restart m2"],
  ["is down: it has no quorum", [noQuorum, crashing, crashing], "runbook no-leader"],
  ["is down: it has no quorum", [{ ...stopped, ...waitingFor("operator") }], "restore"],
  ["may be down: no member that answers has a quorum", [noQuorum, silent(), silent()], wait],
  [
    "cannot be reached by SSH, so it is not known whether it serves",
    [silent(), silent()],
    "alarms",
  ],
  ["serves, but m3 is not healthy", onM3({ ...frozen, isDefragmenting: true }), wait],
  [
    "serves, but m3 is not healthy",
    onM3(silent({ hasNoMachine: true, isLaunchSuspended: true })),
    "runbook no-machine-starts",
  ],
  [
    "serves, but m3 is not healthy",
    onM3(silent({ boot: "config/m3/approved: 404" })),
    "printf 'wanted\\n' | aws s3 cp - s3://b/config/m3/approved --region eu-central-1",
  ],
  [
    "has members in different etcd clusters",
    onM3({ ...healthy, clusterId: "c2" }),
    "runbook cluster-id-mismatch",
  ],
  ["serves (1 of 1 members is up), but backup failed on m1", [failedBackup], "status --verbose"],
  [
    "is down: etcd crashes on an entry of its log",
    [noQuorum, looping, looping],
    "runbook etcd-keeps-crashing",
  ],
  ["serves, but m3 is not healthy", [healthy, healthy, looping], "runbook etcd-keeps-crashing"],
  ["is down: etcd does not run", [{ ...stopped, agent: { state: "failing" } }], "logs m1"],
  [
    "serves (1 of 1 members is up), but the agent of m1 is stopped",
    [{ ...healthy, isAgentStopped: true }],
    "ssh m1 -- sudo systemctl start agent-boot",
  ],
  [
    "serves (1 of 1 members is up), but the root disk of m1 is full",
    [{ ...healthy, isRootDiskFull: true }],
    "runbook the-root-disk-is-full",
  ],
  [
    "serves (1 of 1 members is up), but m1 could not be replaced",
    [{ ...healthy, hasNoSuccessor: true }],
    "runbook a-member-could-not-be-replaced",
  ],
];

for (const [summary, states, command] of clusters) {
  test(`shop ${summary}; ${command || "nothing to do"}`, () => {
    const { diagnosis, findings, next } = examine(states);
    assert.deepEqual(
      [
        summarizeClusterHealth("shop", diagnosis, findings),
        diagnosis.healthy,
        shorten(next[0]?.command),
      ],
      [`shop ${summary}.`, command === "", command],
    );
  });
}

test("a member that lacks a resource is told to refresh, not to wait or unfence", () => {
  const cases: [State[], string][] = [
    [
      onM3(silent({ isFenced: true, deletedResource: "network interface" })),
      "m3: its network interface was deleted",
    ],
    [[silent({ deletedResource: "group" })], "m1: its group was deleted"],
  ];
  for (const [states, note] of cases) {
    const report = examine(states);
    assert.deepEqual(formatStatusDetails(report, 0, false).match(/^m\d: .*/gm), [note]);
    assert.deepEqual(
      report.next.map(({ command }) => shorten(command)),
      ["pulumi up --refresh", "runbook something-was-deleted"],
    );
  }
});

test("who replaces the last member's machine", () => {
  const cases: [State[], string][] = [
    [well, "agent"],
    [onM3(frozen), "ec2"],
    [onM3(hanging), "ec2"],
    [onM3(silent()), "ec2"],
    [[healthy, healthy, healthy, frozen, frozen], "ec2"],
    [onM3(silent({ isFenced: true })), "refuse"],
    [[healthy, frozen, silent()], "refuse"],
    [[silent(), silent(), silent()], "refuse"],
    [[noQuorum, frozen, noQuorum], "refuse"],
    [[hanging, hanging, { ...hanging, service: "inactive" }], "refuse"],
    [[noQuorum, stopped, stopped], "agent"],
    // Under NOSPACE the others still are a quorum.
    [[full, full, silent()], "ec2"],
    [[full, frozen, silent()], "refuse"],
    // These need no AWS credentials.
    [waiting("damaged"), "agent"],
    [onM3({ ...crashing, freeBytes: 0 }), "agent"],
    [onM3({ ...stopped, agent: { state: "refused" } }), "agent"],
    [[healthy], "agent"],
    [[stopped], "agent"],
    [onM3({ ...hanging, service: "inactive" }), "ec2"],
    [onM3({ ...stopped, agent: { state: "failing" } }), "ec2"],
  ];
  assert.deepEqual(
    cases.map(([states]) => examine(states).diagnosis.members.map(chooseReplacementMethod).at(-1)),
    cases.map(([, way]) => way),
  );
});

test("a plan tells a certain outage from a possible one", () => {
  const rest = (state: State) =>
    describeRemainingQuorum(examine(onM3(state)).diagnosis, ["m1"]).split("\n")[0] ?? "";
  assert.equal(rest(full), "that leaves 2 of 3 members serving");
  assert.match(rest(silent()), /^that leaves 1 of 3 .*: the cluster may stop serving$/);
});

test("the widest row fits 80 columns", () => {
  const wide = { ...noQuorum, dbSizeBytes: 1000 * 2 ** 20, freeBytes: 1000 * 2 ** 20 };
  const report = examine([wide, wide, silent({ machineState: "shutting-down" })]);
  assert.doesNotMatch(formatStatusDetails(report, 0, false), /.{81}/);
});

test("the commands in an agent's messages can be pasted, with and without --verbose", (t) => {
  setClusterSelection({ stack: "staging" });
  t.after(() => {
    setClusterSelection({});
  });
  const reason = "`etcd-cluster restore` or `aws s3api list-object-versions --bucket <bucket>`";
  const agent = { state: "waiting", wait: "record", reason };
  const report = examine(onM3({ ...stopped, agent, notice: "run `pulumi up`" }));
  for (const verbose of [false, true]) {
    assert.deepEqual(formatStatusDetails(report, 0, verbose).match(/`.*?`/g), [
      "`etcd-cluster --stack staging restore`",
      "`aws s3api list-object-versions --bucket b`",
      "`pulumi up --stack staging`",
    ]);
  }
});

test("members that ran out of memory get its runbook, and no restore", () => {
  const states = [crashing, noQuorum, { ...stopped, ...waitingFor("operator") }];
  const { diagnosis, next } = examine(states.map((each) => ({ ...each, isMemoryLow: true })));
  assert.deepEqual(
    diagnosis.sick.map(({ cause }) => cause),
    ["outOfMemory", "outOfMemory", "outOfMemory"],
  );
  assert.deepEqual(
    next.map(({ command }) => shorten(command)),
    ["runbook out-of-memory"],
  );
});

test("the alarm names memory when the machines no longer answer", () => {
  const { next } = examine([silent(), silent(), silent()], "memory-low");
  assert.equal(shorten(next[0]?.command), "runbook out-of-memory");
});

test("low memory is not blamed for a member that serves, or is cut off", () => {
  const { diagnosis } = examine(onM3(noQuorum).map((each) => ({ ...each, isMemoryLow: true })));
  assert.deepEqual(
    diagnosis.sick.map(({ cause }) => cause),
    ["cutOff"],
  );
});

test("status names the users that the leader has found to be made by hand", () => {
  const found = (role: string, ...unmanagedUsers: object[]) => ({
    ...healthy,
    role,
    upkeep: { at: 0, problems: {}, access: { unmanagedUsers } },
  });
  const report = examine([
    found("follower", { name: "deleted since", roles: [] }),
    found("leader", { name: "app", roles: ["root"] }, { name: "lea\n", roles: [] }),
    found("follower"),
  ]);
  for (const verbose of [false, true]) {
    assert.deepEqual(formatStatusDetails(report, 0, verbose).match(/^made by hand.*/gm), [
      'made by hand: the etcd user "app" has "root"',
      'made by hand: the etcd user "lea " has no role',
    ]);
  }
});

test("status says how many users that were made by hand it leaves out", () => {
  const upkeep = { at: 0, problems: {}, access: { unmanagedUsers: [], omittedUserCount: 2 } };
  const report = examine([{ ...healthy, role: "leader", upkeep }, healthy, healthy]);
  assert.deepEqual(formatStatusDetails(report, 0, false).match(/^made by hand.*/gm), [
    "made by hand: 2 more; `etcd-cluster etcdctl -- user list` names all users",
  ]);
});

test("a restore is suggested only if a recovery would wait for ever", () => {
  const suggestsRestore = (...states: State[]) =>
    examine(states).next.some(({ command }) => shorten(command) === "restore");
  const [fenced, launching] = [silent({ isFenced: true }), silent({ hasNoMachine: true })];
  assert.deepEqual(
    [
      suggestsRestore(healthy, healthy, noQuorum),
      suggestsRestore(healthy, healthy, fenced),
      suggestsRestore(noQuorum, launching, launching),
      suggestsRestore(noQuorum, launching, fenced),
    ],
    [false, false, false, true],
  );
});

test("members that could not be replaced are named once, with the remedy", () => {
  const blockers = [{ kind: "image", reason: "it is gone", remedy: "set amiId" }] as const;
  const findings = { ...examine(well).findings, launchBlockers: { m1: blockers, m3: blockers } };
  const diagnosis = diagnoseCluster(findings);
  assert.equal(diagnosis.healthy, false);
  assert.deepEqual(
    formatStatusDetails({ findings, diagnosis, next: [] }, 0, false).match(/.*replaced.*/g),
    ["m1, m3 could not be replaced: it is gone. Remedy: set amiId"],
  );
});

test("waiting is not advised for a machine that cannot read what it boots from", () => {
  const listSteps = (boot: string) =>
    examine(onM3(silent({ boot }))).next.map(({ command }) => shorten(command));
  const runbook = "runbook a-boot-object-is-gone";
  assert.deepEqual(listSteps("artifacts/ab: 404"), ["pulumi up --refresh", runbook]);
  assert.deepEqual(listSteps("config/m3/ab.json: 403"), [runbook]);
  assert.deepEqual(listSteps("artifacts/ab: 503"), [wait]);
});

test("a member that cannot reach its peers leads to member-down, also after a restart", () => {
  const starting = { ...crashing, agent: { state: "starting" } };
  for (const state of [noQuorum, starting, { ...crashing, ...waitingFor("network") }]) {
    assert.equal(shorten(examine(onM3(state)).next.at(-1)?.command), "runbook member-down");
  }
});
