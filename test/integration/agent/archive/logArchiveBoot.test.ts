/** Tests that the bundled agent uploads the log archive while its member leads. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import {
  type LogArchiveObject,
  parseArchiveKey,
} from "../../../../scripts/agent/cluster/archiveKey.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually, until } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(1, 2 ** 28, { journalSeconds: 1 });
describe("etcd-agent boot, with a journal", { timeout: scaleDeadline(240_000) }, () => {
  let agent: BootedAgent;

  before(async () => {
    await cluster.start();
    agent = new BootedAgent(cluster, "m1");
    // What the alarm goes by. On a busy host the agent takes its time to start.
    await until(
      "the agent reports that the log is in the bucket",
      () => existsSync(agent.at("run/etcd-cluster/journal")),
      150,
      200,
    );
  });
  after(async () => {
    await agent.stop();
    await cluster.stop();
  });

  const pieces = (): LogArchiveObject[] =>
    [...cluster.cloud.objects.keys()]
      .flatMap((key) => parseArchiveKey(key) ?? [])
      .sort((a, b) => a.first - b.first);

  /** Waits until a value that was written is in the bucket. */
  const arrives = async (value: string): Promise<void> =>
    eventually(() => {
      const bodies = pieces().map(({ key }) => cluster.cloud.objects.get(key));
      assert.ok(bodies.some((body) => body?.includes(value)));
      return Promise.resolve();
    });

  it("a write is in the bucket without a backup", async () => {
    await cluster.etcdctl("m1", "put", "key", "first-value");
    await arrives("first-value");
    assert.deepEqual(cluster.cloud.backups(), []);
    const words = [...cluster.cloud.objects.keys()].filter((key) => key.includes("/leaders/"));
    assert.match(words.join(), /^journal\/m1\/leaders\/g000001-t\d{10}-m1$/);
  });

  it("a backup is taken meanwhile", async () => {
    const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "asked");
    assert.equal(exitCode, 0, stderr);
    assert.equal(cluster.cloud.backups().length, 1);
  });

  it("without S3 etcd goes on; afterwards nothing is missing and nothing there twice", async () => {
    let refusedUploads = 0;
    cluster.cloud.refuse = (key) => {
      if (key.includes("/recent/")) refusedUploads += 1;
      return true;
    };
    await cluster.etcdctl("m1", "put", "key", "second-value");
    await until("an upload has used up the SDK's three attempts", () => refusedUploads > 3);
    await cluster.etcdctl("m1", "put", "key", "third-value");
    cluster.cloud.refuse = () => false;
    await arrives("third-value");
    let next = 1;
    for (const { first, rank } of pieces().filter(({ isRecent }) => isRecent)) {
      assert.equal(first, next);
      next = rank.index + 1;
    }
  });

  it("needs little memory all the same", (context) => {
    const status = readFileSync(`/proc/${agent.process.pid ?? 0}/status`, "utf8");
    const mebibytes = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
    context.diagnostic(`${mebibytes.toFixed(1)} MiB resident`);
    assert.ok(mebibytes <= 120, `${mebibytes} MiB`);
  });
});
