/** Measures the memory of a revert that deletes `GIB=2` of values, of `KIB=100` each. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, startArchivedCluster, prefixRange } from "../../support/etcd/archivedCluster.ts";

const valueBytes = 1024 * Number(process.env["KIB"] || 100);
const keys = Math.ceil((2 ** 30 * Number(process.env["GIB"] || 2)) / valueBytes);

test("a revert stays under 300 MiB", async (t) => {
  const cluster = await startArchivedCluster();
  t.after(async () => cluster.stop());
  const revision = await cluster.put("other", "");
  await cluster.uploaded();
  await cluster.stopArchive();
  const value = Buffer.alloc(valueBytes, "x");
  const puts = Array.from({ length: keys }, (_, at) => ({
    request_put: { key: bytes(`/junk/${at}`), value },
  }));
  const perTransaction = Math.min(100, Math.ceil(2 ** 20 / valueBytes));
  while (puts.length > 0) await cluster.client.kv.txn({ success: puts.splice(0, perTransaction) });

  const { stdout, stderr, durationMs } = await cluster.run(
    ["revert", "--prefix", "/junk/", "--before-revision", revision + 1, "--confirm", "dev"],
    `process.on("exit", () => console.error("peak KiB", process.resourceUsage().maxRSS));`,
  );
  const peakMiB = Math.ceil(Number(/peak KiB (\d+)/.exec(stderr)?.[1]) / 1024);
  t.diagnostic(`${keys} keys: ${peakMiB} MiB, ${Math.round(durationMs / 1000)} s`);
  assert.equal(stdout.split("\n").at(-1), `reverted ${keys} keys`, stderr);
  assert.equal(
    (await cluster.client.kv.range({ ...prefixRange("/junk/"), count_only: true })).count,
    "0",
  );
  assert.ok(peakMiB < 300);
});
