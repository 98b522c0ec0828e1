/** Tests the refusal of a run that removes what it is the first to protect. */

import { checkLateProtection } from "../../../components/plan/changes/lateProtection.ts";
import type { RunDescription } from "../../../components/plan/changes/runRecords.ts";

type Earlier = Parameters<typeof checkLateProtection>[0];

const members = ["m1", "m2", "m3"].map((name) => ({
  name,
  zone: "a",
  address: "10.0.0.1",
  volumeId: "vol-1",
  groupName: name,
}));
const off = { settings: { deletionProtection: "false" }, inputs: { retainOnDelete: "false" } };
const on = { ...off, settings: { deletionProtection: "true" } };
const retained = { ...off, inputs: { retainOnDelete: "true" } };

function check(earlier: Partial<Earlier>, run: RunDescription, size: number) {
  const base = { members, shape: {}, lastCompleted: undefined, unfinishedChanges: [] };
  return checkLateProtection({ ...base, ...earlier }, run, size);
}

test("a shrink that turns the protection on is refused, with both ways out", () => {
  expect(check({ lastCompleted: off }, on, 1)).toEqual([
    {
      path: "size",
      value: 1,
      rule: "this run would delete the volumes of m2 and m3 despite deletionProtection, which keeps only what an earlier, finished run has protected",
      remedy:
        "to keep them, let one `pulumi up` with deletionProtection and the previous size finish first; otherwise, finish this change without deletionProtection",
    },
  ]);
  expect(check({ lastCompleted: off }, on, 3)).toEqual([]);
  expect(check({ lastCompleted: off }, on, 5)).toEqual([]);
});

const unfinishedChanges = ["deletionProtection"];

test.each<[string, Partial<Earlier>, RunDescription, number]>([
  ["with a new retainOnDelete", { lastCompleted: off }, retained, 1],
  ["after an unfinished run turned it on", { lastCompleted: off, unfinishedChanges }, on, 1],
  ["after an unfinished run turned it off", { lastCompleted: on, unfinishedChanges }, on, 1],
  ["after a repair that found it off", { shape: { isUnprotected: true } }, on, 1],
  ["after a repair that found it on", { shape: { isRebuilt: true } }, on, 0],
  ["that was always protected", { lastCompleted: on, unfinishedChanges: ["size"] }, on, 0],
  ["that changes from one protection to the other", { lastCompleted: retained }, on, 0],
  ["without protection", { lastCompleted: off }, off, 0],
])("a shrink %s", (_, earlier, run, problems) => {
  expect(check(earlier, run, 1)).toHaveLength(problems);
});

test("the second region's copy may stay or come, but neither go nor move", () => {
  const copyTo = (run: RunDescription, region: string): RunDescription => ({
    ...run,
    settings: { ...run.settings, "backup.secondRegion": region },
  });
  const listPaths = (lastCompleted: RunDescription, run: RunDescription) =>
    check({ lastCompleted }, run, 3).map(({ path }) => path);
  const before = copyTo(off, "eu-west-1");
  expect(listPaths(before, on)).toEqual(["backup.secondRegion"]);
  expect(listPaths(before, copyTo(on, "eu-west-2"))).toEqual(["backup.secondRegion"]);
  expect(listPaths(before, copyTo(on, "eu-west-1"))).toEqual([]);
  expect(listPaths(off, copyTo(on, "eu-west-1"))).toEqual([]);
  expect(listPaths(copyTo(on, "eu-west-1"), on)).toEqual([]);
});
