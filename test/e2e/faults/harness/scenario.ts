/** The frame of every fault scenario: load, fault, recovery, checks. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scaleDeadline } from "../../../support/deadline.ts";
import { waitFor } from "../../../support/poll.ts";
import { Suite } from "../../lab/suite.ts";
import { now } from "../writer/clock.ts";
import { judge, redundant, resumption, type Verdict } from "../writer/judge.ts";
import type { Health } from "../writer/lines.ts";
import type { WriterProcess } from "../writer/process.ts";
import { Cluster } from "./cluster.ts";
import type { HistoryJudge } from "./historyJudge.ts";
import { journals, lacksCapacity, launchSeconds } from "./machine.ts";
import { assertWhole } from "./whole.ts";
import { keptFaults, resultTable, type Result } from "./results.ts";
import { requests } from "../writer/load.ts";

/** What a fault did, as its line reports it. */
export interface Made {
  /** When it happened (monotonic milliseconds). */
  readonly at: number;
  /** When it took effect; checks of the members count from here on. */
  readonly inEffectAt?: number;
  /** Redundancy is certainly lost, so it counts as back only after it was seen to be gone. */
  readonly broken?: boolean;
  /**
   * The highest revision of which a copy survived, if the destroyed disks may have held the only
   * ones.
   */
  readonly survived?: bigint;
}

/** What a scenario works with. */
export interface Stage {
  readonly cluster: Cluster;
  readonly writer: WriterProcess;
  readonly context: TestContext;
  /** Adds a figure to the scenario's result. */
  readonly note: (name: string, value: string | number) => void;
}

/** One fault, while the writer runs. */
export interface Scenario {
  /** What FAULT= names. */
  readonly name: string;
  readonly what: string;
  /** The expected reaction of the cluster. */
  readonly then: string;
  /** Causes the fault. */
  readonly act: (stage: Stage) => Promise<Made>;
  /** Time limit until full redundancy, without the time in which AWS has no machine to give. */
  readonly withinSeconds: number;
  /** How many clusters may have acknowledged: 2 where the fault leads to a next generation. */
  readonly clusters?: 1 | 2;
  /** A majority is there all the time, so only elections may interrupt writes. */
  readonly served?: boolean;
  /** Checks the promises of this line only, after everything is back. */
  readonly check?: (stage: Stage, outcome: Outcome) => Promise<void> | void;
  readonly streams?: number;
  /** Why the scenario cannot show anything at the moment, if so. */
  readonly unless?: (cluster: Cluster) => Promise<string | undefined>;
}

/** The results of a scenario. */
export interface Outcome {
  readonly made: Made;
  readonly verdict: Verdict;
  readonly before: Health;
  readonly back: Health;
  readonly result: Result;
}

/**
 * Longest time without an acknowledged write while a majority is there: an election or two on a
 * busy host. It is not scaled, because it must stay shorter than the faults themselves.
 */
const electionsSeconds = 10;

/** Milliseconds for which etcd's validators record a new generation. */
const newGenerationMs = 10_000;

/** All lines, in one lab. */
export const faults = new Suite<Cluster, Result>({
  variable: "FAULT",
  up: () => Cluster.up(),
  down: () => Cluster.down(),
  table: resultTable,
  kept: keptFaults,
});

/**
 * Registers a scenario: the writer writes, the fault happens, everything comes back, everything is
 * counted.
 */
export function scenario(definition: Scenario): void {
  faults.step(definition.name, async (context) => {
    const lab = await faults.lab();
    const reason = await definition.unless?.(lab);
    if (reason !== undefined) {
      context.skip(reason);
      return;
    }
    const result = await underWriter(definition, lab, context, (figures) => {
      faults.measured(figures);
    });
    // Only passed lines give figures.
    faults.keep(result);
  });
}

/**
 * Causes a scenario's fault while a writer and etcd's judge run, and fails when a promise was
 * broken.
 *
 * @param measured gets the figures before they are judged
 */
export async function underWriter(
  definition: Scenario,
  lab: Cluster,
  context: TestContext,
  measured: (figures: Result) => void,
): Promise<Result> {
  const prefix = `faults/${definition.name}/${Date.now()}/`;
  const writer = await lab.writer(prefix, definition.streams ?? 6);
  let history: HistoryJudge | undefined;
  const startJudge = async (): Promise<HistoryJudge> => (history ??= await lab.historyJudge());
  try {
    return await runScenario(definition, { cluster: lab, writer, context }, startJudge, measured);
  } catch (error) {
    // The runner shows errors only at its end, which may be hours away.
    context.diagnostic(String(error));
    context.diagnostic(lastWords(writer));
    context.diagnostic(await lab.statusText().catch(() => ""));
    context.diagnostic(await journals(lab).catch(() => ""));
    throw error;
  } finally {
    await history?.end();
    await writer.end();
    await lab.heal();
  }
}

/** Each change in the members' problems, with the seconds since the fault. */
function wayBack(lines: ReturnType<WriterProcess["journal"]["read"]>, faultAt: number): string {
  let last = "";
  const changes = lines
    .filter((each) => each.kind === "health")
    .filter(({ since }) => since >= faultAt)
    .flatMap(({ at, why }) => {
      // Changed numbers in a message are not news.
      const words = why.replaceAll(/after [\d.]+s.*?(?=;|$)/g, "").trim() || "healthy";
      if (words === last) return [];
      last = words;
      return [`  +${((at - faultAt) / 1000).toFixed(1)} ${words}`];
    });
  return `the way back:\n${changes.slice(0, 40).join("\n")}`;
}

