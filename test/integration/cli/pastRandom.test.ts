/**
 * Tests `history`, `get` and `revert` after random requests, against etcd's own watch and reads.
 */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { IEvent, IKeyValue, IRequestOp } from "etcd3";
import fc from "fast-check";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { bytes, startArchivedCluster, prefixRange } from "../../support/etcd/archivedCluster.ts";
import { allMinors } from "../../support/etcd/etcdPrograms.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const seed = Number(process.env["SEED"] || 1);
/** etcd 3.7 is the first version that refuses a transaction in a replay too. */
const cluster = await startArchivedCluster(defaultEtcdVersion);
after(async () => cluster.stop());

const utf8 = (text: string) => Buffer.from(text).toString("latin1");
const names = ["", "a", "b/1", "b/2", "\xff\0", "\xfe", "two  spaces\n", "k".repeat(2003)];
const key = fc.constantFrom(
  ...[...names, utf8("café/配置")].map((name) => `/app/${name}`),
  "/app",
  "/app0",
  "\0",
  "\xff\xff",
);
const value = fc.oneof(
  fc.constantFrom("", "1", "a:\n  b: 1\n", utf8("10 €\u202e"), `${"x".repeat(5000)}END`),
  fc.uint8Array({ maxLength: 20 }).map((each) => Buffer.from(each).toString("latin1")),
);
const write = fc.record({ key, value: fc.option(value, { freq: 4 }) });
const writes = fc.uniqueArray(write, { selector: (each) => each.key, minLength: 1, maxLength: 4 });
const step = fc.oneof(
  { weight: 6, arbitrary: write },
  { weight: 3, arbitrary: fc.record({ ifExists: key, then: writes, otherwise: writes }) },
  { weight: 1, arbitrary: fc.record({ prefix: fc.constantFrom("/app/", "/app/b/", "/none/") }) },
  { weight: 1, arbitrary: fc.record({ leased: key, isRevoked: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ refused: writes, reads: fc.constantFrom(1, 2 ** 50) }) },
);

function toOperation(each: { key: string; value: string | null }): IRequestOp {
  return each.value === null
    ? { request_delete_range: { key: bytes(each.key) } }
    : { request_put: { key: bytes(each.key), value: bytes(each.value) } };
}

type Cluster = typeof cluster;

/** Makes revision 1 one that etcd refuses to read, before the backup that the tests start from. */
async function compactAndBackUp(cluster: Cluster): Promise<void> {
  await cluster.client.kv.compact({ revision: await cluster.put("/start", "") });
  await cluster.uploaded();
  await cluster.backUp();
}

/**
 * Sends random requests, waits until their leases have expired, and returns what a watch saw.
 *
 * @param afterRefusal is called after each refused transaction that would have put a key
 */
async function runWorkload(
  cluster: Cluster,
  round: number,
  afterRefusal?: () => Promise<void>,
): Promise<IEvent[]> {
  const { client } = cluster;
  const events: IEvent[] = [];
  const { key: start, range_end: end } = prefixRange("");
  const watcher = await client.watch().inRange({ start, end }).create();
  watcher.on("data", (response) => events.push(...response.events));
  let noOps = 0;
  for (const each of fc.sample(step, { seed: 2 * seed + round, numRuns: 150 })) {
    const before = await cluster.revision();
    if ("prefix" in each) await client.kv.deleteRange(prefixRange(each.prefix));
    else if ("ifExists" in each) {
      await client.kv.txn({
        compare: [{ key: bytes(each.ifExists), target: "Version", result: "Greater", version: 0 }],
        success: each.then.map(toOperation),
        failure: each.otherwise.map(toOperation),
      });
    } else if ("refused" in each) {
      const read = { request_range: { key: bytes("/app"), revision: each.reads } };
      const refused = client.kv.txn({ success: [...each.refused.map(toOperation), read] });
      await assert.rejects(refused, /has been compacted|future revision/);
      if (each.refused.some(({ value }) => value !== null)) await afterRefusal?.();
    } else if ("leased" in each) {
      const { ID } = await client.leaseClient.leaseGrant({
        TTL: each.isRevoked ? 600 : scaleDeadline(2),
      });
      await cluster.put(each.leased, "leased", ID);
      await cluster.put(`/leased/${ID}`, "", ID);
      if (each.isRevoked) await client.leaseClient.leaseRevoke({ ID });
    } else if (each.value === null) await client.kv.deleteRange({ key: bytes(each.key) });
    else await cluster.put(each.key, each.value);
    if ((await cluster.revision()) === before) noOps += 1;
  }
  assert.ok(noOps > 0);
  const haveExpired = async () => (await client.leaseClient.leaseLeases()).leases.length === 0;
  await until("the leases have expired", haveExpired, 60, 100);
  const last = String(await cluster.put("/end", ""));
  await until("the watch has seen the last write", () => events.at(-1)?.kv.mod_revision === last);
  await watcher.cancel();
  await cluster.uploaded();
  return events;
}

/** Runs a command with a replay and with a snapshot, and returns the answer that both give. */
async function readBothWays<T>(...args: (string | number)[]): Promise<T> {
  cluster.usesSnapshot = false;
  const replayed = await runJson<T>(...args);
  Object.assign(cluster, { usesSnapshot: true, backupReads: 0 });
  assert.deepEqual(await runJson<T>(...args), replayed);
  return replayed;
}

async function runJson<T>(...args: (string | number)[]): Promise<T> {
  const { stdout, stderr, exitCode } = await cluster.run([...args, "--json"]);
  assert.equal(exitCode, 0, stderr);
  return JSON.parse(stdout) as T;
}

