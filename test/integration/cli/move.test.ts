/** Tests moves between real etcds under load. KEYS=100000 moves more. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3, type IRequestOp } from "etcd3";
import { defaultEtcd, type EtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { Etcd } from "../../../scripts/cli/migration/etcd.ts";
import {
  move as begin,
  prove,
  type Moved,
  type Report,
  type MoveOptions,
} from "../../../scripts/cli/migration/move.ts";
import { withSnapshot } from "../../../scripts/cli/migration/snapshot.ts";
import { Watch, type Commit } from "../../../scripts/cli/migration/watch.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { allMinors, programsOf } from "../../support/etcd/etcdPrograms.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-move-"));
const started: EtcdProcesses[] = [];
const opened: { close: () => void }[] = [];

/** An etcd of one member. */
interface Side {
  readonly member: Member;
  readonly processes: EtcdProcesses;
  readonly client: Etcd3;
  readonly etcd: Etcd;
}

async function side(name: string, version: EtcdVersion, signal: AbortSignal): Promise<Side> {
  const programs = await programsOf(version);
  assert.ok(programs !== undefined);
  const processes = new EtcdProcesses(join(folder, name), programs, "127.92.0.1");
  started.push(processes);
  // The disk of a test machine is not what is measured.
  const [member] = await processes.form(["m1"], ["--unsafe-no-fsync"]);
  assert.ok(member !== undefined);
  const client = new Etcd3({ hosts: member.clientUrl });
  const etcd = new Etcd({ endpoints: [member.clientUrl] }, signal);
  opened.push(client, etcd);
  return { member, processes, client, etcd };
}

/** Moves, and compares everything afterwards. */
async function move(request: MoveOptions): Promise<Moved> {
  const moved = await begin(request);
  await prove(request, moved);
  return moved;
}

const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string, value: string, lease = "0"): IRequestOp => ({
  request_put: { key: bytes(key), value: bytes(value), lease },
});

async function fill({ client }: Side, keys: number): Promise<void> {
  for (let at = 0; at < keys; at += 100) {
    const success = Array.from({ length: 100 }, (_, index) =>
      put(`/registry/pods/${String(at + index).padStart(7, "0")}`, `first ${"x".repeat(100)}`),
    );
    await client.kv.txn({ success });
  }
}

/** Writes until it is refused, and remembers what etcd has acknowledged. */
async function writer({ client }: Side, name: string, known: Map<string, string | undefined>) {
  const lease = (await client.leaseClient.leaseGrant({ TTL: 600 })).ID;
  const [a, b] = [`/busy/${name}/a`, `/busy/${name}/b`];
  for (let count = 1; ; count += 1) {
    const value = String(count);
    const gone = `/busy/${name}/${count - 5}`;
    try {
      await client.kv.txn({ success: [put(a, value), put(b, value, lease)] });
      known.set(a, value).set(b, value);
      await client.kv.put({ key: bytes(`/busy/${name}/${count}`), value: bytes(value) });
      known.set(`/busy/${name}/${count}`, value);
      await client.kv.deleteRange({ key: bytes(gone) });
      known.set(gone, undefined);
    } catch (error) {
      assert.match(String(error), /corrupt cluster/);
      return { lease, count };
    }
  }
}

async function valueOf({ client }: Side, key: string): Promise<string | undefined> {
  return (await client.kv.range({ key: bytes(key) })).kvs[0]?.value.toString();
}

/** Collects what is said. */
function listener(): Report & { readonly said: string[]; last: string } {
  const said: string[] = [];
  const self = {
    said,
    last: "",
    now: (text: string) => {
      self.last = text;
    },
    say: (text: string) => {
      said.push(text);
    },
  };
  return self;
}

async function until(what: string, holds: () => boolean, seconds = 120): Promise<void> {
  const end = performance.now() + seconds * 1000;
  while (!holds()) {
    assert.ok(performance.now() < end, `waited ${seconds} s until ${what}`);
    await sleep(20);
  }
}

afterEach(async () => {
  for (const each of opened.splice(0)) each.close();
  for (const each of started.splice(0)) await each.end();
});
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

/** An old etcd with keys, and an empty new one. */
async function both(name: string, keys: number, signal = never): Promise<[Side, Side]> {
  const sides = await Promise.all([
    side(`${name}-old`, defaultEtcd, signal),
    side(`${name}-new`, defaultEtcd, signal),
  ]);
  await fill(sides[0], keys);
  return sides;
}

const never = new AbortController().signal;
const now = (): boolean => true;

