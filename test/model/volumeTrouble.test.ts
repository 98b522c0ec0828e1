/** Tests volumes that hang, and volumes that EC2 denies, in the simulated cluster. */

import { isQuorumLostForGood } from "../../scripts/agent/decisions/recovery/quorumLoss.ts";
import type { VolumeLossEvidence } from "../../scripts/agent/cluster/volumeLoss.ts";
import type { VolumeHangFacts } from "../../scripts/agent/decisions/member/hangingVolume.ts";
import { scaleDeadline } from "../support/deadline.ts";
import { deciding } from "./broken.ts";
import { explain } from "./explain.ts";
import { realRules, type Rules } from "./rules.ts";
import { run } from "./run.ts";
import { scenarioOf, type Rates, type Scenario } from "./scenario.ts";
import { findViolation } from "./search.ts";

const runs = Number(process.env["MODEL_RUNS"] ?? 12);

/** Hangs and denials among all other faults. */
function mixed(seed: number): Scenario {
  const scenario = scenarioOf(seed, 3000, seed % 2 === 0 ? "disks" : "any");
  const rates = { ...scenario.rates, hang: seed % 3, deny: 1.5, watch: 60, launch: 30 };
  return { ...scenario, byEvidence: true, rates: { ...rates, copyVolume: 0 } };
}

/** These faults, and otherwise only such as end by themselves. */
function transient(seed: number, faults: Partial<Rates>): Scenario {
  const scenario = scenarioOf(seed, 3000, "any");
  const lasting = {
    killMachine: 0,
    loseVolume: 0,
    damage: 0,
    copyVolume: 0,
    resize: 0,
    restore: 0,
  };
  const rates = { ...scenario.rates, ...lasting, launch: 60, watch: 60, ...faults };
  return { ...scenario, recovery: "automatic", byEvidence: true, rates };
}

const hangs = (seed: number): Scenario => ({ ...transient(seed, { hang: 1.5 }), size: 3 });

const denials = (seed: number): Scenario => ({ ...transient(seed, { deny: 1 }), size: 1 });

const noLaunches = (seed: number): Scenario => ({
  ...transient(seed, { hang: 4, launch: 0 }),
  withoutLaunches: true,
});

it(
  "all invariants hold, and no volume is given up wrongly",
  () => {
    const sums = { abandoned: 0, generations: 0 };
    for (let seed = 1; seed <= runs; seed += 1) {
      for (const choose of [mixed, hangs, denials, noLaunches]) {
        const outcome = run(choose(seed), realRules);
        if (outcome.violation !== undefined) throw new Error(explain(outcome, realRules));
        sums.abandoned += outcome.counts.abandoned;
        if (choose === mixed) sums.generations += outcome.counts.generations;
      }
    }
    expect(sums.abandoned).toBeGreaterThan(runs / 10);
    expect(sums.generations).toBeGreaterThan(runs / 4);
  },
  scaleDeadline(3_600_000),
);

type Unknown = Extract<VolumeLossEvidence, { kind: "unknown" }>;

const denying = (change: (evidence: Unknown) => VolumeLossEvidence): Rules => ({
  ...realRules,
  lossSeconds: (evidence, recovery) =>
    realRules.lossSeconds(evidence.kind === "unknown" ? change(evidence) : evidence, recovery),
});

const hanging = (change: (facts: VolumeHangFacts) => Partial<VolumeHangFacts>): Rules => ({
  ...realRules,
  hangAction: (facts) => realRules.hangAction({ ...facts, ...change(facts) }),
});

const without = (rule: keyof Rules["order"]): Rules => ({
  ...realRules,
  order: { ...realRules.order, [rule]: false },
});

const withoutQuorum = hanging(({ servingSeconds = Infinity }) => ({ servingSeconds }));

it.each<[string, number, (seed: number) => Scenario, Rules, knownSeed: number]>([
  ["a denial counts like a report", 6, denials, denying(() => ({ kind: "reported" })), 2],
  [
    "a young volume counts like an old one",
    6,
    mixed,
    denying((each) => ({ ...each, usedSeconds: 1000 })),
    4,
  ],
  [
    "an EC2 that knows nothing is believed",
    6,
    denials,
    denying((each) => ({ ...each, knowsOthers: true })),
    5,
  ],
  [
    "a young volume is replaced early without a quorum",
    6,
    mixed,
    denying((each) => ({ ...each, othersServe: true })),
    4,
  ],
  [
    "AttachVolume need not confirm a denial",
    6,
    denials,
    { ...realRules, needsConfirmation: () => false },
    7,
  ],
  ["an error of the API does not restart the count", 6, denials, without("errorRestartsCount"), 40],
  ["a volume is given up without a quorum", 6, mixed, withoutQuorum, 29],
  ["a machine is terminated without a quorum", 11, noLaunches, withoutQuorum, 1],
  [
    "a machine is terminated as soon as the others recover",
    7,
    hangs,
    hanging(({ servingSeconds }) =>
      servingSeconds === undefined ? {} : { servingSeconds: Infinity },
    ),
    1,
  ],
  [
    "replacements do not back off",
    7,
    hangs,
    hanging(() => ({ abandonedSecondsAgo: Infinity })),
    30,
  ],
  [
    "evidence of a hang never expires",
    7,
    hangs,
    hanging(({ hungSecondsAgo }) => (hungSecondsAgo === Infinity ? {} : { hungSecondsAgo: 0 })),
    3,
  ],
  ["etcd may start on an abandoned volume", 3, hangs, without("barAbandoned"), 69],
  [
    "a tag whose answer was lost is taken as not set",
    3,
    hangs,
    {
      ...realRules,
      resumeAbandon: (facts) => realRules.resumeAbandon({ ...facts, isAbandoned: false }),
    },
    22,
  ],
  [
    "a volume is given up on its first machine",
    7,
    hangs,
    hanging(() => ({ hungSecondsAgo: 0 })),
    1,
  ],
  [
    "a short stall costs a machine",
    7,
    hangs,
    hanging(({ seconds }) => ({ seconds: seconds + 90 })),
    2,
  ],
  [
    "a volume that hangs is never given up",
    7,
    hangs,
    hanging(() => ({ hungSecondsAgo: Infinity })),
    1,
  ],
  [
    "the early roll call does not wait for a silent member",
    5,
    mixed,
    deciding((action, facts) =>
      action.kind === "wait" &&
      facts.record.kind === "present" &&
      facts.record.record.phase === "open" &&
      isQuorumLostForGood(facts, facts.record.record)
        ? { kind: "callRoll", record: facts.record.record }
        : action,
    ),
    1,
  ],
])(
  "finds out when %s",
  (_, breaks, choose, rules, knownSeed) => {
    const runWith = (seed: number, each: Rules) => run(choose(seed), each);
    expect(findViolation(runWith, rules, knownSeed).invariant).toBe(breaks);
  },
  scaleDeadline(300_000),
);
