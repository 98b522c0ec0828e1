/** The frame of every case: the cluster and its data, a writer, the action, the common bounds. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import { formatTable } from "../../../../scripts/cli/terminal/table.ts";
import { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { assertWhole } from "../../../e2e/faults/harness/whole.ts";
import { now } from "../../../e2e/faults/writer/clock.ts";
import { judge, redundant } from "../../../e2e/faults/writer/judge.ts";
import type { Health } from "../../../e2e/faults/writer/lines.ts";
import type { WriterProcess } from "../../../e2e/faults/writer/process.ts";
import { Kept } from "../../../e2e/lab/kept.ts";
import { Suite } from "../../../e2e/lab/suite.ts";
import { bringTo } from "../../../e2e/rolls/harness/roll.ts";
import type { RollStack, Settings } from "../../../e2e/rolls/harness/stack.ts";
import { poll, until } from "../../../support/poll.ts";
import { countKeys, fillDatabase, fillPrefix, suitePrefix, writeBulk } from "./data.ts";
import type { BulkLoad } from "./bulkWriter.ts";
import { saveJournals } from "./journals.ts";
import { instanceTypeKey, SizeLab, sizeStack } from "./lab.ts";
import { assertMachineMemory, EtcdHistory, listUnitPids } from "./machines.ts";
import { printProgress, sizePercent } from "./options.ts";
import { assertReadsLimited, evictDatabase, ReadLimits } from "./volumes.ts";

export interface Stage {
  readonly stack: RollStack;
  readonly cluster: Cluster;
  /** The members as they were before the action. */
  readonly members: readonly LabMember[];
  readonly writer: WriterProcess;
  /** The action adds the members that it has destroyed. */
  readonly destroyed: Set<string>;
  /** Prints a figure, and adds it to the result. */
  readonly note: (name: string, value: unknown) => void;
}

export interface SizeCase {
  readonly name: string;
  readonly settings: Settings;
  /** The data to begin with, uncached and on slow volumes. Then the write gap is bounded too. */
  readonly coldGiB?: number;
  /** Further data to begin with, which stays cached. */
  readonly load?: BulkLoad;
  readonly maxWriteGapMs?: number;
  /** How often the action restarts each etcd. */
  readonly restarts?: number;
  /** Overrides `LOAD`, for a case that brings its own load. */
  readonly writerLoadPercent?: number;
  /** Runs during the fill, and is not measured. */
  readonly prepare?: (cluster: Cluster) => Promise<void>;
  readonly act: (stage: Stage) => Promise<void>;
}

export interface SizeResult {
  readonly name: string;
  readonly seconds: number;
  readonly writeGapMs: number;
  readonly notes: Readonly<Record<string, unknown>>;
}

const maxColdWriteGapMs = 2000;
const sampleIntervalMs = 500;

export const keptResults = new Kept<SizeResult>(
  sizePercent === 100 ? "size" : `size/${sizePercent}-percent`,
  ({ name }) => name,
);

export const sizeSuite = new Suite<SizeLab, SizeResult>({
  variable: "SIZE",
  up: () => Promise.resolve(new SizeLab()),
  down: () => Cluster.down(sizeStack),
  table: (results) =>
    formatTable(
      ["case", "seconds", "longest write gap"],
      results.map(({ name, seconds, writeGapMs }) => [
        name,
        seconds.toFixed(1),
        `${writeGapMs} ms`,
      ]),
    ),
  kept: keptResults,
});

export function addCase(definition: SizeCase): void {
  sizeSuite.step(definition.name, async () => {
    await runCase(definition);
  });
}

export async function runCase(definition: SizeCase): Promise<SizeResult> {
  const { name, settings, coldGiB = 0 } = definition;
  const startedAt = Date.now();
  let stack: RollStack | undefined;
  try {
    stack = await (await sizeSuite.lab()).provideStack(settings);
    const { cluster } = stack;
    if (!stack.has(settings)) {
      // A lower quota is refused unless the data fits.
      await fillDatabase(cluster, 0);
      await bringTo(stack, settings);
    }
    const [keys] = await Promise.all([
      fillDatabase(cluster, coldGiB),
      definition.prepare?.(cluster),
    ]);
    if (definition.load) await writeBulk(cluster, definition.load);
    const result = await runUnderWriter(definition, stack);
    assert.equal(await countKeys(cluster, fillPrefix), keys);
    sizeSuite.keep(result);
    return result;
  } catch (error) {
    printProgress(`${name}: FAILED: ${String(error)}`);
    if (stack)
      printProgress(
        `${name}: journals: ${await saveJournals(stack.cluster, name, startedAt).catch(String)}`,
      );
    throw error;
  }
}

/** Waits until a check that starts from now on finds all members healthy, and a write follows. */
export async function waitForHealth(writer: WriterProcess, seconds = 90): Promise<Health> {
  const from = now();
  const findHealth = (): Health | undefined => {
    const lines = writer.journal.read();
    const health = redundant(lines, from, false);
    const write = lines.findLast((line) => line.kind === "ack");
    return health && write && write.sentAt > health.at ? health : undefined;
  };
  return poll(findHealth, seconds, 500, () => {
    const last = writer.journal.read().findLast((line) => line.kind === "health");
    return new Error(`the cluster did not become healthy: ${last?.why ?? "no answer"}`);
  });
}

