/** Tests that the real command `restore` says what becomes of the alarm of `migrate out`. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { sourceKey, startScriptedMember } from "../scriptedMember.ts";

const member = await startScriptedMember();
after(() => {
  member.stop();
});

const disarm = "`etcd-cluster etcdctl -- alarm disarm`";
const either = `data from after the move stays read-only until ${disarm}, and other data accepts writes`;
const staysReadOnly = `WARNING: this data is from after \`migrate out\`, so the cluster will be read-only. If its clients are to come back from the other etcd, ${disarm} lifts that`;
const isLeft = "WARNING: `migrate out` has made this cluster read-only";
const becomesWritable = `${isLeft}, and after the restore it accepts writes again. They will not reach the etcd that its keys were moved to`;
const mayBeLeft = `if \`migrate out\` has ever made this cluster read-only: ${either}`;

const copy = `--copy ${sourceKey}`;
const confirm = "--confirm dev";

/** The words after `restore`, what the member answers, and the plan's lines about the move. */
const cases: [string, object, string[]][] = [
  [`${copy} ${confirm}`, { isMovedOut: true, isReadOnly: true }, [staysReadOnly]],
  [`--before-revision 5 ${confirm}`, { isReadOnly: true }, [staysReadOnly]],
  [`--at 1m ${confirm}`, { isMovedOut: true, isReadOnly: false }, [becomesWritable]],
  [`${copy} ${confirm}`, { isReadOnly: false }, []],
  [copy, { isMovedOut: true }, [`${isLeft}: ${either}`]],
  [copy, {}, []],
  [`${copy} ${confirm}`, { hasQuorum: false, isReadOnly: false }, [mayBeLeft]],
  [confirm, { hasQuorum: false }, [mayBeLeft]],
];

for (const [words, facts, expected] of cases) {
  test(
    `restore ${words.replace(sourceKey, "KEY")}, with ${JSON.stringify(facts)}`,
    needs("python3"),
    async () => {
      member.reset({ hasQuorum: true });
      const usual = JSON.parse(readFileSync(member.file("answer"), "utf8")) as object;
      writeFileSync(member.file("answer"), JSON.stringify({ ...usual, ...facts }));
      // What is printed by then has been said before the restore begins.
      member.script({ fails: "request-restore" });
      const { stdout, stderr } = await callCli(["restore", ...words.split(" ")], {
        env: member.variables,
        extendEnv: false,
      });
      assert.match(stdout, /start the next generation/, stderr);
      assert.deepEqual(
        stdout.split("\n").filter((line) => line.includes("migrate out")),
        expected,
      );
    },
  );
}
