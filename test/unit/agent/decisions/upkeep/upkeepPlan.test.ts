/** Tests that one backup which S3 failed to copy does not hold up expiry until the next drill. */

import {
  shouldRunDrill,
  type UpkeepFacts,
  type UpkeepHistory,
} from "../../../../../scripts/agent/decisions/upkeep/upkeepPlan.ts";
import { backup } from "../../backups.ts";

const hourMs = 3_600_000;
const proven = backup({ member: "m1", takenAt: 10 * hourMs });
const { generation } = proven.rank;

it.each([
  ["a later backup has arrived", { copy: { copiedAt: 11 * hourMs } }, 2, true],
  ["not within an hour of the last one", { copy: { copiedAt: 11 * hourMs } }, 0.5, false],
  ["not while nothing arrives", { copy: { copiedAt: 9 * hourMs } }, 2, false],
  [
    "not for a proof that has arrived",
    { copy: { copiedAt: 11 * hourMs }, copiedProof: proven.key },
    2,
    false,
  ],
])("a drill is due early if the proven backup is not in the copy: %s", (_, copy, hours, isDue) => {
  const own = { name: "m2", healthy: true, status: { isLearner: false } };
  const facts = {
    config: { backup: { hasCopy: true, drillEveryHours: 24 } },
    marker: { generation },
    members: [{}, own, {}],
    own,
    newest: proven,
    now: (11 + hours) * hourMs,
  };
  const drilled = {
    at: 11 * hourMs,
    generation,
    newest: proven.key,
    proven: proven.key,
    against: "live",
    corrupt: [],
  };
  const history = { leads: false, drilled, ...copy };
  expect(shouldRunDrill(facts as unknown as UpkeepFacts, history as unknown as UpkeepHistory)).toBe(
    isDue,
  );
});
