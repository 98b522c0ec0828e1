/** Tests that a file gets the checks of a running etcd, with files that real etcds have written. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, describe, it } from "node:test";
import { mergeDatabases } from "../../../scripts/agent/adapters/datadir/mergedDatabase.ts";
import { inspectMigrationDestination } from "../../../scripts/cli/migration/inspect.ts";
import {
  formatMigrationPlan,
  listMigrationProblems,
} from "../../../scripts/cli/migration/preflight.ts";
import { makeEtcdReadOnly } from "../../../scripts/cli/migration/readOnly.ts";
import { findEtcdDatabase } from "../../../scripts/cli/migration/snapshotFile.ts";
import { inspectFileSource } from "../../../scripts/cli/migration/verifyRestored.ts";
import { Ends, put, sourceVersions, type Side } from "../../support/etcd/moveEnds.ts";

const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

const createScratch = (): string => mkdtempSync(join(ends.folder, "files-"));

async function saveSnapshot({ processes, member }: Side): Promise<string> {
  const file = join(createScratch(), "snapshot");
  await processes.etcdctl(member, "snapshot", "save", file);
  return file;
}

/** What `migrate in FILE --check` finds, with the agent's part done here. */
async function checkFile(typed: string): Promise<{ problems: string[]; leftBehind: string[] }> {
  const fresh = await ends.side();
  const { path } = await findEtcdDatabase(typed, createScratch());
  const files = {
    theirs: path,
    own: await saveSnapshot(fresh),
    merged: join(createScratch(), "db"),
  };
  const file = await mergeDatabases(files, () => undefined);
  const from = await inspectFileSource(file, path, (text) => assert.fail(text));
  const to = await inspectMigrationDestination(fresh.etcd, 0);
  return {
    problems: listMigrationProblems(from, to, "raised"),
    leftBehind:
      formatMigrationPlan(from, to, "raised")
        .match(/(?<=^ {2}- ).*/gm)
        ?.slice(1) ?? [],
  };
}

const nothingToMove = "the old etcd has no keys to move: check that you have named the right one";

it("a file without keys is refused", async () => {
  assert.deepEqual(await checkFile(await saveSnapshot(await ends.side())), {
    problems: [nothingToMove],
    leftBehind: [],
  });
});

it("a file with the alarm CORRUPT is refused, unless a move has raised it", async () => {
  const old = await ends.side();
  await old.processes.put(old.member, "key", "value");
  await makeEtcdReadOnly(old.etcd);
  await old.processes.alarm(old.member, "ACTIVATE", "2", "NOSPACE");
  assert.deepEqual((await checkFile(await saveSnapshot(old))).problems, []);
  await old.processes.alarm(old.member, "ACTIVATE", "1", "CORRUPT");
  assert.deepEqual((await checkFile(await saveSnapshot(old))).problems, [
    "the old etcd has the alarm CORRUPT, so a member's keys may be wrong: use an older file, or start an etcd from the file to move from, and there check the keys, and run `etcdctl alarm disarm`",
  ]);
});

it("a file with a key whose lease does not exist is refused", async () => {
  const old = await ends.side();
  await old.client.leaseClient.leaseGrant({ ID: "7", TTL: 600 });
  await old.client.kv.txn({ success: [put("orphan", "its value", "7"), put("held", "", "7")] });
  const file = await saveSnapshot(old);
  // The lease's id is the field after the value. The hash at the end would no longer match.
  const bytes = readFileSync(file).subarray(0, -32).toString("latin1");
  writeFileSync(file, bytes.replaceAll("its value\x30\x07", "its value\x30\x08"), "latin1");
  assert.deepEqual((await checkFile(file)).problems, [
    `the old etcd has 1 key ("orphan") whose lease does not exist: start an etcd from the file to move from, and there delete each, or write it again without a lease`,
  ]);
});

const versionsWithV2 = new Set([
  "3.5.36",
  ...sourceVersions.filter((each) => each < "3.6"),
] as const);

for (const version of versionsWithV2) {
  describe(`the v2 keys of etcd ${version}`, () => {
    for (const [where, flags] of [
      ["in its log", []],
      ["in its .snap files", ["--snapshot-count=2"]],
    ] as const) {
      it(`are named ${where}`, async () => {
        const old = await ends.side({ version, flags: ["--enable-v2", ...flags] });
        for (const [method, path] of [
          ["PUT", "service/leader?value=1"],
          ["PUT", "service/config?value=1"],
          ["PUT", "empty?dir=true"],
          ["PUT", "gone?value=1"],
          ["PUT", "all/gone?value=1"],
          ["DELETE", "gone"],
          ["DELETE", "all?recursive=true"],
          ["DELETE", "service/leader?prevValue=2"],
        ] as const)
          await fetch(`${old.member.clientUrl}/v2/keys/${path}`, { method });
        await old.processes.put(old.member, "of v3", "1");
        const snapshot = await saveSnapshot(old);
        await old.processes.etcdctl(old.member, "del", "of v3");
        await old.processes.stop(old.member);
        const named = `2 keys ("/service/config", "/service/leader") of the v2 API, some of which may have expired`;
        assert.deepEqual(await checkFile(old.member.data), {
          problems: [`${nothingToMove}. A move leaves behind ${named}`],
          leftBehind: [named],
        });
        assert.deepEqual(await checkFile(snapshot), {
          problems: [],
          leftBehind: [
            "keys of the v2 API, if there are any: only a whole data directory shows them",
          ],
        });
      });
    }
  });
}
