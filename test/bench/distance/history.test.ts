/**
 * Compares `history` over an hour of one write a second with that of the checkout in `BASELINE`.
 * The operator is 80 ms from the bastion, and S3 is 25 ms from the member. The archive has an hour's
 * objects, but their times lie closer together. distantCluster.ts says what else is not real.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { startDistantCluster, type ShippedPrograms } from "../../support/agent/distantCluster.ts";
import { laptopLinkShape } from "../../support/networkLink.ts";
import { baselineBundle } from "../baseline.ts";

const writes = 3600;
const rounds = 3;

/** The bound on the ratio of the medians. It exceeds 1 to leave room for noise. */
const maxRatio = 1.2;

interface HistoryRun {
  readonly seconds: number;
  readonly peakMiB: number;
  readonly stdout: string;
}

const skip = baselineBundle === undefined && "needs BASELINE=<checkout>";

test("history is no slower than the baseline's", { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-baseline-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  await execa("tar", ["-xzf", baselineBundle ?? "", "-C", folder]);
  const baseline = {
    command: resolve(process.env["BASELINE"] ?? "", "components/bin/etcd-cluster.mjs"),
    agent: join(folder, "agent.js"),
  };
  const cluster = await startDistantCluster(3, laptopLinkShape, { rttMs: 25 });
  t.after(async () => cluster.stop());
  const since = new Date().toISOString();
  await cluster.archiveWrites(writes);
  const objects = [...cluster.cloud.objects.keys()].filter((key) => key.includes("/recent/g"));
  assert.ok(objects.length >= writes, `only ${objects.length} objects`);

  const measureHistory = async (programs?: ShippedPrograms): Promise<HistoryRun> => {
    const start = performance.now();
    const args = ["history", "--since", since, "--values"];
    const { exitCode, stdout, stderr } = await cluster.run(args, programs);
    const seconds = (performance.now() - start) / 1000;
    assert.equal(exitCode, 0, stderr);
    assert.doesNotMatch(stderr, /INCOMPLETE/);
    return { seconds, peakMiB: cluster.readAgentPeakMiB(), stdout };
  };
  const runs = { baseline: [] as HistoryRun[], current: [] as HistoryRun[] };
  for (let round = 0; round < rounds; round += 1) {
    runs.baseline.push(await measureHistory(baseline));
    runs.current.push(await measureHistory());
  }

  for (const [name, own] of Object.entries(runs)) {
    const times = own.map(({ seconds }) => seconds.toFixed(1)).join(", ");
    const peaks = own.map(({ peakMiB }) => peakMiB.toFixed(0)).join(", ");
    t.diagnostic(`${name}: ${times} s; the agent's peak memory: ${peaks} MiB`);
  }
  const findMedian = (own: readonly HistoryRun[]): number =>
    own.map(({ seconds }) => seconds).sort((a, b) => a - b)[(rounds - 1) / 2] ?? NaN;
  const ratio = findMedian(runs.current) / findMedian(runs.baseline);
  t.diagnostic(`ratio of the medians: ${ratio.toFixed(2)}`);
  const outputs = new Set([...runs.baseline, ...runs.current].map(({ stdout }) => stdout));
  assert.deepEqual(
    [...outputs].map((table) => table.split("\n").length - 1),
    [writes],
  );
  assert.ok(ratio <= maxRatio, `the ratio is ${ratio.toFixed(2)}`);
});
