/** Rolling changes that have to be refused. */

import assert from "node:assert/strict";
import { memberNow } from "../../faults/harness/machine.ts";
import { withFrozenMember } from "../harness/freeze.ts";
import { roll, untilAllWell, type Stage } from "../harness/roll.ts";
import { flagChange } from "./flags.ts";
import { traces } from "./trace.ts";

/** The message of a refused turn. */
function refusal(whose: string, sick: string): RegExp {
  return new RegExp(
    `${whose}: refused, nothing was changed: it waited for ${sick}, which is not healthy: [^]*Remedy: [^]*\`pulumi up\` again`,
  );
}

/** The members whose turn a `pulumi up` has begun. */
function turnsOf(steps: readonly { name: string; when: string }[]): string[] {
  return steps
    .filter(({ when }) => when === "begins")
    .flatMap(({ name }) => /^etcd-(m\d)-converge$/.exec(name)?.[1] ?? [])
    .filter((name, index, all) => all.indexOf(name) === index);
}

/** A later member does not answer: no member changes, not even m1, which comes first. */
async function refusedAtFirst(stage: Stage): Promise<void> {
  const { stack } = stage;
  const before = await traces(stack);
  const { followers } = await stack.cluster.roles();
  const sick = followers.find(({ name }) => name !== "m1");
  assert.ok(sick);
  await withFrozenMember(sick, async () => {
    const { steps } = await stack.refusedUp(refusal("m1", sick.name));
    assert.deepEqual(turnsOf(steps), ["m1"]);
  });
  assert.deepEqual(await traces(stack), before);
  await untilAllWell(stage);
}

/**
 * m1 has changed, and does not answer when m2's turn begins: m1 keeps its change, and no other
 * member changes.
 */
async function refusedOnTheWay(stage: Stage): Promise<void> {
  const { stack } = stage;
  const before = await traces(stack);
  const first = await memberNow(stack.cluster, "m1");
  const up = stack.start();
  // After the refused run, `resize` runs again too, and needs m1's etcd.
  await up.until("the end of m1's turn", 300, (steps) =>
    steps.some(({ name, when }) => name === "etcd-resize" && when === "ends"),
  );
  await withFrozenMember(first, async () => {
    const { code, output, steps } = await up.end();
    assert.notEqual(code, 0, output);
    assert.match(output, refusal("m2", "m1"));
    assert.deepEqual(turnsOf(steps), ["m1", "m2"]);
  });
  const { m1: had, ...others } = await traces(stack);
  const { m1: old, ...untouched } = before;
  assert.deepEqual(others, untouched);
  assert.notEqual(had?.approved, old?.approved);
  assert.notEqual(had?.etcd, old?.etcd);
  await untilAllWell(stage);
}

/**
 * No member changes while another one is unhealthy; and the next `pulumi up` continues where it
 * stopped.
 */
export function refusedRolls(): void {
  roll({
    ...flagChange,
    name: "refused",
    what: "another quota while a follower does not answer; then while m1, which has it, does not; then all do",
    act: async (stage) => {
      await refusedAtFirst(stage);
      await refusedOnTheWay(stage);
      await stage.stack.apply();
    },
  });
}
