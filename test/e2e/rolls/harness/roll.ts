/** The frame of every test of a rolling change. */

import assert from "node:assert/strict";
import { now } from "../../faults/writer/clock.ts";
import { Kept } from "../../lab/kept.ts";
import { Suite } from "../../lab/suite.ts";
import { figuresOf } from "./figures.ts";
import { assertUnnoticed, endLoad, underLoad, untilAllWell, type Stage } from "./load.ts";
import { assertMeant, type Meant } from "./preview.ts";
import type { Differences } from "./release.ts";
import { rollTable, type RollResult } from "./results.ts";
import { RollStack, type Settings } from "./stack.ts";

export { untilAllWell, type Stage };

/** One change of a running cluster, under the load. */
export interface Roll {
  /** What ROLL= names. */
  readonly name: string;
  readonly what: string;
  /**
   * The settings to start from; applying them is not measured. A function returns the next step
   * from the current ones.
   */
  readonly given?: Settings | ((now: Settings) => Settings);
  /** The etcd user that sends the load; the operator by default. */
  readonly user?: string;
  /** The settings that change. A function gets the current ones. */
  readonly change: Settings | ((now: Settings) => Settings);
  /** What differs in the release that `prepare` switches to, if it does. */
  readonly differences?: Differences;
  /** What happens before the change, with the load running: a member is broken, for example. */
  readonly prepare?: (stage: Stage) => Promise<void>;
  /** What the preview must show, and all that it may show. */
  readonly preview: readonly Meant[];
  /** Makes the change; by default one `pulumi up`, which must succeed. */
  readonly act?: (stage: Stage) => Promise<void>;
  /** Members in the end; as many as before by default. */
  readonly members?: number;
  /** How often the leader may change; 2 by default. */
  readonly leaderChanges?: number;
  /** How many voters may be down at the same time; 1 by default. */
  readonly down?: number;
  /** Checks specific to this roll, run last. */
  readonly check?: (stage: Stage, result: RollResult) => Promise<void>;
}

/** etcd's own default, which the program leaves as it is; milliseconds. */
const electionTimeoutMs = 1000;

/** All rolls, in one lab. */
export const rolls = new Suite<RollStack, RollResult>({
  variable: "ROLL",
  up: () => RollStack.up(),
  down: () => RollStack.down(),
  table: rollTable,
  kept: new Kept("rolls", (result) => result.roll),
});

/** Every registered roll, for the test that checks their previews without machines. */
export const registeredRolls: Roll[] = [];

/** Resolves a roll's `given` or `change` against the current settings. */
export function resolveSettings(wanted: Roll["given"], now: Settings): Settings {
  return typeof wanted === "function" ? wanted(now) : (wanted ?? {});
}

/** Registers a roll. */
export function roll(definition: Roll): void {
  registeredRolls.push(definition);
  rolls.step(definition.name, async (context) => {
    const stack = await rolls.lab();
    await bringTo(stack, definition.given);
    const notes: RollNotes = {};
    const note: Stage["note"] = (name, value) => {
      notes[name] = value;
    };
    const { name, user } = definition;
    const who = user === undefined ? {} : { user };
    await underLoad({ stack, context, note }, `rolls/${name}/${Date.now()}/`, who, (stage) =>
      runRoll(definition, stage, notes),
    );
  });
}

type RollNotes = Record<string, string | number>;

/** Brings the stack to what a roll begins with, in as many steps as that takes. */
export async function bringTo(stack: RollStack, given: Roll["given"]): Promise<void> {
  const wanted = resolveSettings(given, stack.settings);
  if (stack.has(wanted)) return;
  stack.set(wanted);
  await stack.apply();
  await bringTo(stack, given);
}

async function runRoll(definition: Roll, stage: Stage, notes: RollNotes): Promise<void> {
  const { stack, context } = stage;
  const before = stack.cluster.declared.length;
  const from = now();
  await definition.prepare?.(stage);
  stack.set(resolveSettings(definition.change, stack.settings));
  assertMeant(await stack.preview(), definition.preview);
  const started = now();
  await (definition.act?.(stage) ?? stack.apply());
  const ended = now();
  const ending = await endLoad(stage, definition.members ?? before, ended);
  const { lines, verdict } = ending;
  const figures = figuresOf(lines, from);
  const result: RollResult = {
    roll: definition.name,
    what: definition.what,
    seconds: (ended - started) / 1000,
    electionTimeoutMs,
    acknowledged: verdict.acknowledged,
    lost: verdict.lost.length,
    ...figures,
    notes,
  };
  rolls.measured(result);
  context.diagnostic(JSON.stringify(result));
  assertUnnoticed(ending, from, definition.down ?? 1);
  const allowed = definition.leaderChanges ?? 2;
  assert.ok(figures.leaderChanges <= allowed, `the leader changed ${figures.leaderChanges} times`);
  assert.deepEqual(await stack.left(), [], "a preview after the roll");
  await definition.check?.(stage, result);
  await stack.cluster.verify();
  rolls.keep(result);
}
