/** Tests that a snapshot with a silently damaged value is not stored, and what happens instead. */

import assert from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, beforeEach, it } from "node:test";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { eventually, until } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
const { cloud } = cluster;
await cluster.start();
after(() => cluster.stop());
const names = ["m1", "m2", "m3"];
const leader = await cluster.leader();
const [follower = "", other = ""] = names.filter((name) => name !== leader);
const requests = ["--prefix", "etcd-cluster/compare/"];
const getDatabase = (name: string) => join(cluster.root(name), "var/lib/etcd/data/member/snap/db");

/** Changes bytes in the file of a running etcd, which maps it into its memory. */
async function replaceBytes(name: string, from: string, to: string): Promise<void> {
  process.kill(cluster.pidOf(name), "SIGSTOP");
  // The threads stop some time after the signal, and rewriting the file would undo their commits.
  await until("etcd has stopped", () =>
    globSync(`/proc/${cluster.pidOf(name)}/task/*/status`).every((file) =>
      /^State:\s+T/m.test(readFileSync(file, "utf8")),
    ),
  );
  const bytes = readFileSync(getDatabase(name), "latin1").replaceAll(from, to);
  writeFileSync(getDatabase(name), bytes, { encoding: "latin1", flag: "r+" });
  process.kill(cluster.pidOf(name), "SIGCONT");
}

async function setValue(name: string, from: string, to: string): Promise<void> {
  await eventually(async () => {
    await replaceBytes(name, from, to);
    await cluster.etcdctl(leader, "put", "next", "write");
    assert.equal(await cluster.etcdctl(name, "get", "balance", "--print-value-only"), to);
  });
}

const damageValue = (name: string) => setValue(name, "RIGHT-VALUE", "WRONG-VALUE");

const folder = join(cluster.root(leader), "opt/etcd-cluster/etcd/current");
const programs = readlinkSync(folder);
rmSync(folder);
mkdirSync(folder);

/** Runs a line of shell before one of the leader's programs. */
function wrapProgram(name: string, line = ""): void {
  const script = `#!/bin/sh\n${line}\nexec '${programs}/${name}' "$@"\n`;
  writeFileSync(join(folder, name), script, { mode: 0o755 });
}

async function readRevision(): Promise<number> {
  const json = await cluster.etcdctl(leader, "get", "none", "-w", "json");
  return (JSON.parse(json) as { header: { revision: number } }).header.revision;
}

async function backUp(name: string) {
  const before = cloud.backups();
  const { exitCode, stderr } = await cluster.agent(name, "backup", "--reason", "asked");
  const stored = cloud.backups().filter((key) => !before.includes(key));
  const asked = (await cluster.etcdctl(leader, "get", "--keys-only", ...requests)).match(/\S+/g);
  const hash = cloud.objectMetadata.get(stored[0] ?? "")?.["hash"];
  return { stderr, hash, outcome: { exitCode, stored: stored.length, asked: asked?.length ?? 0 } };
}

const refused = { exitCode: 1, stored: 0, asked: 3 };

await cluster.etcdctl(leader, "put", "balance", "RIGHT-VALUE");
beforeEach(() => {
  for (const name of ["etcd", "etcdctl", "etcdutl"]) wrapProgram(name);
});
afterEach(async () => {
  for (const name of names) await setValue(name, "WRONG-VALUE", "RIGHT-VALUE");
  await cluster.etcdctl(leader, "del", ...requests);
});

it("stores the backups of members that agree, with a hash", async () => {
  for (const name of [leader, follower]) {
    const { outcome, hash, stderr } = await backUp(name);
    assert.deepEqual(outcome, { exitCode: 0, stored: 1, asked: 0 }, stderr);
    assert.match(hash ?? "", /^\d+$/);
  }
});

it("refuses a damaged leader's snapshot", async () => {
  await damageValue(leader);
  const { outcome, stderr } = await backUp(leader);
  assert.deepEqual(outcome, refused);
  const reason = `no backup was stored, because the keys of ${leader} differ from those of m\\d and m\\d at revision`;
  assert.match(stderr, new RegExp(reason));
});

it("refuses a damaged follower's snapshot", async () => {
  await damageValue(follower);
  const { outcome, stderr } = await backUp(follower);
  assert.deepEqual(outcome, refused);
  assert.match(stderr, new RegExp(`the keys of ${follower} differ from those of ${other} at`));
});

