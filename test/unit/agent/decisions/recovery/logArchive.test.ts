/** Tests how a backup with its log archive ranks among the copies of a roll call. */

import { buildArchiveKey } from "../../../../../scripts/agent/cluster/archiveKey.ts";
import type { BackupCandidate, AgentFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import {
  planAfterAttesting,
  judgeRollCall,
} from "../../../../../scripts/agent/decisions/recovery/quorumLoss.ts";
import { attestation, facts, holding, record, roll } from "../../facts.ts";

const sha = (digit: string): string => digit.repeat(64);
const at = (index: number) => ({ generation: 1, term: 2, index });

function piece(digit: string, first: number, last: number) {
  const parts = { member: "m1", first, rank: at(last), committedAt: 0, sha256: sha(digit) };
  return { key: buildArchiveKey(parts), ...parts };
}

const pieces = [piece("a", 11, 20), piece("b", 21, 30)];
const backup: BackupCandidate = {
  key: "backups/m1/1.db",
  sha256: sha("1"),
  rank: at(10),
  journal: pieces,
};

/** The copy that is chosen when m3 holds a log up to an entry, or no member has a log. */
function chosen(onDisk: number | undefined, changes: Partial<AgentFacts["roll"]> = {}) {
  const attestations = (["m1", "m2", "m3"] as const).map((member) => {
    const holds = member === "m3" && onDisk !== undefined;
    return attestation(member, holds ? holding(member, at(onDisk)) : undefined);
  });
  const verdict = judgeRollCall(record(), { ...roll, attestations, backups: [backup], ...changes });
  if (verdict.kind !== "source" || verdict.copy === "new") return verdict.kind;
  return [verdict.copy.name, verdict.copy.rank.index];
}

describe("a backup and the log behind it", () => {
  it.each<[string, ReturnType<typeof chosen>, unknown]>([
    ["is newer than the backup alone", chosen(undefined), [pieces[1]?.key, 30]],
    ["is newer than a disk that ends before it", chosen(29), [pieces[1]?.key, 30]],
    ["comes after a disk that is as new", chosen(30), ["m3", 30]],
    ["comes after a disk that is newer", chosen(31), ["m3", 31]],
    [
      "ends before a torn piece",
      chosen(undefined, { unreadable: [sha("b")] }),
      [pieces[0]?.key, 20],
    ],
    [
      "is only the backup without its first piece",
      chosen(undefined, { unreadable: [sha("a")] }),
      [backup.key, 10],
    ],
    ["is nothing without the backup", chosen(undefined, { unreadable: [sha("1")] }), "nothing"],
  ])("%s", (_, found, expected) => {
    expect(found).toEqual(expected);
  });

  it("that etcd does not apply is not given up for an older copy: an operator decides", () => {
    const attestations = (["m1", "m2", "m3"] as const).map((member) => attestation(member));
    const notRecoverable = "survivorDoesNotReplay: etcd ended with 2";
    const action = planAfterAttesting(
      facts({ roll: { ...roll, attestations, backups: [backup], notRecoverable } }),
      record({ phase: "rollCall" }),
      attestation("m1", holding("m1")),
    );
    expect(action).toEqual({
      kind: "wait",
      name: "survivor",
      needs: `an operator: the newest copy is in the bucket and cannot be recovered: ${notRecoverable}`,
    });
  });

  it.each([
    [1, 0, "replayDiffers"],
    [1, 3600, "replayDiffers"],
    [0, 0, "propose"],
  ])(
    "whose replay differed in generation %i, after %i s: %s",
    (generation, stalledSeconds, next) => {
      const attestations = (["m1", "m2", "m3"] as const).map((member) => attestation(member));
      const found = { wrongReplay: { generation, reason: "it differs" }, stalledSeconds };
      const action = planAfterAttesting(
        facts({ roll: { ...roll, attestations, backups: [backup], ...found } }),
        record({ phase: "rollCall" }),
        attestation("m1", holding("m1")),
      );
      expect(action.kind === "wait" ? action.name : action.kind).toBe(next);
    },
  );
});