/**
 * The writer's last observations, for the message of a failure: why puts failed, and what was wrong
 * with the members.
 */
function lastWords(writer: WriterProcess): string {
  const lines = writer.journal.read();
  const reasons = lines.filter((each) => each.kind === "unknown").map(({ why }) => why);
  const looks = lines.filter((each) => each.kind === "health").map(({ why }) => why || "healthy");
  const latest = (each: readonly string[]): string[] => [...new Set(each.slice(-60))].slice(-8);
  return JSON.stringify({ puts: latest(reasons), looks: latest(looks) }, undefined, 1);
}

async function runScenario(
  definition: Scenario,
  around: Omit<Stage, "note">,
  startJudge: () => Promise<HistoryJudge>,
  measured: (figures: Result) => void,
): Promise<Result> {
  const { cluster, writer, context } = around;
  const notes: Record<string, string | number> = {};
  const stage: Stage = {
    ...around,
    note: (name, value) => {
      notes[name] = value;
    },
  };
  const { clusters = 1, served = false } = definition;
  // Revisions jump far ahead in a next generation, and etcd's validators list them one by one.
  // There the history begins after the jump.
  if (clusters === 1) await startJudge();
  const { value: start } = await waitFor("a healthy cluster that takes writes", 120, () => {
    const lines = writer.journal.read();
    const look = lines.findLast((each) => each.kind === "health");
    const writes = lines.filter((each) => each.kind === "ack").length;
    return Promise.resolve(look?.healthy === true && writes >= requests(1000) ? look : undefined);
  });
  const { generation } = await cluster.bucketView().record();
  const made = await definition.act(stage);
  const inEffectAt = made.inEffectAt ?? now();
  const back = await withinCapacity(definition.withinSeconds, stage, () =>
    redundant(writer.journal.read(), inEffectAt, made.broken ?? false),
  );
  const history = await startJudge();
  if (clusters === 2) await sleep(newGenerationMs);
  await resumed(writer, back.at);
  await writer.stop();
  const content = await writer.read();
  const lines = writer.journal.read();
  const verdict = judge(lines, content.stored, made.survived);
  // An unexpected second cluster fails below; its revisions would fill the judge's memory.
  const judged = verdict.clusterIds.length <= clusters ? await history.verdict() : undefined;
  if (judged !== undefined) {
    notes["etcd's validators"] = `${judged.verdict}, ${judged.operations} requests`;
    if (judged.verdict === "incomplete") context.diagnostic(JSON.stringify(judged));
  }
  const { resumedMs, silenceMs } = resumption(lines, made.at);
  const result: Result = {
    line: definition.name,
    what: definition.what,
    then: definition.then,
    acknowledged: verdict.acknowledged,
    lost: verdict.lost.length,
    onlyOnDestroyed: verdict.onlyOnDestroyed.length,
    unknown: verdict.unknown,
    resumedSeconds: resumedMs === undefined ? null : resumedMs / 1000,
    silenceSeconds: silenceMs / 1000,
    redundantSeconds: (back.at - made.at) / 1000,
    ...(judged === undefined ? {} : { judged: judged.verdict }),
    notes,
  };
  measured(result);
  context.diagnostic(JSON.stringify({ ...result, notes }));
  context.diagnostic(wayBack(lines, made.at));
  assertWhole(verdict, clusters);
  assert.notEqual(judged?.verdict, "violation", JSON.stringify(judged));
  assert.ok(
    !served || result.silenceSeconds <= electionsSeconds,
    `no write was acknowledged for ${result.silenceSeconds} s, although a majority was there`,
  );
  const record = await cluster.bucketView().record();
  assert.deepEqual([record.phase, record.generation], ["open", generation + clusters - 1]);
  const ids = Object.values(content.clusterIds);
  assert.equal(new Set(ids).size, 1, JSON.stringify(content.clusterIds));
  try {
    await definition.check?.(stage, { made, verdict, before: start, back, result });
  } finally {
    // The check may have added figures.
    context.diagnostic(JSON.stringify(notes));
  }
  await cluster.verify();
  return result;
}

/** Lets the writer continue for a while in the restored cluster. */
async function resumed(writer: WriterProcess, backAt: number): Promise<void> {
  await waitFor("writes after full redundancy", 60, () => {
    const after = writer.journal
      .read()
      .filter((each) => each.kind === "ack" && each.sentAt > backAt).length;
    return Promise.resolve(after >= requests(200) ? true : undefined);
  });
}

/**
 * Waits for full redundancy. The clock stops while AWS refuses a launch for lack of capacity, which
 * no program can shorten.
 */
async function withinCapacity(
  seconds: number,
  { note }: Stage,
  look: () => Health | undefined,
): Promise<Health> {
  const began = now();
  let last = began;
  let withheld = 0;
  const { value } = await waitFor("full redundancy", seconds + launchSeconds, () => {
    if (lacksCapacity()) withheld += now() - last;
    last = now();
    const isLate = last - began - withheld > scaleDeadline(seconds * 1000);
    return Promise.resolve(look() ?? (isLate ? ("late" as const) : undefined));
  });
  if (withheld > 0) note("without capacity, s", Math.round(withheld / 1000));
  assert.ok(value !== "late", `no full redundancy within ${scaleDeadline(seconds)} s`);
  return value;
}
