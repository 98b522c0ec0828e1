/** Tests the notes about the port of the root-disk watch. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildMemberStatusRow, listStatusNotes } from "../../../../scripts/cli/status/members.ts";
import { member, outcome } from "../outcomes.ts";

/** The notes for the agents' answers, which are those of m1, m2 and so on. */
function listNotes(...answers: readonly object[]): string[] {
  const rows = answers.map((answer, at) =>
    buildMemberStatusRow(
      { ...member, name: `m${at + 1}` },
      { ...outcome, stdout: JSON.stringify({ health: "healthy", ...answer }) },
    ),
  );
  return listStatusNotes(rows, 0);
}

const missing = (...unreachableMembers: string[]): object => ({
  rootDiskWatch: { isListening: true, unreachableMembers },
});

test("a member that cannot reach its peers' ports is named with them", () => {
  assert.deepEqual(listNotes(missing("m2", "m3"), missing(), missing()), [
    "m1 cannot reach port 2382 of m2, m3, so it may not reset if its root disk hangs: allow that port between members in network ACLs and firewalls; `pulumi up --refresh` restores the cluster's own rules",
  ]);
});

test("a watch that has stopped is named once, and no firewall is blamed", () => {
  const stopped = { rootDiskWatch: { isListening: false, unreachableMembers: [] } };
  assert.deepEqual(listNotes(missing("m3"), missing("m3"), stopped), [
    "m3: its root-disk watch does not listen on port 2382, so a machine whose root disk hangs may not reset: run `systemctl status etcd-root-disk` there",
  ]);
});

for (const [name, answers] of Object.entries({
  "all ports answer": [missing(), missing(), missing()],
  "no watch runs, as in containers": [{}, {}, {}],
  "the peers run a release without the port": [missing("m2", "m3"), {}, {}],
  "a peer is cut off": [missing("m3"), missing("m3"), { ...missing("m1"), health: "no quorum" }],
})) {
  test(`there is no note if ${name}`, () => {
    assert.deepEqual(listNotes(...answers), []);
  });
}
