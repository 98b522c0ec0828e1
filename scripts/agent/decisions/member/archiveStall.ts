/** Decides when a follower takes the lead because the leader uploads no log. */

import type { LogPosition } from "../../cluster/logPosition.ts";

/** For how long an entry must be overdue in a bucket that this member reaches. */
const stallSeconds = 60;

/** `unreachable`: this member cannot use the bucket either. */
export type ArchiveLookResult = "archived" | "missing" | "unreachable";

/** Follows one applied entry at a time, until the log archive has it. */
export class ArchiveStallTracker {
  #awaited: LogPosition | undefined;
  #sinceSeconds: number | undefined;
  #hasTakenOver = false;

  /** Whether this member has taken the lead, and has seen no upload since. */
  get hasTakenOver(): boolean {
    return this.#hasTakenOver;
  }

  /** The entry to look for. A new leader gets the whole time, so in a new term there is none yet. */
  chooseEntry(applied: LogPosition, nowSeconds: number): LogPosition | undefined {
    const awaited = this.#awaited;
    if (awaited?.generation === applied.generation && awaited.term === applied.term) return awaited;
    [this.#awaited, this.#sinceSeconds] = [applied, nowSeconds];
    return undefined;
  }

  recordLook(result: ArchiveLookResult, applied: LogPosition, nowSeconds: number): void {
    if (result === "archived") {
      [this.#awaited, this.#sinceSeconds, this.#hasTakenOver] = [applied, nowSeconds, false];
    } else {
      // After an outage, the leader gets the whole time to catch up.
      this.#sinceSeconds = result === "missing" ? (this.#sinceSeconds ?? nowSeconds) : undefined;
    }
  }

  /** Once per stall: if no member can upload, leadership must not go round for ever. */
  shouldTakeOver(journalSeconds: number, nowSeconds: number): boolean {
    const seconds = nowSeconds - (this.#sinceSeconds ?? nowSeconds);
    return !this.#hasTakenOver && seconds >= stallSeconds + journalSeconds;
  }

  recordTakeover(): void {
    this.#hasTakenOver = true;
  }
}
