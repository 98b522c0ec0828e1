/** Tests the way back from an entry that crashes every etcd, without a log archive. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import { describeLogCut } from "../../../scripts/cli/recovery/badEntry.ts";
import { listVolumeLogs } from "../../../scripts/cli/recovery/volumes.ts";
import { fakeMountedVolume, installStubs } from "../../support/agent/agentMachine.ts";
import { ensureEtcdRelease, UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

for (const [size, release, options] of [
  [3, undefined, {}],
  [1, await ensureEtcdRelease("3.5.36"), beforeRelease],
] as const) {
  it(`with ${size} members, the cut log has every acknowledged write`, options, async (context) => {
    const cluster = new UpkeepCluster(size, 2 ** 25, {}, release);
    context.after(() => cluster.stop());
    await cluster.start();
    context.after(installStubs(cluster.root("m1")));
    for (const { name, volumeId } of cluster.members) {
      fakeMountedVolume(cluster.root(name), volumeId);
      writeFileSync(join(cluster.root(name), "etc/etcd-cluster/volume"), volumeId);
    }
    const call = async <Name extends "survey" | "cut-log">(
      on: string,
      name: Name,
      ...args: string[]
    ) => {
      const { stdout, stderr, exitCode } = await cluster.agent(on, name, ...args);
      assert.equal(exitCode, 0, stderr);
      return JSON.parse(stdout) as AgentResponse<Name>;
    };
    await assert.rejects(call("m1", "cut-log"), /the cluster has a quorum again/);

    const acknowledged: string[] = [];
    const writers = ["a", "b", "c"].map(async (stream) => {
      for (let at = 0; ; at += 1) {
        await cluster.etcdctl("m1", "put", `${stream}${at}`, "1");
        acknowledged.push(`${stream}${at}`);
      }
    });
    const stopped = Promise.allSettled(writers);
    await until("some writes", () => acknowledged.length > 20, 60, 50);
    await assert.rejects(cluster.etcdctl("m1", "user", "add", "x".repeat(32_769), "--no-password"));
    await stopped;
    for (const { name } of cluster.members) await cluster.kill(name);

    const members = await Promise.all(
      cluster.members.map(async ({ name }) => ({
        name,
        isFenced: false,
        survey: await call(name, "survey"),
      })),
    );
    const holder = listVolumeLogs(members, 1)[0]?.name ?? assert.fail("no log");
    const data = join(cluster.root(holder), "var/lib/etcd/data");
    const readData = async () => [await readWal(data), readFileSync(join(data, "member/snap/db"))];
    const before = await readData();
    const { badEntry, source } = await call(holder, "cut-log", "--upload", "yes");
    assert.ok(badEntry && source);
    assert.deepEqual(await readData(), before);
    assert.match(badEntry.cause, /^failed to write to a bucket: key too large \(backend\/\S+\)$/);
    assert.equal(
      describeLogCut(members, { ...badEntry, holder, generation: 1, inBucket: undefined })
        .split("\n")
        .at(-1),
      "lost: nothing that a member, a backup or the log archive shows as applied",
    );

    const file = join(cluster.root("m1"), "source.db");
    writeFileSync(file, cluster.cloud.objects.get(source.key) ?? "");
    await cluster.restore(file);
    const keys = (await cluster.etcdctl("m1", "get", "", "--prefix", "--keys-only")).split("\n");
    assert.deepEqual(
      acknowledged.filter((key) => !keys.includes(key)),
      [],
    );

    for (const { name } of cluster.members) await cluster.kill(name);
    assert.deepEqual(await call("m1", "cut-log"), {});
  });
}
