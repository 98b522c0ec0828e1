/** Tests moves into an etcd that a client writes to before the switch. */

import assert from "node:assert/strict";
import { after, afterEach, beforeEach, it } from "node:test";
import { DestinationWriter } from "../../../scripts/cli/migration/destinationWriter.ts";
import { migrateKeys, type MigrationRequest } from "../../../scripts/cli/migration/migrate.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { createReportRecorder, dump, Ends, put, type Side } from "../../support/etcd/moveEnds.ts";
import { until } from "../../support/poll.ts";

const ends = new Ends();
let old: Side;
let fresh: Side;

beforeEach(async () => {
  [old, fresh] = await Promise.all([ends.side(), ends.side()]);
  await old.client.leaseClient.leaseGrant({ ID: "7", TTL: 600 });
  await old.client.kv.txn({ success: [put("copied", "old"), put("lock", "old", "7")] });
});
afterEach(async () => ends.stop());
after(async () => ends.end());

/** Moves, and returns what the move has said. */
async function move(more: Partial<MigrationRequest> = {}): Promise<string[]> {
  const report = createReportRecorder();
  await migrateKeys({ from: old.etcd, to: fresh.etcd, isWanted: () => true, report, ...more });
  return report.said;
}

/** Runs `act` while a move follows, and then asks for the switch. */
async function moveAround(act: () => Promise<unknown>): Promise<void> {
  const report = createReportRecorder();
  let isWanted = false;
  const acting = async (): Promise<void> => {
    await until("it follows", () => report.last.endsWith("!"));
    await act();
    isWanted = true;
  };
  await Promise.all([move({ isWanted: () => isWanted, report, hint: "!" }), acting()]);
}

async function interruptMove(): Promise<void> {
  const beforeHandOver = async (): Promise<void> => Promise.reject(new Error("enough"));
  await assert.rejects(move({ beforeHandOver }), /enough/);
}

async function compactHistory(): Promise<void> {
  const revision = await fresh.processes.put(fresh.member, "etcd-cluster/probe", "");
  await fresh.client.kv.compact({ revision: String(revision), physical: true });
}

const write = async (key: string, lease = "0"): Promise<unknown> =>
  fresh.client.kv.txn({ success: [put(key, "early", lease)] });

async function writeWithLease(key: string): Promise<void> {
  await write(key, (await fresh.client.leaseClient.leaseGrant({ TTL: 600 })).ID);
}

const remove = async (key: string): Promise<unknown> => fresh.client.delete().key(key).exec();
const read = async (key: string): Promise<string | null> => fresh.client.get(key).string();
const matchRefusal = (key: string): RegExp =>
  new RegExp(`a client has changed 1 key \\("${key}"\\) in the new etcd`);

const compactionRefusal = /the new etcd's history after revision \d+ has been compacted, so/;

async function followRemedy(message: string): Promise<void> {
  const [, remedy = assert.fail(message)] = /`etcdctl (.+?)`/.exec(message) ?? [];
  await fresh.processes.etcdctl(fresh.member, ...remedy.split(" "));
}

const openWriter = async (): Promise<DestinationWriter> =>
  ends.closing(await DestinationWriter.open(fresh.etcd, old.etcd, "1", () => undefined));

for (const [what, key, change, value] of [
  ["a new key", "new", write, "early"],
  ["a new value", "copied", write, "early"],
  ["a key with the client's own lease", "new", writeWithLease, "early"],
  ["a deletion", "copied", remove, null],
  ["the deletion of a key with a lease", "lock", remove, null],
] as const) {
  it(`${what} stops every run and stays, until the remedy is followed`, async () => {
    await assert.rejects(
      moveAround(async () => change(key)),
      matchRefusal(key),
    );
    await old.processes.put(old.member, "goes on", "yes");
    const message = await move().then(() => "", String);
    assert.match(message, matchRefusal(key));
    assert.equal(await read(key), value);
    await followRemedy(message);
    assert.deepEqual(await move(), []);
    assert.deepEqual(await dump(fresh), await dump(old));
  });
}

it("a deletion that has stopped a run stops the next one too, after its lease has ended", async () => {
  await assert.rejects(
    moveAround(async () => remove("lock")),
    matchRefusal("lock"),
  );
  await fresh.client.leaseClient.leaseRevoke({ ID: "7" });
  const message = await move().then(() => "", String);
  assert.match(message, matchRefusal("lock"));
  await followRemedy(message);
  assert.deepEqual(await move(), []);
  assert.equal(await read("etcd-cluster/move-stopped"), null);
});

it("a value stays although the old etcd changes the same key", async () => {
  const act = async (): Promise<void> => {
    await write("copied");
    await old.client.kv.txn({ success: [put("copied", "later")] });
  };
  await assert.rejects(moveAround(act), matchRefusal("copied"));
  assert.equal(await read("copied"), "early");
});

