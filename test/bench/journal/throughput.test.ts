/**
 * Measures what the log archive costs a saturated leader in throughput and latency, by running and
 * freezing its agent in turn. PAIRS (60) says how often. The figures depend on the host, so the test
 * fails only against the agent of the checkout in BASELINE.
 */

import assert from "node:assert/strict";
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { execa } from "execa";
import { ensureEtcdBenchmarkTool } from "../../../lab/toolchain/artifacts.ts";
import { eventually } from "../../support/poll.ts";
import {
  maxThroughputLoss,
  orders,
  p99,
  requestsPerSecond,
  throughputOf,
  type Pair,
} from "../cost/harness/figures.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { baselineBundle } from "../baseline.ts";

const pairs = Number(process.env["PAIRS"] ?? 60);
const runSeconds = 5;

/** As shares of what etcd does alone. */
interface Shares {
  readonly throughput: number;
  readonly p99: number;
}

const aim: Shares = { throughput: 0.98, p99: 1.05 };

/** How far the share of the latency may lie above the baseline's. */
const maxLatencyGain = 0.1;

const load = ["--conns=8", "--clients=32"];
const put = ["--key-space-size=10000", "--key-size=16", "--val-size=256"];

async function measureShares(t: TestContext, bundle?: string): Promise<Shares> {
  const program = await ensureEtcdBenchmarkTool(() => undefined);
  const cluster = new UpkeepCluster(1, 2 ** 32, { journalSeconds: 1 });
  cluster.cloud.pageOfKeys = 1000;
  cluster.cloud.dropsJournal = true;
  await cluster.start();
  const folder = join(cluster.root("m1"), "baseline");
  if (bundle !== undefined) {
    mkdirSync(folder);
    await execa("tar", ["-xzf", bundle, "-C", folder]);
  }
  const agent = new BootedAgent(
    cluster,
    "m1",
    bundle === undefined ? {} : { program: join(folder, "agent.js") },
  );
  t.after(async () => {
    agent.process.kill("SIGCONT");
    await agent.stop();
    await cluster.stop();
  });

  const pki = join(cluster.root("m1"), "etc/etcd/pki");
  const writes = async (total: number): Promise<string> => {
    const { stdout } = await execa(program, [
      `--endpoints=https://${cluster.members[0]?.address ?? ""}:2379`,
      `--cacert=${join(pki, "client-ca.crt")}`,
      `--cert=${join(pki, "agent.crt")}`,
      `--key=${join(pki, "agent.key")}`,
      ...load,
      "put",
      `--total=${total}`,
      ...put,
    ]);
    return stdout;
  };

  /**
   * Waits until all that was written meanwhile is in the bucket: each run pays for its own writes
   * only.
   */
  const upToDate = async (): Promise<void> => {
    const since = Date.now();
    await eventually(() => {
      assert.ok(statSync(agent.at("run/etcd-cluster/journal")).mtimeMs > since);
      return Promise.resolve();
    });
  };

  await upToDate();
  const total = Math.round(requestsPerSecond(await writes(20_000)) * runSeconds);
  const rates: Pair[] = [];
  const latencies: Pair[] = [];
  const run = async (withAgent: boolean): Promise<string> => {
    agent.process.kill("SIGCONT");
    // Every run begins with a database of the same size.
    const status = await cluster.etcdctl("m1", "endpoint", "status", "--write-out=json");
    await cluster.etcdctl(
      "m1",
      "compact",
      "--physical",
      /"revision":(\d+)/.exec(status)?.[1] ?? "",
    );
    await upToDate();
    if (!withAgent) agent.process.kill("SIGSTOP");
    return writes(total);
  };
  for (const first of orders(pairs)) {
    const one = await run(first === "with agent");
    const other = await run(first === "bare");
    const [bare, withAgent] = first === "bare" ? [one, other] : [other, one];
    const pairOf = (figure: (report: string) => number): Pair => ({
      first,
      bare: figure(bare),
      withAgent: figure(withAgent),
    });
    rates.push(pairOf(requestsPerSecond));
    latencies.push(pairOf(p99));
    const figures = JSON.stringify({ rate: rates.at(-1), p99: latencies.at(-1) });
    process.stdout.write(`   pair ${rates.length} of ${pairs}: ${figures}\n`);
  }
  const rate = throughputOf(rates);
  const latency = throughputOf(latencies);
  t.diagnostic(`writes a second: ${JSON.stringify(rate)}`);
  t.diagnostic(`p99, ms: ${JSON.stringify(latency)}`);
  return { throughput: rate.pairedRatio, p99: latency.pairedRatio };
}

it("with and without the upload, in turn", { timeout: 7_200_000 }, async (t) => {
  const shares: Shares[] = [];
  for (const bundle of new Set([undefined, baselineBundle])) {
    await t.test(bundle ?? "this checkout", async (context) => {
      shares.push(await measureShares(context, bundle));
    });
  }
  const [own = assert.fail(), baseline] = shares;
  t.diagnostic(JSON.stringify({ aim, own, baseline }));
  if (baseline === undefined) return;
  assert.ok(
    own.throughput >= baseline.throughput - maxThroughputLoss,
    "etcd is slower than beside the baseline's agent",
  );
  assert.ok(
    own.p99 <= baseline.p99 + maxLatencyGain,
    "etcd answers later than beside the baseline's agent",
  );
});
