/** Tests that backups and log expire although the cluster compacts, and only after a real proof. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { buildBackupKey } from "../../../../components/contract/stored/backupKey.ts";
import { buildArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import {
  drillResultSchema,
  hasDrillPassed,
} from "../../../../scripts/agent/decisions/backup/drill.ts";
import { generateLongLog } from "../../../support/agent/archiveSupport.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../../support/agent/usageCommand.ts";
import { until } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const hashBytes = (bytes: Buffer) => createHash("sha256").update(bytes).digest();

/** A cluster whose drilling member has ten backups that are over 40 days old, and a log before them. */
async function createCluster(context: TestContext, size: number, settings = {}) {
  const cluster = new UpkeepCluster(size, 2 ** 28, {
    keepLast: 3,
    keepDays: 30,
    everyMinutes: 120,
    ...settings,
  });
  const { cloud } = cluster;
  cloud.pageOfKeys = 1000;
  await cluster.start();
  const client = connectToFirstMember(cluster);
  const cleanUps: (() => Promise<unknown>)[] = [];
  context.after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
    client.close();
    await cluster.stop();
  });
  const leader = await cluster.leader();
  const self = cluster.members.find(({ name }) => name !== leader)?.name ?? leader;
  // Soon after an upgrade, a member without a log archive would not tag its old log.
  const upkeep = join(cluster.root(self), "var/lib/etcd/upkeep");
  mkdirSync(upkeep, { recursive: true });
  writeFileSync(
    join(upkeep, "drills.json"),
    JSON.stringify({ provenAt: Date.now(), upgradedAt: 0 }),
  );
  const write = async () => (await client.put("busy").value("again")).header.revision;
  const compact = (revision: string) => client.kv.compact({ revision, physical: true });
  const backUp = async (name = self) => {
    const { stdout, stderr } = await cluster.agent(name, "backup", "--reason", "asked");
    return parseBackupKey(/backups\/[^"]+/.exec(stdout)?.[0] ?? "") ?? assert.fail(stderr);
  };

  await client.put("key").value("the-right-value");
  const first = await backUp();
  const old = Array.from({ length: 10 }, (_, at) =>
    buildBackupKey({ ...first, takenAt: first.takenAt - (50 - at) * 86_400_000 }),
  );
  for (const key of old) cloud.put(key, cloud.objects.get(first.key) ?? "");
  cloud.objects.delete(first.key);
  const [piece = assert.fail()] = generateLongLog(
    { ...first, rank: { ...first.rank, index: 0 } },
    1,
    1,
    Infinity,
    1,
  );
  const oldLog = buildArchiveKey({ ...piece, member: self, isRecent: false });
  cloud.put(oldLog, piece.bytes);
  await write();

  return {
    cluster,
    client,
    leader,
    self,
    write,
    compact,
    backUp,
    expirable: [...old.slice(0, 8), oldLog],
    listTagged: () => [...old, oldLog].filter((key) => cloud.tags.has(key)),
    drill: async () => {
      cluster.forget(self);
      assert.deepEqual((await cluster.upkeep(self)).problems, {});
      return drillResultSchema.parse(cluster.remembered(self).drilled);
    },
    /** The agent answers preload requests, and uploads the log. */
    bootAgent: async () => {
      const agent = new BootedAgent(cluster, self);
      cleanUps.push(() => agent.stop());
      await until(
        "the agent has looked",
        () => existsSync(agent.at("run/etcd-cluster/upkeep.json")),
        150,
      );
    },
    /** Changes a value, and repairs both checksums, so that only a hash of the keys can tell. */
    changeValue: (backup: typeof first) => {
      const text = cloud.objects.get(backup.key)?.subarray(0, -32).toString("latin1") ?? "";
      const pages = Buffer.from(text.replaceAll("the-right-value", "the-wrong-value"), "latin1");
      const bytes = Buffer.concat([pages, hashBytes(pages)]);
      const key = buildBackupKey({ ...backup, sha256: hashBytes(bytes).toString("hex") });
      cloud.put(key, bytes);
      cloud.objectMetadata.set(key, cloud.objectMetadata.get(backup.key) ?? {});
      cloud.objects.delete(backup.key);
      return key;
    },
    /**
     * Writes, deletes and compacts as kube-apiserver does, to the revision of its previous round. A
     * round follows each snapshot, check and restore, so any host is too slow for this compactor.
     */
    startCompactor: async () => {
      const folder = join(cluster.root(self), "opt/etcd-cluster/etcd/current");
      const [programs, request] = [readlinkSync(folder), join(cluster.root(self), "compact")];
      rmSync(folder);
      mkdirSync(folder);
      symlinkSync(join(programs, "etcd"), join(folder, "etcd"));
      for (const name of ["etcdctl", "etcdutl"]) {
        const script = `#!/bin/sh\n${programs}/${name} "$@" || exit
          case "$*" in *"snapshot "*) touch ${request}; while [ -e ${request} ]; do sleep 0.05; done;; esac`;
        writeFileSync(join(folder, name), script, { mode: 0o755 });
      }
      const ending = new AbortController();
      let previous = await write();
      const running = (async () => {
        for (let round = 0; !ending.signal.aborted; round += 1) {
          await client.put(`churn/${round}`).value("brief");
          await client.delete().key(`churn/${round - 3}`);
          if (existsSync(request)) {
            await compact(previous);
            previous = await write();
            rmSync(request);
          }
          await sleep(20);
        }
      })();
      cleanUps.push(() => {
        ending.abort();
        return running;
      });
    },
  };
}

type Steps = Awaited<ReturnType<typeof createCluster>>;

/** Each prepares a cluster, and returns the drilling member's newest backup. */
const situations: Record<
  string,
  {
    size: number;
    settings?: object;
    result: object;
    /** The cases that also run in `make test`. */
    usualCases?: readonly ("good" | "changed")[];
    prepare: (steps: Steps) => ReturnType<Steps["backUp"]>;
  }
> = {
  "an idle cluster that was compacted before its backup": {
    size: 1,
    result: { against: "live" },
    prepare: async ({ write, compact, backUp }) => {
      await compact(await write());
      return backUp();
    },
  },
  "an idle cluster that was compacted after its backup": {
    size: 1,
    result: { against: "live" },
    usualCases: ["good", "changed"],
    prepare: async ({ cluster, compact, backUp }) => {
      const backup = await backUp();
      cluster.cloud.objectMetadata.delete(backup.key);
      await compact(String(backup.revision));
      return backup;
    },
  },
  "an idle, compacted cluster whose hashes need a lock": {
    size: 1,
    result: { against: "live" },
    prepare: async ({ client, bootAgent, write, compact, backUp }) => {
      for (let at = 0; at < 21; at += 1)
        await client.put(`large/${at}`).value(Buffer.alloc(2 ** 20));
      await bootAgent();
      await compact(await write());
      return backUp();
    },
  },
  "a compactor, and a log archive": {
    size: 1,
    settings: { journalSeconds: 5 },
    result: { against: "live", log: { isCompared: true, provesBackup: true } },
    usualCases: ["good", "changed"],
    prepare: async ({ cluster, client, bootAgent, startCompactor, backUp }) => {
      await bootAgent();
      await startCompactor();
      const backup = await backUp();
      // Only the replay can judge this backup.
      cluster.cloud.objectMetadata.delete(backup.key);
      await client.put("last").value("after-the-backup");
      const isArchived = () =>
        [...cluster.cloud.objects.values()].some((bytes) => bytes.includes("after-the-backup"));
      await until("the log is in the bucket", isArchived, 60);
      return backup;
    },
  },
  "a compactor, and no log archive": {
    size: 1,
    result: { against: "recorded" },
    usualCases: ["good"],
    prepare: async ({ startCompactor, backUp }) => {
      await startCompactor();
      return backUp();
    },
  },
  "a compactor, no log archive, and a follower": {
    size: 3,
    result: { against: "recorded", own: { against: "recorded" } },
    usualCases: ["changed"],
    prepare: async ({ leader, startCompactor, backUp, drill, listTagged }) => {
      await startCompactor();
      await backUp(leader);
      assert.equal((await drill()).against, "recorded");
      assert.deepEqual(listTagged(), [], "the leader's recorded hash has served as a proof");
      const backup = await backUp();
      await backUp(leader);
      return backup;
    },
  },
};

for (const [name, { size, settings, result, usualCases = [], prepare }] of Object.entries(
  situations,
)) {
  const good = usualCases.includes("good") ? {} : beforeRelease;
  const changed = usualCases.includes("changed") ? {} : beforeRelease;

  it(`${name}: old backups and log are tagged`, good, async (context) => {
    const steps = await createCluster(context, size, settings);
    await prepare(steps);
    assert.partialDeepStrictEqual(await steps.drill(), result);
    assert.deepEqual(steps.listTagged(), steps.expirable);
  });

  it(
    `${name}: a changed value fails the drill, and nothing is tagged`,
    changed,
    async (context) => {
      const steps = await createCluster(context, size, settings);
      steps.changeValue(await prepare(steps));
      const drilled = await steps.drill();
      assert.equal(hasDrillPassed(drilled), false);
      assert.match(JSON.stringify(drilled), /its keys have the hash \d+ instead of \d+/);
      assert.deepEqual([...steps.cluster.cloud.tags.keys()], []);
    },
  );
}

it("a good backup of an empty keyspace passes, whatever etcd has cached at a compaction", async (context) => {
  const { client, write, compact, backUp, drill } = await createCluster(context, 1);
  await compact(await write());
  await client.delete().all();
  await compact(String((await backUp()).revision));
  await write();
  assert.deepEqual((await drill()).corrupt, []);
});

it("a recorded hash does not override the live mismatch of a drill that broke off", async (context) => {
  const { cluster, write, compact, backUp, changeValue, drill } = await createCluster(context, 1);
  const { cloud } = cluster;
  const key = changeValue(await backUp());
  const [, hash = ""] = /the hash (\d+)/.exec((await drill()).corrupt[0]?.reason ?? "") ?? [];
  cloud.objectMetadata.set(key, { ...cloud.objectMetadata.get(key), hash });
  cluster.forget("m1");
  rmSync(join(cluster.root("m1"), "var/lib/etcd/upkeep/drills.json"));
  // S3 fails when the drill turns to an older backup.
  cloud.asked = (asked) => {
    if (asked.endsWith(".db") && asked !== key) cloud.storeIsDown = true;
  };
  assert.ok("drill" in (await cluster.upkeep("m1")).problems);
  [cloud.asked, cloud.storeIsDown] = [undefined, false];
  await compact(await write());
  assert.equal((await drill()).against, "recorded");
  assert.deepEqual([...cloud.tags.keys()], []);
});

it(
  "status says after a week without a proof that backups do not expire, also after a reboot",
  beforeRelease,
  async (context) => {
    const { cluster, drill } = await createCluster(context, 1);
    const readNoticeAt = async (hours: number) => {
      cluster.clockAheadHours = hours;
      cluster.forget("m1");
      await cluster.look("m1");
      return (JSON.parse((await cluster.agent("m1", "status")).stdout) as { notice?: string })
        .notice;
    };
    assert.equal(await readNoticeAt(0), undefined);
    assert.equal(await readNoticeAt(167), undefined);
    assert.match((await readNoticeAt(168)) ?? "", /^its backups do not expire, .* for 7 days/);
    await drill();
    assert.equal(await readNoticeAt(168), undefined);
  },
);
