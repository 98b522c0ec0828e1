/** A seeded property: no sequence of changes and of ways to run Pulumi makes the cluster unsafe. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import type * as settingsCommand from "../../../scripts/cli/commands/settings.ts";
import { getStateResources, type PulumiCheckpoint } from "../../../scripts/cli/stack/deployment.ts";
import { findClustersByName } from "../../../scripts/cli/stack/outputs.ts";
import { StandInStack } from "../../support/engine/standInStack.ts";
import {
  flattenConfig,
  listCommandsAfterFailure,
  listUnapplied,
  observeOperation,
  type Config,
  type History,
} from "./judge.ts";
import { createDraw, drawChange, drawForbiddenChange, drawWay, type Way } from "./steps.ts";
import { allRepetitions } from "../../support/repetitions.ts";
import { judgeEarlierState, judgeScheduledJob, type Checkout } from "./olderCopies.ts";

const maxSequenceSteps = 10;

const created: Config = {
  size: 3,
  volumeSizeGiB: 40,
  sshKeyGeneration: 1,
  rootAuthorities: "1",
  certificateAuthorities: "1",
  revokedClientKeys: {},
  clientCertificates: { app: { parameterName: "/clients/app" } },
};
/** Every sequence begins with a revoked key, so that its first step already has one to revive. */
const initial: Config = { ...created, revokedClientKeys: { app: 1 } };

function listSequences(): { seed: number; steps: number }[] {
  const { SEED, STEPS } = process.env;
  if (!SEED && !STEPS) {
    if (allRepetitions) return [6, 59, 4015].map((seed) => ({ seed, steps: 2 }));
    // What partialRuns.test.ts leaves out: Ctrl-C during a roll.
    return [{ seed: 4015, steps: 1 }];
  }
  const [first, total] = [Number(SEED || 1), Number(STEPS || maxSequenceSteps)];
  assert.ok(Number.isInteger(first) && total >= 1, "SEED and STEPS are numbers");
  return Array.from({ length: Math.ceil(total / maxSequenceSteps) }, (_, index) => ({
    seed: first + index,
    steps: Math.min(maxSequenceSteps, total - index * maxSequenceSteps),
  }));
}

/** Runs Pulumi, and asserts what holds for every run. */
async function runJudged(stack: StandInStack, history: History, config: Config, way: Way = {}) {
  const { failed, said, operations } = await stack.run(config, {
    ...way,
    args: [...(way.args ?? []), "--suppress-outputs"],
    observe: (operation) => {
      observeOperation(stack.world, history, operation);
    },
  });
  const isFinished = !failed && !way.isPartial;
  const violations = [
    ...history.violations,
    ...listCommandsAfterFailure(operations),
    ...(isFinished ? listUnapplied(stack.world, history, flattenConfig(config)) : []),
  ];
  assert.deepEqual(violations, []);
  const diagnostics = said.split("Diagnostics:").at(-1)?.slice(0, 3000) ?? "";
  // A run that stops later names a remedy too, but its config was accepted, and has begun.
  const isRefused = failed && said.includes("nothing was changed");
  return { failed, isFinished, isRefused, diagnostics, operations };
}

async function runOnCopy(stack: StandInStack, history: History, config: Config) {
  const restore = stack.save();
  return runJudged(stack, structuredClone(history), config).finally(restore);
}

/** What the product's own `etcd-cluster settings` prints: nothing, if it ends with an error. */
async function readClaims({ product }: StandInStack, state: PulumiCheckpoint) {
  const file = join(product, "scripts/cli/commands/settings.ts");
  const { readAppliedSettings } = (await import(file)) as typeof settingsCommand;
  const [cluster] = findClustersByName(state, undefined);
  assert.ok(cluster, "the state has no cluster");
  try {
    return readAppliedSettings(cluster);
  } catch {
    return {};
  }
}

type Moment = Checkout & { state: PulumiCheckpoint };

interface SideStep {
  now: Moment;
  past: Moment[];
  isSettled: boolean;
  isKeyRecordCurrent: boolean;
  report: string[];
  draw: ReturnType<typeof createDraw>;
}

async function runSideStep(stack: StandInStack, history: History, step: SideStep) {
  const { now, past, isSettled, isKeyRecordCurrent, report, draw } = step;
  const earlier = draw(past);
  const { config, protect } = draw([now, earlier]);
  const program = `the ${config === now.config ? "newest" : "earlier"} program`;
  if (isKeyRecordCurrent && draw([true, true, false])) {
    report.push(`then ${program} on the state of step ${past.indexOf(earlier)}`);
    report.push(await judgeEarlierState(stack, { config, protect }, earlier.state, history));
  } else if (draw([true, false])) {
    report.push(`then ${program} as a scheduled job`);
    const settled = isSettled ? { config: now.config, protect: now.protect } : undefined;
    report.push(await judgeScheduledJob(stack, { config, protect }, settled));
  }
}

