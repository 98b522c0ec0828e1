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
  #lastStoredAt: number | undefined;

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

  /**
   * Counts the wait from the leader's newest upload, because one that is behind is no worse than its
   * successor would be. An upload counts once, so a clock that is late cannot keep it young.
   *
   * @param storedAt by S3's clock, and `now` by this machine's, in milliseconds since 1970
   */
  recordUpload(storedAt: number | undefined, now: number, nowSeconds: number): void {
    if (storedAt === undefined || storedAt === this.#lastStoredAt) return;
    this.#lastStoredAt = storedAt;
    const storedSeconds = nowSeconds - Math.max(0, now - storedAt) / 1000;
    this.#sinceSeconds = Math.max(this.#sinceSeconds ?? storedSeconds, storedSeconds);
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
