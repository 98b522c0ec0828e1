/** Checks the revisions that were read from the log against those that the cluster had. Pure. */

import type { ReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import type { AttributedRevision } from "../cluster/keyHistory.ts";
import { findReplayMismatch, type RevisionReading } from "../cluster/revisionReadings.ts";

/** The revision after a log entry. */
export interface EntryRevision {
  readonly index: number;
  readonly revision: number;
}

/** The first difference, and the last entry before it at which the revisions were the same. */
export interface HistoryMismatch extends ReplayMismatch {
  readonly agreed: EntryRevision;
}

interface PendingReading {
  readonly reading: RevisionReading;
  /** The lowest revision after the reading's entry, if several entries can have made the next. */
  lowest?: number;
}

export class ReplayCheck {
  /** In log order. */
  readonly #pending: PendingReading[] = [];
  #last: EntryRevision;
  #agreed: EntryRevision;
  #mismatch: ReplayMismatch | undefined;

  constructor(start: EntryRevision) {
    this.#last = start;
    this.#agreed = start;
  }

  /** A reading counts only if it is added before the revisions that follow its entry. */
  addReading(reading: RevisionReading): void {
    if (reading.index < this.#last.index) return;
    const before = this.#pending.findLastIndex((each) => each.reading.index <= reading.index);
    this.#pending.splice(before + 1, 0, { reading });
  }

  /** Takes all revisions, in order. */
  addRevisions(revisions: readonly AttributedRevision[]): void {
    for (const { revision, first, last } of revisions) {
      this.#compareBefore(first.index);
      for (const each of this.#pending) {
        if (each.reading.index >= last.index) break;
        each.lowest ??= revision - 1;
      }
      this.#last = { index: last.index, revision };
    }
  }

  /** The first difference, once all revisions up to an entry are added. */
  findMismatch(index: number): HistoryMismatch | undefined {
    this.#compareBefore(index + 1);
    const later = this.#pending.map(({ reading }) => reading);
    const mismatch = this.#mismatch ?? findReplayMismatch(later, { ...this.#last, index });
    return mismatch && { ...mismatch, agreed: this.#agreed };
  }

  #compareBefore(index: number): void {
    const highest = this.#last.revision;
    for (let next = this.#pending[0]; next && next.reading.index < index; next = this.#pending[0]) {
      this.#pending.shift();
      const { reading, lowest = highest } = next;
      const nearest = Math.min(Math.max(reading.min, lowest), highest);
      const replayed = { index: reading.index, revision: nearest };
      this.#mismatch ??= findReplayMismatch([reading], replayed);
      const isExact = reading.min === reading.max && lowest === highest;
      if (isExact && this.#mismatch === undefined) this.#agreed = replayed;
    }
  }
}
