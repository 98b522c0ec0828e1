/** Tests when a restore stops a serving cluster, with members in memory. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";
import {
  switchGeneration,
  type GenerationSwitchRequest,
} from "../../../../scripts/cli/recovery/switch.ts";
import { outcome } from "../outcomes.ts";
import { decodeRemoteArgv } from "../../../../components/contract/api/agentWire.ts";

const plan = {
  generation: 1,
  hasQuorum: true,
  isMajority: true,
  isRestoring: false,
  present: ["m1", "m2", "m3"],
  named: [],
  proposed: [],
  fenced: [],
  obstacles: [],
};
const source = { key: "control/sources/x", sha256: "5".repeat(64) };

/** Members on which calls such as "m1 stage" fail. */
function createMembers(...failing: string[]) {
  const requested = new Set<string>();
  const switches: string[] = [];
  const run = (name: string, line: string) => {
    const [, command = "", ...options] = decodeRemoteArgv(line);
    const begins = options.includes("--source");
    if (command === "switch") switches.push(begins ? "begin" : name);
    const stdout = JSON.stringify(begins ? { begun: 2 } : {});
    const failure = { ...outcome, code: 1, stderr: "it failed" };
    const fails = failing.includes(`${name} ${command}`);
    return Promise.resolve(fails ? failure : { ...outcome, stdout });
  };
  /** `far`: a member that this operator's calls take longer to reach. */
  const restore = (changes: Partial<GenerationSwitchRequest> = {}, far = "") => {
    const keep = async (name: string) => {
      if (name === far) await tick();
      if (requested.has(name)) throw new Error(`${name}: another restore is under way`);
      requested.add(name);
    };
    const request = { cluster: "c", plan, worker: "m2", source, copy: "k", ...changes };
    return switchGeneration({ run, keep } as never, request);
  };
  return { restore, switches };
}

describe("a restore of a serving cluster", { concurrency: true }, () => {
  test("stops nothing unless a majority has staged the source", async () => {
    const { restore, switches } = createMembers("m1 stage", "m3 stage");
    await assert.rejects(
      restore(),
      /nothing was changed: .*\n {2}m1 cannot fetch the data: .*it failed\n {2}m3 cannot/,
    );
    assert.deepEqual(switches, []);
  });

  test("counts a fenced member as one that has not", async () => {
    const { restore } = createMembers("m1 stage");
    const present = ["m1", "m2"];
    await assert.rejects(restore({ plan: { ...plan, present, fenced: ["m3"] } }), /a majority/);
  });

  test("goes on without a minority", async () => {
    assert.equal(await createMembers("m1 stage").restore(), 2);
  });

  test("wins against another at the same time, which is told so", async () => {
    const { restore, switches } = createMembers();
    const ends = await Promise.all([
      restore({}, "m1").catch(String),
      restore({}, "m3").catch(String),
    ]);
    assert.deepEqual(ends, ["Error: nothing was changed: m1: another restore is under way", 2]);
    assert.deepEqual(switches, ["begin"]);
  });

  test("for a move begins only when no member's log has a late write", async () => {
    const quiet = createMembers();
    assert.equal(await quiet.restore({ unchangedSince: 9 }), 2);
    assert.deepEqual(quiet.switches, ["m1", "m2", "m3", "begin"]);
    const written = createMembers("m3 switch");
    await assert.rejects(written.restore({ unchangedSince: 9 }), /nothing was moved: m3: /);
    assert.deepEqual(written.switches, ["m1", "m2", "m3"]);
  });
});
