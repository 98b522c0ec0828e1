/** Words the notices of possible data loss, which `status` shows for a week. */

import type { LossNotice } from "../../../../components/contract/stored/lossNotices.ts";
import { compareLogPositions, type LogPosition } from "../../cluster/logPosition.ts";
import type { GenerationSource } from "../facts.ts";

/** What an automatic recovery has made of the copy that it chose. */
export interface RecoveredData {
  readonly rank: LogPosition;
  /** The revision of the last change of a key. */
  readonly revision: number;
}

type ChosenCopy = Exclude<GenerationSource, { kind: "new" }>;

/** `generation` is the one that ends. */
export function describeRecoveryLoss(
  member: string,
  generation: number,
  source: ChosenCopy,
  { rank, revision }: RecoveredData,
): LossNotice {
  const { copy, words, until } = describeChosenCopy(member, source, rank);
  const time = until === undefined ? "" : ` (about ${formatUtcSecond(until)})`;
  const missing = [
    `writes after revision ${revision}${time}`,
    ...(rank.generation < generation
      ? [`all writes since generation ${rank.generation} ended`]
      : []),
  ];
  return {
    what: `the cluster recovered from ${words}, as generation ${generation + 1}`,
    copy,
    missing: missing.join(", and "),
  };
}

const formatUtcSecond = (time: number): string => new Date(time).toISOString().replace(/\.\d+/, "");

/** The copy's name as `restore --copy` takes it, and the time that it reaches, if that is known. */
function describeChosenCopy(
  member: string,
  source: ChosenCopy,
  end: LogPosition,
): { copy: string; words: string; until?: number | undefined } {
  switch (source.kind) {
    case "own": {
      const copy = source.folder === undefined ? member : `${member}/${source.folder}`;
      return { copy, words: `the copy on ${copy}` };
    }
    case "named":
      return { copy: source.key, words: `the snapshot ${source.key}` };
    case "backup": {
      const { key, journal = [] } = source.backup;
      const last = journal.find(({ rank }) => compareLogPositions(rank, end) === 0);
      return source.upTo === undefined
        ? { copy: key, words: `the backup ${key}` }
        : {
            copy: last?.key ?? key,
            words: `${key} and the log archive`,
            until: last?.committedAt,
          };
    }
  }
}

export function describeDivergenceLoss(member: string, volumeId: string): LossNotice {
  return {
    what: `${member} gave up its data for the majority's, because they differed`,
    copy: volumeId,
    missing: `writes that only ${member} had applied; its old copy was kept on ${volumeId}`,
  };
}

/** @param isExact unset if only the last compaction is known, which may not be the one at fault */
export function describeVanishedKeys(revision: number, isExact = true): LossNotice {
  const writer = `revision ${revision}${isExact ? "" : " or an earlier one"}`;
  return {
    what: "a compaction of etcd deleted live keys",
    copy: "the backups and the log archive",
    missing: `keys that ${writer} wrote; \`etcd-cluster runbook keys-have-vanished\` brings them back`,
  };
}

/** How a generation's source differs from a replay of the generation before it. */
export interface SourceDamage {
  /** The key of the backup that the replay began with. */
  readonly backup: string;
  /** The last revision that was compared. */
  readonly upTo: number;
  /** How many stored changes of keys differ. */
  readonly count: number;
}

/** `member` is the one whose data became the source of `generation`. */
export function describeDamagedValues(
  member: string,
  generation: number,
  { backup, upTo, count }: SourceDamage,
): LossNotice {
  const values = count === 1 ? "1 damaged value" : `${count} damaged values`;
  return {
    what: `generation ${generation} began with ${values} from the copy on ${member}`,
    copy: backup,
    missing: `the right values, which the bucket has before revision ${upTo + 1}; \`etcd-cluster runbook values-are-damaged\` brings them back`,
  };
}
