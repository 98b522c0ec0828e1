/**
 * Works out which raft log entry created each revision. An entry alone does not show that: a
 * transaction may have taken either branch, and a request may have been rejected when applied. But
 * revisions are created in log order, each by one entry, and the database shows what each revision
 * changed.
 */

import { isDeepStrictEqual } from "node:util";

import { etcdAdminUsers, etcdRootUser } from "../../../components/contract/access/accessControl.ts";
import type { KeyHistoryEntry } from "../../../components/contract/api/pastKeys.ts";

/**
 * A change of one key, as the database has it. Keys are strings of bytes (latin1), so that they
 * compare as in etcd.
 */
export interface StoredKeyChange {
  readonly key: string;
  readonly deleted: boolean;
  /** CRC-32C of the value; absent for a deletion. */
  readonly checksum?: number;
  /**
   * The key's lease, 0 for none; for a deletion, the lease that the key had. Absent when it is not
   * known.
   */
  readonly lease?: bigint;
  /** The key's new value; set only if the caller asked for values. */
  readonly value?: Buffer;
}

/** Everything that one revision has changed. */
export interface RevisionChanges {
  readonly revision: number;
  readonly changes: readonly StoredKeyChange[];
}

/** What a request may do to keys. */
export type KeyOperation =
  /** A put without a checksum keeps the key's current value, and one without a lease its lease. */
  | {
      readonly kind: "put";
      readonly key: string;
      readonly checksum?: number | undefined;
      readonly lease?: bigint | undefined;
    }
  /** As in etcd: an empty `end` means one key, and a zero byte all keys from `key` on. */
  | { readonly kind: "delete"; readonly key: string; readonly end: string }
  | { readonly kind: "revoke"; readonly lease: bigint };

/** An entry of the log that may have changed keys. */
export interface LoggedRequest {
  readonly index: number;
  /** When the entry was known to be committed: ms since 1970, by the leader's clock. */
  readonly at: number;
  /** When the entry was known not to be committed yet, if that is notably earlier. */
  readonly earliestAt?: number | undefined;
  /** The user that sent the request; absent for etcd's own requests while auth is disabled. */
  readonly user?: string | undefined;
  /** The version of etcd's users and roles; at most 1 if there never were any. */
  readonly authRevision?: bigint | undefined;
  readonly isTransaction?: boolean | undefined;
  readonly effects: readonly KeyOperation[];
}

/**
 * A revision, with the first and last log entry that can have created it. The two differ when
 * several requests would have had the same effect.
 */
export interface AttributedRevision
  extends RevisionChanges, Pick<KeyHistoryEntry, "at" | "latestAt" | "user" | "cause"> {
  readonly first: LoggedRequest;
  readonly last: LoggedRequest;
}

/**
 * Matches consecutive revisions to the requests that created them, from the same part of the log.
 * Throws if a revision matches no request.
 */
export function matchRevisionsToRequests(
  revisions: readonly RevisionChanges[],
  requests: readonly LoggedRequest[],
): AttributedRevision[] {
  const firsts = matchEarliestRequests(revisions, requests);
  // If every request has made a revision, no other match is possible.
  const lasts =
    revisions.length === requests.length
      ? firsts
      : matchEarliestRequests([...revisions].reverse(), [...requests].reverse())
          .map((place) => requests.length - 1 - place)
          .reverse();
  const hasSameUser = createRunTest(requests, (a, b) => a.user === b.user);
  const hasSameCause = createRunTest(
    requests,
    (a, b) => findLeaseRevokeCause(a) === findLeaseRevokeCause(b),
  );
  const areRetries = createRunTest(requests, isRetriedRequest);
  let previous = -1;
  return revisions.map((revision, place) => {
    const from = firsts[place] ?? 0;
    const to = lasts[place] ?? 0;
    const first = requests[from];
    const last = requests[to];
    if (first === undefined || last === undefined) throw new Error("a revision without a place");
    // The first delete request that finds the keys removes them, unless etcd denies it permission.
    // In that case etcd would have denied its retries too.
    const isPermitted = areRetries(from, to) || isAlwaysPermitted(first);
    const end =
      from > previous && isPermitted && deletesUnconditionally(first, revision) ? from : to;
    previous = end;
    const cause = hasSameCause(from, end) ? findLeaseRevokeCause(first) : undefined;
    const isUserKnown = hasSameUser(from, end) && cause !== "leaseExpired";
    const user = isUserKnown ? first.user : undefined;
    const latestAt = end === from || last.at === first.at ? undefined : last.at;
    const { changes } = revision;
    return {
      revision: revision.revision,
      changes,
      first,
      last,
      at: first.at,
      latestAt,
      user,
      cause,
    };
  });
}

