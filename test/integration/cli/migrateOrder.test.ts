/** Tests that a move keeps the order of keys with a lease, and that its retries end. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { BboltReader } from "../../../scripts/agent/adapters/datadir/bbolt.ts";
import {
  writeBboltDatabase,
  type SortedKeyValues,
} from "../../../scripts/agent/adapters/datadir/bboltWriter.ts";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import {
  inspectMigrationDestination,
  inspectMigrationSource,
} from "../../../scripts/cli/migration/inspect.ts";
import { migrateKeys, verifyMigration } from "../../../scripts/cli/migration/migrate.ts";
import { explainEtcdError } from "../../../scripts/cli/migration/externalEtcd.ts";
import { listMigrationProblems } from "../../../scripts/cli/migration/preflight.ts";
import {
  dump,
  Ends,
  createReportRecorder,
  neverAborted,
  put,
  type Side,
} from "../../support/etcd/moveEnds.ts";
import { until } from "../../support/poll.ts";

const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

async function both(): Promise<[Side, Side]> {
  const sides = await Promise.all([ends.side(), ends.side()]);
  await sides[0].client.leaseClient.leaseGrant({ ID: "7", TTL: 600 });
  return sides;
}

/** `a` puts the key with a lease, `=a` without one, and `-a` deletes it; a revision for each. */
async function play({ client }: Side, steps: string): Promise<void> {
  for (const step of steps.split(" ")) {
    const key = Buffer.from(step.replace(/^[-=]/, ""));
    if (step.startsWith("-")) await client.kv.deleteRange({ key });
    else await client.kv.put({ key, value: key, lease: step.startsWith("=") ? "0" : "7" });
  }
}

/** The keys with a lease by `create_revision`, as in `b a=c`, where a and c have the same. */
async function readOrder({ client }: Side): Promise<string> {
  const all = { key: Buffer.of(0), range_end: Buffer.of(0) };
  const { kvs } = await client.kv.range({ ...all, sort_target: "Create", sort_order: "Ascend" });
  return kvs
    .filter(({ lease }) => lease !== "0")
    .map(({ key, create_revision }, at, leased) => {
      const isTied = leased[at - 1]?.create_revision === create_revision;
      return `${isTied ? "=" : " "}${key.toString()}`;
    })
    .join("")
    .trim();
}

/** Starts a move, and returns when it follows. */
async function follow(from: FailoverEtcdClient, to: FailoverEtcdClient) {
  let isWanted = false;
  const request = { from, to, isWanted: () => isWanted, report: createReportRecorder(), hint: "!" };
  const moving = migrateKeys(request).then(async (moved) => verifyMigration(request, moved));
  await Promise.race([moving, until("it follows", () => request.report.last.endsWith("!"))]);
  return async () => {
    isWanted = true;
    return moving;
  };
}

const now = (old: Side, fresh: Side) => ({
  from: ends.connect([old.member]),
  to: ends.connect([fresh.member]),
  isWanted: () => true,
  report: createReportRecorder(),
});

describe("the order of keys with a lease", () => {
  it("survives the copy, and the last comparison checks it", async () => {
    const [old, fresh] = await both();
    const many = Array.from({ length: 150 }, (_, at) => `k${150 - at}`).join(" ");
    await play(old, `c =plain ${many} b a c`);
    const request = now(old, fresh);
    const { revisions, ...moved } = await migrateKeys(request);
    assert.equal(await readOrder(fresh), `c ${many} b a`);
    await play(fresh, "-b b");
    await assert.rejects(
      verifyMigration(request, { ...moved, revisions: { ...revisions, to: 0n } }),
      /not as in the old etcd: the order of 1 key \("a"\)$/,
    );
  });

  it("survives requests that overtake each other, are repeated, and come late", async () => {
    const [old, fresh] = await both();
    const keys = Array.from({ length: 40 }, (_, at) => `k${40 - at}`).join(" ");
    await play(old, keys);
    const request = now(old, fresh);
    const ask = request.to.ask.bind(request.to);
    let [count, repeatPrevious] = [0, async (): Promise<unknown> => Promise.resolve()];
    request.to.ask = async (question) => {
      const late = repeatPrevious;
      repeatPrevious = async () => ask(question).catch(() => undefined);
      await sleep(((count += 1) * 7) % 20);
      if (count % 3 === 0) await ask(question).catch(() => undefined);
      return ask(question).finally(late);
    };
    await migrateKeys(request);
    assert.equal(await readOrder(fresh), keys);
    const { kvs } = await fresh.client.kv.range({
      key: Buffer.from("k"),
      range_end: Buffer.from("l"),
    });
    assert.deepEqual(new Set(kvs.map(({ version }) => version)), new Set(["1"]));
    assert.deepEqual(request.report.said, []);
  });

  for (const [what, steps, order] of [
    ["new keys", "z y x", "c b a z y x"],
    ["a key that is created again", "-c c", "b a c"],
    ["an old key that gets a lease", "plain", "c plain b a"],
    ["a key that loses its lease and gets it back", "=b z b", "c b a z"],
  ] as const) {
    it(`survives ${what} while the move follows`, async () => {
      const [old, fresh] = await both();
      await play(old, "c =plain b a");
      const finish = await follow(old.etcd, fresh.etcd);
      // The changes pile up, and arrive in one batch.
      fresh.processes.signal(fresh.member, "SIGSTOP");
      await play(old, `=plain ${steps}`);
      fresh.processes.signal(fresh.member, "SIGCONT");
      await finish();
      assert.deepEqual([await readOrder(old), await readOrder(fresh)], [order, order]);
      assert.deepEqual(await dump(fresh), await dump(old));
    });

    it(`survives ${what} before the move is resumed`, async () => {
      const [old, fresh] = await both();
      await play(old, "c =plain b a");
      const beforeHandOver = async () => Promise.reject(new Error("enough"));
      await assert.rejects(migrateKeys({ ...now(old, fresh), beforeHandOver }), /enough/);
      await play(old, steps);
      await migrateKeys(now(old, fresh));
      assert.equal(await readOrder(fresh), order);
    });
  }
});

