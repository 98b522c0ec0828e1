/** Tests the options and the output of the command `restore`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describeRestorePoint,
  parseRestorePointOptions,
} from "../../../../scripts/cli/recovery/restorePoint.ts";
import {
  formatRollCallReport as inWords,
  type RollCallReport,
} from "../../../../scripts/cli/recovery/rollCallReport.ts";
import type { SshSession } from "../../../../scripts/cli/remote/sshSession.ts";
import { progressReporter } from "../../../../scripts/cli/terminal/progress.ts";
import { outcome } from "../outcomes.ts";
import { callAgent } from "../../../../scripts/cli/remote/agentCalls.ts";

test("what can be restored, as text", () => {
  const answer: RollCallReport = {
    cluster: "etcd-dev",
    generation: 2,
    phase: "rollCall",
    epoch: 5,
    attested: [
      { member: "m1", setAside: [{ generation: 1, term: 2, index: 9 }] },
      {
        member: "m2",
        data: { generation: 2, term: 3, index: 17, damage: "a record's checksum is wrong" },
        setAside: [],
      },
    ],
    unaccounted: ["m3"],
    candidates: [
      {
        name: "m2",
        rank: { generation: 2, term: 3, index: 17 },
        holder: "m2",
        damage: "a record's checksum is wrong",
      },
      { name: "backups/m1/x.db", rank: { generation: 2, term: 3, index: 4 } },
    ],
    chosen: { name: "m2", holder: "m2" },
  };
  assert.deepEqual(inWords(answer).split("\n"), [
    "cluster etcd-dev, generation 2, rollCall, epoch 5",
    "",
    "MEMBER  TERM/INDEX  DATA                          SET ASIDE",
    "m1      blank       -                             1",
    "m2      3/17        a record's checksum is wrong  0",
    "",
    "    GENERATION  TERM  INDEX  COPY             DAMAGE",
    "->  2           3     17     m2               a record's checksum is wrong",
    "    2           3     4      backups/m1/x.db",
    "",
    "m3: has not reported its data yet; fence a member that cannot answer",
  ]);
  assert.match(inWords({ ...answer, candidates: [], chosen: undefined }), /there is no copy/);
});

test("a moment to go back to: one source, and what it loses in numbers", () => {
  assert.equal(parseRestorePointOptions({ copy: "m1" }), undefined);
  assert.deepEqual(parseRestorePointOptions({ beforeRevision: "4711" }), {
    "before-revision": "4711",
  });
  const at = "2026-12-17T15:03:10Z";
  assert.deepEqual(parseRestorePointOptions({ at }), { at: "1797519790000" });
  assert.throws(() => parseRestorePointOptions({ at, copy: "m1" }), /only one of/);
  assert.throws(() => parseRestorePointOptions({ beforeRevision: "0" }), /expected a revision/);
  const moment = {
    cluster: "etcd-dev",
    copy: "backups/m1/x.db",
    upTo: 99,
    revision: 4710,
    generation: 1,
    lost: { revisions: 37, keys: 12, since: Date.parse(at), generations: 0, isMore: false },
  };
  const where = "backups/m1/x.db, and the log after it up to entry 99";
  progressReporter.isVerbose = true;
  assert.equal(describeRestorePoint(moment).split("\n")[1], `read from ${where}`);
  progressReporter.isVerbose = false;
  assert.deepEqual(describeRestorePoint(moment).split("\n"), [
    "goes back to revision 4710 of generation 1",
    "lost: 37 revisions, which changed 12 keys, the first at 2026-12-17T15:03:10.000Z",
  ]);
  const lastKept = { revision: 4710, at: Date.parse(at), kind: "delete", key: "L2E=" } as const;
  const cut = (time: number) =>
    describeRestorePoint({ ...moment, boundary: { lastKept } }, String(time))
      .split("\n")
      .slice(1, -1);
  assert.deepEqual(cut(lastKept.at), [
    "last change kept: revision 4710 at 2026-12-17T15:03:10.000Z: delete /a",
    "first change undone: none in the part of the log that was read",
    "WARNING: changes at exactly this time are kept. To undo them too: --at 2026-12-17T15:03:09.999Z",
  ]);
  assert.equal(cut(lastKept.at + 1).length, 2);
  const later = { ...moment, lost: { revisions: 0, keys: 0, generations: 2, isMore: true } };
  assert.match(
    describeRestorePoint(later),
    /\nlost: at least 0 revisions.*\nlost: everything since, up to generation 3$/,
  );
});

test("a restore without a quorum shows an agent's warnings, but not its internals", async (t) => {
  const lists = { attested: [], unaccounted: [], candidates: [] };
  const stdout = JSON.stringify({
    cluster: "dev",
    generation: 1,
    phase: "open",
    epoch: 1,
    ...lists,
  });
  const stderr = "detail: survivor.db holds revision 55\nx.db is not a usable backup\n";
  const session = { run: () => Promise.resolve({ ...outcome, stdout, stderr }) };
  const write = t.mock.method(process.stderr, "write", () => true);
  await callAgent(session as unknown as SshSession, "m1", "restore", {});
  const written = write.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(written, ["m1: x.db is not a usable backup\n"]);
});
