/** Runs each background task in its own loop, so that one that hangs or throws delays no other. */

import { setTimeout } from "node:timers/promises";

import { describeError, logLine } from "../adapters/os/log.ts";

type TaskCondition = "booted" | "etcdStarted" | "archiveOn";

export type BackgroundTask = readonly [
  name: string,
  condition: TaskCondition,
  firstDelayMs: number,
  /** The pause after a tick has ended, unless that tick sets another. */
  intervalMs: number,
  tick: (setPauseMs: (ms: number) => void) => Promise<unknown>,
  repeatedFailure?: "logOnce",
];

/** Starts a condition's tasks if it holds, and otherwise ends them before their next tick. */
export type SetTaskCondition = (condition: TaskCondition, holds: boolean) => void;

export function createTaskRunner(
  tasks: readonly BackgroundTask[],
  sleep: (ms: number) => Promise<unknown> = setTimeout,
): SetTaskCondition {
  const conditions = new Map<TaskCondition, boolean>();
  const running = new Set<BackgroundTask>();
  const runTask = async (task: BackgroundTask): Promise<void> => {
    const [name, condition, firstDelayMs, intervalMs, tick, repeatedFailure] = task;
    let lastFailure = "";
    running.add(task);
    if (firstDelayMs > 0) await sleep(firstDelayMs);
    while (conditions.get(condition) === true) {
      let pauseMs = intervalMs;
      try {
        await tick((ms) => (pauseMs = ms));
        lastFailure = "";
      } catch (error) {
        const failure = `cannot ${name}: ${describeError(error)}`;
        if (failure !== lastFailure || repeatedFailure !== "logOnce") logLine(failure);
        lastFailure = failure;
      }
      await sleep(pauseMs);
    }
    running.delete(task);
  };
  return (condition, holds) => {
    conditions.set(condition, holds);
    for (const task of tasks) {
      if (holds && task[1] === condition && !running.has(task)) void runTask(task);
    }
  };
}
