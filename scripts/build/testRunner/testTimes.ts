/** Tells where a run's time went, and what it depends on: the processor and the cache. */

import { existsSync, readdirSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { buildCacheFolder } from "../../../lab/paths.ts";
import { formatTable } from "../../cli/terminal/table.ts";
import type { TestStage } from "./testStages.ts";
import type { TestStep, TestStepOutcome } from "./testStep.ts";

type Outcomes = ReadonlyMap<TestStep, TestStepOutcome>;

export function describeProcessor(): string {
  return `Processor: ${cpus()[0]?.model ?? "unknown"}, ${availableParallelism()} cores`;
}

/** Lists the tools and images in the cache. Each has a hash of its inputs in its name. */
export function listCacheEntries(): string[] {
  const names = existsSync(buildCacheFolder) ? readdirSync(buildCacheFolder) : [];
  return names.filter((name) => /^\w.*-[\da-f]{16}$|^image$/.test(name));
}

export function describeCache(before: readonly string[], after: readonly string[]): string {
  const built = after.filter((name) => !before.includes(name));
  if (built.length === 0) return "Cache: filled; this run built no tool";
  const names = built.map((name) => name.replace(/-[\da-f]{16}$/, ""));
  return `Cache: ${before.length === 0 ? "empty" : "partly filled"}; this run built ${names.join(", ")}`;
}

function formatSpan(outcomes: readonly TestStepOutcome[]): string {
  const began = Math.min(...outcomes.map(({ beganAt }) => beganAt));
  const ended = Math.max(...outcomes.map(({ endedAt }) => endedAt));
  return ((ended - began) / 1000).toFixed(1);
}

/** Lists the seconds of each stage that has run, and of its steps, which may overlap. */
export function formatStageTimes(stages: readonly TestStage[], outcomes: Outcomes): string {
  const rows = stages.flatMap(({ name, steps }) => {
    const ran = [...outcomes].filter(([step]) => steps.includes(step));
    if (ran.length === 0) return [];
    return [
      [name, "", formatSpan(ran.map(([, outcome]) => outcome))],
      ...ran.map(([step, outcome]) => ["", step.name, formatSpan([outcome])]),
    ];
  });
  return formatTable(["stage", "step", "seconds"], rows);
}

/** Lists every file, the slowest last. Processor seconds leave out the lab's machines. */
export function formatFileTimes(outcomes: Outcomes, costs: ReadonlyMap<string, number>): string {
  const rows = [...outcomes.values()]
    .flatMap(({ files }) => files)
    .toSorted((a, b) => a.seconds - b.seconds)
    .map(({ file, seconds }) => [seconds.toFixed(1), costs.get(file)?.toFixed(1) ?? "-", file]);
  return formatTable(["seconds", "processor", "file"], rows);
}
