/** Ranks the copies of the data from which the next generation may begin. */

import { findGaplessLog } from "../../cluster/logArchive.ts";
import { compareLogPositions, type LogPosition } from "../../cluster/logPosition.ts";
import { quorumSize, type ClusterRecord } from "../../cluster/record.ts";
import type { BackupCandidate, AgentFacts, GenerationSource } from "../facts.ts";

/** A copy of the data from which the next generation may begin. */
export interface RestoreCandidate {
  /** A key in the bucket, or `m2` or `m2/set-aside-…` for a copy on a member's volume. */
  readonly name: string;
  readonly rank: LogPosition;
  /** Tie-breaker: among copies of equal rank, the lowest handicap wins. */
  readonly handicap: number;
  /** The member whose volume holds this copy; undefined for a copy in the bucket. */
  readonly holder?: string;
  /** Why the copy is damaged; absent when it is intact. */
  readonly damage?: string;
  readonly source: GenerationSource;
}

/**
 * All copies, the best first. Among equal ones, a member's own copy comes before one in the bucket,
 * and an intact copy of a voter before others, because it is easier to restore.
 *
 * A compromised member can write anything into the bucket. So a copy of a later generation than the
 * record's is ignored, and a source counts as unreadable only if a majority reports that, or this
 * agent found it out itself.
 */
export function rankRestoreCandidates(
  record: ClusterRecord,
  roll: Pick<AgentFacts["roll"], "attestations" | "backups" | "unreadable">,
): RestoreCandidate[] {
  const readable = (sha256: string): boolean =>
    !roll.unreadable.includes(sha256) &&
    roll.attestations.filter(({ unreadable }) => unreadable === sha256).length <
      quorumSize(record.roster.length);
  const exists = ({ rank }: RestoreCandidate): boolean => rank.generation <= record.generation;
  const held = roll.attestations.flatMap(({ member, data, setAside }): RestoreCandidate[] =>
    // A learner that has received nothing has no data.
    [...(data === undefined ? [] : [data]), ...setAside]
      .filter(({ index }) => index > 0)
      .map((holding) => ({
        name: holding.setAside === undefined ? member : `${member}/${holding.setAside}`,
        rank: pickRankFields(holding),
        handicap:
          (holding.damage === undefined ? 0 : 2) +
          (holding.id !== undefined && holding.votersAtLast.includes(holding.id) ? 0 : 1),
        holder: member,
        ...(holding.damage === undefined ? {} : { damage: holding.damage }),
        source: {
          kind: "own",
          rank: pickRankFields(holding),
          ...(holding.setAside === undefined ? {} : { folder: holding.setAside }),
        },
      })),
  );
  const backups = roll.backups
    .filter(({ sha256 }) => readable(sha256))
    .flatMap((backup): RestoreCandidate[] => {
      const { key: name, rank } = backup;
      const alone: RestoreCandidate = {
        name,
        rank,
        handicap: 4,
        source: { kind: "backup", backup },
      };
      return [
        ...(backup.birth === undefined ? [alone] : []),
        ...extendBackupWithLog(backup, readable),
      ];
    });
  const earlier = record.earlierSources
    .filter(({ sha256 }) => readable(sha256))
    .map((named): RestoreCandidate => ({
      name: named.key,
      rank: named.rank,
      handicap: 4,
      source: { kind: "named", ...named },
    }));
  return [...held, ...backups, ...listGenerationSourceCandidate(record, readable), ...earlier]
    .filter(exists)
    .sort((a, b) => compareLogPositions(b.rank, a.rank) || a.handicap - b.handicap);
}

/** A backup with the unbroken log that follows it. Its name is the key of the log's last object. */
function extendBackupWithLog(
  backup: BackupCandidate,
  readable: (sha256: string) => boolean,
): RestoreCandidate[] {
  const pieces = (backup.journal ?? []).filter(({ sha256 }) => readable(sha256));
  const { objects, end: upTo } = findGaplessLog(backup.rank, pieces);
  const last = objects.at(-1);
  return last === undefined
    ? []
    : [
        {
          name: last.key,
          rank: upTo,
          source: { kind: "backup", backup, upTo },
          handicap: backup.byLeader === false ? 5 : 4,
        },
      ];
}

/**
 * The current generation's source as a restore candidate. It ranks just below the generation's
 * first entry, and above every older copy.
 */
function listGenerationSourceCandidate(
  record: ClusterRecord,
  readable: (sha256: string) => boolean,
): RestoreCandidate[] {
  const { source } = record;
  if (source.kind === "new" || !readable(source.sha256)) {
    return [];
  }
  const { key, sha256, rank } = source;
  return [
    {
      name: key,
      rank: { generation: record.generation, term: 0, index: 0 },
      handicap: 4,
      source: { kind: "named", key, sha256, rank },
    },
  ];
}

function pickRankFields({ generation, term, index }: LogPosition): LogPosition {
  return { generation, term, index };
}
