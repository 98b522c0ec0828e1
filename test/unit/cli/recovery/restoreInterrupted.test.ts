/** Tests the real command `restore` when it is interrupted and typed again, with a scripted member. */

import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { after, beforeEach, test } from "node:test";
import { execa } from "execa";
import { restartCachingClientsAdvice as advice } from "../../../../scripts/cli/terminal/advice.ts";
import { waitFor } from "../../../support/poll.ts";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { sourceKey, startScriptedMember } from "../scriptedMember.ts";

const member = await startScriptedMember();
after(() => {
  member.stop();
});
beforeEach(() => {
  member.reset();
});

const place = { env: member.variables, extendEnv: false };
const run = (line: string) => callCli(["restore", ...line.split(" ")], place);
const start = (line: string) =>
  execa(process.execPath, ["--no-warnings", shippedCommand, "restore", ...line.split(" ")], {
    ...place,
    reject: false,
  });

/** Sends a signal to a restore once its member has received this command. */
async function interrupt(line: string, call: string, signal: NodeJS.Signals) {
  member.script({ hangsIn: call });
  const child = start(line);
  await waitFor(`the call ${call}`, 30, () => existsSync(member.file("hangs")) || undefined);
  child.kill(signal);
  const result = await child;
  rmSync(member.file("hangs"));
  member.script({});
  return {
    exitCode: result.exitCode,
    stderr: result.stderr,
    at: /^--at is (.*)/m.exec(result.stderr)?.[1],
  };
}

