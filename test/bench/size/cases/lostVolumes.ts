/** Measures how long the writes stop when a cluster with data loses most or all of its volumes. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { underWriter, type Made, type Stage } from "../../../e2e/faults/harness/scenario.ts";
import { backdateFirstUse } from "../../../e2e/faults/harness/volumes.ts";
import { destroyAllBut } from "../../../e2e/faults/scenarios/recovery.ts";
import { now } from "../../../e2e/faults/writer/clock.ts";
import { resumption } from "../../../e2e/faults/writer/judge.ts";
import { must } from "../../../e2e/lab/support.ts";
import { measureBaselineAgent } from "../../baseline.ts";
import { countKeys, fillDatabase, fillPrefix, suitePrefix } from "../harness/data.ts";
import { saveJournals } from "../harness/journals.ts";
import { clusterSettings } from "../harness/lab.ts";
import { sizeSuite, waitForHealth, waitForIdleUpkeep } from "../harness/measure.ts";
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

/** A roll call reads the WAL of every set-aside folder, so an earlier case would slow a later one. */
async function removeSetAsideData(cluster: Cluster): Promise<void> {
  for (const member of await cluster.members())
    await on(member, ["sh", "-c", "rm -rf /var/lib/etcd/set-aside-*"]);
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
  for (const member of members) await backdateFirstUse(cluster, member.name);
  await removeSetAsideData(cluster);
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

const losses = [
  ["lost-majority", loseMajority],
  ["lost-all", loseAll],
] as const;

export function addLostVolumeCases(): void {
  for (const [name, act] of losses) {
    sizeSuite.step(name, async (context) => {
      const cluster = await provideCluster("dev");
      await assertSourceMovesOnce(
        () => measureGapSeconds(cluster, context, { name, act, gibibytes: 0.9 }),
        act === loseMajority ? 1 : 0,
      );
    });
  }
}

/** The write gap of an operator's restore of 100 MiB to a backup. */
async function measureRestoreGapSeconds(cluster: Cluster, name: string): Promise<number> {
  const runCommand = async (...args: string[]): Promise<string> =>
    (await must("etcd-cluster", args, { env: cluster.environment, timeoutSeconds: 900 })).stdout;
  const keys = await fillDatabase(cluster, 100 / 1024);
  const backup = await runCommand("backup", "create");
  await removeSetAsideData(cluster);
  await waitForIdleUpkeep(await cluster.members());
  const writer = await cluster.writer(`${suitePrefix}writer/${Date.now()}/`, 3);
  try {
    await waitForHealth(writer);
    const [startedAt, from] = [Date.now(), now()];
    await runCommand("restore", "--copy", backup, "--confirm", "etcd-size");
    await writer.stop();
    printProgress(`${name}: each step's time: ${await saveJournals(cluster, name, startedAt)}`);
    assert.equal(await countKeys(cluster, fillPrefix), keys);
    return resumption(writer.journal.read(), from).silenceMs / 1000;
  } finally {
    await writer.end();
  }
}

/** Both agents meet the same states: in each, the survivor's WAL still holds the whole fill. */
export function addBaselineCase(): void {
  sizeSuite.step("lost-compared", async (context) => {
    const cluster = await provideCluster("dev");
    const measureAll = async (agent: string): Promise<Record<string, number>> => {
      const lose = (gibibytes: number): Promise<number> =>
        measureGapSeconds(cluster, context, {
          name: `lost-${gibibytes}-${agent}`,
          act: loseMajority,
          gibibytes,
        });
      const gaps = {
        "a restore of 100 MiB": await measureRestoreGapSeconds(cluster, `restore-${agent}`),
        "two volumes, empty": await lose(0),
        "two volumes, 0.9 GiB": await lose(0.9),
      };
      printProgress(`${agent}: writes stopped for ${JSON.stringify(gaps)} s`);
      return gaps;
    };
    const own = await measureAll("own");
    const baseline = await measureBaselineAgent(cluster, () => measureAll("baseline"));
    for (const [name, seconds] of Object.entries(baseline ?? {})) {
      printProgress(`${name}: ${((own[name] ?? NaN) / seconds).toFixed(2)} of the baseline's gap`);
    }
  });
}

export function addGapGrowthCase(): void {
  sizeSuite.step("lost-large", async (context) => {
    const cluster = await provideCluster("large");
    const measure = (gibibytes: number, suffix = ""): Promise<number> =>
      measureGapSeconds(cluster, context, {
        name: `lost-large-${gibibytes}${suffix}`,
        act: loseMajority,
        gibibytes,
      });
    const [empty, small, large] = [await measure(0), await measure(0.3), await measure(3)];
    const growth = (large - empty) / (small - empty);
    printProgress(`lost-large: the gap beyond an empty cluster's grows ${growth.toFixed(1)} times`);
    const baseline = await measureBaselineAgent(cluster, async () => {
      // Filling anew gives the baseline's survivor an equally long WAL.
      await fillDatabase(cluster, 0);
      return measure(3, "-baseline");
    });
    if (baseline !== undefined)
      printProgress(`3 GiB: ${(large / baseline).toFixed(2)} of the baseline's gap`);
    assert.ok(growth > 0 && growth <= maxGapGrowth, `it grows ${growth} times`);
  });
}
