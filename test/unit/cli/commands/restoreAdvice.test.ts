/** Tests that every way to restore says which clients to restart, in its plan and at its end. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import {
  restartCachingClientsAdvice as advice,
  restartPasswordClientsAdvice,
} from "../../../../scripts/cli/terminal/advice.ts";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { sourceKey as copy, startScriptedMember } from "../scriptedMember.ts";

const member = await startScriptedMember();
after(() => {
  member.stop();
});

const python = needs("python3");

/** Returns the exit code, and for both outputs how often each has the advice, and its last line. */
async function runRestore(line: string, facts: object = {}, cluster: object = {}) {
  member.reset(facts, cluster);
  const { exitCode, stdout, stderr } = await callCli(["restore", ...line.split(" ")], {
    env: member.variables,
    extendEnv: false,
  });
  const counts = [stdout, stderr].map((text) => text.split(advice).length - 1);
  const endsWithAdvice = stderr.endsWith(advice);
  return { seen: { exitCode, counts, endsWithAdvice }, stdout, stderr };
}

for (const [title, line, facts, exitCode, counts] of [
  ["a plan with a quorum", `--copy ${copy}`, { hasQuorum: true }, 4, [1, 0]],
  ["a restore", `--copy ${copy} --confirm dev`, {}, 0, [1, 1]],
  ["a run that finishes another", "--confirm dev", { isRestoring: true }, 0, [0, 1]],
  ["a plan for a revision", "--before-revision 2", {}, 4, [1, 0]],
  ["a restore of the newest copy", "--confirm dev", {}, 0, [1, 1]],
] as const) {
  test(`${title} says which clients to restart`, python, async () => {
    const { seen, stderr } = await runRestore(line, facts);
    assert.deepEqual(seen, { exitCode, counts, endsWithAdvice: counts[1] === 1 }, stderr);
  });
}

test(
  "with --json, the advice is on standard error, and the result is unchanged",
  python,
  async () => {
    const { seen, stdout, stderr } = await runRestore(`--copy ${copy} --confirm dev --json`);
    assert.deepEqual(seen, { exitCode: 0, counts: [0, 2], endsWithAdvice: true }, stderr);
    assert.deepEqual(JSON.parse(stdout), {
      cluster: "dev",
      generation: 2,
      restored: true,
      verified: true,
      problems: [],
    });
  },
);

for (const [title, cluster, isNamed] of [
  ["named if the log is not raised", { hasAccessControl: true }, true],
  ["not named if the log is raised", { hasAccessControl: true, token: "next-index-900" }, false],
  ["not named without access control", {}, false],
] as const) {
  test(`clients with a password are ${title}`, python, async () => {
    const { seen, stderr } = await runRestore("--confirm dev", {}, cluster);
    assert.deepEqual([seen.exitCode, stderr.includes(restartPasswordClientsAdvice)], [0, isNamed]);
  });
}
