/** Tests what a `restore` means while an earlier one is open. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { decideRepeatedRestore } from "../../../../scripts/cli/recovery/interruptedRestore.ts";
import { isRelativeTime } from "../../../../scripts/cli/terminal/time.ts";

const typedAt = Date.parse("2026-12-17T15:04:10Z");
const at = "2026-12-17T15:03:10.000Z";
const switching = { sourceKey: "ours", fenced: [] };
const begun = { typedAt, generation: 4, words: { at } };
const open = { ...begun, switching };
const old = { ...open, typedAt: typedAt - 86_400_000, words: { at: at.replace("17T", "16T") } };
const unverified = { ...open, reportedAt: typedAt };
const from = { ...open, words: { from: "other" } };
const volume = { ...begun, words: { copy: "m1" }, switching: { fenced: [] } };

for (const [title, typed, notes, generation, sourceKey, expected] of [
  ["no note", { at: "1m" }, [], 5, "ours", "new"],
  ["the same duration", { at: "1m" }, [open], 5, "ours", "finish"],
  ["the same duration in other words", { at: "60 seconds ago" }, [open], 5, "ours", "finish"],
  ["the time that was printed", { at }, [open], 5, "ours", "finish"],
  ["a recovery has followed", { at: "1m" }, [open], 6, "other", "outdated"],
  ["behind a newer note", { at: "1m" }, [{ ...from, generation: 5 }, open], 5, "ours", "finish"],
  ["the same duration a day later", { at: "1m" }, [old], 5, "ours", "outdated"],
  ["another duration a day later", { at: "3m" }, [old], 5, "ours", "new"],
  ["a day after a run that never switched", { at: "1m" }, [old], 4, "old", "new"],
  ["a time of today before the switch", { at: "15:03:10Z" }, [open], 4, "old", "new"],
  ["the same bucket", { from: "other" }, [from], 5, "ours", "finish"],
  ["the same volume", { copy: "m1" }, [volume], 5, "any", "finish"],
  ["another duration", { at: "3m" }, [open], 5, "ours", "begun"],
  ["the same duration before the switch", { at: "1m" }, [open], 4, "old", "notBegun"],
  ["the same duration, and only a recovery", { at: "1m" }, [open], 5, "other", "notBegun"],
  ["the same duration before the plan", { at: "1m" }, [begun], 6, "other", "notBegun"],
  ["another duration before the switch", { at: "3m" }, [open], 4, "old", "new"],
  ["the printed time before the switch", { at }, [open], 4, "old", "new"],
  ["the printed time, and only a recovery", { at }, [open], 5, "other", "new"],
  ["a backup that undoes it", { copy: "backups/m1/x" }, [open], 5, "ours", "new"],
  ["the same duration, not verified", { at: "1m" }, [unverified], 5, "ours", "unverified"],
  ["another duration, not verified", { at: "3m" }, [unverified], 5, "ours", "unverified"],
  ["a backup that undoes an unverified one", { copy: "x" }, [unverified], 5, "ours", "new"],
  ["not verified a day ago", { at: "1m" }, [{ ...old, reportedAt: old.typedAt }], 5, "ours", "new"],
  ["one backup of the same bucket", { from: "other", copy: "x" }, [from], 5, "ours", "new"],
] as const) {
  test(`${title}: ${expected}`, () => {
    const isRelative = isRelativeTime("at" in typed ? typed.at : undefined);
    const command = { words: typed, typedAt: typedAt + 300_000, isRelative };
    const decision = decideRepeatedRestore(command, notes, { generation, sourceKey });
    assert.equal("why" in decision ? decision.why : decision.kind, expected);
  });
}

test("a time is relative if it has no date", () => {
  const times = ["10m", "now", "00:00Z", at, "@1797519790", "2026-07-01 12:00 CEST"];
  assert.deepEqual(times.map(isRelativeTime), [true, true, true, false, false, false]);
});

test("a time with only a weekday is relative on every day", () => {
  const times = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].map((day) => `${day} 00:00Z`);
  assert.deepEqual(times.filter(isRelativeTime), times);
});
