/**
 * Tests the defences against etcd#22376 with real etcds: a compaction at the revision of a
 * transaction that deletes a key and puts it again drops that key.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import { recoverFromArchive } from "../../../scripts/agent/archive/replay.ts";
import { readPossibleDataLoss } from "../../../scripts/cli/status/dataLoss.ts";
import { setUpArchiveCluster } from "../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../support/agent/archiveSupport.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const replaceAll = '\ndel "" --prefix\nput /a 2\nput /b 2\nput /c 2\n\n\n';
const getAll = ["get", "--prefix", "/"];
const allKeys = "/a\n2\n/b\n2\n/c\n2";

const base = mkdtempSync(join(tmpdir(), "etcd-vanishing-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

await forEachMinor((version, etcdFolder) => {
  const folder = join(base, version);
  const { etcd, bucket, ...cluster } = setUpArchiveCluster(folder, etcdFolder);

  it("still has the bug", async () => {
    const [member = assert.fail()] = await etcd.form(["bug"]);
    await etcd.put(member, "/a", "1");
    await etcd.pipeToEtcdctl(replaceAll, member, "txn");
    await etcd.etcdctl(member, "compact", "3", "--physical");
    await assert.rejects(
      etcd.call(member, "kv/range", { key: btoa("/a") }),
      `etcd ${version} has mended etcd#22376: say so in the runbook "Keys have vanished". Once every supported version has, remove it and upkeep/safeCompaction.ts`,
    );
    assert.match(etcd.readLog(member), /"fatal".*"range failed to find revision pair"/);
  });

  it("a pruned replay that ends with the transaction keeps every key", async () => {
    const [live = assert.fail()] = await etcd.form(["m1"], ["--unsafe-no-fsync"]);
    await etcd.put(live, "/a", "1");
    // These names use up the memory in which pruning notes deleted keys.
    for (let n = 0; n < 32; n += 1) await etcd.put(live, `x${n}`.padEnd(2 ** 20), "");
    const backup = await cluster.backUp(live, 1);
    cluster.keep(live, 1);
    await etcd.pipeToEtcdctl(replaceAll, live, "txn");
    const { raftAppliedIndex } = await queryStatusWithRetry(etcd, live);
    await cluster.inBucket(1, raftAppliedIndex);
    const workDir = { folder, etcdFolder, log: () => undefined, prunes: true };
    const part = { upTo: Number(raftAppliedIndex) };
    const replay = await recoverFromArchive(bucket, backup, backup.rank, workDir, part);
    assert.ok(replay.wasPruned === true && replay.recovered !== undefined);
    const uses = { restore: ["--bump-revision=1", "--mark-compacted"], drill: [] };
    for (const [name, options] of Object.entries(uses)) {
      const member = await cluster.restored(replay.recovered.file, name, { options });
      // etcd refuses this only after it has finished the compaction that the file asks for.
      await assert.rejects(etcd.etcdctl(member, "compact", "1", "--physical"), /been compacted/);
      assert.equal(await etcd.etcdctl(member, ...getAll).catch(String), allKeys, name);
    }
  });
});

describe("the agent", () => {
  async function startCluster(context: TestContext, retention = {}) {
    const cluster = new UpkeepCluster(1, 2 ** 22);
    Object.assign(cluster.desiredEnvironment, retention);
    let agent: BootedAgent | undefined;
    context.after(async () => {
      await agent?.stop();
      await cluster.stop();
    });
    await cluster.start();
    const etcdctl = (...args: string[]) => cluster.etcdctl("m1", ...args);
    return {
      cluster,
      etcdctl,
      startAgent: () => (agent = new BootedAgent(cluster, "m1")),
      restartEtcd: async (flag: string) => {
        await cluster.kill("m1");
        cluster.startEtcd("m1", undefined, flag);
        await cluster.serving("m1");
      },
    };
  }

  it("clears NOSPACE after two such transactions, and keeps every key", async (context) => {
    const { cluster, etcdctl, startAgent, restartEtcd } = await startCluster(context);
    for (let n = 0; n < 3; n += 1) await cluster.write("m1", "/a", "v".repeat(500_000));
    await etcdctl("put", "/a", "1");
    await cluster.transact("m1", replaceAll);
    await cluster.transact("m1", replaceAll);
    // A write that a member applies again would fail under the smaller quota, so save them all.
    await etcdctl("compact", "1", "--physical");
    await restartEtcd(`--quota-backend-bytes=${2 ** 20}`);
    await assert.rejects(etcdctl("put", "x", "1"), /database space exceeded/);
    startAgent();
    await eventually(async () => {
      assert.equal(await etcdctl("alarm", "list"), "");
    });
    assert.equal(await etcdctl(...getAll), allKeys);
    assert.equal(await etcdctl(...getAll, "--rev=6"), allKeys);
  });

  it("compacts before such a transaction, if that was the newest when the retention began", async (context) => {
    const { cluster, etcdctl, startAgent } = await startCluster(context, {
      ETCD_AGENT_RETENTION_MINUTES: "0.1",
    });
    await etcdctl("put", "/a", "1");
    await cluster.transact("m1", replaceAll);
    startAgent();
    await eventually(() => assert.rejects(etcdctl("get", "x", "--rev=1"), /been compacted/), 120);
    assert.equal(await etcdctl(...getAll, "--rev=2"), "/a\n1");
    assert.equal(await etcdctl(...getAll), allKeys);
  });

  it("compacts before such a transaction, if a retention by count ends at it", async (context) => {
    const retention = { ETCD_AGENT_RETENTION_REVISIONS: "2" };
    const { cluster, etcdctl, startAgent } = await startCluster(context, retention);
    await etcdctl("put", "/a", "1");
    await cluster.transact("m1", replaceAll);
    for (const value of ["1", "2"]) await etcdctl("put", "x", value);
    startAgent();
    await eventually(() => assert.rejects(etcdctl("get", "x", "--rev=1"), /been compacted/));
    assert.equal(await etcdctl(...getAll, "--rev=2"), "/a\n1");
    assert.equal(await etcdctl(...getAll), allKeys);
  });

  it(
    "compacts from a follower while the leader's agent is down, under access control",
    beforeRelease,
    async (context) => {
      const cluster = new UpkeepCluster(3, 2 ** 22);
      cluster.desiredEnvironment["ETCD_AGENT_RETENTION_MINUTES"] = "0.1";
      const agents: BootedAgent[] = [];
      context.after(async () => {
        for (const agent of agents) await agent.stop();
        await cluster.stop();
      });
      await cluster.start();
      const leader = await cluster.leader();
      const etcdctl = (...args: string[]) => cluster.etcdctl(leader, ...args);
      await etcdctl("put", "/a", "1");
      await cluster.transact(leader, replaceAll);
      cluster.desire({ enabled: true, users: [] });
      await cluster.upkeep(leader);
      assert.match(await etcdctl("auth", "status"), /Status: true/);
      agents.push(new BootedAgent(cluster, leader === "m1" ? "m2" : "m1"));
      await eventually(() => assert.rejects(etcdctl("get", "x", "--rev=1"), /been compacted/), 120);
      assert.equal(await etcdctl(...getAll, "--rev=2"), "/a\n1");
      assert.equal(await etcdctl(...getAll), allKeys);
    },
  );

  it("stores a backup that lacks keys, and leaves one notice", async (context) => {
    const cluster = new UpkeepCluster(3, 2 ** 22);
    context.after(() => cluster.stop());
    await cluster.start();
    const { cloud } = cluster;
    const backUp = async (): Promise<string[]> => {
      assert.equal((await cluster.agent("m1", "backup", "--reason", "asked")).exitCode, 0);
      const record = { generation: 1, source: { kind: "new" } };
      const notices = await readPossibleDataLoss(cloud.client, "test-bucket", record);
      return notices.map(({ cause, missing }) => `${cause}: ${missing}`);
    };
    await cluster.etcdctl("m1", "put", "/a", "1");
    await cluster.transact("m1", replaceAll);
    assert.deepEqual(await backUp(), []);
    await cluster.etcdctl("m1", "compact", "3", "--physical");
    const notice =
      "vanishedKeys: keys that revision 3 or an earlier one wrote; `etcd-cluster runbook keys-have-vanished` brings them back";
    assert.deepEqual([await backUp(), await backUp()], [[notice], [notice]]);
    assert.equal(cloud.backups().length, 3);
  });

  it("moves a quiet cluster on, so that a client's compaction keeps every key", async (context) => {
    const { cluster, etcdctl, startAgent } = await startCluster(context);
    await etcdctl("put", "/a", "1");
    await cluster.transact("m1", replaceAll);
    startAgent();
    await eventually(() => etcdctl("get", "x", "--rev=5"));
    const answer = await etcdctl("get", "x", "--write-out=json");
    const { header } = JSON.parse(answer) as { header: { revision: number } };
    await etcdctl("compact", String(header.revision), "--physical");
    assert.equal(await etcdctl(...getAll), allKeys);
  });
});

it(
  "the runbook brings the keys back, and keeps later writes and deletes",
  beforeRelease,
  async (context) => {
    const cluster = await startArchivedCluster();
    context.after(() => cluster.stop());
    const { etcd, member } = cluster;
    const run = async (...args: string[]): Promise<string> => {
      await cluster.uploaded();
      const { exitCode, stdout, stderr } = await cluster.run(args);
      assert.equal(exitCode, 0, stderr);
      return stdout;
    };
    // The large value keeps a replay from pruning, which would hide the bug from it.
    for (const key of ["/a", "/b"]) await cluster.put(key, "1");
    const ballast = `put ballast ${"v".repeat(500_000)}\nput`;
    await etcd.pipeToEtcdctl(replaceAll.replace("put", ballast), member, "txn");
    await cluster.uploaded();
    await cluster.uploaderRounds(2);
    await etcd.etcdctl(member, "compact", "4", "--physical");
    await cluster.restart();
    assert.equal(await etcd.etcdctl(member, ...getAll), "/c\n2");
    // This backup has the transaction's revision and lacks the keys, so the runbook goes by time.
    await cluster.backUp();
    await Promise.all(Array.from({ length: 1000 }, () => cluster.put("other", "")));
    await etcd.pipeToEtcdctl('version("/b") = "0"\n\nput /b later\n\n\n', member, "txn");
    await etcd.etcdctl(member, "del", "/c");

    const history = await run("history", "--prefix", "/", "--since", "5h", "--each-key");
    const time = /^4 +(?:\S+\.\.)?(\S+)/m.exec(history)?.[1] ?? assert.fail(history);
    await run("revert", "--prefix", "/", "--at", time, "--only-missing", "--confirm", "dev");
    const deleted = /^1006 .* delete +(\S+)$/m.exec(history)?.[1] ?? assert.fail(history);
    await etcd.etcdctl(member, "del", deleted);
    assert.equal(await etcd.etcdctl(member, ...getAll), "/a\n2\n/b\nlater");
  },
);