it("a write just before the move's own is named by the next run too, with its revision", async () => {
  const open = async (): Promise<DestinationWriter> =>
    ends.closing(await DestinationWriter.open(fresh.etcd, old.etcd, "a1", () => undefined));
  const writer = await open();
  const revision = await fresh.processes.put(fresh.member, "copied", "early");
  const refusal = new RegExp(`${matchRefusal("copied").source}, from revision ${revision} on`);
  await assert.rejects(
    writer.write([{ key: Buffer.from("copied"), value: undefined, lease: "0" }]),
    refusal,
  );
  await assert.rejects(open(), refusal);
});

it("a write between two runs is found, even after a compaction", async () => {
  await interruptMove();
  await write("new");
  await assert.rejects(move(), matchRefusal("new"));
  await compactHistory();
  await assert.rejects(move(), matchRefusal("new"));
  assert.equal(await read("new"), "early");
});

it("a key with a lease that has stopped a run stops the next, even after a compaction", async () => {
  await assert.rejects(
    moveAround(async () => writeWithLease("new")),
    matchRefusal("new"),
  );
  await compactHistory();
  await assert.rejects(move(), matchRefusal("new"));
  assert.equal(await read("new"), "early");
});

it("a run's last batch of ordered keys is not taken for a client's after a compaction", async () => {
  const step = (key: string) => [{ key: Buffer.from(key), value: Buffer.of(), lease: "7" }];
  const first = await openWriter();
  await first.write(step("a"), step("b"), step("c"));
  first.close();
  await compactHistory();
  await assert.rejects(openWriter(), compactionRefusal);
});

it("a deletion that a compaction hides stays, until the remedy is followed", async () => {
  await interruptMove();
  await remove("copied");
  await compactHistory();
  const message = await move().then(() => "", String);
  assert.match(message, compactionRefusal);
  assert.equal(await read("copied"), null);
  await followRemedy(message);
  assert.deepEqual(await move(), []);
  assert.equal(await read("copied"), "old");
});

it("a compaction that hides no change does not stop a move", async () => {
  await interruptMove();
  await fresh.client.kv.compact({ revision: String(await fresh.etcd.revision()), physical: true });
  assert.deepEqual(await move(), []);
});

it("a deletion is found after its lease has ended, if another key of the lease outlived it", async () => {
  await old.client.kv.txn({ success: [put("other lock", "old", "7")] });
  await interruptMove();
  await remove("lock");
  await fresh.client.leaseClient.leaseRevoke({ ID: "7" });
  await assert.rejects(move(), matchRefusal("lock"));
  assert.equal(await read("lock"), null);
});

it("a real expiry between two runs does not stop a move", async () => {
  const { ID: lease } = await fresh.client.leaseClient.leaseGrant({ TTL: scaleDeadline(1) });
  // The marker's put makes this transaction one of the move's.
  await fresh.client.kv.txn({ success: [put("etcd-cluster/move", "1"), put("brief", "", lease)] });
  await until("the lease expires", async () => (await read("brief")) === null);
  await openWriter();
});

it("a lease's end is not taken for a deletion after the move has granted the lease again", async () => {
  const first = await openWriter();
  await first.write([{ key: Buffer.from("lock"), value: Buffer.of(), lease: "7" }]);
  const second = await openWriter();
  await fresh.client.leaseClient.leaseRevoke({ ID: "7" });
  await second.leases.grantMissing(["7"]);
  await second.assertSoleWriter();
  await openWriter();
});

it("the keys of a lease that ends between two runs are named, and an agent's are not", async () => {
  await interruptMove();
  await write("etcd-cluster/turn");
  await remove("etcd-cluster/turn");
  await fresh.client.leaseClient.leaseRevoke({ ID: "7" });
  assert.deepEqual(await move(), [
    'a lease has expired at the new etcd, or was revoked: 1 key ("lock") will be as in the old etcd again',
  ]);
  assert.deepEqual(await dump(fresh), await dump(old));
});

it("a forgotten run revokes no lease after another run has switched", async () => {
  const report = createReportRecorder();
  const stop = new AbortController();
  const from = ends.connect([old.member], stop.signal);
  let outcome = "";
  const forgotten = move({ from, isWanted: () => false, report, hint: "!" }).catch(
    (error: unknown) => (outcome = String(error)),
  );
  try {
    await until("it follows", () => report.last.endsWith("!"));
    await move();
    await writeWithLease("new");
    await until(
      "it compares the leases",
      async () => outcome !== "" || (await read("new")) === null,
    );
    assert.equal(await read("new"), "early");
    assert.match(outcome, /another run has taken over/);
  } finally {
    stop.abort();
    await forgotten;
  }
});
