/** Tests the check for a safe revision on a busy machine, against an etcd that commits all the time. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it, type TestContext } from "node:test";
import type { Etcd3 } from "etcd3";

const base = mkdtempSync(join(tmpdir(), "etcd-safe-revision-"));

// The agent's paths are fixed when its modules load.
const root = (process.env["ETCD_AGENT_ROOT"] = join(base, "machine"));
const { paths } = await import("../../../scripts/agent/adapters/os/paths.ts");
const { BboltReader } = await import("../../../scripts/agent/adapters/datadir/bbolt.ts");
const { withEtcdClient } = await import("../../../scripts/agent/adapters/etcd/client.ts");
const { findSafeRevision, PeriodicCompactionGuard } =
  await import("../../../scripts/agent/upkeep/safeCompaction.ts");
const { UpkeepCluster } = await import("../../support/agent/upkeepCluster.ts");
const { connectToFirstMember } = await import("../../support/agent/usageCommand.ts");
assert.ok(paths.database.startsWith(base));

const cluster = new UpkeepCluster(1, 2 ** 28);
let client: Etcd3;
let address: string;

before(async () => {
  await cluster.start();
  symlinkSync(cluster.root("m1"), root);
  client = connectToFirstMember(cluster);
  address = cluster.addressOf("m1");
});
after(async () => {
  client.close();
  await cluster.stop();
  rmSync(base, { recursive: true });
});

async function writeUnsafeRevision(): Promise<bigint> {
  await client.put("/a").value("1");
  await cluster.transact("m1", '\ndel "" --prefix\nput /a 2\n\n\n');
  return BigInt((await client.maintenance.status()).header.revision);
}

/** Lets etcd commit three times whenever a reader has read a meta page, and so reuse its pages. */
function overtakeReaders(context: TestContext, change: () => Promise<unknown>): void {
  const open = BboltReader.with.bind(BboltReader);
  const openSlowly: typeof open = (path, action, pinned) => {
    const readLate: typeof action = async (bolt) => {
      for (let commits = 0; commits < 3; commits += 1) {
        await change();
        // etcd commits before it hashes its database.
        await client.maintenance.hash();
      }
      return action(bolt);
    };
    return open(path, readLate, pinned);
  };
  context.mock.method(BboltReader, "with", openSlowly);
}

for (const [size, values] of [
  ["that is copied", 1],
  ["that is read in place", 20],
] as const) {
  it(`finds the safe revision in a database ${size}`, async (context) => {
    for (let n = 0; n < values; n += 1) await client.put("/large").value(Buffer.alloc(2 ** 20));
    const unsafe = await writeUnsafeRevision();
    overtakeReaders(context, () => client.put("/b").value(Buffer.alloc(5000)).exec());
    assert.equal(await findSafeRevision(address, unsafe), unsafe - 1n);
    context.mock.reset();
    // Only a snapshot can show that a revision without a successor has no further changes.
    const newest = BigInt((await client.put("/c").value("1")).header.revision);
    overtakeReaders(context, () => client.leaseClient.leaseGrant({ TTL: 600 }));
    assert.equal(await findSafeRevision(address, newest), newest);
    assert.deepEqual(readdirSync(paths.upkeep), []);
  });
}

it("adds a revision after an unsafe one that stays the newest while leases change", async (context) => {
  const unsafe = await writeUnsafeRevision();
  overtakeReaders(context, () => client.leaseClient.leaseGrant({ TTL: 600 }));
  const guard = new PeriodicCompactionGuard();
  await withEtcdClient(address, 20_000, async (etcd) => {
    for (const isAdded of [false, true]) {
      await guard.round(etcd, await etcd.status(), address);
      assert.equal((await etcd.status()).revision > unsafe, isAdded);
    }
  });
});
