/** Tests `usage` after random requests, against sums from plain `etcdctl get`. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { connectToFirstMember, runUsage } from "../../support/agent/usageCommand.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const seed = Number(process.env["SEED"] || 1);
const cluster = new UpkeepCluster(1, 2 ** 26);
await cluster.start();
const client = connectToFirstMember(cluster);
after(async () => {
  client.close();
  await cluster.stop();
});

const bytes = (latin1: string) => Buffer.from(latin1, "latin1");
const utf8 = (text: string) => Buffer.from(text).toString("latin1");
const under = (prefix: string) => ({ key: bytes(`${prefix}/`), range_end: bytes(`${prefix}0`) });
const workFolders = () => readdirSync(join(cluster.root("m1"), "var/lib/etcd/upkeep"));

interface Stored {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: number;
}

async function getAll(...flags: string[]) {
  const answer = await cluster.etcdctl("m1", "get", "", "--prefix", "-w", "json", ...flags);
  const { header, kvs = [] } = JSON.parse(answer) as {
    header: { revision: number };
    kvs?: Stored[];
  };
  const keys = kvs.map(({ key, value = "", mod_revision: changed }) => ({
    key: atob(key),
    size: atob(key).length + atob(value).length,
    changed,
  }));
  return { revision: header.revision, keys };
}

/** What each key adds to the sums, from the keys at every revision that etcd still has. */
async function computeShares(compacted: number) {
  const { revision, keys: live } = await getAll();
  const zero = { keys: 0, liveBytes: 0, oldBytes: 0, writes: 0 };
  const shares = live.map(({ key, size }) => ({ ...zero, key, keys: 1, liveBytes: size }));
  let before = (await getAll(`--rev=${Math.max(1, compacted)}`)).keys;
  for (let at = Math.max(1, compacted) + 1; at <= revision; at += 1) {
    const { keys } = await getAll(`--rev=${at}`);
    for (const { key, changed } of keys)
      if (changed === at) shares.push({ ...zero, key, writes: 1 });
    for (const { key, size } of before) {
      const now = keys.find((each) => each.key === key);
      if (now === undefined) shares.push({ ...zero, key, oldBytes: size + key.length, writes: 1 });
      else if (now.changed === at) shares.push({ ...zero, key, oldBytes: size });
    }
    before = keys;
  }
  return { revision, live, shares };
}

async function assertUsage(compacted: number, views: readonly (readonly [string, number])[]) {
  const { revision, live, shares } = await computeShares(compacted);
  const sum = (some: typeof shares) => {
    const add = (name: "keys" | "liveBytes" | "oldBytes" | "writes") =>
      some.reduce((total, share) => total + share[name], 0);
    return {
      keys: add("keys"),
      liveBytes: add("liveBytes"),
      oldBytes: add("oldBytes"),
      writes: add("writes"),
    };
  };
  for (const [prefix, depth] of views) {
    const ran = await runUsage(cluster, "--prefix", prefix, "--depth", String(depth), "--json");
    assert.equal(ran.exitCode, 0, ran.stderr);
    const { largestKeys, ...usage } = JSON.parse(ran.stdout) as {
      largestKeys: { keyBase64: string; bytes: number }[];
    };
    const own = shares.filter(({ key }) => key.startsWith(utf8(prefix)));
    const levels = new RegExp(`^${utf8(prefix)}(?:[^][^/]*/(?:[^/]*/){0,${depth - 1}})?`);
    const prefixes = [...Map.groupBy(own, ({ key }) => levels.exec(key)?.[0] ?? "")]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, some]) => ({
        prefix: bytes(name).toString(),
        prefixBase64: btoa(name),
        direct: name.slice(utf8(prefix).length + 1).split("/").length <= depth,
        ...sum(some),
      }))
      .sort((a, b) => b.liveBytes + b.oldBytes - a.liveBytes - a.oldBytes);
    assert.ok(prefixes.length > 0);
    const fixed = { member: "m1", revision, compactRevision: compacted, depth, omitted: 0 };
    assert.deepEqual(usage, {
      ...fixed,
      total: sum(own),
      leases: { count: 0, bytes: 0 },
      prefixes,
    });
    const sizes = live.filter(({ key }) => key.startsWith(utf8(prefix))).map(({ size }) => size);
    assert.deepEqual(
      largestKeys.map(({ keyBase64 }) => live.find(({ key }) => key === atob(keyBase64))?.size),
      sizes.sort((a, b) => b - a).slice(0, 10),
    );
  }
}