/**
 * Returns a test of whether the requests between two array indexes are all alike. Its `from` must
 * not decrease from call to call.
 */
function createRunTest(
  requests: readonly LoggedRequest[],
  isAlike: (a: LoggedRequest, b: LoggedRequest) => boolean,
): (from: number, to: number) => boolean {
  let end = 0;
  return (from, to) => {
    for (end = Math.max(end, from); end < to; end += 1) {
      const [request, next] = [requests[end], requests[end + 1]];
      if (!request || !next || !isAlike(request, next)) return false;
    }
    return true;
  };
}

/** etcd revokes an expired lease as root or without a user; no client certificate can do so. */
function findLeaseRevokeCause({
  effects: [effect],
  user = etcdRootUser,
}: LoggedRequest): KeyHistoryEntry["cause"] {
  if (effect?.kind !== "revoke") return undefined;
  return user === etcdRootUser ? "leaseExpired" : "leaseRevoked";
}

const isRetriedRequest = (a: LoggedRequest, b: LoggedRequest): boolean =>
  a.effects[0]?.kind !== "put" &&
  a.user === b.user &&
  a.authRevision === b.authRevision &&
  isDeepStrictEqual(a.effects, b.effects);

const isAlwaysPermitted = ({ user = "", authRevision }: LoggedRequest): boolean =>
  (authRevision !== undefined && authRevision <= 1n) || etcdAdminUsers.includes(user);

/** Whether a request that matches a revision deletes that revision's keys unconditionally. */
function deletesUnconditionally(
  { effects: [effect], isTransaction }: LoggedRequest,
  made: RevisionChanges,
): boolean {
  if (effect?.kind !== "revoke") return effect?.kind === "delete" && isTransaction !== true;
  return made.changes.some(({ lease }) => lease === effect.lease);
}

/** Greedily matches each revision to the next request that can have created it; returns indexes. */
function matchEarliestRequests(
  revisions: readonly RevisionChanges[],
  requests: readonly LoggedRequest[],
): number[] {
  let next = 0;
  return revisions.map((revision) => {
    let request = requests[next];
    while (request !== undefined && !canHaveCreatedRevision(request, revision)) {
      next += 1;
      request = requests[next];
    }
    if (request === undefined) {
      throw new Error(`no entry of the log can have made revision ${revision.revision}`);
    }
    next += 1;
    return next - 1;
  });
}

export function canHaveCreatedRevision(
  { effects }: LoggedRequest,
  { changes }: RevisionChanges,
): boolean {
  // Changes come in the order of their operations, so each search starts at the last match.
  let place = 0;
  return changes.every((change) => {
    for (const end = place + effects.length; place < end; place += 1) {
      const effect = effects[place % effects.length];
      if (effect !== undefined && doesOperationMatchChange(effect, change)) return true;
    }
    return false;
  });
}

/** Whether a request has a put whose outcome depends on what its key had before. */
export const keepsValueOrLease = ({ effects }: LoggedRequest): boolean =>
  effects.some(
    (each) => each.kind === "put" && (each.checksum === undefined || each.lease === undefined),
  );

function doesOperationMatchChange(
  effect: KeyOperation,
  { key, deleted, checksum, lease }: StoredKeyChange,
): boolean {
  switch (effect.kind) {
    case "put":
      return (
        !deleted &&
        key === effect.key &&
        (effect.checksum ?? checksum) === checksum &&
        (effect.lease ?? lease) === lease
      );
    case "delete":
      return deleted && isKeyInRange(key, effect);
    case "revoke":
      return deleted && (lease ?? effect.lease) === effect.lease;
  }
}

function isKeyInRange(key: string, range: { readonly key: string; readonly end: string }): boolean {
  return range.end === ""
    ? key === range.key
    : key >= range.key && (range.end === "\0" || key < range.end);
}
