/** Tests that counting in etcd's own file gives a snapshot's answer or none, whatever etcd does. */

import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, renameSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import type { KeyspaceUsage } from "../../../components/contract/api/usage.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-pinned-"));
after(() => {
  rmSync(base, { recursive: true });
});

// The agent's paths are fixed when its modules load.
const root = (process.env["ETCD_AGENT_ROOT"] = join(base, "machine"));
const { paths } = await import("../../../scripts/agent/adapters/os/paths.ts");
const { BboltReader } = await import("../../../scripts/agent/adapters/datadir/bbolt.ts");
const { measureUsage } = await import("../../../scripts/agent/adapters/datadir/usage.ts");
const { withEtcdClient } = await import("../../../scripts/agent/adapters/etcd/client.ts");
const { minPinnedDatabaseBytes, withLiveSnapshot, withPinnedDatabase } =
  await import("../../../scripts/agent/adapters/etcd/pinnedDatabase.ts");
const { UpkeepCluster } = await import("../../support/agent/upkeepCluster.ts");
const { connectToFirstMember } = await import("../../support/agent/usageCommand.ts");
assert.ok(paths.database.startsWith(base));

const keyCount = 4000;

/** Overwrites every key. With 5,000 bytes each, the database is large enough to be pinned. */
async function writeAllKeys(client: Etcd3, valueBytes: number): Promise<void> {
  for (let first = 0; first < keyCount; first += 100) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      request_put: {
        key: Buffer.from(`/${at % 7}/${first + at}`),
        value: Buffer.alloc(valueBytes),
      },
    }));
    await client.kv.txn({ success });
  }
}

await forEachMinor((version, programs) => {
  const cluster = new UpkeepCluster(1, 2 ** 28, {}, { version, programs });
  let client: Etcd3;
  before(async () => {
    await cluster.start();
    rmSync(root, { force: true });
    symlinkSync(cluster.root("m1"), root);
    client = connectToFirstMember(cluster);
  });
  after(async () => {
    client.close();
    await cluster.stop();
  });

  /** Counts in place. `disturb` runs after the snapshot has begun, and before any key is read. */
  const countAfter = (disturb: () => Promise<unknown>): Promise<KeyspaceUsage> =>
    withEtcdClient(cluster.addressOf("m1"), 20_000, (etcd) =>
      withPinnedDatabase(etcd, async (bolt) => {
        await disturb();
        return measureUsage(bolt, "", 1);
      }),
    );

  async function countInCopy(): Promise<KeyspaceUsage> {
    const file = join(base, "copy.db");
    await cluster.etcdctl("m1", "snapshot", "save", file);
    return BboltReader.with(file, (bolt) => measureUsage(bolt, "", 1));
  }

  it("a snapshot that ends too soon to prove anything gives no answer", async () => {
    await writeAllKeys(client, 10);
    await assert.rejects(
      countAfter(() => Promise.resolve()),
      /did not keep its snapshot open/,
    );
  });

  it("writes and compactions meanwhile do not change the answer", async () => {
    await writeAllKeys(client, 5000);
    await client.leaseClient.leaseGrant({ TTL: 9000 });
    const expected = await countInCopy();
    assert.equal(expected.total.keys, keyCount);
    assert.ok(statSync(paths.database).size >= minPinnedDatabaseBytes);
    const reuseAllPages = async (): Promise<void> => {
      for (const valueBytes of [3000, 2000]) {
        const { header } = await client.delete().all().exec();
        await client.kv.compact({ revision: header.revision, physical: true });
        await writeAllKeys(client, valueBytes);
        await client.leaseClient.leaseGrant({ TTL: 9000 });
      }
    };
    assert.deepEqual(await countAfter(reuseAllPages), expected);
    assert.deepEqual(await countAfter(() => Promise.resolve()), await countInCopy());
  });

  it("a restart of etcd meanwhile gives no answer", async () => {
    const restart = async (): Promise<void> => {
      await cluster.kill("m1");
      cluster.startEtcd("m1");
      await cluster.serving("m1");
    };
    await assert.rejects(countAfter(restart), /did not keep its snapshot open/);
  });

  it("a shutdown of etcd does not wait for the count", async () => {
    let shutdownMs = Infinity;
    const shutDown = async (): Promise<void> => {
      // By then the buffers are full, and etcd is blocked in a write.
      await sleep(500);
      const started = performance.now();
      process.kill(cluster.pidOf("m1"), "SIGTERM");
      await until("etcd has ended", () => cluster.hasEnded("m1"));
      shutdownMs = performance.now() - started;
    };
    await assert.rejects(countAfter(shutDown), /did not keep its snapshot open/);
    await cluster.kill("m1");
    cluster.startEtcd("m1");
    await cluster.serving("m1");
    // etcd waits half a minute for a paused stream, so this limit must not be scaled.
    assert.ok(shutdownMs < 20_000, `it took ${shutdownMs} ms`);
  });

  it("a defragmentation meanwhile does not wait for the count, which gives no answer", async () => {
    let hasDefragmented = false;
    const defragment = async (): Promise<void> => {
      await cluster.etcdctl("m1", "defrag", "--command-timeout=30s");
      hasDefragmented = true;
    };
    await assert.rejects(countAfter(defragment), /a defragmentation has started/);
    assert.ok(hasDefragmented);
  });

  it("gives up before the pages that it keeps raise NOSPACE", beforeRelease, async () => {
    await writeAllKeys(client, 5000);
    await cluster.etcdctl("m1", "defrag", "--command-timeout=30s");
    const quotaBytes = Number((await client.maintenance.status()).dbSize) + 12 * 2 ** 20;
    await cluster.kill("m1");
    cluster.startEtcd("m1", undefined, `--quota-backend-bytes=${quotaBytes}`);
    await cluster.serving("m1");
    const writer = connectToFirstMember(cluster);
    let revocations = 0;
    // Each revocation commits the database, which replaces several pages.
    const revokeLeases = async (): Promise<void> => {
      for (; revocations < 1500; revocations += 1) {
        const { ID } = await writer.leaseClient.leaseGrant({ TTL: 9000 });
        await writer.kv.put({ key: Buffer.from("/lock"), lease: ID });
        await writer.leaseClient.leaseRevoke({ ID });
      }
    };
    const address = cluster.addressOf("m1");
    const options = { address, hasQuorum: true, copyFile: join(base, "unused.db") };
    const failure = await withEtcdClient(address, 20_000, (etcd) =>
      withLiveSnapshot(etcd, options, revokeLeases),
    ).catch(String);
    writer.close();
    await cluster.kill("m1");
    cluster.startEtcd("m1");
    await cluster.serving("m1");
    assert.deepEqual([await cluster.etcdctl("m1", "alarm", "list"), revocations], ["", 1500]);
    assert.match(String(failure), /the database is growing towards its quota/);
  });

  it("another file under the database's name gives no answer", async () => {
    await writeAllKeys(client, 5000);
    const replaceFile = (): Promise<void> => {
      copyFileSync(paths.database, `${paths.database}.new`);
      renameSync(`${paths.database}.new`, paths.database);
      return Promise.resolve();
    };
    await assert.rejects(countAfter(replaceFile), /etcd has replaced its database/);
  });
});
