/**
 * Tests `revert` with a real etcd against a simple model of keys: random puts, deletions,
 * transactions, leases and compactions.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Etcd3 } from "etcd3";
import fc from "fast-check";
import { readSelectedKeys } from "../../../scripts/agent/adapters/datadir/revisions.ts";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import { applyRevertWrites, planRevertFromLiveKeys } from "../../../scripts/cli/revert/live.ts";
import { batchRevertWrites, type RevertWrite } from "../../../scripts/cli/revert/plan.ts";
import { describeRevertPlan } from "../../../scripts/cli/revert/report.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";

type Keys = Parameters<typeof planRevertFromLiveKeys>[2];

const folder = mkdtempSync(join(tmpdir(), "etcd-revert-"));
let processes: EtcdProcesses;
let member: Member;
let client: Etcd3;
let etcd: FailoverEtcdClient;

before(async () => {
  const programs = await ensureDefaultEtcd();
  processes = new EtcdProcesses(folder, programs);
  member = (await processes.form(["m1"], ["--unsafe-no-fsync"]))[0] ?? assert.fail();
  client = new Etcd3({ hosts: member.clientUrl });
  etcd = new FailoverEtcdClient({ endpoints: [member.clientUrl] }, new AbortController().signal);
});

after(async () => {
  etcd.close();
  client.close();
  await processes.end();
  rmSync(folder, { recursive: true });
});

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const all = { key: Buffer.of(0), range_end: Buffer.of(0) };

/** Each key's value and lease. */
type Model = Map<string, readonly [string, string]>;

async function stored(): Promise<Model> {
  const { kvs } = await client.kv.range(all);
  return new Map(
    kvs.map(({ key, value, lease }) => [key.toString("latin1"), [value.toString("latin1"), lease]]),
  );
}

/** The keys under /app/ as the agent reads them from a database. */
async function snapshot(): Promise<Keys> {
  const file = join(folder, "past.db");
  await processes.etcdctl(member, "snapshot", "save", file);
  return readSelectedKeys(file, (key) => key.startsWith("/app/"));
}

const key = fc.constantFrom(
  "/app",
  "/app/",
  "/app/a",
  "/app/b",
  "/app/\xff\x00",
  "/app0",
  "/other",
);
const value = fc.constantFrom("", "1", "2", "\xfe\n");
const slot = fc.nat(1);
const operation = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      put: fc.uniqueArray(key, { minLength: 1, maxLength: 3 }),
      value,
      lease: fc.option(slot, { freq: 2 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ remove: key }) },
  { weight: 3, arbitrary: fc.record({ revoke: slot }) },
  { weight: 1, arbitrary: fc.record({ compact: fc.constant(true) }) },
);
const operations = fc.array(operation, { maxLength: 8 });
type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never;

/** An etcd's clients, and the model of what they have done. */
class Clients {
  readonly keys: Model = new Map();
  readonly touched = new Set<string>();
  readonly ended = new Set<string>();
  readonly #leases = new Map<number, string>();

  async act(steps: readonly Operation[]): Promise<void> {
    for (const step of steps) await this.#one(step);
  }

  async #one(step: Operation): Promise<void> {
    if ("put" in step) {
      const lease = step.lease === null ? "0" : await this.#lease(step.lease);
      const success = step.put.map((name) => ({
        request_put: { key: bytes(name), value: bytes(step.value), lease },
      }));
      await client.kv.txn({ success });
      for (const name of step.put) {
        this.keys.set(name, [step.value, lease]);
        this.touched.add(name);
      }
    } else if ("remove" in step) {
      await client.kv.deleteRange({ key: bytes(step.remove) });
      if (this.keys.delete(step.remove)) this.touched.add(step.remove);
    } else if ("revoke" in step) {
      const ID = await this.#lease(step.revoke);
      await client.leaseClient.leaseRevoke({ ID });
      this.#leases.delete(step.revoke);
      this.ended.add(ID);
      for (const [name, [, lease]] of this.keys) {
        if (lease === ID && this.keys.delete(name)) this.touched.add(name);
      }
    } else {
      const revision = String(await etcd.revision());
      await client.kv.compact({ revision, physical: true }).catch(() => undefined);
    }
  }

  async #lease(place: number): Promise<string> {
    const id = this.#leases.get(place) ?? (await client.leaseClient.leaseGrant({ TTL: 3600 })).ID;
    this.#leases.set(place, id);
    return id;
  }
}

