/** Measures the agent's `usage` for `KEYS=1000000` keys, and for a tenth of them. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { execa } from "execa";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../support/agent/usageCommand.ts";

const allKeys = Number(process.env["KEYS"] || 1_000_000);
const reportPeak = `process.on("exit", () => console.error("peak KiB", process.resourceUsage().maxRSS));`;

test("usage takes under 60 s and 300 MiB, and ten times the keys at most 12 times as long", async (t) => {
  const cluster = new UpkeepCluster(1, 2 ** 31);
  await cluster.start();
  const client = connectToFirstMember(cluster);
  t.after(async () => {
    client.close();
    await cluster.stop();
  });
  const value = Buffer.alloc(256, "x");
  const fill = async (from: number, to: number) => {
    for (let first = from; first < to; first += 125) {
      const success = Array.from({ length: Math.min(125, to - first) }, (_, at) => {
        const key = `/registry/pods/team-${at}/pod-${String(first + at).padStart(36, "0")}/status`;
        return { request_put: { key: Buffer.from(key), value } };
      });
      await client.kv.txn({ success });
    }
  };
  const measure = async (what: string, keys: number, depth: number) => {
    const preload = `--import=data:text/javascript,${encodeURIComponent(reportPeak)}`;
    const { stdout, stderr, durationMs } = await execa(
      process.execPath,
      [preload, cluster.agentProgram, "usage", "--depth", String(depth)],
      { env: cluster.environment("m1") },
    );
    const peakMiB = Math.ceil(Number(/peak KiB (\d+)/.exec(stderr)?.[1]) / 1024);
    t.diagnostic(`${keys} keys, ${what}: ${(durationMs / 1000).toFixed(1)} s, ${peakMiB} MiB`);
    assert.equal((JSON.parse(stdout) as { total: { keys: number } }).total.keys, keys);
    assert.ok(durationMs < 60_000 && peakMiB < 300);
    return durationMs;
  };
  const tenth = Math.ceil(allKeys / 10);
  await fill(0, tenth);
  const small = await measure("written once", tenth, 3);
  await fill(tenth, allKeys);
  assert.ok((await measure("written once", allKeys, 3)) <= 12 * small);
  // The worst cases for memory.
  await measure("each with a prefix of its own", allKeys, 4);
  await fill(0, tenth);
  await fill(tenth, allKeys);
  await measure("all overwritten", allKeys, 3);
});
