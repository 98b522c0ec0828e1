/**
 * Starts each command once as users do. Most other tests call the commands in their own process, so
 * this also shows that such a call answers as a real process does.
 */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Command } from "commander";
import { execa } from "execa";
import { createCliProgram } from "../../../../scripts/cli/main/program.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { staging, startShell, stateIn } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

/** Each command's arguments, and its exit code where AWS answers and no member does. */
const commands: Record<string, [string, number]> = {
  status: ["", 3],
  verify: ["--timeout-seconds 1", 3],
  usage: ["", 1],
  alarms: ["", 1],
  events: ["", 0],
  settings: ["", 1],
  clients: ["", 1],
  logs: ["m1", 1],
  etcdctl: ["get a", 1],
  connect: ["-- true", 1],
  ssh: ["m1 true", 1],
  restart: ["m1", 4],
  "move-leader": ["m1", 1],
  replace: ["m1", 1],
  "replace-volume": ["m1", 4],
  fence: ["m1", 4],
  unfence: ["m1", 0],
  history: ["", 1],
  get: ["--prefix a --before-revision 5", 1],
  revert: ["--prefix a --before-revision 5", 1],
  restore: ["", 1],
  "backup create": ["", 1],
  "backup list": ["", 1],
  "backup download": ["", 1],
  "backup import": ["--from other", 1],
  "migrate in": ["missing.db", 1],
  "migrate out": ["http://127.0.0.1:1", 2],
  "state repair": ["", 4],
  "state adopt-volumes": ["", 1],
  purge: ["dev --region eu-central-1", 0],
  policy: [`deploy --cluster dev --region eu-central-1 --account ${staging}`, 0],
  "explain-denied": ["", 0],
  accept: ["--clean", 1],
  runbook: ["no-space", 0],
  completion: ["bash", 0],
};

const listNames = (parent: Command): string[] =>
  parent.commands.flatMap((each) =>
    each.commands.length === 0
      ? each.name()
      : listNames(each).map((name) => `${each.name()} ${name}`),
  );

test("every command is listed here", () => {
  assert.deepEqual(Object.keys(commands).sort(), listNames(createCliProgram()).sort());
});

for (const [name, [words, code]] of Object.entries(commands)) {
  test(name, async () => {
    const args = `${name} ${words}`.trim().split(" ");
    const env = { ...shell.variables, AWS_PROFILE: "staging", AWS_MAX_ATTEMPTS: "1" };
    const place = { env, extendEnv: false, cwd: shell.file("."), input: "", reject: false };
    const answers = [];
    for (const run of [
      () => execa(process.execPath, [shippedCommand, ...args], place),
      () => callCli(args, place),
    ]) {
      shell.reset(stateIn(staging));
      const { exitCode, stdout, stderr } = await run();
      // Times differ from run to run, and members fail in any order.
      const [out, err] = [stdout, stderr].map((text) =>
        text.replace(/\d/g, "0").split("\n").sort(),
      );
      answers.push({ exitCode, out, err });
    }
    assert.deepEqual(answers[1], answers[0]);
    assert.equal(answers[0].exitCode, code, answers[0].err.join("\n"));
  });
}
