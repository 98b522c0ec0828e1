/** Tests that a generation begins above every revision that was handed out before it. */

import { buildBackupKey } from "../../../../../components/contract/stored/backupKey.ts";
import type { LogArchiveObject } from "../../../../../scripts/agent/cluster/archiveKey.ts";
import type { ClusterRecord } from "../../../../../scripts/agent/cluster/record.ts";
import type { BackupCandidate } from "../../../../../scripts/agent/decisions/facts.ts";
import {
  computeRevisionBump,
  type RevisionEvidence,
} from "../../../../../scripts/agent/decisions/recovery/revisionBump.ts";
import { attestation, holding, record } from "../../facts.ts";

const sha256 = "5".repeat(64);
const now = Date.UTC(2027, 0, 1);
/** 730 days at 100,000 revisions a second. */
const byNow = 6_307_200_000_000;
const day = 86_400_000;

function backup(generation: number, index: number, revision: number): BackupCandidate {
  const rank = { generation, term: 2, index };
  return {
    key: buildBackupKey({ member: "m1", rank, revision, takenAt: now, sha256 }),
    sha256,
    rank,
  };
}

/** A generation that began from entry 50 of an earlier one. */
const restored = (generation: number, from: number, bump: number): ClusterRecord =>
  record({
    generation,
    source: {
      kind: "snapshot",
      key: "k",
      sha256,
      rank: { generation: from, term: 2, index: 50 },
      bump,
    },
  });

/** The first revision of the generation that begins from a copy at revision 40. */
const first = (of: ClusterRecord, at: number, evidence: Partial<RevisionEvidence> = {}): number =>
  40 + computeRevisionBump(40, of, { attestations: [], backups: [], ...evidence }, at);

it("12 days back at 1,000 writes a second", () => {
  const backups = [backup(1, 1_036_800_050, 1_036_800_040), backup(1, 50, 40)];
  expect(first(record(), now, { backups })).toBe(byNow);
});

it("the same when nothing newer than the copy is left, as after an import", () => {
  expect(first(record(), now)).toBe(byNow);
});

it("going back twice, with no trace of the generation between", () => {
  const second = restored(2, 1, byNow - 40);
  expect(first(second, now + day)).toBe(byNow + 100 * day);
});

it("keeps the whole margin when the clock is just above what is known", () => {
  const evidence = { attestations: [], backups: [] };
  expect(computeRevisionBump(byNow - 1, record(), evidence, now)).toBe(1_000_000_000);
});

it("after generations that an earlier release began", () => {
  const backups = [backup(3, 900, 2_000_000_800)];
  expect(first(restored(3, 1, 2_000_000_000), now, { backups })).toBe(byNow);
});

describe("a clock that is behind what is known", () => {
  const margin = 1_000_000_000;

  it("the newest backup counts", () => {
    const backups = [backup(1, 3_000_000_050, 3_000_000_040)];
    expect(first(record(), 0, { backups })).toBe(3_000_000_050 + margin);
  });

  it("so does each entry after it, on a volume or in the journal", () => {
    const newest = backup(2, 100, byNow);
    const data = holding("m1", { generation: 2, index: 700 });
    const second = record({ generation: 2 });
    for (const attested of [
      attestation("m1", data),
      attestation("m1", undefined, { setAside: [data] }),
    ]) {
      const evidence = { backups: [newest], attestations: [attested] };
      expect(first(second, now - day, evidence)).toBe(byNow + 600 + margin);
    }
    const journal = [{ rank: { generation: 2, term: 2, index: 900 } } as LogArchiveObject];
    expect(first(second, now - day, { backups: [{ ...newest, journal }] })).toBe(
      byNow + 800 + margin,
    );
  });

  it("so does the record, if the last restore's clock was a day ahead", () => {
    const ahead = byNow + 100 * day;
    expect(first(restored(2, 1, ahead - 40), now)).toBe(ahead + 10 + margin);
    const backups = [backup(2, 50, ahead)];
    expect(first(restored(3, 2, margin), now, { backups })).toBe(ahead + 2 * margin);
  });

  it("a raised log's index is counted once", () => {
    const ahead = byNow + 100 * day;
    const raised = { ...restored(2, 1, ahead - 40), token: `next-index-${ahead}` };
    expect(first(raised, now, { backups: [backup(2, ahead + 900, ahead + 300)] })).toBe(
      ahead + 900 + margin,
    );
  });

  it("a raised log's first revision counts, even if no copy of its generation is left", () => {
    const ahead = byNow + 100 * day;
    const raised = { ...restored(2, 1, ahead - 40), token: `next-index-${ahead}` };
    expect(first(raised, now)).toBe(ahead + margin);
  });

  it("so does the copy itself", () => {
    expect(computeRevisionBump(10 * byNow, record(), { attestations: [], backups: [] }, now)).toBe(
      margin,
    );
  });

  it("a forged backup cannot use up the revisions", () => {
    const backups = [backup(1, 1, Number.MAX_SAFE_INTEGER)];
    expect(first(record(), now, { backups })).toBe(byNow + 10_000_000_000_000 + margin);
  });
});