type Entries = Record<string, string | number | undefined>[];
const base64 = (each: Buffer) => each.toString("base64");
const contents = (kvs: IKeyValue[]) =>
  kvs.map((kv) => [base64(kv.key), base64(kv.value), kv.lease]);

for (const [round, title] of ["in a new cluster", "after a restore"].entries()) {
  let events: IEvent[] = [];
  let start = 0;
  const pickRevision = (salt: number): number => {
    const leased = events.filter(({ kv }) => kv.lease !== "0").map(({ kv }) => kv.mod_revision);
    const [revision] = fc.sample(fc.constantFrom(...leased), { seed: seed + salt, numRuns: 1 });
    return Number(revision);
  };

  test(`${title}, history --json equals what a watch saw`, async () => {
    await (round > 0 ? cluster.restore() : compactAndBackUp(cluster));
    const since = new Date().toISOString();
    start = await cluster.revision();
    events = await runWorkload(cluster, round);
    const { changes } = await readBothWays<{ changes: Entries }>(
      "history",
      "--values",
      "--since",
      since,
    );
    assert.equal(cluster.backupReads, 0);
    assert.deepEqual(
      changes.map((each) =>
        ["revision", "kind", "key", "keyBase64", "value", "valueBase64"].map((name) => each[name]),
      ),
      events.map(({ type, kv }) => [
        Number(kv.mod_revision),
        type.toLowerCase(),
        ...[kv.key, type === "Put" ? kv.value : undefined].flatMap((each) => [
          each?.toString(),
          each?.toString("base64"),
        ]),
      ]),
    );
    const causes = new Set(changes.map(({ cause }) => cause));
    assert.deepEqual(causes, new Set([undefined, "leaseExpired", "leaseRevoked"]));
  });

  const options = round > 0 ? {} : beforeRelease;
  test(`${title}, get equals etcd's read at that revision`, options, async () => {
    for (const [prefix, revision] of [
      ["", round > 0 ? start : pickRevision(0)],
      [round > 0 ? "" : "/app/", pickRevision(1)],
    ] as const) {
      const args = ["--prefix", prefix, "--before-revision", revision + 1];
      const { keys } = await readBothWays<{ keys: Entries }>("get", ...args);
      const expected = contents(await cluster.read(prefix, revision));
      assert.notEqual(expected.length, 0);
      for (const suffix of ["", "Base64"]) {
        const found = keys.map((each) => [
          each[`key${suffix}`],
          each[`value${suffix}`],
          each["lease"],
        ]);
        assert.deepEqual(found, expected);
      }
    }
  });

  test(`${title}, revert brings back that read, and its report names every key`, async () => {
    cluster.usesSnapshot = round > 0;
    const revision = pickRevision(2);
    const [past, before] = [await cluster.read("/app/", revision), await cluster.read("")];
    const args = ["--prefix", "/app/", "--before-revision", revision + 1, "--confirm", "dev"];
    const report = await runJson<{ writes: Entries; leftAlone: Entries }>("revert", ...args);

    // Every lease has ended, so keys that had one are gone afterwards.
    const leased = past.filter(({ lease }) => lease !== "0");
    const expected = [
      ...past.filter(({ lease }) => lease === "0"),
      ...before.filter(({ key: name }) => !name.toString().startsWith("/app/")),
    ];
    const now = await cluster.read("");
    assert.deepEqual(contents(now), contents(expected.sort((a, b) => a.key.compare(b.key))));

    const [was, is] = [before, now].map((kvs) => new Map(kvs.map((kv) => [base64(kv.key), kv])));
    const written = [...new Set([...before, ...now].map((kv) => base64(kv.key)))]
      .filter((name) => was?.get(name)?.mod_revision !== is?.get(name)?.mod_revision)
      .map((name) => [name, is?.has(name) ? (was?.has(name) ? "change" : "create") : "delete"]);
    assert.notEqual(written.length, 0);
    assert.deepEqual(
      report.writes.map(({ keyBase64, kind }) => [keyBase64, kind]).sort(),
      written.sort(),
    );
    assert.deepEqual(
      report.leftAlone.map(({ keyBase64, reason }) => [keyBase64, reason]),
      leased.filter((kv) => !was?.has(base64(kv.key))).map((kv) => [base64(kv.key), "leaseEnded"]),
    );
  });
}

for (const version of ["3.5.36", "3.6.17"] as const) {
  const skip = version === "3.5.36" && !allMinors ? "in make test-etcd" : beforeRelease.skip;
  test(`on ${version}, the first refused put is detected`, { skip }, async (t) => {
    const older = await startArchivedCluster(version);
    t.after(async () => older.stop());
    await compactAndBackUp(older);
    const since = new Date().toISOString();
    let revision = 0;
    await runWorkload(older, 0, async () => {
      if (revision > 0) return;
      revision = await older.revision();
      await older.uploaded();
    });
    const { stdout } = await older.run(["history", "--since", since, "--json"]);
    const { missing } = JSON.parse(stdout) as { missing: { mismatch?: { live: number } }[] };
    assert.deepEqual(
      missing.map(({ mismatch }) => mismatch?.live),
      [revision],
    );
    const args = ["--prefix", "/app/", "--before-revision", revision + 2, "--confirm", "dev"];
    const { stderr, exitCode } = await older.run(["revert", ...args]);
    assert.match(stderr, /the replay differs from what the cluster had/);
    assert.equal(exitCode, 1);
  });
}
