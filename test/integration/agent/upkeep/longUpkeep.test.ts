/** Tests that a long drill or backup does not delay repairs that clients are waiting for. */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { stallDrill } from "../../../e2e/faults/harness/stalledDrill.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { waitFor } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

async function untilClientsWrite(cluster: UpkeepCluster): Promise<void> {
  const write = () => cluster.etcdctlAs("stranger", "put", "key", "value");
  await waitFor("a write by a client without a user", 80, write, 2000);
}

describe("a leader", { concurrency: true }, () => {
  it(
    "clears NOSPACE and corrects access control while its drill runs",
    beforeRelease,
    async (context) => {
      const cluster = new UpkeepCluster(1, 2 ** 23);
      const volume = join(cluster.root("m1"), "var/lib/etcd");
      const ballast = join(volume, "ballast");
      mkdirSync(volume, { recursive: true });
      execFileSync("mount", ["-t", "tmpfs", "-o", "size=1g", "tmpfs", volume]);
      context.after(() => {
        execFileSync("umount", ["--lazy", volume]);
        return cluster.stop();
      });
      await cluster.start();
      const drill = stallDrill(cluster.root("m1"));
      const upkeep = cluster.upkeep("m1");
      let agent: BootedAgent | undefined;
      try {
        await waitFor("the drill", 40, () => Promise.resolve(drill.hasBegun() || undefined));
        await cluster.etcdctl("m1", "auth", "enable");
        await assert.rejects(async () => {
          for (let at = 0; at < 50; at += 1)
            await cluster.write("m1", "history", "v".repeat(300_000));
        }, /database space exceeded/);
        // A volume of five quotas, as in both shipped stacks, has three left beside the log, the
        // database and the drill's first copy.
        const { bavail, bsize } = statfsSync(volume);
        execFileSync("fallocate", ["-l", String(bavail * bsize - 2 ** 29 - 3 * 2 ** 23), ballast]);
        agent = new BootedAgent(cluster, "m1");
        await untilClientsWrite(cluster);
      } finally {
        await agent?.stop();
        rmSync(ballast, { force: true });
        drill.release();
        await upkeep;
      }
      const { done, problems } = await upkeep;
      assert.deepEqual(problems, {});
      assert.match(done.at(-1) ?? "", /^drill: .* was restored; it matches/);
    },
  );

  it("corrects access control while its backup runs", async (context) => {
    const cluster = new UpkeepCluster(1, 2 ** 23);
    context.after(() => cluster.stop());
    await cluster.start();
    const at = (path: string): string => join(cluster.root("m1"), path);
    mkdirSync(at("run/etcd-cluster"), { recursive: true });
    const holder = spawn("flock", ["--no-fork", at("run/etcd-cluster/upload.lock"), "cat"]);
    holder.stdin.write("held\n");
    await once(holder.stdout, "data");
    const upkeep = cluster.upkeep("m1");
    try {
      await waitFor("the snapshot", 40, () =>
        Promise.resolve(existsSync(at("var/lib/etcd/upkeep/backup/snapshot.db")) || undefined),
      );
      await cluster.etcdctl("m1", "auth", "enable");
      await untilClientsWrite(cluster);
      assert.deepEqual(cluster.cloud.backups(), []);
    } finally {
      holder.stdin.end();
      await upkeep;
    }
    assert.deepEqual((await upkeep).problems, {});
  });
});