test("the prefix is as it was, except for ended leases and what clients change meanwhile", async (t) => {
  const seen = { writes: 0, changedMeanwhile: 0, leaseEnded: 0 };
  const property = fc.asyncProperty(
    operations,
    operations,
    operations,
    async (first, second, meanwhile) => {
      await client.kv.deleteRange(all);
      const clients = new Clients();
      await clients.act(first);
      const [past, keys] = [new Map(clients.keys), await snapshot()];
      await clients.act(second);
      const planned = new Map(clients.keys);
      const plan = await planRevertFromLiveKeys(etcd, { prefix: "/app/" }, keys);
      clients.touched.clear();
      await clients.act(meanwhile.slice(0, 3));
      const { leftAlone: late, deleted } = await applyRevertWrites(
        etcd,
        plan.writes,
        () => undefined,
      );

      const expected = new Map(clients.keys);
      for (const name of new Set([...past.keys(), ...planned.keys()])) {
        const was = past.get(name);
        // A key that was created and deleted again leaves no trace.
        const isChanged =
          clients.touched.has(name) && (planned.has(name) || clients.keys.has(name));
        if (!name.startsWith("/app/") || isChanged) continue;
        if (was !== undefined && !clients.ended.has(was[1])) expected.set(name, was);
        else if (was === undefined || planned.get(name)?.[1] === "0") expected.delete(name);
      }
      const found = await stored();
      assert.deepEqual(found, expected);
      const reported = [...plan.leftAlone, ...late];
      for (const { key: name } of plan.writes) {
        const isEnded = clients.ended.has(past.get(name)?.[1] ?? "");
        const goal = isEnded && planned.get(name)?.[1] === "0" ? undefined : past.get(name);
        const isBack = JSON.stringify(found.get(name)) === JSON.stringify(goal);
        assert.equal(
          reported.some((each) => each.key === name),
          !isBack,
          name,
        );
      }
      // As after an answer that was lost.
      assert.deepEqual(await applyRevertWrites(etcd, plan.writes, () => undefined), {
        leftAlone: late,
        deleted,
      });
      assert.deepEqual(await stored(), expected);
      seen.writes += plan.writes.length;
      for (const { reason } of reported) seen[reason as keyof typeof seen] += 1;
    },
  );
  await fc.assert(property, { seed: Number(process.env["SEED"] || 37), numRuns: 120 });
  t.diagnostic(JSON.stringify(seen));
  assert.ok(Math.min(...Object.values(seen)) > 3, JSON.stringify(seen));
});

for (const when of ["before", "after"]) {
  test(`a lock that a plain put overwrote is deleted if its lease ends ${when} the plan`, async () => {
    await client.kv.deleteRange(all);
    const grant = async () => (await client.leaseClient.leaseGrant({ TTL: 600 })).ID;
    const [old, fresh] = [await grant(), await grant()];
    const put = async (name: string, lease: string) =>
      client.kv.put({ key: bytes(name), value: bytes("1"), lease });
    await put("/app/overwritten", old);
    await put("/app/taken", old);
    const past = await snapshot();
    await put("/app/overwritten", "0");
    await put("/app/taken", fresh);
    if (when === "before") await client.leaseClient.leaseRevoke({ ID: old });
    const plan = await planRevertFromLiveKeys(etcd, { prefix: "/app/" }, past);
    if (when === "after") await client.leaseClient.leaseRevoke({ ID: old });
    const { leftAlone, deleted } = await applyRevertWrites(etcd, plan.writes, () => undefined);
    assert.deepEqual(
      [...plan.writes.filter(({ kind }) => kind === "delete").map((each) => each.key), ...deleted],
      ["/app/overwritten"],
    );
    assert.deepEqual(await stored(), new Map([["/app/taken", ["1", fresh]]]));
    assert.deepEqual(
      [...plan.leftAlone, ...leftAlone],
      [{ key: "/app/taken", reason: "leaseEnded" }],
    );
    // As after an answer that was lost.
    assert.deepEqual(await applyRevertWrites(etcd, plan.writes, () => undefined), {
      leftAlone,
      deleted,
    });
  });
}

test("the agents' own keys are never reverted, and a key outside of the selection is refused", async () => {
  await client.put("etcd-cluster/turn").value("m1");
  assert.deepEqual((await planRevertFromLiveKeys(etcd, { prefix: "etcd" }, [])).writes, []);
  const outside = { key: Buffer.from("/b").toString("base64"), value: "", lease: "0" };
  await assert.rejects(
    planRevertFromLiveKeys(etcd, { prefix: "/a" }, [outside]),
    /outside of the selection/,
  );
});