async function runSequence(
  stack: StandInStack,
  history: History,
  state: PulumiCheckpoint,
  { seed, steps }: { seed: number; steps: number },
) {
  const earlier = [created];
  let config = initial;
  let isSettled = true;
  let isKeyRecordCurrent = true;
  const past: Moment[] = [{ config, protect: false, state }];
  for (let step = 1; step <= steps; step++) {
    const change = drawChange(createDraw(seed, step, "change"), config, earlier);
    const wanted = { ...config, ...change };
    const urns = getStateResources(state).map(({ urn }) => urn);
    const protect = createDraw(seed, step, "protect")([false, true]);
    const way = {
      ...drawWay(createDraw(seed, step, "way"), wanted.size, urns.sort()),
      resourceOptions: { protect },
    };
    const words = [way.command?.[0] ?? "up", ...(way.args ?? [])].join(" ");
    const report = [`seed ${seed}, step ${step}: ${JSON.stringify({ ...change, protect })}`, words];
    try {
      const run = await runJudged(stack, history, wanted, way);
      const stop = run.operations.find(({ failed }) => failed)?.name;
      const failure = `${way.cancelAt ? "cancelled" : "failed"}${stop ? ` at ${stop}` : ""}`;
      report.push(
        `${run.isRefused ? "refused" : run.failed ? failure : "succeeded"}, ${run.operations.length} operations`,
      );
      const mayFail = run.isRefused
        ? !isSettled || earlier.includes(change as Config)
        : way.cancelAt !== undefined || (way.failAt !== undefined && stop !== undefined);
      assert.ok(
        !run.failed || mayFail || way.isPartial,
        `it fails for no reason:${run.diagnostics}`,
      );
      isSettled = run.isFinished;

      state = await stack.exportState();
      const claims = await readClaims(stack, state);
      assert.deepEqual(
        listUnapplied(stack.world, history, claims).map((each) => `settings: ${each}`),
        [],
      );
      if (run.isFinished) assert.deepEqual(claims, { ...claims, ...flattenConfig(wanted) });

      let next = run.isRefused ? config : wanted;
      if (!run.isFinished) {
        report.push("then a plain up");
        let plain = await runOnCopy(stack, history, next);
        // A partial run that did nothing may not have come as far as the refusal.
        if (plain.isRefused && next !== config && way.isPartial && run.operations.length === 0) {
          next = config;
          plain = await runOnCopy(stack, history, next);
        }
        assert.ok(plain.isFinished, `a plain up cannot finish:${plain.diagnostics}`);
      }
      if (!isDeepStrictEqual(next, config)) earlier.push(config);
      config = next;

      // A partial run may leave the key record out, which the manual names as a limit.
      isKeyRecordCurrent = run.isFinished || (isKeyRecordCurrent && !way.isPartial);
      const now = { config, protect, state };
      await runSideStep(stack, history, {
        now,
        past,
        isSettled,
        isKeyRecordCurrent,
        report,
        draw: createDraw(seed, step, "side"),
      });
      past.push(now);

      const forbidden = drawForbiddenChange(createDraw(seed, step), stack.world, config, change);
      report.push(`then the forbidden ${JSON.stringify(forbidden)}`);
      const attempt = await runOnCopy(stack, history, { ...config, ...forbidden });
      assert.ok(attempt.isRefused, `a forbidden change is not refused:${attempt.diagnostics}`);
      assert.match(attempt.diagnostics, new RegExp(`- ${Object.keys(forbidden).join()}\\b`));
      assert.deepEqual(
        attempt.operations.map(({ name }) => name),
        [],
      );
    } catch (error) {
      // The test runner shows a failure only after the last sequence.
      report.push(String(error));
      throw error;
    } finally {
      console.log(report.join("; "));
    }
  }
}

void test("every way of running Pulumi is safe", async (t) => {
  const sequences = listSequences();
  const stack = await StandInStack.create();
  t.after(() => {
    stack.remove();
  });
  const history: History = { withdrawn: new Map(), handedOut: new Set(), violations: new Set() };
  for (const config of [created, initial]) {
    const { isFinished, diagnostics } = await runJudged(stack, history, config);
    assert.ok(isFinished, diagnostics);
  }
  // The judge must know the client's current key, or it would accept any claim of a revocation.
  assert.equal(listUnapplied(stack.world, history, { "revokedClientKeys.app": "2" }).length, 3);
  const [restore, state] = [stack.save(), await stack.exportState()];
  for (const sequence of sequences) {
    await t.test(`SEED=${sequence.seed} STEPS=${sequence.steps}`, async () => {
      restore();
      await runSequence(stack, structuredClone(history), state, sequence);
    });
  }
});