describe("a move that meets trouble", () => {
  it("names a key whose lease does not exist before it begins, and does not try for ever", async () => {
    const [first, fresh] = await both();
    await first.client.kv.txn({ success: [put(Buffer.from("orphan\xff", "latin1"), "1", "7")] });
    const [saved, damaged] = [join(ends.folder, "saved"), join(ends.folder, "damaged")];
    await first.processes.etcdctl(first.member, "snapshot", "save", saved);
    await BboltReader.with(saved, async (bolt) => {
      const buckets = new Map<string, SortedKeyValues>();
      for (const name of await bolt.names()) {
        buckets.set(
          name,
          name === "lease" ? [] : ((await (await bolt.bucket(name))?.items()) ?? []),
        );
      }
      await writeBboltDatabase(damaged, buckets);
    });
    const old = await ends.side({
      prepare: async (member) => first.processes.restore(damaged, member, ["--skip-hash-check"]),
    });
    const origin = await inspectMigrationSource(old.etcd, createReportRecorder());
    assert.deepEqual(
      listMigrationProblems(origin, await inspectMigrationDestination(fresh.etcd, 0), "higher"),
      [
        'the old etcd has 1 key ("orphan\\xff") whose lease does not exist: delete each, or write it again without a lease',
      ],
    );
    await assert.rejects(migrateKeys(now(old, fresh)), /gave up after 10 attempts: /);
    await play(old, "=writable");
  });

  it("names a key that a client keeps writing to the new etcd", async () => {
    const [old, fresh] = await both();
    const request = now(old, fresh);
    const count = request.from.count.bind(request.from);
    request.from.count = async (revision) =>
      play(fresh, "=early").then(async () => count(revision));
    await assert.rejects(
      migrateKeys(request),
      /a client has changed 1 key \("early"\) in the new etcd/,
    );
    assert.equal(await fresh.client.get("early").string(), "early");
  });

  it("logs in again when its token is out of date, and explains the loss of its rights", async () => {
    writeFileSync(join(ends.folder, "jwt"), "a key made for this test");
    const flags = [`--auth-token=jwt,priv-key=${ends.folder}/jwt,sign-method=HS256,ttl=10m`];
    const [old, fresh] = await Promise.all([ends.side({ flags }), ends.side()]);
    const etcdctl = async (line: string) =>
      old.processes.etcdctl(old.member, "--user=root:pw", ...line.split(" "));
    for (const name of ["root", "mover"]) {
      await etcdctl(`user add ${name}:pw`);
      await etcdctl(`user grant-role ${name} root`);
    }
    await etcdctl("auth enable");
    const access = {
      endpoints: [old.member.clientUrl],
      auth: { username: "mover", password: "pw" },
    };
    const from = ends.closing(new FailoverEtcdClient(access, neverAborted));
    const finish = await follow(from, fresh.etcd);
    await etcdctl("user add new:pw");
    await etcdctl("put k v");
    assert.equal((await finish()).keys, 1);

    await etcdctl("alarm disarm");
    await etcdctl("user revoke-role mover root");
    const failure = await from.count().catch((error: unknown) => error);
    assert.equal(
      String(explainEtcdError(failure, access)),
      `Error: ${old.member.clientUrl}: its user has lost the role root (etcdserver: permission denied)`,
    );
    assert.equal(
      String(explainEtcdError(failure, undefined)),
      "Error: a request to the cluster failed (etcdserver: permission denied): see `etcd-cluster status`",
    );
  });

  it("asks an etcd 3.1 for nothing but its version", async () => {
    const { etcd } = await ends.side();
    await etcd.askEach(async (client) => {
      const exec = async (_service: string, method: string) =>
        method === "status"
          ? { version: "3.1.20", header: { cluster_id: "1" } }
          : Promise.reject(new Error(`12 UNIMPLEMENTED: unknown method ${method}`));
      return Promise.resolve(client.mock({ exec } as never));
    });
    await assert.rejects(
      inspectMigrationSource(etcd, createReportRecorder()),
      /the old etcd is 3.1.20, and only 3.4 or later/,
    );
  });
});