const folders = ["/app/a", "/app/b/c", "/app/", "/apple", "/\xff\0\n", utf8("/café"), "bare", ""];
const key = fc
  .tuple(fc.constantFrom(...folders), fc.constantFrom("/1", "/2", "/", "x"))
  .map((parts) => parts.join(""));
const write = fc.record({ key, size: fc.option(fc.nat(6000), { freq: 4 }) });
const transaction = fc.uniqueArray(write, {
  selector: (each) => each.key,
  minLength: 4,
  maxLength: 12,
});

async function runWorkload(round: number): Promise<void> {
  for (const writes of fc.sample(transaction, { seed: 2 * seed + round, numRuns: 12 })) {
    await client.kv.txn({
      success: writes.map(({ key, size }) =>
        size === null
          ? { request_delete_range: { key: bytes(key) } }
          : { request_put: { key: bytes(key), value: Buffer.alloc(size) } },
      ),
    });
  }
}

test("the tables name the prefixes, the largest first", async () => {
  await client.put("/jobs/mail/1").value("x".repeat(3000));
  await client.put("/jobs/mail/1").value("x".repeat(2036));
  await client.put("/jobs/lock").value("");
  await client.put("flag\x1b").value("on");
  assert.equal(
    (await runUsage(cluster)).stdout,
    `KEYS  LIVE     OLD      WRITES  PREFIX
1     2.0 KiB  2.9 KiB  2       /jobs/mail/
1     10 B     0 B      1       /jobs/ (direct keys)
1     7 B      0 B      1       (top level)
3     2.0 KiB  2.9 KiB  4       total

SIZE     LARGEST KEYS
2.0 KiB  /jobs/mail/1
10 B     /jobs/lock
7 B      flag\\u{1b}

At revision 5. OLD revisions and WRITES are those since the start.`,
  );
  assert.deepEqual(workFolders(), []);
  const { exitCode, stderr } = await runUsage(cluster, "--depth", "two");
  assert.equal(exitCode, 2);
  assert.match(stderr, /--depth two: expected a whole number from 0 to 9/);
});

test(
  `the sums are etcdctl's, before and after a compaction (SEED=${seed})`,
  beforeRelease,
  async () => {
    await runWorkload(0);
    await assertUsage(0, [["", 2]]);
    // Compact at a deletion, whose tombstones etcd keeps.
    const { header } = await client.kv.deleteRange(under("/jobs"));
    await cluster.etcdctl("m1", "compact", "--physical", header.revision);
    await runWorkload(1);
    await assertUsage(Number(header.revision), [
      ["", 1],
      ["/app", 3],
      ["/café/", 1],
    ]);
  },
);

test("leases are counted, although no key has them", async () => {
  const ids = Array.from({ length: 512 }, (_, at) => 1000 + at);
  await Promise.all(ids.map(async (ID) => client.leaseClient.leaseGrant({ ID, TTL: 9000 })));
  // Each has a key of 8 bytes, and 3 bytes each for its id and its TTL.
  assert.match(
    (await runUsage(cluster)).stdout,
    /^Leases in the whole database: 512 \(7\.0 KiB\), not in the total\.$/m,
  );
});

test("a snapshot is abandoned when a defragmentation starts", async () => {
  const programs = join(cluster.root("m1"), "opt/etcd-cluster/etcd/current");
  const temporary = join(cluster.root("m1"), "var/lib/etcd/data/member/snap/db.tmp.1");
  rmSync(programs);
  mkdirSync(programs);
  const slowEtcdctl = `#!/bin/sh\ntouch ${temporary}\nexec sleep 600\n`;
  writeFileSync(join(programs, "etcdctl"), slowEtcdctl, { mode: 0o700 });
  const { exitCode, stderr } = await cluster.agent("m1", "usage", "--depth", "1");
  assert.deepEqual(
    [exitCode, stderr.split("\n").at(-1), workFolders()],
    [1, "a defragmentation has started on this member: run the command again", []],
  );
});

// The test above has left an etcdctl that saves no snapshot.
test("it works during NOSPACE, and needs no copy of a large database", async () => {
  const fill = async () => {
    for (let at = 0; at < 200; at += 1)
      await client.put(`/full/${at}`).value(Buffer.alloc(2 ** 20));
  };
  await assert.rejects(fill, /database space exceeded/);
  const count =
    (await cluster.etcdctl("m1", "get", "/full/", "--prefix", "--keys-only")).split("/full/")
      .length - 1;
  const { stdout } = await runUsage(cluster);
  assert.match(stdout.split("\n")[1] ?? "", new RegExp(`^${count} +${count} MiB .* /full/ `));
});
