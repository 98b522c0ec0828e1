/** Tests which set-aside folders may expire, when they do, and which ones `status` names. */

import type { InspectedSetAsideFolder } from "../../../../../scripts/agent/cluster/volumeMarker.ts";
import type { AgentFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import {
  areKeysUndisputed,
  buildSetAsideName,
  describeKeptFolders,
  isCleanStopForRestore,
  isReplacedByOperator,
  selectExpiredFolders,
} from "../../../../../scripts/agent/decisions/recovery/setAsideExpiry.ts";
import { blankWith, dataWith, facts, live, present, snapshot, unreachable } from "../../facts.ts";

const evidence = { token: "t", source: snapshot.key, epoch: 2 };

test.each([
  ["all agree", { alike: ["a", "b", "c"] }, true],
  ["one does not answer", { alike: ["a", "b"] }, true],
  ["this member has no hash", { alike: ["b", "c"] }, false],
  ["another member differs", { alike: ["a", "b"], different: ["c"], mismatch: "c" }, false],
])("the keys are undisputed, or not, if %s", (_, keys, expected) => {
  expect(areKeysUndisputed({ different: [], isUndecided: false, ...keys }, "a")).toBe(expected);
});

describe("the stop of etcd", () => {
  const request = { generation: 1, token: "t", isAbandoned: false };
  const during = (restoreRequest: typeof request | undefined, more = {}): AgentFacts =>
    facts({ self: { ...facts().self, restoreRequest }, live: { ...live, quorum: false, ...more } });
  const mismatch = { reason: "differs", isOutvoted: false, mayRetry: false };

  test.each([
    ["after the others, without a quorum", during(request), [], true],
    ["under NOSPACE", during(request), ["memberID:1 alarm:NOSPACE"], true],
    ["under CORRUPT", during(request), ["memberID:1 alarm:CORRUPT"], false],
    ["that does not answer", during(request), undefined, false],
    ["after a mismatch", during(request, { mismatch }), [], false],
    ["without an operator", during(undefined), [], false],
    ["after the command has ended", during({ ...request, isAbandoned: true }), [], false],
    ["for another command", during({ ...request, token: "other" }), [], false],
  ])("%s", (_, given, errors, isClean) => {
    expect(isCleanStopForRestore(evidence, given, errors && { errors })).toBe(isClean);
  });
});

describe("the data was replaced by the operator", () => {
  const next = { generation: 2, epoch: 3, source: snapshot };
  const replaced = facts({ disk: dataWith({ held: 2 }), record: present(next) });

  test("if its roll call began the next generation from the operator's source", () => {
    expect(isReplacedByOperator(evidence, replaced)).toBe(true);
  });

  test("but not without a clean stop", () => {
    const unheld = { ...replaced, disk: dataWith() };
    expect(isReplacedByOperator({ ...evidence, epoch: undefined }, unheld)).toBe(false);
  });

  test.each<[string, Partial<AgentFacts>]>([
    ["it is damaged", { disk: dataWith({ held: 2, damage: "torn" }) }],
    ["it has run since", { disk: dataWith() }],
    ["it stopped for a later roll call", { disk: dataWith({ held: 4 }) }],
    ["it has no log", { disk: blankWith() }],
    ["the record cannot be read", { record: unreachable }],
    ["a later roll call ended it", { record: present({ ...next, epoch: 5 }) }],
    ["a generation was skipped", { record: present({ ...next, generation: 3 }) }],
    ["the generation goes on", { record: present({ ...next, generation: 1 }) }],
    ["a recovery chose", { record: present({ ...next, source: { ...snapshot, key: "other" } }) }],
  ])("but not if %s", (_, changes) => {
    expect(isReplacedByOperator(evidence, { ...replaced, ...changes })).toBe(false);
  });
});

describe("a folder", () => {
  const at = Date.parse("2026-11-20T10:11:12.013Z");
  const due = at + 30 * 86_400_000;
  const folder = "set-aside-1-2026-11-20T101112.013Z";
  const marked = { folder, generation: 1, isMarked: true, isDiverged: false };
  const unmarked = { ...marked, isMarked: false };
  const timeless = { folder: "set-aside-1-copy" };

  test("has its time in its name", () => {
    expect(buildSetAsideName(1, new Date(at))).toBe(folder);
  });

  test("expires at keepDays, and not before", () => {
    const times = [0, due - 1, due];
    expect(times.map((now) => selectExpiredFolders([marked], 2, 30, now))).toEqual([
      [],
      [],
      [folder],
    ]);
  });

  test.each<[string, InspectedSetAsideFolder, number | undefined, number | undefined]>([
    ["without the mark", unmarked, 2, 30],
    ["if it has diverged", { ...marked, isDiverged: true }, 2, 30],
    ["without a time", { ...marked, ...timeless }, 2, 30],
    ["without a proven backup", marked, undefined, 30],
    ["in its own generation", marked, 1, 30],
    ["without keepDays", marked, 2, undefined],
  ])("stays %s, whatever the clock says", (_, each, proven, keepDays) => {
    expect(selectExpiredFolders([each], proven, keepDays, 8e15)).toEqual([]);
  });

  test("that stays is named from keepDays on", () => {
    expect(describeKeptFolders([unmarked], 30, due - 1)).toBeUndefined();
    expect(describeKeptFolders([unmarked, { ...unmarked, ...timeless }], 30, due)).toBe(
      `old data stays in /var/lib/etcd/${folder} and /var/lib/etcd/set-aside-1-copy until you delete it, because it may hold writes that the cluster lacks: \`etcd-cluster runbook delete-data-that-was-set-aside\``,
    );
  });

  test("is not named if it expires, or is named as diverged", () => {
    const folders = [marked, { ...unmarked, isDiverged: true }];
    expect(describeKeptFolders(folders, 30, due)).toBeUndefined();
  });
});
