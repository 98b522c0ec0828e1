/**
 * Matches any number of revisions to their requests in bounded memory, with the same result as
 * `matchRevisionsToRequests` over all of them.
 *
 * Each batch ends at a pin: a revision that only one request so far can have made. The pin also
 * opens the next batch, which checks that it still has no other candidate. So the results are
 * proven only when the last batch has passed, whose end is known.
 */

import {
  canHaveCreatedRevision,
  matchRevisionsToRequests,
  type AttributedRevision,
  type LoggedRequest,
  type RevisionChanges,
} from "./keyHistory.ts";

/** The share of a batch in which its pin is chosen: later requests rarely unsettle an early one. */
const pinnableShare = 0.9;

const isUnambiguous = ({ first, last }: AttributedRevision): boolean => first === last;

export class RevisionMatcher {
  readonly #requests: LoggedRequest[] = [];
  readonly #revisions: RevisionChanges[] = [];
  #hasPin = false;

  /** Adds the next request. Returns whether it can have made `next`, which is then added too. */
  addRequest(request: LoggedRequest, next: RevisionChanges | undefined): boolean {
    this.#requests.push(request);
    if (next === undefined || !canHaveCreatedRevision(request, next)) return false;
    this.#revisions.push(next);
    return true;
  }

  /**
   * Returns the revisions up to a new pin, or all that are left. Throws if the last pin does not
   * hold: all earlier results are then void.
   */
  takeBatch(isLast: boolean): AttributedRevision[] {
    const matched = matchRevisionsToRequests(this.#revisions, this.#requests);
    const start = this.#hasPin ? 1 : 0;
    if (!matched.slice(0, start).every(isUnambiguous)) {
      throw new Error("requests that are far apart can have made the same revision");
    }
    if (isLast) return matched.slice(start);
    const place = matched.slice(0, pinnableShare * matched.length).findLastIndex(isUnambiguous);
    const pin = matched[place];
    if (pin === undefined) return [];
    this.#revisions.splice(0, place);
    this.#requests.splice(0, this.#requests.indexOf(pin.first));
    this.#hasPin = true;
    return matched.slice(start, place + 1);
  }
}
