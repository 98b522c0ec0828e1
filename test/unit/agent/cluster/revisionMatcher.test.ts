/** Tests matching in batches against matching everything at once. */

import {
  matchRevisionsToRequests,
  type LoggedRequest,
  type RevisionChanges,
} from "../../../../scripts/agent/cluster/keyHistory.ts";
import { RevisionMatcher } from "../../../../scripts/agent/cluster/revisionMatcher.ts";
import { createSeededRandom } from "../../../support/etcd/randomClient.ts";

/** Puts and deletes of few keys, of which a third change nothing. */
function generateLog(seed: number) {
  const pick = createSeededRandom(seed);
  const keys = 2 + pick(30);
  const [requests, revisions]: [LoggedRequest[], RevisionChanges[]] = [[], []];
  for (let index = 1; index <= 120; index += 1) {
    const [key, deleted] = [`key-${pick(keys)}`, pick(3) === 0];
    const effect = { kind: deleted ? "delete" : "put", key, end: "" } as const;
    requests.push({
      index,
      at: index,
      user: `user-${pick(2)}`,
      authRevision: 1n,
      effects: [effect],
    });
    if (pick(3) > 0)
      revisions.push({ revision: revisions.length + 2, changes: [{ key, deleted }] });
  }
  return { requests, revisions, batch: 3 + pick(30) };
}

function matchInBatches({ requests, revisions, batch }: ReturnType<typeof generateLog>) {
  const matcher = new RevisionMatcher();
  let next = 0;
  try {
    const early = requests.flatMap((request) => {
      if (matcher.addRequest(request, revisions[next])) next += 1;
      return request.index % batch === 0 ? matcher.takeBatch(false) : [];
    });
    return { early, last: matcher.takeBatch(true) };
  } catch (error) {
    expect(String(error)).toContain("far apart");
    return undefined;
  }
}

it("gives the same result as one match of the whole log, or refuses", () => {
  const outcomes = { refused: 0, mostlyEarly: 0 };
  for (let seed = 1; seed <= 300; seed += 1) {
    const log = generateLog(seed);
    const found = matchInBatches(log);
    if (found === undefined) outcomes.refused += 1;
    else {
      expect([...found.early, ...found.last]).toEqual(
        matchRevisionsToRequests(log.revisions, log.requests),
      );
      if (found.early.length > found.last.length) outcomes.mostlyEarly += 1;
    }
  }
  expect(outcomes.refused).toBeGreaterThan(0);
  expect(outcomes.mostlyEarly).toBeGreaterThan(250);
});