const writeOf = (name: string, size = 1): RevertWrite => ({
  kind: "create",
  key: name,
  seen: "0",
  content: { value: "v".repeat(size), lease: "0" },
});

test("a batch that writes nothing reports no revision", async () => {
  const revisions: number[] = [];
  const apply = async () =>
    applyRevertWrites(
      etcd,
      [writeOf("/traced")],
      () => undefined,
      undefined,
      (each) => revisions.push(each),
    );
  await apply();
  const { header } = await client.put("/other").value("1").exec();
  await apply();
  assert.deepEqual(revisions, [Number(header.revision) - 1]);
});

test("a comparison keeps no live values", async () => {
  await client.put("/junk/a").value("x".repeat(100_000));
  const { writes, present } = await planRevertFromLiveKeys(etcd, { prefix: "/junk/" }, []);
  assert.equal(writes.length, 1);
  assert.ok(JSON.stringify([writes, [...present]]).length < 300);
});

test("after an error, every key is either written or named", async (t) => {
  const writes = Array.from({ length: 250 }, (_, at) => writeOf(`/full/${1000 + at}`));
  const failing = new FailoverEtcdClient(
    { endpoints: [member.clientUrl] },
    new AbortController().signal,
  );
  t.after(() => {
    failing.close();
  });
  const failure = "etcdserver: mvcc: database space exceeded";
  const applied = await applyRevertWrites(failing, writes, () => {
    t.mock.method(failing, "ask", () => Promise.reject(new Error(failure)));
  });
  const leftAlone = writes
    .slice(100)
    .map(({ key: name }, at) => ({ key: name, reason: at < 100 ? "unconfirmed" : "notReached" }));
  assert.deepEqual(applied, { leftAlone, deleted: [], failure });
  assert.equal(await client.getAll().prefix("/full/").count(), 100);
});

const lockKeyNames: Record<string, (lease: bigint) => string> = {
  hexadecimal: (lease) => lease.toString(16),
  decimal: (lease) => lease.toString(),
  "padded capitals after a word": (lease) =>
    `lock-${lease.toString(16).toUpperCase().padStart(16, "0")}`,
};
for (const [form, formatName] of Object.entries(lockKeyNames)) {
  test(`the keys of an election come back in their order, with the lease's id in ${form}`, async () => {
    const leases = [0xc0ffeen, 0xa0ffeen, 0xb0ffeen];
    const nameOf = (lease: bigint) => `/app/vote/${formatName(lease)}`;
    for (const lease of leases) {
      const { ID } = await client.leaseClient.leaseGrant({ ID: String(lease), TTL: 600 });
      await client.kv.put({ key: bytes(nameOf(lease)), value: bytes("1"), lease: ID });
    }
    const past = await snapshot();
    await client.delete().prefix("/app/vote/");
    const { writes } = await planRevertFromLiveKeys(etcd, { prefix: "/app/" }, past, true);
    assert.deepEqual(await applyRevertWrites(etcd, writes, () => undefined), {
      leftAlone: [],
      deleted: [],
    });
    const leaders: string[] = [];
    for (const lease of leases) {
      const request = { method: "POST", body: JSON.stringify({ name: btoa("/app/vote") }) };
      const answer = await fetch(`${member.clientUrl}/v3/election/leader`, request);
      leaders.push(atob(((await answer.json()) as { kv: { key: string } }).kv.key));
      await client.leaseClient.leaseRevoke({ ID: String(lease) });
    }
    assert.deepEqual(leaders, leases.map(nameOf));
  });
}

test("transactions stay within etcd's limits", () => {
  const many = Array.from({ length: 250 }, (_, at) => writeOf(`k${at}`));
  const large = [writeOf("a", 400_000), writeOf("b", 1_400_000), writeOf("c"), writeOf("d")];
  const sizes = [many, large].map((writes) =>
    batchRevertWrites(writes).map(({ length }) => length),
  );
  assert.deepEqual(sizes, [
    [100, 100, 50],
    [1, 1, 2],
  ]);
});

test("the plan counts all keys, and shows them safely", () => {
  const writes = Array.from({ length: 22 }, (_, at) => writeOf(`k${at}`));
  const lines = describeRevertPlan({
    writes,
    leftAlone: [{ key: "a\n\x1b", reason: "leaseEnded" }],
  });
  assert.deepEqual(
    [lines[0], ...lines.slice(21)],
    [
      "create: 22",
      "  … and 2 more; --json lists all",
      "left alone, because their leases have ended: 1",
      String.raw`  a\n\u{1b}`,
    ],
  );
});
