/** Tests the simulated cluster with a compromised member. */

import { scaleDeadline } from "../support/deadline.ts";
import { believing, deciding, order } from "./broken.ts";
import { explain } from "./explain.ts";
import { runOf } from "./hostileMember.ts";
import { realRules, type Rules } from "./rules.ts";
import { findViolation } from "./search.ts";

/**
 * One member is taken over at a random moment, and writes whatever its role and its keys allow
 * (hostile.ts), among the other faults. In the end it is evicted, and everything that was
 * acknowledged is there.
 */
const runs = Number(process.env["MODEL_RUNS"] ?? 12);
const first = Number(process.env["MODEL_SEED"] ?? 1);

it.each([
  ["while the others keep their disks", true],
  ["while disks are lost", false],
])(
  "no member loses data to a hostile one, %s",
  (_, alone) => {
    const ends: Record<string, number> = {};
    for (let seed = first; seed < first + runs; seed += 1) {
      const outcome = runOf(seed, realRules, { alone });
      if (outcome.violation !== undefined) {
        throw new Error(explain(outcome, realRules));
      }
      ends[outcome.end] = (ends[outcome.end] ?? 0) + 1;
    }
    console.log(`hostile member: ${JSON.stringify(ends)}`);
    // Without an operator's restore.
    expect(ends["service"]).toBeGreaterThan(alone ? runs / 2 : 0);
  },
  scaleDeadline(600_000),
);

/** Each without one defence, what it breaks, and the first seed that is tried. */
const variants: readonly (readonly [string, readonly number[], Rules, number])[] = [
  [
    "a wrong record is left as it is",
    [1, 7],
    deciding((action) => (action.kind === "correctRecord" ? { kind: "idle" } : action)),
    6,
  ],
  [
    "what is no record is left there",
    [7],
    believing(({ lastGood, ...facts }) =>
      facts.record.kind === "present" && lastGood !== undefined ? { ...facts, lastGood } : facts,
    ),
    15,
  ],
  [
    "a record alone ends a generation that has a quorum",
    [4],
    deciding((action, { disk }) =>
      action.kind === "correctRecord" && disk.kind === "data"
        ? { kind: "setAside", generation: disk.marker.generation, because: action.because }
        : action,
    ),
    1,
  ],
  ["one member alone says who was removed", [4], order({ majority: false }), 1],
  ["the record alone says how many members there are", [4], order({ lastRoster: false }), 24],
  ["backups go by the record, not by the quorum", [7], order({ quorumCounts: false }), 34],
];

it.each(variants)(
  "is detected: %s",
  (_, breaks, rules, known) => {
    const runWith = (seed: number, each: Rules) => runOf(seed, each, { alone: true });
    expect(breaks).toContain(findViolation(runWith, rules, known, 60).invariant);
  },
  scaleDeadline(600_000),
);
