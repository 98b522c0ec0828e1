/** Measures how long the writes stop when a cluster with data loses most or all of its volumes. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { underWriter, type Made, type Stage } from "../../../e2e/faults/harness/scenario.ts";
import { untilAged } from "../../../e2e/faults/harness/volumes.ts";
import { destroyAllBut } from "../../../e2e/faults/scenarios/recovery.ts";
import { now } from "../../../e2e/faults/writer/clock.ts";
import { baselineBundle, measureBaselineAgent } from "../../baseline.ts";
import { countKeys, fillDatabase, fillPrefix } from "../harness/data.ts";
import { saveJournals } from "../harness/journals.ts";
import { clusterSettings } from "../harness/lab.ts";
import { sizeSuite, waitForIdleUpkeep } from "../harness/measure.ts";
import { printProgress } from "../harness/options.ts";
import { assertSourceMovesOnce } from "../harness/transfers.ts";

/** How much the write gap beyond an empty cluster's may grow with ten times the data. */
const maxGapGrowth = 12;

type Loss = (stage: Stage) => Promise<Made>;

const loseMajority: Loss = async (stage) => {
  const [survivor = assert.fail(), ...doomed] = await stage.cluster.members();
  return destroyAllBut(stage, survivor, doomed);
};

const loseAll: Loss = async ({ cluster }) => {
  const survived = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
  const at = now();
  await destroyMachinesAndVolumes(await cluster.members(), cluster.region);
  return { at, inEffectAt: now(), broken: true, survived };
};

async function provideCluster(type: keyof typeof clusterSettings): Promise<Cluster> {
  return (await (await sizeSuite.lab()).provideStack(clusterSettings[type])).cluster;
}

async function measureGapSeconds(
  cluster: Cluster,
  context: TestContext,
  { name, act, gibibytes }: { name: string; act: Loss; gibibytes: number },
): Promise<number> {
  const members = await cluster.members();
  const keys = await fillDatabase(cluster, gibibytes);
  // Without a backup of the fill, the recovery would replay all of it from the log archive.
  if (act === loseAll) {
    await on((await cluster.roles()).leader, ["etcd-agent", "backup", "--reason", "manual"], 900);
  }
  await untilAged(
    cluster,
    members.map((each) => each.name),
  );
  await waitForIdleUpkeep(members);
  const startedAt = Date.now();
  const { silenceSeconds } = await underWriter(
    { name, what: name, then: "", act, withinSeconds: 1800, clusters: 2, streams: 2 },
    cluster,
    context,
    ({ redundantSeconds: seconds, silenceSeconds: gap, lost, onlyOnDestroyed }) => {
      const notes = { lost, onlyOnDestroyed };
      const result = { name, seconds, writeGapMs: Math.round(1000 * gap), notes };
      printProgress(JSON.stringify(result));
      sizeSuite.measured(result);
    },
  );
  printProgress(`${name}: each step's time: ${await saveJournals(cluster, name, startedAt)}`);
  assert.equal(await countKeys(cluster, fillPrefix), keys);
  return silenceSeconds;
}

// With this order, no comparison has a survivor that still holds the fill's long WAL.
const losses = [
  ["lost-all", loseAll],
  ["lost-majority", loseMajority],
] as const;

export function addLostVolumeCases(): void {
  for (const [name, act] of losses.toReversed()) {
    sizeSuite.step(name, async (context) => {
      const cluster = await provideCluster("dev");
      await assertSourceMovesOnce(() =>
        measureGapSeconds(cluster, context, { name, act, gibibytes: 0.9 }),
      );
    });
  }
}

export function addBaselineCase(): void {
  sizeSuite.step("lost-compared", async (context) => {
    if (baselineBundle === undefined) {
      context.skip("needs BASELINE=<checkout>");
      return;
    }
    const cluster = await provideCluster("dev");
    const measureBoth = async (suffix: string): Promise<number[]> => {
      const gaps: number[] = [];
      for (const [name, act] of losses) {
        const loss = { name: name + suffix, act, gibibytes: 0.9 };
        gaps.push(await measureGapSeconds(cluster, context, loss));
      }
      return gaps;
    };
    const own = await measureBoth("");
    await measureBaselineAgent(cluster, async () => {
      const runs = [await measureBoth("-baseline-1"), await measureBoth("-baseline-2")];
      for (const [at, [name]] of losses.entries()) {
        const better = Math.min(...runs.map((gaps) => gaps[at] ?? NaN));
        const share = (own[at] ?? NaN) / better;
        printProgress(`${name}: ${share.toFixed(2)} of the baseline's better gap`);
      }
    });
  });
}

export function addGapGrowthCase(): void {
  sizeSuite.step("lost-large", async (context) => {
    const cluster = await provideCluster("large");
    const measure = (gibibytes: number): Promise<number> =>
      measureGapSeconds(cluster, context, {
        name: `lost-large-${gibibytes}`,
        act: loseMajority,
        gibibytes,
      });
    const [empty, small, large] = [await measure(0), await measure(0.3), await measure(3)];
    const growth = (large - empty) / (small - empty);
    printProgress(`lost-large: the gap beyond an empty cluster's grows ${growth.toFixed(1)} times`);
    assert.ok(growth > 0 && growth <= maxGapGrowth, `it grows ${growth} times`);
  });
}