describe("a move", () => {
  const keys = Number(process.env["KEYS"] ?? 10_000);
  const pairs = allMinors
    ? ([
        { from: "3.5.36", to: "3.6.17", keys },
        { from: "3.6.17", to: "3.5.36", keys },
      ] as const)
    : [{ from: defaultEtcd, to: defaultEtcd, keys }];
  for (const { from, to, keys } of pairs) {
    it(`from ${from} to ${to} of ${keys} keys under writes loses nothing`, async (test) => {
      const [old, fresh] = await Promise.all([
        side(`old-${from}`, from, never),
        side(`new-${to}`, to, never),
      ]);
      await fill(old, keys);
      const known = new Map<string, string | undefined>();
      const writers = Promise.all(["1", "2", "3"].map(async (name) => writer(old, name, known)));
      const seen: Commit[] = [];
      const watch = new Watch(fresh.etcd, 1n);
      await watch.open();

      const report = listener();
      let isWanted = false;
      const moving = move({ from: old.etcd, to: fresh.etcd, isWanted: () => isWanted, report });
      await Promise.race([
        moving,
        until("it follows", () => report.last.startsWith("following"), 900),
      ]);
      await sleep(1000);
      isWanted = true;
      const moved: Moved = await moving;
      const written = await writers;

      // What was acknowledged is there, and nothing else.
      for (const [key, value] of known) assert.equal(await valueOf(fresh, key), value, key);
      const there = [...known.values()].filter((value) => value !== undefined).length;
      assert.equal(moved.keys, keys + there);
      assert.equal(await fresh.etcd.count(), keys + there);
      for (const { lease } of written) {
        const { grantedTTL, keys: held } = await fresh.client.leaseClient.leaseTimeToLive({
          ID: lease,
          keys: true,
        });
        assert.equal(grantedTTL, "600");
        assert.equal(held.length, 1);
      }
      // Transactions arrived whole and in order.
      for (let more = await watch.next(500); more.length > 0; more = await watch.next(500)) {
        seen.push(...more);
      }
      for (const name of ["1", "2", "3"]) {
        let last = 0;
        for (const { changes } of seen) {
          const values = ["a", "b"].map((end) =>
            changes.find(({ key }) => key.toString() === `/busy/${name}/${end}`)?.value?.toString(),
          );
          assert.equal(values[0], values[1]);
          if (values[0] === undefined) continue;
          assert.ok(Number(values[0]) > last);
          last = Number(values[0]);
        }
        assert.ok(last > 0);
      }
      watch.close();
      const writes = written.reduce((sum, { count }) => sum + 3 * count, 0);
      test.diagnostic(`${writes} writes, stopped for ${moved.stopMilliseconds} ms`);
      assert.ok(moved.stopMilliseconds < 5000);
      // The old one answers reads, and can be given back to its clients.
      assert.equal(await old.etcd.count(), moved.keys);
      await assert.rejects(old.processes.put(old.member, "late", "x"), /corrupt cluster/);
      await old.processes.etcdctl(old.member, "alarm", "disarm");
      await old.processes.put(old.member, "late", "x");
    });
  }

  it("that is interrupted leaves the old etcd as it was, and the next run continues", async () => {
    const ended = new AbortController();
    const [old, fresh] = await both("ended", 3000, ended.signal);
    const report = listener();
    const moving = move({ from: old.etcd, to: fresh.etcd, isWanted: () => false, report });
    const outcome = assert.rejects(moving, /enough/);
    await until("it follows", () => report.last.startsWith("following"));
    ended.abort(new Error("enough"));
    await outcome;
    await old.processes.put(old.member, "/registry/pods/0000001", "second");
    await old.client.kv.deleteRange({ key: bytes("/registry/pods/0000002") });

    const [from, to] = [old, fresh].map(
      ({ member }) => new Etcd({ endpoints: [member.clientUrl] }, never),
    ) as [Etcd, Etcd];
    opened.push(from, to);
    const before = await to.revision();
    const { keys } = await move({ from, to, isWanted: now, report });
    assert.equal(keys, 2999);
    assert.equal(await valueOf(fresh, "/registry/pods/0000001"), "second");
    // Only what differed was written.
    assert.ok((await to.revision()) - before < 10n);
  });

  it("begins again when the old etcd is compacted meanwhile", async () => {
    const [old, fresh] = await both("compacted", 16_000);
    const report = listener();
    let compaction: Promise<unknown> | undefined;
    const compact = async (): Promise<void> => {
      const revision = await old.processes.put(old.member, "/registry/pods/0000000", "second");
      await old.client.kv.compact({ revision: revision.toString(), physical: true });
    };
    const compacting = {
      say: (text: string): void => {
        report.say(text);
      },
      now: (text: string): void => {
        if (/^comparing: [1-9]/.test(text)) compaction ??= compact();
      },
    };
    const { keys } = await move({
      from: old.etcd,
      to: fresh.etcd,
      isWanted: now,
      report: compacting,
    });
    await compaction;
    assert.equal(keys, 16_000);
    assert.match(report.said[0] ?? "", /has been compacted: all keys are compared again/);
    assert.equal(await valueOf(fresh, "/registry/pods/0000000"), "second");
  });

  it("begins again when a lease has expired at the new etcd, and its keys with it", async () => {
    const [old, fresh] = await both("lease", 100);
    const { ID } = await old.client.leaseClient.leaseGrant({ TTL: 600 });
    await old.client.kv.txn({ success: [put("leased", "yes", ID)] });
    const report = listener();
    let isWanted = false;
    const moving = move({ from: old.etcd, to: fresh.etcd, isWanted: () => isWanted, report });
    await until("it follows", () => report.last.startsWith("following"));
    await fresh.client.leaseClient.leaseRevoke({ ID });
    assert.equal(await valueOf(fresh, "leased"), undefined);
    await old.client.kv.txn({ success: [put("leased too", "yes", ID)] });
    await until("it begins again", () => report.said.length > 0);
    isWanted = true;
    await moving;
    assert.match(report.said[0] ?? "", /a lease has expired/);
    assert.equal(await valueOf(fresh, "leased"), "yes");
  });

  it("stops when another run takes over, and the old etcd continues", async () => {
    const [old, fresh] = await both("two", 100);
    const report = listener();
    let isWanted = false;
    const first = move({ from: old.etcd, to: fresh.etcd, isWanted: () => isWanted, report });
    const outcome = assert.rejects(first, /another run has taken over/);
    await until("it follows", () => report.last.startsWith("following"));
    const second = listener();
    let isSecond = false;
    const other = move({
      from: old.etcd,
      to: fresh.etcd,
      isWanted: () => isSecond,
      report: second,
    });
    await until("the other follows", () => second.last.startsWith("following"));
    isWanted = true;
    await outcome;
    await old.processes.put(old.member, "goes on", "yes");
    isSecond = true;
    await other;
    assert.equal(await valueOf(fresh, "goes on"), "yes");
  });

  it("is refused into an etcd that has keys, other than the agents' own", async () => {
    const [old, fresh] = await both("refused", 100);
    await fresh.processes.put(fresh.member, "etcd-cluster/turn", "theirs");
    await old.processes.put(old.member, "etcd-cluster/turn", "ours");
    await fresh.processes.put(fresh.member, "theirs", "1");
    const request = { from: old.etcd, to: fresh.etcd, isWanted: now, report: listener() };
    await assert.rejects(move(request), /has 1 keys already/);
    assert.equal(await valueOf(fresh, "theirs"), "1");
    await fresh.client.kv.deleteRange({ key: bytes("theirs") });
    assert.equal((await move(request)).keys, 100);
    assert.equal(await valueOf(fresh, "etcd-cluster/turn"), "theirs");
    await assert.rejects(move(request), /has 100 keys already/);
  });

  it("continues through another member when the one it uses dies", async () => {
    const [, fresh] = await both("members", 0);
    const programs = (await programsOf(defaultEtcd)) ?? "";
    const processes = new EtcdProcesses(join(folder, "three"), programs, "127.92.0.1");
    started.push(processes);
    const members = await processes.form(["m1", "m2", "m3"], ["--unsafe-no-fsync"]);
    const from = new Etcd({ endpoints: members.map(({ clientUrl }) => clientUrl) }, never);
    opened.push(from);
    const [first, second] = members as [Member, Member];
    await processes.put(second, "before", "1");
    const report = listener();
    let isWanted = false;
    const moving = move({ from, to: fresh.etcd, isWanted: () => isWanted, report });
    await until("it follows", () => report.last.startsWith("following"));
    await processes.stop(first, "SIGKILL");
    await processes.leading([second, members[2] as Member]);
    await processes.put(second, "after", "2");
    isWanted = true;
    assert.equal((await moving).keys, 2);
    assert.equal(await valueOf(fresh, "after"), "2");
  });

  it("takes a snapshot's file", async () => {
    const [old, fresh] = await both("snapshot", 1000);
    const file = join(folder, "snapshot.db");
    await old.processes.etcdctl(old.member, "snapshot", "save", file);
    const path = process.env["PATH"];
    process.env["PATH"] = `${old.processes.programs}:${path ?? ""}`;
    try {
      await withSnapshot(file, {}, async (access) => {
        const from = new Etcd(access, never);
        opened.push(from);
        const { keys } = await move({ from, to: fresh.etcd, isWanted: now, report: listener() });
        assert.equal(keys, 1000);
      });
    } finally {
      process.env["PATH"] = path;
    }
  });
});
