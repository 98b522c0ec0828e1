/** Tests `status --watch`. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { execa } from "execa";
import {
  buildClusterView,
  MemberStatusStream,
} from "../../../../scripts/cli/commands/statusWatch.ts";
import { buildMemberStatusRow } from "../../../../scripts/cli/status/members.ts";
import {
  diffClusterStatus,
  fillFromPreviousStatus,
  renderWatchScreen,
  type WatchedMember,
  type WatchedCluster,
} from "../../../../scripts/cli/status/screen.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { buildStateWithOutputs, outputs } from "../../../support/operatorStack.ts";
import { needs } from "../../../support/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";

const minute = 60_000;
const now = Date.UTC(2026, 11, 22, 10, 3, 12);

/** What a member's machine says when all is well. */
const said = (name: string, other: object = {}) => ({
  name,
  instanceId: `i-${name}`,
  memberId: "a1",
  role: "follower",
  version: "3.6.17",
  revision: 7000,
  dbSizeBytes: 20480,
  health: "healthy",
  agent: { state: "running" },
  ...other,
});

/** A member that has said this. */
function seen(name: string, other?: object): WatchedMember {
  const member = outputs.members.find((each) => each.name === name);
  assert.ok(member);
  const stdout = JSON.stringify(said(name, other));
  return { row: buildMemberStatusRow(member, { code: 0, stdout, stderr: "", timedOut: false }) };
}

const well: WatchedCluster = {
  members: [seen("m1", { role: "leader" }), seen("m2")],
  alarms: { raised: [] },
};
const texts = (from: WatchedCluster | undefined, to: WatchedCluster): string[] =>
  diffClusterStatus(from, to, now).map(({ text }) => text);

describe("what has changed", () => {
  test("nothing, while only revisions and sizes grow", () => {
    const later = [seen("m1", { role: "leader", revision: 7900 }), seen("m2", { dbSizeBytes: 9 })];
    assert.deepEqual(texts(well, { ...well, members: later }), []);
  });
  test("the first look is no change", () => {
    const first = diffClusterStatus(undefined, well, now);
    assert.deepEqual(first[0], { at: now, text: "m1: leader, healthy", isFirst: true });
    assert.ok(first.every(({ isFirst }) => isFirst));
    assert.equal(first.length, 8);
  });
  test("a member whose answer is incomplete is no change", () => {
    const [m1, m2] = well.members;
    assert.ok(m1 && m2);
    const asked = { ...well, members: [m1, { ...m2, isAsked: true }] };
    assert.deepEqual(texts(asked, asked), []);
    assert.ok(diffClusterStatus(asked, well, now).every(({ isFirst }) => isFirst));
  });
  test("a leader dies, and its next machine waits and comes back", () => {
    const silent = { since: now, why: "no answer in time" };
    const dead = { ...seen("m1", { role: "leader" }), silent };
    const leads = seen("m2", { role: "leader" });
    const agent = { state: "waiting", wait: "volume", reason: "attached to i-m1 for 3 s" };
    const stopped = { role: undefined, health: "etcd does not answer", instanceId: "i-m9" };
    const waits = seen("m1", { ...stopped, agent });
    const longer = { ...agent, reason: "attached to i-m1 for 40 s" };
    const steps: [WatchedCluster["members"], string[]][] = [
      [
        [dead, leads],
        ["m1: does not answer: no answer in time", "m2: leader, healthy"],
      ],
      [
        [waits, leads],
        [
          "m1: etcd does not answer",
          "m1, machine: i-m9",
          "m1, agent: waiting (volume): attached to i-m1 for 3 s",
        ],
      ],
      [[seen("m1", { ...stopped, agent: longer }), leads], []],
      [
        [seen("m1", { instanceId: "i-m9" }), leads],
        ["m1: follower, healthy", "m1, agent: running"],
      ],
    ];
    let last = well;
    for (const [members, expected] of steps) {
      const next = { ...well, members };
      const found = diffClusterStatus(last, next, now);
      assert.deepEqual(
        found.map(({ text }) => text),
        expected,
      );
      assert.ok(found.every(({ isFirst }) => !isFirst));
      last = next;
    }
  });
  test("backups, drills, failures, announcements, alarms and a member far behind", () => {
    const upkeep = {
      at: now,
      problems: { backup: "no room for 3 GiB" },
      newest: { key: "backups/m1/2", takenAt: now },
      drill: { at: now, ok: false, by: "m2", said: "it does not start" },
    };
    const members = [
      seen("m1", { role: "leader", upkeep, revision: 9000 }),
      seen("m2", { notice: "its host is retired" }),
    ];
    const ill = { members, alarms: { raised: ["dev-no-leader"] } };
    assert.deepEqual(texts(well, ill), [
      "m1, backup: failed: no room for 3 GiB",
      "m2, notice: its host is retired",
      "m2, data: more than 1000 revisions behind",
      "last backup: backups/m1/2",
      "last restore drill: FAILED: it does not start",
      "alarm dev-no-leader: raised",
    ]);
    assert.deepEqual(texts(ill, { ...ill, alarms: { ...ill.alarms, problem: "no answer" } }), []);
    const after = {
      members: [members[0] ?? seen("m1"), seen("m2", { revision: 9000 })],
      alarms: {},
    };
    assert.deepEqual(texts(ill, { ...after, alarms: { raised: [] } }), [
      "m2, notice: over",
      "m2, data: over",
      "alarm dev-no-leader: over",
    ]);
  });
});

