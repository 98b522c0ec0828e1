/** Tests that the members' events about one election become one row. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildTimeline } from "../../../../scripts/cli/aws/eventTimeline.ts";

/** Each event is "time member role term", of generation 1 unless that follows. */
function fold(...events: readonly string[]): string[] {
  const all = events.map((each) => {
    const [at, by = "", role = "", term, generation = 1] = each.split(" ");
    const leadership = { role, term: Number(term), generation: Number(generation) };
    return { at: Number(at), by, kind: "election", text: role, leadership };
  });
  return buildTimeline(all).map(({ at, by, text }) => `${at} ${by} ${text}`);
}

test("the winner tells of its election, even if a follower's clock is behind", () => {
  const events = ["9 m3 follows 3", "10 m1 leads 3", "10 m1 leads 3", "60000 m2 follows 3"];
  assert.deepEqual(fold(...events), ["10 m1 leads"]);
});

test("a survivor tells of a winner that died at once", () => {
  assert.deepEqual(fold("11 m3 follows 3", "12 m2 follows 3", "90 m2 follows 3 2"), [
    "11 m3 follows",
    "90 m2 follows",
  ]);
});

test("members that lose their leader together share a row", () => {
  const lost = ["1000 m1 lost 2", "1500 m3 lost 2", "1900 m4 lost 2"];
  assert.deepEqual(fold(...lost, "9000 m1 leads 3", "9001 m3 follows 3", "9002 m4 follows 3"), [
    "1000 m1 lost, as did m3, m4",
    "9000 m1 leads",
  ]);
});

test("a member that is cut off tells of each loss and return", () => {
  const cuts = ["5000 m3 lost 2", "7000 m3 follows 2", "9000 m3 lost 2", "99000 m3 follows 2"];
  assert.deepEqual(
    fold("1 m1 leads 2", ...cuts, "99999 m2 lost 2"),
    ["1 m1 leads 2", ...cuts, "99999 m2 lost 2"].map((each) => each.slice(0, -2)),
  );
});

test("equal commands, and a newer release's roles, all stay", () => {
  const command = { at: 1, by: "operator", kind: "command", text: "ssh m1" };
  assert.deepEqual(buildTimeline([command, command]), [command, command]);
  assert.deepEqual(fold("1 m1 leads 2", "2 m2 votes 2"), ["1 m1 leads", "2 m2 votes"]);
});
