/** What a member does when its keys differ from another member's, outside of a roll call. */

import type { ClusterRecord } from "../../cluster/record.ts";
import type { AgentAction, AgentFacts, LiveEtcdFacts, KeyMismatch } from "../facts.ts";
import type { KeyHashComparison } from "../consistency/keyHashes.ts";
import { planWithoutQuorum } from "../recovery/quorumLoss.ts";

/** Seconds before starting etcd again after it has failed its initial corruption check. */
const mismatchRetrySeconds = 60;

/**
 * Remembers a mismatch until etcd is started again. Safety does not depend on this memory: a new
 * agent process starts etcd, and finds the mismatch again.
 */
export class KeyMismatchTracker {
  #found: (Omit<KeyMismatch, "mayRetry"> & { readonly retryAt: number }) | undefined;
  #wasStopped = false;
  /** Whether all other members agreed with each other when etcd was last started. */
  #startedBesideMajority = false;

  /**
   * Records that etcd refuses to start, because its corruption check found other keys on a peer.
   */
  recordFailedCheck(nowSeconds: number): void {
    this.#found = {
      reason: "etcd does not start, because its keys differ from a peer's",
      isOutvoted: false,
      retryAt: nowSeconds + mismatchRetrySeconds,
    };
  }

  /** Records the result of comparing the running members' keys; `id` is this member's. */
  recordComparison({ different, isUndecided, mismatch }: KeyHashComparison, id: string): void {
    const isOutvoted = different.includes(id);
    if (mismatch !== undefined && (isOutvoted || isUndecided)) {
      this.#found = { reason: mismatch, isOutvoted, retryAt: Infinity };
    }
    this.#startedBesideMajority = false;
  }

  /** Call at the start of every round. Returns whether a key mismatch is still unresolved. */
  beginRound(running: boolean, disk: AgentFacts["disk"]): boolean {
    // A roll call compares the keys itself, and damaged data never starts.
    if (disk.kind !== "data" || disk.held !== undefined || disk.damage !== undefined) {
      this.#found = undefined;
      this.#startedBesideMajority = false;
    }
    if (running && this.#wasStopped) this.#found = undefined;
    return this.#found !== undefined;
  }

  get hasMismatch(): boolean {
    return this.#found !== undefined;
  }

  /** Call at the end of every round. Returns the key mismatch, if any, for the round's facts. */
  endRound(
    { running, othersAgree }: Pick<LiveEtcdFacts, "running" | "othersAgree">,
    nowSeconds: number,
  ): Pick<LiveEtcdFacts, "mismatch"> {
    const found = this.#found;
    const hasJustStopped = !running && !this.#wasStopped;
    this.#wasStopped = !running;
    if (found === undefined) return {};
    // The peers are a majority, and agreed both before and after etcd's corruption check failed, so
    // this member's keys are the wrong ones.
    if (hasJustStopped && othersAgree && this.#startedBesideMajority) {
      this.#found = { ...found, isOutvoted: true };
    }
    this.#startedBesideMajority = othersAgree;
    const { reason, isOutvoted, retryAt } = this.#found ?? found;
    return { mismatch: { reason, isOutvoted, mayRetry: othersAgree || nowSeconds >= retryAt } };
  }
}

/** Takes a member out of service while its keys may be wrong. This needs no cluster record. */
export function stopForMismatch({ mismatch, running }: LiveEtcdFacts): AgentAction | undefined {
  if (mismatch?.isOutvoted === true) return { kind: "markCorrupt", because: mismatch.reason };
  return mismatch !== undefined && running ? { kind: "stop", because: mismatch.reason } : undefined;
}

/**
 * The next action of a member that is stopped for a key mismatch; undefined if etcd may start
 * again. Without a quorum the member asks for a roll call, in which all compare their keys.
 */
export function resolveMismatch(
  facts: AgentFacts,
  record: ClusterRecord,
  { reason, mayRetry }: KeyMismatch,
): AgentAction | undefined {
  const { live } = facts;
  const action: AgentAction = live.quorum
    ? (waitForPeersToAgree(live) ?? { kind: "wait", name: "damaged", needs: "the others to agree" })
    : planWithoutQuorum(facts, record, "damaged");
  if (action.kind !== "wait") return action;
  const needs = `${action.needs}. etcd is stopped here: ${reason}`;
  return mayRetry ? undefined : { ...action, needs };
}

/**
 * The next action of a stopped member while the serving members' keys differ; undefined if they
 * agree. The CORRUPT alarm stops their writes, and makes their agents compare keys.
 */
export function waitForPeersToAgree({ othersDiffer }: LiveEtcdFacts): AgentAction | undefined {
  if (othersDiffer === undefined) return undefined;
  const { reason, accused, isAlarmRaised } = othersDiffer;
  return isAlarmRaised
    ? { kind: "wait", name: "damaged", needs: `the other members to agree: ${reason}` }
    : { kind: "raiseCorrupt", accused, because: reason };
}