test("a failing agent is not shown as an unreachable machine", () => {
  const [member] = outputs.members;
  assert.ok(member);
  const healthOf = (code: number, timedOut = false) =>
    buildMemberStatusRow(member, { code, stdout: "", stderr: "no desired state yet", timedOut })
      .health;
  assert.equal(healthOf(1), "no desired state yet");
  assert.equal(healthOf(255), "unreachable: no desired state yet");
  assert.equal(healthOf(-1, true), "unreachable: no answer in time");
});

test("facts that a machine knows only while etcd runs are kept meanwhile, so they are no change afterwards", () => {
  const before = seen("m1").row;
  const stopped = { role: undefined, version: undefined, revision: undefined, agent: undefined };
  const { row } = seen("m1", { ...stopped, instanceId: "i-m9", health: "etcd does not answer" });
  assert.deepEqual(fillFromPreviousStatus(before, row), {
    ...row,
    version: "3.6.17",
    agent: { state: "running" },
  });
});

test("an open connection that stays silent means a slow agent", () => {
  const [member] = outputs.members;
  assert.ok(member);
  const after = (seconds: number) =>
    new MemberStatusStream(member).look(Date.now() + 1000 * seconds);
  assert.equal(after(40).row.contact, "agentSlow");
  // SSH may not have noticed yet that the machine is gone.
  assert.equal(after(16).row.contact, "noSsh");
});

test("the advice covers a raised alarm, as that of `status` does", () => {
  const found = { raised: [{ name: "fsync-slow", runbook: "fsync-slow" }] };
  const { next } = buildClusterView(well.members, { seen: {}, found }, false);
  assert.equal(next, "etcd-cluster runbook fsync-slow");
});

