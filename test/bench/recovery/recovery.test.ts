/**
 * `make bench`: how long recovery takes with default timers, and no weather. It fails for lost
 * writes and for a replacement that boots slowly; a missed goal only shows in the table.
 */

import assert from "node:assert/strict";
import { Kept } from "../../e2e/lab/kept.ts";
import { Suite } from "../../e2e/lab/suite.ts";
import { bareBootSeconds } from "../../e2e/faults/harness/boot.ts";
import { Cluster, defaultsStack } from "../../e2e/faults/harness/cluster.ts";
import type { Result } from "../../e2e/faults/harness/results.ts";
import { underWriter } from "../../e2e/faults/harness/scenario.ts";
import { rows } from "./rows.ts";

process.env["WEATHER"] = "calm";

/** The default quota takes too long to fill. */
const stack = {
  ...defaultsStack,
  settings: { ...defaultsStack.settings, "etcd-cluster:backendQuotaGiB": 0.25 },
};

let bootSeconds = 0;

function cell(seconds: number | null, goal: number | undefined): string {
  if (seconds === null) return "–";
  const isMissed = goal !== undefined && seconds > goal;
  return `${seconds.toFixed(1)} s${isMissed ? ` (goal: ${goal.toFixed(0)} s)` : ""}`;
}

/** In Markdown, for docs/reference/faults.md. */
function table(results: readonly Result[]): string {
  const lines = results.map(({ line, what, silenceSeconds, redundantSeconds, ...counts }) => {
    const { gap, redundancy } = rows.find(({ name }) => name === line)?.goal?.(bootSeconds) ?? {};
    const lost = `${counts.lost + counts.onlyOnDestroyed} of ${counts.acknowledged}`;
    return [
      what,
      cell(silenceSeconds, gap),
      cell(redundantSeconds, redundancy),
      lost,
      `\`${line}\``,
    ];
  });
  const header = ["fault", "longest write gap", "full redundancy after", "writes lost", "`BENCH=`"];
  const markdown = [header, header.map(() => "---"), ...lines].map(
    (row) => `| ${row.join(" | ")} |`,
  );
  return `${markdown.join("\n")}\n\nA bare machine of the lab boots in ${bootSeconds.toFixed(1)} s.`;
}

const bench = new Suite<Cluster, Result>({
  variable: "BENCH",
  up: async () => {
    const cluster = await Cluster.up(stack);
    const [like] = await cluster.members();
    assert.ok(like);
    bootSeconds = await bareBootSeconds(cluster.region, like);
    return cluster;
  },
  down: async () => Cluster.down(stack),
  table,
  kept: new Kept<Result>("bench", ({ line }) => line),
});

for (const row of rows) {
  bench.step(row.name, async (context) => {
    const result = await underWriter(
      { streams: 2, ...row },
      await bench.lab(),
      context,
      (figures) => {
        bench.measured(figures);
      },
    );
    bench.keep(result);
  });
}
bench.run();
