/** Tests backups, restore drills and metrics, with the bundled agent and three real etcds. */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { defaultLabEtcdVersion } from "../../../../lab/toolchain/artifacts.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(3, 2 ** 28, { keepLast: 3 });
const { cloud } = cluster;

const sha256 = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");
const hashIn = (key: string): string => /-([0-9a-f]{64})\.db$/.exec(key)?.[1] ?? "";

/** One of the followers, which hold drills. */
async function driller(): Promise<string> {
  const leader = await cluster.leader();
  const names = cluster.members.map(({ name }) => name).filter((name) => name !== leader);
  return names.at(-1) ?? "";
}

interface DrillResult {
  readonly newest: string;
  readonly proven?: string;
  readonly against?: string;
  readonly provenAt?: number;
  readonly corrupt: readonly { key: string; reason: string }[];
}

async function lastDrill(): Promise<DrillResult> {
  return cluster.remembered(await driller()).drilled as DrillResult;
}

/** A drill is due once a day. */
async function forgetDrill(): Promise<void> {
  cluster.forget(await driller());
}

/** Makes all backups look old enough for the next one, also to the leader that took them. */
async function letAgePass(): Promise<void> {
  cluster.forget(await cluster.leader());
  for (const key of cloud.backups()) {
    const aged = key.replace(/-\d{8}T/, "-20200101T");
    for (const byKey of [cloud.objects, cloud.objectMetadata, cloud.tags] as Map<
      string,
      object
    >[]) {
      const value = byKey.get(key);
      if (value !== undefined && byKey.delete(key)) byKey.set(aged, value);
    }
  }
}

function metric(name: string, member: string): number | undefined {
  const call = cloud.calls.findLast(({ MetricData }) =>
    MetricData.some(({ Dimensions }) => Dimensions.some(({ Value }) => Value === member)),
  );
  return call?.MetricData.find(
    ({ MetricName, Dimensions }) => MetricName === name && Dimensions.length === 2,
  )?.Value;
}

