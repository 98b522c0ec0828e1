/** Tests when an operator's restart goes ahead. */

import {
  planEtcdRestart,
  type EtcdRestartFacts,
} from "../../../../../scripts/agent/decisions/rollout/requestedRestart.ts";
import { countVoters } from "../../../../../scripts/agent/decisions/rollout/rollingUpdate.ts";

const frozen: EtcdRestartFacts = {
  isVolumeHanging: false,
  hasProcess: true,
  own: "silent",
  serving: 2,
  voters: 3,
};

const countWithFourth = (last: boolean) =>
  countVoters([{ members: [false, false, false, last].map((isLearner) => ({ isLearner })) }]);

test.each<[string, Partial<EtcdRestartFacts>, string]>([
  ["a member that serves", { own: "serves" }, "inTurn"],
  ["a member that serves while another is down", { own: "serves", serving: 1 }, "inTurn"],
  ["a frozen member", {}, "kill"],
  ["a member that has lost its peers, which serve", { own: "answers" }, "kill"],
  ["a frozen member of a cluster that is down", { serving: 0 }, "kill"],
  ["the only member, frozen", { serving: 0, voters: 1 }, "kill"],
  ["a silent member whose vote the others need", { serving: 1 }, "refuse"],
  ["the same among five", { serving: 2, voters: 5 }, "refuse"],
  ["a voter was added by hand", { serving: 2, voters: countWithFourth(false) }, "refuse"],
  ["a learner was added by hand", { serving: 2, voters: countWithFourth(true) }, "kill"],
  ["a member that may be in an election", { own: "answers", serving: 0 }, "refuse"],
  ["a volume that hangs", { isVolumeHanging: true }, "refuse"],
  ["no process", { hasProcess: false }, "refuse"],
])("%s", (_, facts, expected) => {
  const plan = planEtcdRestart({ ...frozen, ...facts });
  expect(typeof plan === "string" ? plan : "refuse").toBe(expected);
});
