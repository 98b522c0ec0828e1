/** Tests compaction and defragmentation with three real etcds that reach their quota under load. */

import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, UpkeepCluster } from "./upkeepCluster.ts";

const quotaBytes = 2 ** 26;
const cluster = new UpkeepCluster("127.80.0", 3, quotaBytes);

/** Writes until etcd takes no more. */
async function fill(bytes: number, keyOf: (at: number) => string): Promise<void> {
  const value = "v".repeat(bytes);
  for (let at = 0; at < quotaBytes / bytes + 1; at += 1) {
    try {
      await cluster.write("m1", keyOf(at), value);
    } catch (error) {
      assert.match(String(error), /database space exceeded/);
      return;
    }
  }
  assert.fail("etcd has no quota");
}

async function databaseBytes(): Promise<number[]> {
  return Promise.all(
    cluster.members.map(async ({ name }) => {
      const text = await cluster.etcdctl(name, "endpoint", "status", "-w", "json");
      const [answer] = JSON.parse(text) as [{ Status: { dbSize: number } }];
      return answer.Status.dbSize;
    }),
  );
}

/** Raises NOSPACE, and lets the leader's first attempt fail on m2; repeated if an election comes in between. Returns the leader. */
async function failedAttempt(): Promise<string> {
  // Defragmentation writes its copy into this folder.
  const folder = join(cluster.root("m2"), "var/lib/etcd/data/member/snap");
  return eventually(async () => {
    await fill(1_000_000, () => "history");
    for (const { name } of cluster.members) cluster.forget(name);
    const leader = await cluster.leader();
    renameSync(folder, `${folder}.away`);
    try {
      const { problems } = await cluster.upkeep(leader);
      assert.match(problems["defragmentation"] ?? "", /no such file or directory/);
      return leader;
    } finally {
      renameSync(`${folder}.away`, folder);
    }
  });
}

describe("a database that has reached its quota", { timeout: 300_000 }, () => {
  before(async () => cluster.start());
  after(async () => cluster.stop());

  it("clears NOSPACE by itself, while a client keeps writing", async () => {
    // The same key again and again: nothing but history.
    await fill(1_000_000, () => "history");
    assert.match(await cluster.etcdctl("m1", "alarm", "list"), /NOSPACE/);
    let resumed = false;
    const writer = (async () => {
      while (!resumed) {
        resumed = await cluster.write("m1", "beat", "1").then(
          () => true,
          () => false,
        );
        await sleep(100);
      }
    })();
    const leader = await cluster.leader();
    for (const { name } of cluster.members.filter((each) => each.name !== leader)) {
      assert.deepEqual((await cluster.upkeep(name)).done, []);
    }
    assert.equal(resumed, false);
    const { done, problems } = await cluster.upkeep(leader);
    assert.equal(problems["defragmentation"], undefined);
    assert.match(
      done.join("\n"),
      /compacted, defragmented m\d, m\d, m\d; etcd accepts writes again/,
    );
    await writer;
    assert.equal(await cluster.etcdctl("m1", "alarm", "list"), "");
    for (const bytes of await databaseBytes()) assert.ok(bytes < quotaBytes / 4, `${bytes}`);
    // Before it was cured it was reported.
    const told = cluster.cloud.calls.some(({ MetricData }) =>
      MetricData.some(({ MetricName, Value }) => MetricName === "noSpace" && Value === 1),
    );
    assert.equal(told, true);
  });

  it("reports when no space can be reclaimed, and does not defragment again and again", async () => {
    // Every time another key: all of it is wanted. (Larger values leave more air in the file.)
    await fill(200_000, (at) => `kept-${at}`);
    const leader = await cluster.leader();
    assert.ok(Math.max(...(await databaseBytes())) > 0.95 * quotaBytes);
    // The last cure was a moment ago, as far as this machine knows.
    await cluster.upkeep(leader);
    assert.match(await cluster.etcdctl("m1", "alarm", "list"), /NOSPACE/);
    // A little can still be given back, as often as it is worth it; then it is said that nothing can.
    let said: string | undefined;
    for (let round = 0; round < 4 && said === undefined; round += 1) {
      cluster.forget(leader);
      said = (await cluster.upkeep(leader)).problems["defragmentation"];
      if (said === undefined) await fill(200_000, (at) => `kept-${round}-${at}`);
    }
    assert.match(said ?? "", /is used up by live data, even after defragmentation: m\d, m\d, m\d$/);
    assert.match(await cluster.etcdctl("m1", "alarm", "list"), /NOSPACE/);
    // After the clients have deleted keys, it is cleared again.
    await cluster.etcdctl("m1", "del", "--prefix", "kept-");
    cluster.forget(leader);
    const again = await cluster.upkeep(leader);
    assert.equal(again.problems["defragmentation"], undefined);
    assert.equal(await cluster.etcdctl("m1", "alarm", "list"), "");
  });

  describe("when a member has failed to defragment", () => {
    before(async () => {
      // etcd would end if it looked for old snapshots while their folder is gone.
      await cluster.kill("m2");
      cluster.startEtcd("m2", undefined, "--max-snapshots=0");
      await cluster.serving("m2");
    });

    it("tries again at the next check", async () => {
      await failedAttempt();
      // Far less than the five minutes between later attempts.
      await eventually(async () => {
        await cluster.upkeep(await cluster.leader());
        assert.equal(await cluster.etcdctl("m1", "alarm", "list"), "");
      });
    });

    it("forgets the failure once the alarm is cleared by hand", async () => {
      const leader = await failedAttempt();
      assert.equal(cluster.remembered(leader).failedCures, 1);
      await eventually(async () => {
        await cluster.etcdctl("m1", "alarm", "disarm");
        await cluster.look(leader);
        assert.equal(cluster.remembered(leader).failedCures, 0);
      });
    });
  });
});