/** Moves the times in the notes back. */
function ageNotes(hours: number): void {
  member.editNotes((text) =>
    text.replace(/(?<=At":)\d+/g, (time) => String(Number(time) - hours * 3_600_000)),
  );
}

const python = needs("python3");

const lastLines = (text: string, count: number) => text.split("\n").slice(-count);

test(
  "after Ctrl-C, a relative time finishes the first restore, and another may follow",
  python,
  async () => {
    const first = await interrupt("--at 1m --confirm dev", "verify", "SIGINT");
    assert.equal(first.exitCode, 130);
    assert.deepEqual(lastLines(first.stderr, 4), [
      "interrupted",
      `  known: the cluster is switched to generation 2, and the members restore its data without this command. ${advice}`,
      "  not known: whether all members serve again",
      `  next: \`etcd-cluster restore --at ${first.at} --confirm dev\` finishes this restore`,
    ]);
    await run("--at 1m");
    const second = await run("--at 1m --confirm dev");
    assert.match(second.stdout, /^dev was not restored again: generation 2 has begun since /);
    assert.deepEqual([second.exitCode, member.readGeneration()], [0, 2]);
    assert.ok(second.stderr.endsWith(advice));
    const third = await run("--at 1m --confirm dev");
    assert.deepEqual([third.exitCode, member.readGeneration()], [0, 3]);
  },
);

test(
  "another relative time is refused with a command for each meaning, and --again overrides",
  python,
  async () => {
    const first = await interrupt("--at 1m --confirm dev", "verify", "SIGKILL");
    const second = await run("--at 2m --confirm dev");
    const now = /^--at is (.*)/m.exec(second.stderr)?.[1];
    assert.deepEqual(lastLines(second.stderr, 2), [
      `  to finish that restore: \`etcd-cluster restore --at ${first.at} --confirm dev\``,
      `  to restore anew, which loses the writes since: \`etcd-cluster restore --at ${now} --confirm dev --again\``,
    ]);
    assert.deepEqual([second.exitCode, member.readGeneration()], [1, 2]);
    await run("--at 1m --confirm dev --again");
    assert.equal(member.readGeneration(), 3);
  },
);

test(
  "a relative time that was interrupted before the switch is not counted anew",
  python,
  async () => {
    const first = await interrupt("--at 1m --confirm dev", "moment", "SIGHUP");
    const resume = `--at ${first.at} --confirm dev`;
    assert.deepEqual(lastLines(first.stderr, 2), [
      "  known: nothing was restored",
      `  next: \`etcd-cluster restore ${resume}\``,
    ]);
    const second = await run("--at 1m --confirm dev");
    assert.ok(second.stderr.includes(`to finish that restore: \`etcd-cluster restore ${resume}\``));
    assert.deepEqual([second.exitCode, member.readGeneration()], [1, 1]);
    assert.deepEqual([(await run(resume)).exitCode, member.readGeneration()], [0, 2]);
  },
);

for (const [when, script, generation] of [
  ["before", { dropsBefore: "switch" }, 1],
  ["after", { dropsAfter: "switch" }, 2],
] as const) {
  test(
    `a connection that is lost ${when} the switch leaves one restore in all`,
    python,
    async () => {
      member.script(script);
      const first = await run("--copy m1 --confirm dev");
      assert.deepEqual(lastLines(first.stderr, 4), [
        "etcd-cluster: m1: the connection was lost (client_loop: send disconnect: Broken pipe)",
        "  known: within a minute, the members either restore the data or go on as they were",
        `  not known: whether generation 2 has begun. If so: ${advice}`,
        "  next: `etcd-cluster restore --copy m1 --confirm dev` completes this restore in either case, and does not repeat it",
      ]);
      assert.deepEqual([first.exitCode, member.readGeneration()], [1, generation]);
      member.script({});
      const second = await run("--copy m1 --confirm dev");
      assert.deepEqual([second.exitCode, member.readGeneration()], [0, 2]);
    },
  );
}

test("a restore that is not verified is refused for 12 hours, and then anew", python, async () => {
  member.script({ fails: "verify" });
  assert.equal((await run("--copy m1 --confirm dev")).exitCode, 3);
  member.script({});
  for (const hours of [0, 11]) {
    ageNotes(hours);
    const { exitCode, stderr } = await run("--copy m1 --confirm dev");
    assert.deepEqual(
      [exitCode, member.readGeneration(), ...lastLines(stderr, 2)],
      [
        1,
        2,
        "  to keep the present data: `etcd-cluster verify`",
        "  to restore anew, which loses the writes since: `etcd-cluster restore --copy m1 --confirm dev --again`",
      ],
    );
  }
  ageNotes(1);
  const { exitCode } = await run("--copy m1 --confirm dev");
  assert.deepEqual([exitCode, member.readGeneration()], [0, 3]);
});

test("a restore that a second run could not verify is refused too", python, async () => {
  await interrupt("--at 1m --confirm dev", "verify", "SIGKILL");
  member.script({ fails: "verify" });
  assert.equal((await run("--at 1m --confirm dev")).exitCode, 3);
  member.script({});
  const { exitCode, stderr } = await run("--at 1m --confirm dev");
  assert.match(stderr, /has restored the cluster, but could not verify it\n/);
  assert.deepEqual([exitCode, member.readGeneration()], [1, 2]);
});

test("a relative time with --again does not repeat its own first run", python, async () => {
  await interrupt("--at 1m --confirm dev --again", "verify", "SIGKILL");
  const { exitCode } = await run("--at 1m --confirm dev --again");
  assert.deepEqual([exitCode, member.readGeneration()], [0, 2]);
});

test("a note of release 0.5.0 is understood", python, async () => {
  await interrupt("--at 1m --confirm dev", "verify", "SIGKILL");
  const typedAt = Date.now() - 300_000;
  const at = new Date(typedAt - 60_000).toISOString();
  member.editNotes(
    () =>
      `{"typedAt":${typedAt},"words":{"at":"${at}"},"generation":1,"switching":{"sourceKey":"${sourceKey}","fenced":[]}}`,
  );
  const { exitCode } = await run("--at 1m --confirm dev");
  assert.deepEqual([exitCode, member.readGeneration()], [0, 2]);
});

for (const [obstacle, arrange, cause] of [
  [
    "without the bucket",
    () => {
      member.denyBucket();
    },
    /cannot be asked/,
  ],
  [
    "with a damaged note",
    () => {
      member.editNotes((text) => text.slice(0, 20));
    },
    /\.restores\/\d+-\w+\.json is damaged/,
  ],
] as const) {
  test(`${obstacle}, only words that may mean other data by now are refused`, python, async () => {
    await interrupt("--at 1m --confirm dev", "verify", "SIGKILL");
    arrange();
    for (const words of ["--at 1m", "--at 1m --again", "--copy m1"]) {
      const { exitCode, stderr } = await run(`${words} --confirm dev`);
      assert.match(stderr, /nothing was changed: this may repeat an interrupted restore.* --again/);
      assert.match(stderr, cause);
      assert.deepEqual([exitCode, member.readGeneration()], [1, 2]);
    }
    await run("--before-revision 2 --confirm dev");
    assert.equal(member.readGeneration(), 3);
  });
}

test("a relative time that cannot be noted is refused, and its remedy works", python, async () => {
  member.denyBucket(["PUT"]);
  const { exitCode, stderr } = await run("--at 1m --confirm dev");
  const remedy = `--at ${/^--at is (.*)/m.exec(stderr)?.[1]} --confirm dev`;
  assert.ok(stderr.endsWith(`For the same time: \`etcd-cluster restore ${remedy}\``), stderr);
  assert.deepEqual([exitCode, member.readGeneration()], [1, 1]);
  assert.deepEqual([(await run(remedy)).exitCode, member.readGeneration()], [0, 2]);
});

test(
  "a plan for a relative time gives the command with the absolute one, and notes nothing",
  python,
  async () => {
    const { exitCode, stderr } = await run("--at 1m");
    const at = /^--at is (.*)/m.exec(stderr)?.[1];
    assert.deepEqual(
      [exitCode, lastLines(stderr, 1), member.listNotes()],
      [
        4,
        [`--at will mean a later time; for the same time: \`etcd-cluster restore --at ${at}\``],
        [],
      ],
    );
  },
);

test("a relative time does not repeat a restore whose answer was lost", python, async () => {
  member.script({ dropsAfter: "switch" });
  const first = await run("--at 1m --confirm dev");
  assert.ok(first.stderr.includes(`not known: whether generation 2 has begun. If so: ${advice}`));
  member.script({});
  const second = await run("--at 1m --confirm dev");
  assert.deepEqual([first.exitCode, second.exitCode, member.readGeneration()], [1, 0, 2]);
});

test("a relative time is not counted anew after a lost connection", python, async () => {
  member.script({ dropsBefore: "moment" });
  const first = await run("--at 1m --confirm dev");
  member.script({});
  const { exitCode, stderr } = await run("--at 1m --confirm dev");
  const at = /^--at is (.*)/m.exec(first.stderr)?.[1];
  assert.ok(stderr.includes(`to finish that restore: \`etcd-cluster restore --at ${at} `), stderr);
  assert.deepEqual([exitCode, member.readGeneration()], [1, 1]);
});

test("a result that is not delivered leaves the restore open", python, async () => {
  const first = start("--at 1m --confirm dev --json");
  first.stdout.destroy();
  await first;
  const second = await run("--at 1m --confirm dev --json");
  const { restored } = JSON.parse(second.stdout) as { restored: boolean };
  assert.deepEqual([restored, member.readGeneration()], [false, 2]);
});

test("a plan that is not delivered is no success", python, async () => {
  const child = start("--at 1m --confirm dev");
  child.stdout.destroy();
  assert.deepEqual([(await child).exitCode, member.readGeneration()], [1, 1]);
});

test("without a note, the command does not promise that a repeat is safe", python, async () => {
  member.denyBucket();
  member.script({ dropsAfter: "switch" });
  assert.deepEqual(lastLines((await run("--copy m1 --confirm dev")).stderr, 1), [
    "  next: after a minute, `etcd-cluster events` shows whether it has. Only if not: `etcd-cluster restore --copy m1 --confirm dev`",
  ]);
});

test("a time that the member refuses does not block the next try", python, async () => {
  member.script({ fails: "moment" });
  const { stderr } = await run("--at 1m --confirm dev");
  const at = /^--at is (.*)/m.exec(stderr)?.[1];
  assert.deepEqual(lastLines(stderr, 2), [
    `--at will mean a later time; for the same time: \`etcd-cluster restore --at ${at} --confirm dev\``,
    "etcd-cluster: m1: it failed",
  ]);
  member.script({});
  const { exitCode } = await run("--at 1m --confirm dev");
  assert.deepEqual([exitCode, member.readGeneration()], [0, 2]);
});

const roster = ["m1", "m2", "m3"];

test("the command for a new plan keeps the members of --fence", python, async () => {
  member.reset({ roster });
  member.script({ beginsGenerationIn: "prepare" });
  const { exitCode, stderr } = await run(`--copy ${sourceKey} --fence m3 --confirm dev`);
  assert.deepEqual(
    [exitCode, ...lastLines(stderr, 1)],
    [
      1,
      `etcd-cluster: nothing was changed, because meanwhile generation 2 has begun. For a new plan: \`etcd-cluster restore --copy ${sourceKey} --confirm dev --fence m3\``,
    ],
  );
});

test(
  "a run that would only finish a restore names the members that it does not fence",
  python,
  async () => {
    member.reset({ roster, isRestoring: true });
    const { exitCode, stderr } = await run("--fence m2,m3 --confirm dev");
    assert.deepEqual(
      [exitCode, ...lastLines(stderr, 1)],
      [
        1,
        "etcd-cluster: generation 1 has begun already, so this command does not fence m2, m3: --again restores anew, and `etcd-cluster replace` gives a member another machine",
      ],
    );
  },
);

test(
  "an error while the members stop says what is known, and an earlier one does not",
  python,
  async () => {
    member.script({ fails: "prepare" });
    const early = await run(`--copy ${sourceKey} --confirm dev`);
    assert.deepEqual(lastLines(early.stderr, 1), ["etcd-cluster: m1: it failed"]);
    member.script({ fails: "switch" });
    assert.deepEqual(lastLines((await run("--copy m1 --confirm dev")).stderr, 4), [
      "etcd-cluster: m1: it failed",
      "  known: within a minute, the members either restore the data or go on as they were",
      `  not known: whether generation 2 has begun. If so: ${advice}`,
      "  next: `etcd-cluster restore --copy m1 --confirm dev` completes this restore in either case, and does not repeat it",
    ]);
  },
);

const otherBackup = `backups/m1/g000001-t0000000002-i0000000000000010-r0000000000000007-20200102T030405Z-${"a".repeat(64)}.db`;

test("a relative time in another cluster is not counted anew either", python, async () => {
  member.addOtherBucket(otherBackup);
  const line = "--from theirs --at 1m --confirm dev";
  const first = await interrupt(line, "imported-moment", "SIGINT");
  const resume = `--at ${first.at} --from theirs --confirm dev`;
  assert.deepEqual(lastLines(first.stderr, 1), [`  next: \`etcd-cluster restore ${resume}\``]);
  const second = await run(line);
  assert.ok(second.stderr.includes(`to finish that restore: \`etcd-cluster restore ${resume}\``));
  assert.deepEqual([second.exitCode, member.readGeneration()], [1, 1]);
  assert.deepEqual([(await run(resume)).exitCode, member.readGeneration()], [0, 2]);
  await interrupt(line, "verify", "SIGINT");
  assert.match((await run(line)).stdout, /^dev was not restored again: generation 3 has begun /);
  assert.equal(member.readGeneration(), 3);
});

test("a refused point in another cluster leaves no note in the way", python, async () => {
  member.addOtherBucket(otherBackup);
  for (let attempt = 0; attempt < 2; attempt += 1) {
    const { stderr } = await run("--from theirs --at 2000w --confirm dev");
    assert.match(lastLines(stderr, 1).join(), /: theirs has no backup from before that point\./);
  }
});

test(
  "a dry run copies nothing of another cluster, and only its own keys are lost",
  python,
  async () => {
    member.addOtherBucket(otherBackup);
    const lost = ["lost: every key that this cluster has now"];
    const preview = await run("--from theirs --before-revision 9");
    assert.deepEqual(
      [preview.exitCode, preview.stdout.match(/^lost.*/gm), member.listCopies()],
      [4, lost, []],
    );
    const { exitCode, stdout } = await run("--from theirs --before-revision 9 --confirm dev");
    assert.deepEqual([exitCode, stdout.match(/^lost.*/gm), member.readGeneration()], [0, lost, 2]);
  },
);

test(
  "an agent that does not know a point in another cluster restores nothing",
  python,
  async () => {
    member.addOtherBucket(otherBackup);
    for (const doesNotKnow of ["imported-moment", "prepare --listing"]) {
      member.script({ doesNotKnow });
      const { exitCode, stderr } = await run("--from theirs --before-revision 9 --confirm dev");
      assert.match(stderr, /m1: its agent is of an earlier release: run `pulumi up` first/);
      assert.deepEqual([exitCode, member.readGeneration()], [1, 1]);
    }
  },
);