export async function waitForIdleUpkeep(members: readonly LabMember[]): Promise<void> {
  const isIdle = (member: LabMember): boolean =>
    listUnitPids(member, "etcd-upkeep.service").length === 0;
  await until("no backup or drill runs", () => members.every(isIdle), 900, 1000);
}

/** The longest time without an acknowledged write, including one that has not ended yet. */
function findLongestGap(writer: WriterProcess, from: number): { ms: number; began: Date } {
  const end = now();
  const times = writer.journal
    .read()
    .flatMap(({ kind, at }) => (kind === "ack" && at > from ? [at] : []));
  let [previous, longest] = [from, { ms: 0, at: from }];
  for (const at of [...times, end]) {
    if (at - previous > longest.ms) longest = { ms: at - previous, at: previous };
    previous = at;
  }
  return { ms: Math.ceil(longest.ms), began: new Date(Date.now() - (now() - longest.at)) };
}

export async function runUnderWriter(definition: SizeCase, stack: RollStack): Promise<SizeResult> {
  const { name, settings, restarts = 0 } = definition;
  const { cluster } = stack;
  const isCold = definition.coldGiB !== undefined;
  const notes: Record<string, unknown> = {};
  const note: Stage["note"] = (label, value) => {
    notes[label] = value;
    printProgress(`${name}: ${label}: ${JSON.stringify(value)}`);
  };
  const members = await cluster.members();
  for (const member of members) assertMachineMemory(member, String(settings[instanceTypeKey]));
  // A backup that the fill has caused would read the database back into the cache.
  await waitForIdleUpkeep(members);

  const writer = await cluster.writer(`${suitePrefix}writer/${Date.now()}/`, members.length, {
    loadPercent: definition.writerLoadPercent,
  });
  const [history, limits, destroyed] = [new EtcdHistory(), new ReadLimits(), new Set<string>()];
  const stopSampling = startSampling(cluster, (member) => {
    history.addSample(member);
    if (isCold) limits.limitVolume(member);
  });
  try {
    const before = await waitForHealth(writer);
    if (isCold) {
      await Promise.all(members.map(assertReadsLimited));
      note("cached", await Promise.all(members.map(evictDatabase)));
    }
    const from = now();
    let seconds: number | undefined, after: Health, result: SizeResult;
    try {
      await definition.act({ stack, cluster, members, writer, destroyed, note });
      seconds = (now() - from) / 1000;
      after = await waitForHealth(writer);
    } finally {
      const gap = findLongestGap(writer, from);
      result = { name, seconds: seconds ?? (now() - from) / 1000, writeGapMs: gap.ms, notes };
      note("seconds", Number(result.seconds.toFixed(1)));
      note("longest write gap", gap);
      note("peak MiB of each etcd process", history.listPeakMiB());
      sizeSuite.measured(result);
    }
    await writer.stop();
    const verdict = judge(writer.journal.read(), (await writer.read()).stored);
    note("writes", {
      acknowledged: verdict.acknowledged,
      unknown: verdict.unknown,
      lost: verdict.lost.length,
    });
    assertWhole(verdict, 1);
    for (const member of members) {
      const isReplaced = after.ids[member.name] !== before.ids[member.name];
      assert.equal(
        isReplaced,
        destroyed.has(member.name),
        `${member.name}: replaced: ${isReplaced}`,
      );
      if (isReplaced) continue;
      const seen = (history.listPeakMiB()[member.name] ?? []).length - 1;
      assert.equal(seen, restarts, `${member.name}: ${seen} restarts instead of ${restarts}`);
    }
    const listMachines = (all: readonly LabMember[]): unknown[] =>
      all.filter((each) => !destroyed.has(each.name)).map(({ machine }) => machine);
    const current = await cluster.members();
    assert.deepEqual(listMachines(current), listMachines(members));
    if (isCold) await Promise.all(current.map(assertReadsLimited));
    const { maxWriteGapMs = isCold ? maxColdWriteGapMs : Infinity } = definition;
    assert.ok(result.writeGapMs <= maxWriteGapMs, `writes stopped for ${result.writeGapMs} ms`);
    return result;
  } finally {
    await stopSampling();
    await writer.end();
    limits.liftAll();
  }
}

/** Visits the members' current machines again and again. Returns a function that ends it. */
function startSampling(cluster: Cluster, visit: (member: LabMember) => void): () => Promise<void> {
  const ending = new AbortController();
  const sampling = (async (): Promise<void> => {
    while (!ending.signal.aborted) {
      try {
        for (const member of await cluster.members()) visit(member);
      } catch (error) {
        // A machine can vanish during a visit.
        printProgress(`a sample was skipped: ${String(error)}`);
      }
      await sleep(sampleIntervalMs);
    }
  })();
  return async () => {
    ending.abort();
    await sampling;
  };
}
