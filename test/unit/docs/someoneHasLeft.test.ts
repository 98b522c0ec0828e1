/** Tests the order of the runbook's commands. test/e2e/examples/people/ runs them in the lab. */

import { spawnSync } from "node:child_process";

import { leaverPage, readLeaverStep } from "../../support/leaverPage.ts";
import { readPage } from "../../support/markdown.ts";
import { root } from "./files.ts";

/** Pastes step 5 into a shell whose commands only print themselves. One of them may fail. */
function pasteReplacement(failing = ""): string[] {
  const standIns = `
    report() { echo "$1"; test "$1" != "$failing"; }
    etcd-cluster() { report "$*"; }
    aws() { report "deny $4"; }
    failing=$1`;
  const script = [standIns, ...readLeaverStep(5).blocks].join("\n");
  const { stdout } = spawnSync("bash", ["-c", script, "bash", failing], { encoding: "utf8" });
  return stdout.trimEnd().split("\n");
}

const calls = [
  "verify",
  ...["m1", "m2", "m3"].flatMap((member) => [
    `fence ${member}`,
    `deny shop-${member}-eu-central-1`,
    `unfence ${member}`,
    "verify --timeout-seconds 900",
  ]),
  "deny shop-bastion-eu-central-1",
];

test("a member's sessions are denied while it has no machine, one member at a time", () => {
  expect(pasteReplacement()).toEqual(calls);
});

test.each(calls.slice(0, 5))("nothing follows a failed %s", (failing) => {
  expect(pasteReplacement(failing)).toEqual(calls.slice(0, calls.indexOf(failing) + 1));
});

test("the page has only the blocks that the lab's test pastes", () => {
  expect([1, 5, 8].map((step) => readLeaverStep(step).blocks.length)).toEqual([1, 1, 1]);
  expect(readPage(root, `docs/${leaverPage}`).blocks).toHaveLength(3);
});