describe("upkeep", { timeout: scaleDeadline(600_000) }, () => {
  before(async () => {
    await cluster.start();
    for (let at = 0; at < 20; at += 1) await cluster.etcdctl("m1", "put", `key${at}`, `value${at}`);
  });
  after(async () => cluster.stop());

  it("backs up right after formation, from the leader only, and the key says what is in it", async () => {
    const leader = await cluster.leader();
    for (const { name } of cluster.members.filter((each) => each.name !== leader)) {
      assert.deepEqual((await cluster.upkeep(name)).problems, {});
    }
    assert.deepEqual(cloud.backups(), []);
    // A look says that one is due, to whom it falls alone, and takes none.
    for (const { name } of cluster.members) assert.equal(await cluster.look(name), name === leader);
    assert.deepEqual(cloud.backups(), []);
    const record = (): { nonce: string } =>
      JSON.parse(String(cloud.objects.get("control/cluster.json"))) as { nonce: string };
    const before_ = record();
    const { done, problems } = await cluster.upkeep(leader);
    assert.deepEqual(problems, {});
    // Written again for the copy in another region, as it was.
    assert.notEqual(record().nonce, before_.nonce);
    assert.deepEqual({ ...record(), nonce: before_.nonce }, before_);
    const [key = "", ...others] = cloud.backups();
    assert.deepEqual(others, []);
    const [access = "", first, ...more] = done;
    assert.deepEqual([first, ...more], [`backup ${key}`]);
    assert.match(access, /^addRole root; addUser root; .*agent-m7 has the role root$/);
    assert.match(key, new RegExp(`^backups/${leader}/g000001-t\\d{10}-i\\d{16}-r\\d{16}-`));
    const stored = cloud.objects.get(key);
    assert.equal(hashIn(key), sha256(stored ?? Buffer.alloc(0)));
    // Twenty puts after revision 1.
    assert.match(key, /-r0000000000000021-/);
    const metadata = cloud.objectMetadata.get(key) ?? {};
    assert.equal(metadata["reason"], "formed");
    assert.equal(metadata["etcd-version"], defaultLabEtcdVersion);
    assert.equal(metadata["cluster-uid"], cluster.clusterUid);
    assert.equal(metadata["keys"], "20");
    assert.equal(cloud.tags.get(key), undefined);
    const left = readdirSync(join(cluster.root(leader), "var/lib/etcd/upkeep"));
    assert.deepEqual(left, ["drills.json"]);
  });

  it("does not back up again before it is time", async () => {
    const leader = await cluster.leader();
    assert.equal(await cluster.look(leader), false);
    assert.deepEqual((await cluster.upkeep(leader)).done, []);
    assert.equal(cloud.backups().length, 1);
  });

  it("restores the newest backup on a follower, and compares it with the live cluster", async () => {
    const name = await driller();
    assert.equal(await cluster.look(name), true);
    const { done, problems } = await cluster.upkeep(name);
    assert.deepEqual(problems, {});
    assert.equal(done.length, 1);
    const drill = await lastDrill();
    assert.deepEqual(drill.corrupt, []);
    assert.equal(drill.proven, cloud.backups()[0]);
    assert.equal(drill.newest, drill.proven);
    assert.equal(drill.against, "live");
    assert.deepEqual(drill.corrupt, []);
    // Once a day.
    assert.equal(await cluster.look(name), false);
    assert.deepEqual((await cluster.upkeep(name)).done, []);
  });

  it("does not look for work while upkeep runs", async () => {
    const lock = join(cluster.root("m1"), "run/etcd-cluster/upkeep-run.lock");
    const holder = spawn("flock", ["--no-fork", lock, "cat"], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    holder.stdin.write("held\n");
    await once(holder.stdout, "data");
    const before = cloud.calls.length;
    const { exitCode, stderr } = await cluster.agent("m1", "look");
    holder.stdin.end();
    await once(holder, "exit");
    assert.equal(exitCode, 1);
    assert.match(stderr, /another agent process holds the lock/);
    assert.equal(cloud.calls.length, before);
  });

  it("sends all metrics to CloudWatch in one call", async () => {
    const leader = await cluster.leader();
    const before = cloud.calls.length;
    await cluster.look(leader);
    assert.equal(cloud.calls.length, before + 1);
    const call = cloud.calls.at(-1);
    assert.equal(call?.Namespace, "EtcdCluster");
    const values = Object.fromEntries(
      call.MetricData.filter(({ Dimensions }) => Dimensions.length === 2).map(
        ({ MetricName, Value }) => [MetricName, Value],
      ),
    );
    const { backupAge = -1, dbSize = 0, dbInUse = 0 } = values;
    assert.ok(backupAge >= 0 && backupAge <= process.uptime() + 1, `backupAge ${backupAge}`);
    assert.ok(dbInUse > 0 && dbSize >= dbInUse, `${dbInUse} of ${dbSize}`);
    assert.partialDeepStrictEqual(values, {
      healthy: 1,
      hasLeader: 1,
      isLeader: 1,
      quota: 2 ** 28,
      noSpace: 0,
      corrupt: 0,
      // The test's certificates are good for a day.
      certificateDaysLeft: 0,
      rosterSeen: 3,
      rosterExpected: 3,
      generation: 1,
      phase: 0,
      waiting: 0,
      memberCount: 3,
      clusterIdMismatch: 0,
      unknown: 0,
    });
    // Read from etcd's own listener, since the run before this one.
    const { fsyncP99 = -1, commitP99 = -1, leaderChanges = -1 } = values;
    assert.ok(fsyncP99 >= 0 && commitP99 >= 0 && leaderChanges === 0, JSON.stringify(values));
    // Drills are for followers to tell of.
    assert.equal(values["drillAge"], undefined);
    const follower = await driller();
    await cluster.look(follower);
    const drillAge = metric("drillAge", follower) ?? -1;
    assert.ok(drillAge >= 0 && drillAge <= process.uptime() + 1, `drillAge ${drillAge}`);
    assert.equal(metric("drillOk", follower), 1);
  });

  it("takes one when asked, on any member, with everything that was acknowledged before", async () => {
    const leader = await cluster.leader();
    const follower = cluster.members.find(({ name }) => name !== leader)?.name ?? "";
    await cluster.etcdctl(leader, "put", "last", "word");
    const { exitCode, stdout, stderr } = await cluster.agent(
      follower,
      "backup",
      "--reason",
      "release-42",
    );
    assert.equal(exitCode, 0, stderr);
    const { key, revision } = JSON.parse(stdout) as { key: string; revision: number };
    assert.ok(cloud.objects.has(key));
    assert.match(key, new RegExp(`^backups/${follower}/`));
    // The word, and whatever was before.
    assert.equal(revision, 22);
    assert.equal(cloud.objectMetadata.get(key)?.["reason"], "release-42");
  });

  it("finds a flipped byte in the newest backup, and proves the next older one", async () => {
    await forgetDrill();
    const keys = cloud.backups();
    const byRevision = (key: string): string => /-i(\d{16})/.exec(key)?.[1] ?? "";
    const [newest = "", older = ""] = keys.sort((a, b) => (byRevision(a) < byRevision(b) ? 1 : -1));
    const object = cloud.objects.get(newest);
    assert.ok(object !== undefined);
    const good = Buffer.from(object);
    object[20_000] = (object[20_000] ?? 0) ^ 1;
    const { done, problems } = await cluster.upkeep(await driller());
    good.copy(object);
    assert.deepEqual(problems, {});
    const drill = await lastDrill();
    assert.equal(drill.newest, newest);
    assert.equal(drill.proven, older);
    assert.deepEqual(
      drill.corrupt.map(({ key }) => key),
      [newest],
    );
    assert.match(drill.corrupt[0]?.reason ?? "", /has the hash/);
    assert.match(done[0] ?? "", /is not good/);
    await cluster.look(await driller());
    assert.equal(metric("drillOk", await driller()), 0);
  });

  it("finds backups with matching hash and name, but another cluster's content", async () => {
    const other = new UpkeepCluster(1, 2 ** 28);
    await other.start();
    const tried = async (reason: RegExp): Promise<void> => {
      await other.agent("m1", "backup", "--reason", "asked");
      const theirs = other.cloud.backups().at(-1) ?? "";
      cloud.put(theirs, other.cloud.objects.get(theirs) ?? "");
      await forgetDrill();
      const before = cloud.backups();
      await cluster.upkeep(await driller());
      const { corrupt, proven, newest } = await lastDrill();
      assert.equal(newest, theirs);
      assert.deepEqual(
        corrupt.map(({ key }) => key),
        [theirs],
      );
      assert.match(corrupt[0]?.reason ?? "", reason);
      assert.notEqual(proven, undefined);
      // Reported, and left where it is.
      assert.deepEqual(cloud.backups(), before);
      cloud.objects.delete(theirs);
    };
    try {
      // Further on than ours by its log, at a revision that ours has seen: as many keys, other
      // values.
      for (let at = 0; at < 10; at += 1) await other.etcdctl("m1", "put", `key${at}`, "other");
      for (let at = 0; at < 100; at += 1) await other.etcdctl("m1", "lease", "grant", "1000");
      await tried(/restored, its keys have the hash \d+ instead of \d+ \(live\)/);
      // And at a revision that ours has not reached.
      for (let at = 0; at < 50; at += 1) await other.etcdctl("m1", "put", "more", String(at));
      await tried(/from this generation, which has only reached \d+/);
    } finally {
      await other.stop();
    }
  });

  it("continues without S3, reports it, and catches up", async () => {
    const leader = await cluster.leader();
    cluster.writeRecord({});
    const count = cloud.backups().length;
    await letAgePass();
    cloud.storeIsDown = true;
    const before = cloud.calls.length;
    const failed = await cluster.upkeep(leader);
    assert.match(failed.problems["backup"] ?? "", /./);
    assert.deepEqual(failed.done, []);
    // CloudWatch is another service: the metrics still come.
    assert.equal(cloud.calls.length, before + 1);
    assert.equal(metric("healthy", leader), 1);
    // Nothing can be decided without the bucket: the look says so, and starts no upkeep.
    assert.equal(await cluster.look(leader), false);
    assert.match(cluster.remembered(leader).problems["backup"] ?? "", /./);
    await cluster.etcdctl(leader, "put", "while", "down");
    cloud.storeIsDown = false;
    const again = await cluster.upkeep(leader);
    assert.deepEqual(again.problems, {});
    assert.deepEqual(cluster.remembered(leader).problems, {});
    assert.equal(cloud.backups().length, count + 1);
  });

  it("marks its own old backups for expiry once a newer one is proven, and deletes nothing", async () => {
    const name = await driller();
    const backUp = async (): Promise<void> => {
      await cluster.etcdctl(name, "put", "round", "again");
      const { exitCode, stderr } = await cluster.agent(name, "backup", "--reason", "asked");
      assert.equal(exitCode, 0, stderr);
    };
    const tags = (): (string | undefined)[] =>
      cloud.backups().map((key) => cloud.tags.get(key)?.["etcd-cluster:expire"]);
    for (let count = 0; count < 5; count += 1) await backUp();
    await letAgePass();
    await backUp();
    const before = cloud.backups();
    assert.ok(tags().every((tag) => tag === undefined));
    await forgetDrill();
    assert.deepEqual((await cluster.upkeep(name)).problems, {});
    assert.deepEqual(cloud.backups(), before);
    // The first of its day stays until it is old, and the newest three for good.
    const own = before.filter((key) => key.startsWith(`backups/${name}/`));
    const [first, ...others] = own.slice(0, -3);
    assert.ok(others.length >= 2);
    assert.deepEqual(
      tags(),
      before.map((key) => (key === first ? "yes" : others.includes(key) ? "thinned" : undefined)),
    );
  });

  it("backs up while a member rewrites the record without a pause", async () => {
    const leader = await cluster.leader();
    await letAgePass();
    const before = cloud.backups().length;
    const [first] = cluster.members.filter(({ name }) => name !== leader);
    const wrong = [
      { generation: 2, epoch: 3, joined: [], formed: false },
      { roster: [first] },
      { roster: "this is no record" },
    ];
    let reads = 0;
    cloud.asked = (key) => {
      if (key !== "control/cluster.json") return;
      cluster.writeRecord(wrong[reads % wrong.length] ?? {});
      reads += 1;
    };
    try {
      for (let rounds = 1; rounds <= wrong.length; rounds += 1) {
        assert.equal(await cluster.look(leader), true);
        const { done, problems } = await cluster.upkeep(leader);
        assert.deepEqual(problems, {});
        assert.match(done.join(), /^backup /);
        assert.equal(cloud.backups().length, before + rounds);
        await letAgePass();
      }
    } finally {
      cloud.asked = undefined;
      cluster.writeRecord({});
    }
  });

  it("uploads nothing without a quorum, even if there was one before the snapshot", async () => {
    const [lock, snapshot, marker] = [
      "run/etcd-cluster/upload.lock",
      "var/lib/etcd/upkeep/backup/snapshot.db",
      "var/lib/etcd/data/etcd-cluster.json",
    ].map((path) => join(cluster.root("m1"), path)) as [string, string, string];
    const before = cloud.backups();
    /** A backup that has to wait until something has happened after its snapshot. */
    const interrupted = async (meanwhile: () => Promise<void>): Promise<string> => {
      mkdirSync(dirname(lock), { recursive: true });
      const holder = spawn("flock", ["--no-fork", lock, "cat"], {
        stdio: ["pipe", "pipe", "inherit"],
      });
      holder.stdin.write("held\n");
      await once(holder.stdout, "data");
      const running = cluster.agent("m1", "backup", "--reason", "asked");
      await eventually(() => {
        assert.ok(existsSync(snapshot));
        return Promise.resolve();
      });
      await meanwhile();
      holder.stdin.end();
      const { exitCode, stderr } = await running;
      assert.equal(exitCode, 1);
      return stderr;
    };
    const ours = readFileSync(marker, "utf8");
    const replaced = await interrupted(() => {
      writeFileSync(marker, JSON.stringify({ ...(JSON.parse(ours) as object), generation: 2 }));
      return Promise.resolve();
    });
    writeFileSync(marker, ours);
    assert.match(replaced, /the data was replaced while the backup was taken/);
    const alone = await interrupted(async () => {
      for (const name of ["m2", "m3"]) await cluster.kill(name);
    });
    assert.match(alone, /request timed out|no leader/);
    for (const name of ["m2", "m3"]) cluster.startEtcd(name);
    for (const { name } of cluster.members) await cluster.serving(name);
    assert.deepEqual(cloud.backups(), before);
  });

  it("holds the lock that an attestation needs for as long as it sends", async () => {
    const lock = join(cluster.root("m1"), "run/etcd-cluster/upload.lock");
    const held: boolean[] = [];
    cloud.stored = (key) => {
      if (!key.startsWith("backups/")) return;
      held.push(spawnSync("flock", ["--nonblock", lock, "true"]).status !== 0);
    };
    const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
    cloud.stored = undefined;
    assert.equal(exitCode, 0, stderr);
    assert.deepEqual(held, [true]);
    assert.equal(spawnSync("flock", ["--nonblock", lock, "true"]).status, 0);
  });

  it("checks that the bucket has what was uploaded", async () => {
    let spoilt = "";
    cloud.stored = (key) => {
      const object = cloud.objects.get(key);
      if (object === undefined) return;
      spoilt = key;
      object[1000] = (object[1000] ?? 0) ^ 1;
    };
    await cluster.etcdctl("m1", "put", "another", "one");
    const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
    cloud.stored = undefined;
    assert.equal(exitCode, 1);
    assert.match(stderr, /the bucket has different data under backups\/m1\//);
    cloud.objects.delete(spoilt);
  });

  it("an operator's command waits while S3 refuses more calls in a row than the SDK repeats", async () => {
    await cluster.etcdctl("m1", "put", "in", "a burst");
    cloud.stored = () => {
      cloud.refusals = 12;
    };
    const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
    cloud.stored = undefined;
    cloud.refusals = 0;
    assert.equal(exitCode, 0, stderr);
  });

  it("leaves no file behind, and removes those of an interrupted run", async () => {
    const left = join(cluster.root("m2"), "var/lib/etcd/upkeep/drill/data");
    mkdirSync(left, { recursive: true });
    await cluster.upkeep("m2");
    assert.equal(existsSync(left), false);
    for (const { name } of cluster.members) {
      const folder = join(cluster.root(name), "var/lib/etcd/upkeep");
      assert.deepEqual(readdirSync(folder), ["drills.json"]);
    }
  });
});
