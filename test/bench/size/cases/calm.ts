/** A healthy cluster under overwrites and compactions, which the agents have to leave alone. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { findBastionInstanceId } from "../../../../lab/cli/fault/actions.ts";
import { getMachineNamespace } from "../../../../lab/machines/machines.ts";
import { hasDrillPassed } from "../../../../scripts/agent/decisions/backup/drill.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { etcdctl } from "../../../e2e/faults/harness/machine.ts";
import { eventually } from "../../../support/poll.ts";
import { readLeaderStatus, suitePrefix, writeBulk } from "../harness/data.ts";
import { clusterSettings } from "../harness/lab.ts";
import { addCase, type Stage } from "../harness/measure.ts";
import { scaleSize } from "../harness/options.ts";
import { runDrill } from "./backups.ts";

const overwrites = {
  prefix: `${suitePrefix}calm/`,
  puts: 1100,
  keys: 10,
  valueBytes: 100_000,
  clients: 3,
};
const roundSeconds = 300;

/** Compacts all history, and returns how many MB that has freed. */
async function compactHistory(cluster: Cluster): Promise<number> {
  const before = await readLeaderStatus(cluster, "DBSizeInUse");
  const revision = await readLeaderStatus(cluster, "Revision");
  await etcdctl((await cluster.roles()).leader, "compact", String(revision));
  // An open snapshot keeps the pages in use for a while.
  return eventually(
    async () => {
      const freedMB = Math.floor((before - (await readLeaderStatus(cluster, "DBSizeInUse"))) / 1e6);
      assert.ok(freedMB > 100, `the compaction has freed ${freedMB} MB`);
      return freedMB;
    },
    60,
    1000,
  );
}

/** The writer's open connections to the members, as the kernel lists them. */
async function listConnections(): Promise<string[]> {
  const network = `--net=${getMachineNamespace(await findBastionInstanceId())}`;
  const { stdout } = await execa("ss", [network, "-Htn", "state", "established", "dport", "2379"]);
  return stdout.match(/\S+:\d+ +\S+:2379/g)?.map((ends) => ends.replace(/ +/, " ")) ?? [];
}

function addCalmCase(
  name: string,
  maxWriteGapMs: number,
  load: (stage: Stage) => Promise<void>,
): void {
  const act = async (stage: Stage): Promise<void> => {
    const { cluster, members, note } = stage;
    const [term, connections] = [
      await readLeaderStatus(cluster, "RaftTerm"),
      await listConnections(),
    ];
    assert.ok(connections.length >= members.length);
    await load(stage);
    const open = await listConnections();
    const disturbances = {
      leaderChanges: (await readLeaderStatus(cluster, "RaftTerm")) - term,
      closed: connections.filter((each) => !open.includes(each)),
    };
    note("disturbances", { ...disturbances, connections: connections.length });
    assert.deepEqual(disturbances, { leaderChanges: 0, closed: [] });
  };
  addCase({ name, settings: clusterSettings.dev, maxWriteGapMs, act });
}

async function writeTwoBursts({ cluster, note }: Stage): Promise<void> {
  for (const pauseSeconds of [roundSeconds, 0]) {
    await writeBulk(cluster, overwrites);
    note("freed MB", await compactHistory(cluster));
    await sleep(1000 * pauseSeconds);
  }
  const { leader } = await cluster.roles();
  const [key, startedAt] = [`${suitePrefix}leased`, Date.now()];
  const lease = (await etcdctl(leader, "lease", "grant", "150")).split(" ")[1] ?? "";
  await etcdctl(leader, "put", key, "held", `--lease=${lease}`);
  await eventually(
    async () => {
      assert.equal(await etcdctl(leader, "get", key), "");
    },
    160,
    1000,
  );
  note("seconds until the lease of 150 s expired", Math.round((Date.now() - startedAt) / 1000));
}

async function overwriteSteadily({ cluster, note }: Stage): Promise<void> {
  const older = await cluster.bucketView().keys("backups/");
  const rounds = scaleSize(8);
  const writeAndCompact = async (): Promise<void> => {
    for (let round = 1; round <= rounds; round += 1) {
      const putsPerSecond = overwrites.puts / roundSeconds;
      assert.deepEqual((await writeBulk(cluster, { ...overwrites, putsPerSecond })).failures, {});
      note(`freed MB, round ${round}`, await compactHistory(cluster));
    }
  };
  // The log's length makes backups due. The drill begins just before a compaction.
  const drillMidway = async () => {
    await sleep(1000 * (Math.ceil(rounds / 2) * roundSeconds - 10));
    return runDrill((await cluster.roles()).followers[0] ?? assert.fail());
  };
  const [drill] = await Promise.all([drillMidway(), writeAndCompact()]);
  note("drill", drill);
  note("new backups", (await cluster.bucketView().keys("backups/")).length - older.length);
  assert.ok(hasDrillPassed(drill) && !older.includes(drill.newest));
  assert.partialDeepStrictEqual(drill, { against: "live", log: { isCompared: true } });
}

export function addCalmCases(): void {
  addCalmCase("calm-bursts", Infinity, writeTwoBursts);
  addCalmCase("calm-compactions", 1000, overwriteSteadily);
}
