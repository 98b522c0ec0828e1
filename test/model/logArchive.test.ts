/** Tests recovery from the log archive in the simulated cluster. */

import type { BackupCandidate } from "../../scripts/agent/decisions/facts.ts";
import { scaleDeadline } from "../support/deadline.ts";
import { believing } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run, type Outcome } from "./run.ts";
import { scenarioOf } from "./scenario.ts";
import { findViolation } from "./search.ts";

/** Leaders put their logs into the bucket, and all disks are lost. */
const runs = Number(process.env["MODEL_RUNS"] ?? 20);

function runOf(seed: number, rules: Rules): Outcome {
  const scenario = scenarioOf(seed, 3000, "disks");
  const rates = {
    ...scenario.rates,
    journal: 100,
    backup: 8,
    loseVolume: 1.5,
    write: 60,
    launch: 60,
    damage: 0,
    detach: 0,
    killMachine: 0,
    badSource: 0,
    time: 30,
  };
  return run({ ...scenario, size: 1 + (seed % 3), recovery: "automatic", rates }, rules);
}

it(
  "what is in the log behind a backup is in the next generation",
  () => {
    for (let seed = 1; seed <= runs; seed += 1) {
      const outcome = runOf(seed, realRules);
      if (outcome.violation !== undefined) {
        throw new Error(explain(outcome, realRules));
      }
    }
  },
  scaleDeadline(300_000),
);

type Journal = NonNullable<BackupCandidate["journal"]>;

/** The agents see another log than is there. */
const seeing = (change: (journal: Journal, backup: BackupCandidate) => Journal): Rules =>
  believing((facts) => {
    const backups = facts.roll.backups.map((backup) => ({
      ...backup,
      journal: change(backup.journal ?? [], backup),
    }));
    return { ...facts, roll: { ...facts.roll, backups } };
  });

it.each<[string, Rules, knownSeed: number]>([
  ["the log is not looked at", seeing(() => []), 4],
  [
    "gaps are passed over",
    seeing((journal) => journal.map((object) => ({ ...object, first: 1 }))),
    4,
  ],
  [
    "the log of an earlier generation counts",
    seeing((journal, { rank: { generation } }) =>
      journal.map((object) => ({ ...object, rank: { ...object.rank, generation } })),
    ),
    20,
  ],
])(
  "finds out when %s",
  (_, rules, knownSeed) => {
    expect(findViolation(runOf, rules, knownSeed).invariant).toBe(6);
  },
  scaleDeadline(300_000),
);