test("the screen has a busy agent's age, and a member that was added by hand", () => {
  const etcdMembers = ["a1", "b"].map((id) => ({
    id,
    name: "x",
    peerUrls: ["url"],
    isLearner: id === "b",
  }));
  const members = [seen("m1", { etcdMembers }), seen("m2", { ageMs: 9000, health: undefined })];
  const view = buildClusterView(members, { seen: {}, found: {} }, false);
  const lines = renderWatchScreen(
    view,
    { changes: [], since: now, now },
    { columns: 99, rows: 30 },
  );
  const screen = lines.map(({ text }) => text).join("\n");
  assert.match(screen, /^m2 +- .* its agent is slow$/m);
  assert.match(screen, /^m2: its agent is busy, and its facts are 9 s old$/m);
  assert.match(screen, /^etcd's learner b \(x, url\) is not in the stack$/m);
});

describe("the screen", () => {
  const lines = (
    sight: WatchedCluster,
    columns: number,
    rows: number,
    news = diffClusterStatus(well, sight, now),
  ) => renderWatchScreen(sight, { changes: news, since: now - minute, now }, { columns, rows });
  const silent = { since: now - 20_000, why: "no answer in time" };
  const upkeep = { at: now, problems: {}, newest: { key: "backups/m1/2", takenAt: now - minute } };
  const ill = {
    members: [seen("m1", { role: "leader", upkeep }), { ...seen("m2"), silent }],
    alarms: { raised: ["dev-member-down"] },
  };

  test("members, alarms, backups and changes", () => {
    assert.deepEqual(
      lines(ill, 200, 50).map(({ text, isBad }) => `${isBad === true ? "!" : " "}${text}`),
      [
        "!10:03:12 UTC  1 of 2 members healthy  Ctrl-C to quit",
        " ",
        " MEMBER  ROLE    BEHIND  REVISION  SIZE    VERSION  MACHINE  ZONE           HEALTH",
        " m1      leader  0       7000      20 KiB  3.6.17   i-m1     eu-central-1a  healthy",
        "!m2      -       -       7000      20 KiB  3.6.17   i-m2     eu-central-1b  no answer since 10:02:52: no answer in time",
        " ",
        "!alarms raised: dev-member-down",
        " last backup 1 min ago: backups/m1/2",
        " ",
        " changes since 10:02:12:",
        " 10:03:12  m2: does not answer: no answer in time",
        " 10:03:12  last backup: backups/m1/2",
        " 10:03:12  alarm dev-member-down: raised",
      ],
    );
  });
  test("a narrow terminal drops columns, but never a member's health", () => {
    assert.deepEqual(
      lines(ill, 50, 50)
        .slice(2, 5)
        .map(({ text }) => text),
      [
        "MEMBER  ROLE    BEHIND  HEALTH",
        "m1      leader  0       healthy",
        "m2      -       -       no answer since 10:02:52: ",
      ],
    );
  });
  test("never more lines than fit, the newest changes last", () => {
    const news = Array.from({ length: 90 }, (_, index) => ({
      at: now,
      text: `change ${index}`,
      isFirst: index === 89,
    }));
    for (const rows of [1, 5, 9, 10, 11, 30]) {
      for (const columns of [1, 20, 80]) {
        const shown = lines(ill, columns, rows, news);
        assert.equal(shown.length, rows);
        assert.ok(shown.every(({ text }) => text.length <= columns));
      }
    }
    assert.equal(lines(ill, 80, 30, news).at(-1)?.text, "10:03:12  change 88");
    assert.equal(lines(ill, 80, 10, news).at(-1)?.text, "changes since 10:02:12:");
  });
  test("the next command is never cut, which could select another stack", () => {
    const next = `etcd-cluster restart m2 --cwd /${"a".repeat(29)} --stack prod-staging`;
    const news = Array.from({ length: 9 }, () => ({ at: now, text: "x", isFirst: false }));
    const shown = lines({ ...ill, next }, 80, 14, news).map(({ text }) => text);
    assert.equal(shown[6]?.trimEnd(), `next: ${next}`);
    // The terminal wraps it onto a second row.
    assert.equal(shown.length, 13);
  });
  test("alarms that are not known", () => {
    const alarmsOf = (alarms: WatchedCluster["alarms"]) =>
      lines({ ...well, alarms }, 99, 9)[6]?.text;
    assert.equal(alarmsOf({}), "alarms: asked");
    assert.equal(alarmsOf({ problem: "denied" }), "alarms: denied");
    assert.equal(
      alarmsOf({ raised: [], problem: "denied" }),
      "alarms: none raised (cannot be read now: denied)",
    );
  });
});

describe("status --watch", () => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-watch-"));
  const file = (name: string): string => join(folder, name);
  const words = [shippedCommand, "status", "--watch", "--verbose"];
  // m1 answers, and its words are hostile; m2 never says a word.
  const programs = {
    ssh: `for last; do :; done; case "$*" in
      *" m1 "*) while cat '${folder}/m1'; do sleep 0.2; done ;;
      *) exec sleep 600 ;;
    esac`,
    pulumi: `exec cat '${folder}/outputs'`,
  };
  before(() => {
    for (const [name, text] of Object.entries(programs)) {
      writeFileSync(file(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    }
    writeFileSync(file("outputs"), JSON.stringify(buildStateWithOutputs(outputs)));
    const health = "\u001b[2J\u009b7m healthy\u202e";
    writeFileSync(file("m1"), `${JSON.stringify(said("m1", { health }))}\n`);
  });
  after(() => {
    rmSync(folder, { recursive: true });
  });
  const env = {
    PATH: `${folder}:${process.env["PATH"]}`,
    NODE_NO_WARNINGS: "1",
    TERM: "xterm",
    AWS_ENDPOINT_URL: "http://127.0.0.1:9",
    AWS_REGION: "eu-central-1",
    AWS_MAX_ATTEMPTS: "1",
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
  };
  const shownHealth = "\\u{1b}[2J\\u{9b}7m healthy\\u{202e}";

  test("without a terminal: one line for each change, until Ctrl-C", async () => {
    const child = execa(process.execPath, words, { env, reject: false, stdin: "ignore" });
    let all = "";
    for await (const line of child) {
      all += `${line}\n`;
      if (line.includes("m1, agent")) child.kill("SIGINT");
    }
    const { exitCode } = await child;
    assert.equal(exitCode, 0);
    const lines = all.trimEnd().split("\n");
    assert.match(lines[0] ?? "", /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ m1: follower, /);
    assert.ok(lines[0]?.endsWith(shownHealth));
    assert.equal(lines.length, 4);
  });

  test(
    "in a terminal: a screen that one silent member does not delay, and the terminal is restored at the end",
    needs("script"),
    async () => {
      const typescript = file("typescript");
      const run = `stty cols 120 rows 30; exec '${process.execPath}' '${words.join("' '")}'`;
      const child = execa("script", ["--quiet", "--flush", "--return", "-c", run, typescript], {
        env: { ...env, NO_COLOR: "1" },
        reject: false,
        stdin: "pipe",
        timeout: scaleDeadline(60_000),
      });
      let all = "";
      for await (const chunk of child.iterable({ binary: true, preserveNewlines: true })) {
        all += Buffer.from(chunk).toString();
        // As the terminal does it.
        if (all.includes(shownHealth) && !all.includes("^C")) child.stdin.write("\u0003");
      }
      assert.equal((await child).exitCode, 0);
      const text = readFileSync(typescript, "utf8");
      const codes = new Set(text.match(/\u001b(\[[?0-9;]*[A-Za-z])?|[\u0080-\u009f\u202e]/gu));
      assert.deepEqual(
        [...codes].sort(),
        ["[?1049h", "[?1049l", "[?25h", "[?25l", "[H", "[J", "[K"].map((code) => `\u001b${code}`),
      );
      assert.match(text, /m2 +- .*asked/);
      assert.match(text, /\u001b\[\?25h\u001b\[\?1049l\s*(Script done.*)?\s*$/);
    },
  );
});
