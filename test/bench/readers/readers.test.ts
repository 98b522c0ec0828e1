/**
 * Times every command that reads, on `dev`: empty, with 0.9 GiB, and with a million small keys.
 * With `BASELINE=<checkout>`, it times that checkout's command and agent instead.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { formatTable } from "../../../scripts/cli/terminal/table.ts";
import { Cluster } from "../../e2e/faults/harness/cluster.ts";
import { etcdctl } from "../../e2e/faults/harness/machine.ts";
import { baselineBundle, measureBaselineAgent } from "../baseline.ts";
import { fillDatabase, suitePrefix, writeBulk } from "../size/harness/data.ts";
import { clusterSettings, SizeLab, sizeStack } from "../size/harness/lab.ts";
import { runUnderWriter, waitForIdleUpkeep, type Stage } from "../size/harness/measure.ts";
import { printProgress, scaleSize } from "../size/harness/options.ts";
import { timeCommand, type CommandCost } from "./timeCommand.ts";

// Random shortages of capacity would only add minutes of waiting.
process.env["WEATHER"] ??= "calm";

const changedKey = `${suitePrefix}changed`;
const changeCount = 3;
const pauseAfterLoadMs = 120_000;
/** The changes precede `history` by this much, so that the log archive has them. */
const changeAgeMs = 10_000;

const deniedRunLog = join(import.meta.dirname, "deniedRun.txt");

/** The commands other than `history`. Without `--confirm`, `revert` and `state repair` only read. */
function listCommands(revision: number): Record<string, string> {
  const point = `--prefix ${changedKey} --before-revision ${revision}`;
  const plain = ["status", "verify", "usage", "alarms", "events", "settings", "clients"];
  return {
    ...Object.fromEntries(plain.map((name) => [name, name])),
    logs: "logs m1",
    "logs -n all": "logs m1 -n all",
    "etcdctl get": `etcdctl -- get ${changedKey}`,
    "etcdctl snapshot save": "etcdctl -- snapshot save saved.db",
    connect: "connect -- true",
    ssh: "ssh m1 -- true",
    get: `get ${point}`,
    revert: `revert ${point}`,
    "backup list": "backup list",
    "backup download": "backup download",
    "state repair": "state repair",
    policy: "policy deploy --cluster shop --region eu-central-1 --account 123456789012",
    "explain-denied": `explain-denied ${deniedRunLog}`,
    completion: "completion bash",
    runbook: "runbook read-a-backup-locally",
  };
}

/** Returns the revision of the last change. */
async function writeFewChanges(cluster: Cluster): Promise<number> {
  const { leader } = await cluster.roles();
  let answer = "";
  for (let change = 1; change <= changeCount; change += 1)
    answer = await etcdctl(leader, "put", changedKey, `${change}`, "--write-out=fields");
  return Number(/^"Revision" : (\d+)$/m.exec(answer)?.[1]);
}

async function timeAllCommands(cluster: Cluster, pauseMs: number): Promise<CommandCost[]> {
  await sleep(pauseMs - changeAgeMs);
  const revision = await writeFewChanges(cluster);
  await sleep(changeAgeMs);
  const costs = [await timeCommand(cluster, "history --since 1m")];
  for (const [name, line] of Object.entries(listCommands(revision))) {
    await waitForIdleUpkeep(await cluster.members());
    costs.push(await timeCommand(cluster, line, name));
  }
  return costs;
}

function formatCosts(costs: readonly CommandCost[]): string {
  return formatTable(
    ["command", "seconds", "own CPU, s", "members' CPU, s", "written to volumes, MiB"],
    costs.map(({ name, isAnswered, seconds, ownCpuSeconds, membersCpuSeconds, writtenMiB }) => [
      isAnswered ? name : `${name} (FAILED)`,
      ...[seconds, ownCpuSeconds, membersCpuSeconds].map((each) => each.toFixed(1)),
      writtenMiB.toFixed(0),
    ]),
  );
}

async function readHourOfHistory({ cluster }: Stage): Promise<void> {
  assert.ok((await timeCommand(cluster, "history --since 1h")).isAnswered);
}

test("the commands that read", async (t) => {
  t.after(() => Cluster.down(sizeStack));
  const stack = await new SizeLab().provideStack(clusterSettings.dev);
  const { cluster } = stack;
  const addTable = (title: string, pauseMs: number): Promise<void> =>
    t.test(title, async () => {
      const costs = await timeAllCommands(cluster, pauseMs);
      printProgress(`${title}:\n${formatCosts(costs)}\n`);
      const [history] = costs as [CommandCost];
      assert.equal(history.stdout.split(changedKey).length - 1, changeCount, history.stdout);
      // A baseline may lack a command.
      if (baselineBundle === undefined) assert.ok(costs.every(({ isAnswered }) => isAnswered));
    });
  const measureAll = async (): Promise<true> => {
    await fillDatabase(cluster, 0);
    await addTable("empty", changeAgeMs);

    await fillDatabase(cluster, 0.9);
    await addTable("0.9 GiB", pauseAfterLoadMs);
    await t.test("history across the load kills no etcd, and stops no write for 1 s", async () => {
      const bounds = { restarts: 0, maxWriteGapMs: 1000 };
      const definition = { name: "history-hour", settings: clusterSettings.dev, ...bounds };
      await runUnderWriter({ ...definition, act: readHourOfHistory }, stack);
    });

    await fillDatabase(cluster, 0);
    const keys = scaleSize(1_000_000);
    const load = { keys, puts: keys, valueBytes: 64, clients: 6, putsPerRequest: 128 };
    await writeBulk(cluster, { ...load, prefix: `${suitePrefix}million/` });
    await addTable("a million small keys", pauseAfterLoadMs);
    return true;
  };
  if ((await measureBaselineAgent(cluster, measureAll)) === undefined) await measureAll();
});