it("refuses it in an idle cluster that is compacted up to its last write", async () => {
  await damageValue(leader);
  await cluster.etcdctl(leader, "compact", "--physical", String(await readRevision()));
  // A client writes just after the snapshot.
  wrapProgram(
    "etcdctl",
    `'${programs}/etcdctl' "$@" || exit
    case "$*" in *"snapshot save"*) '${programs}/etcdctl' $(echo "$*" | sed 's/snapshot save.*//') put late write;; esac; exit`,
  );
  assert.deepEqual((await backUp(leader)).outcome, refused);
});

it("stores the leader's backup beside a damaged follower, and has the members compare", async () => {
  await damageValue(follower);
  const { outcome, hash } = await backUp(leader);
  assert.deepEqual(outcome, { exitCode: 0, stored: 1, asked: 3 });
  assert.match(hash ?? "", /^\d+$/);
});

it("compares a follower's snapshot with the leader while the other follower is down", async () => {
  await damageValue(follower);
  await cluster.kill(other);
  try {
    const { outcome, stderr } = await backUp(follower);
    assert.deepEqual(outcome, refused);
    assert.match(stderr, new RegExp(`differ from those of ${leader} at`));
  } finally {
    cluster.startEtcd(other);
    await cluster.serving(other);
  }
});

it("has the members compare when `verify` finds a difference", async () => {
  await damageValue(follower);
  const { exitCode } = await cluster.agent(follower, "verify", "--timeout-seconds", "1");
  const asked = (await cluster.etcdctl(leader, "get", "--keys-only", ...requests)).match(/\S+/g);
  assert.deepEqual([exitCode, asked?.length], [1, 3]);
});

it("makes the asked member find that it is outvoted, although its etcd was compared", async () => {
  const agent = loadAgentAtRoot(cluster.root(follower));
  const checker = new agent.KeyConsistencyChecker(true);
  const service = { state: "active", pid: cluster.pidOf(follower) };
  mkdirSync(join(cluster.root(follower), "run/etcd-cluster"), { recursive: true });
  writeFileSync(agent.paths.comparedEtcd, String(service.pid));
  await damageValue(follower);
  await backUp(follower);
  await agent.withEtcdClient(cluster.addressOf(follower), 10_000, async (own) => {
    const status = await own.status();
    const serving = { own, status, service, roster: cluster.members, list: await own.memberList() };
    assert.equal(await checker.check(serving), undefined);
    assert.deepEqual((await checker.check(serving))?.different, [status.id]);
    assert.equal(await own.read(`etcd-cluster/compare/${status.id}`), undefined);
  });
});

it("stores a backup that cannot be compared, with the others' hash for the drill", async () => {
  const replaceEtcd = (line: string) => {
    wrapProgram("etcd", `[ "$1" = --version ] || { ${line}; }`);
  };
  for (const line of ["kill -9 $$", "echo 'unknown flag' >&2; exit 1"]) {
    replaceEtcd(line);
    await cluster.etcdctl(leader, "put", "next", "write");
    const { outcome, hash, stderr } = await backUp(leader);
    assert.deepEqual(outcome, { exitCode: 0, stored: 1, asked: 0 }, stderr);
    assert.match(stderr, /the backup is not compared with the other members: etcd ended with/);
    assert.match(hash ?? "", /^\d+$/);
  }
  replaceEtcd("echo 'panic: failed to unmarshal mvccpb.KeyValue' >&2; exit 2");
  assert.deepEqual((await backUp(leader)).outcome, refused);
});

it("stores a backup after a compaction has deleted a live key on every member", async () => {
  await cluster.etcdctl(leader, "put", "z/a", "1");
  await cluster.transact(leader, "\ndel z/ --from-key\nput z/a 2\n\n\n");
  const revision = await readRevision();
  await cluster.etcdctl(leader, "put", "next", "write");
  await cluster.etcdctl(leader, "compact", "--physical", String(revision));
  const { outcome, stderr } = await backUp(leader);
  assert.deepEqual(outcome, { exitCode: 0, stored: 1, asked: 0 }, stderr);
});

// This comes last, because the damage cannot be undone.
it("refuses a snapshot whose newest record has a damaged revision", async () => {
  await cluster.etcdctl(leader, "put", "last", "1");
  const newest = await readRevision();
  const encode = (revision: number) =>
    `${Buffer.from(revision.toString(16).padStart(16, "0"), "hex").toString("latin1")}_`;
  const [right, wrong] = [encode(newest), encode(newest + 2 ** 16)];
  await eventually(() => {
    assert.ok(readFileSync(getDatabase(leader), "latin1").includes(right));
  });
  await replaceBytes(leader, right, wrong);
  const { outcome, stderr } = await backUp(leader);
  assert.deepEqual(outcome, refused);
  assert.match(stderr, /, which the cluster has not reached/);
});
