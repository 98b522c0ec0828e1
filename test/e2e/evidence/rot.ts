/** A value rots on one member, and then every etcd is killed: the majority's value must win. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { killEtcd } from "../../../lab/cli/fault/actions.ts";
import { corruptionTestKey, corruptValueSilently } from "../../../lab/cli/fault/corruption.ts";
import type { LabMember } from "../../../lab/cli/fault/members.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl, memberNow } from "../faults/harness/machine.ts";
import type { Scenario, Stage } from "../faults/harness/scenario.ts";
import { now } from "../faults/writer/clock.ts";

/** Seconds after the kill: until no member may serve the wrong value, and until all are back. */
const bounds = { wrongValue: 120, healthy: scaleDeadline(300) };

/** The value that plain etcdctl gets from one member; undefined if it does not answer. */
async function readValue(member: LabMember, consistency: "l" | "s"): Promise<string | undefined> {
  const flags = [`--consistency=${consistency}`, "--print-value-only", "--command-timeout=1s"];
  return etcdctl(member, "get", corruptionTestKey, ...flags).catch(() => undefined);
}

/** Causes the fault, and returns the time of the kill once every member serves the right value. */
export async function rotAndKill(
  { cluster, note }: Pick<Stage, "cluster" | "note">,
  name: string,
): Promise<number> {
  const right = await corruptValueSilently(await memberNow(cluster, name));
  const at = now();
  await killEtcd(await cluster.members());
  let wrongUntil = 0;
  for (;;) {
    const values = await readValues(cluster, "s");
    const seconds = (now() - at) / 1000;
    // A learner that has not caught up has no value yet.
    if (values.some((value) => ![right, "", undefined].includes(value))) wrongUntil = seconds;
    const seen = `after ${seconds} s: ${JSON.stringify({ right, values })}`;
    assert.ok(wrongUntil < bounds.wrongValue, `the wrong value is served ${seen}`);
    assert.ok(seconds < bounds.healthy, `not every member is back ${seen}`);
    const isRight = (value: string | undefined) => value === right;
    if (values.every(isRight) && (await readValues(cluster, "l")).every(isRight)) {
      note("wrong value last served after, s", wrongUntil.toFixed(1));
      note("right on all after, s", seconds.toFixed(1));
      return at;
    }
    await sleep(2000);
  }
}

async function readValues(cluster: Cluster, consistency: "l" | "s") {
  return Promise.all((await cluster.members()).map((member) => readValue(member, consistency)));
}

/** The fault while clients write. */
export function rotUnderWriter(name: string): Scenario {
  return {
    name: `rot-${name}`,
    what: `a value rots on ${name}, and then every etcd is killed`,
    then: "the majority's data stays, and the member re-joins",
    withinSeconds: 60,
    act: async (stage) => ({ at: await rotAndKill(stage, name) }),
    check: (_stage, { before, back }) => {
      const renewed = Object.keys(back.ids).filter((each) => back.ids[each] !== before.ids[each]);
      assert.deepEqual(renewed, [name]);
    },
  };
}
