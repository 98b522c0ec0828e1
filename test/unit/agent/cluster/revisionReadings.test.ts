/** Tests the comparison of a replay with the revisions that the cluster had. */

import {
  deriveRevisionReading,
  findReplayMismatch,
  listBackupReadings,
} from "../../../../scripts/agent/cluster/revisionReadings.ts";
import { createSeededRandom } from "../../../support/etcd/randomClient.ts";

const reading = { index: 50, min: 20, max: 22 };

test.each([
  [50, 19, 20],
  [50, 20, undefined],
  [50, 22, undefined],
  [50, 23, 22],
  [53, 19, 20],
  [53, 25, undefined],
  [53, 26, 25],
  [47, 16, 17],
  [47, 17, undefined],
  [47, 23, 22],
])("a replay after entry %i at revision %i is bounded by %s", (index, revision, live) => {
  expect(findReplayMismatch([reading], { index, revision })).toEqual(
    live === undefined ? undefined : { index, replayed: revision, live },
  );
});

test("a log without readings contradicts no replay", () => {
  expect(findReplayMismatch([], { index: 50, revision: 1 })).toBeUndefined();
});

test("only backups of the replay's generation are readings", () => {
  const backups = [1, 2].map((generation) => ({
    rank: { generation, term: 2, index: 10 * generation },
    revision: 7,
  }));
  expect(listBackupReadings(backups, 2)).toEqual([{ index: 20, min: 7, max: 7 }]);
});

test("a true replay fits every reading, however etcd's steps fall between the reads of a status", () => {
  const pick = createSeededRandom(1);
  const revisionAfter = [1];
  let [committed, applied, revision] = [0, 0, 1];
  /** Reads one number, after etcd has committed entries, or taken steps to apply them. */
  const read = (value: () => number): bigint => {
    for (let steps = pick(3); steps > 0; steps -= 1) {
      if (applied === committed) committed += pick(3);
      else if (revisionAfter.length > applied + 1) applied += 1;
      else revisionAfter.push((revision += pick(2)));
    }
    return BigInt(value());
  };
  const readStatus = () => ({
    revision: read(() => revision),
    raftIndex: read(() => committed),
    raftAppliedIndex: read(() => applied),
  });
  const readings = Array.from({ length: 1000 }, () =>
    deriveRevisionReading(readStatus(), readStatus(), "leader"),
  );
  const mismatches = revisionAfter.flatMap(
    (each, index) => findReplayMismatch(readings, { index, revision: each }) ?? [],
  );
  expect(mismatches).toEqual([]);
  expect(readings.filter(({ min, max }) => min === max).length).toBeGreaterThan(100);
});
