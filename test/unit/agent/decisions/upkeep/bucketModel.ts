/**
 * A versioned bucket and its replica, which expire objects by the real lifecycle rules, and the runs
 * of `pulumi up` that set those rules. Times are in milliseconds since 1970.
 */

import { isDeepStrictEqual } from "node:util";
import type { RemovedMembers } from "../../../../../components/contract/stored/runRecords.ts";
import {
  buildBucketLifecycleRules,
  buildReplicaLifecycleRules,
} from "../../../../../components/plan/bucketLifecycle.ts";
import {
  completeMemberRemovals,
  listExpiringMembers,
  planMemberRemovals,
} from "../../../../../components/plan/changes/removedMembers.ts";

export const dayMs = 86_400_000;

interface Rule {
  readonly filter: { prefix?: string; and?: { prefix: string; tags: Record<string, string> } };
  readonly expiration?: { days?: number };
  readonly noncurrentVersionExpiration?: { noncurrentDays: number };
}

export interface Version {
  readonly key: string;
  readonly bytes: number;
  readonly storedAt: number;
  tag?: { readonly key: string; readonly value: string };
  expiredAt?: number;
  /** What the rules give it, until they or its tag change. */
  days?: { readonly current: number; readonly noncurrent: number };
}

/** S3 adds a rule's days to a time, and rounds that up to midnight UTC. */
const addDays = (time: number, days: number) => Math.ceil(time / dayMs + days) * dayMs;

export class BucketModel {
  readonly current = new Map<string, Version>();
  noncurrent: Version[] = [];
  /** Every version that has ever expired. */
  readonly expired: Version[] = [];
  #rules: readonly Rule[] = [];

  listVersions() {
    return [...this.current.values(), ...this.noncurrent];
  }

  setRules(rules: readonly Rule[]) {
    if (isDeepStrictEqual(rules, this.#rules)) return;
    this.#rules = rules;
    for (const version of this.listVersions()) version.days = undefined;
  }

  /** Of several rules that match, the one with the fewest days counts. */
  #findDays({ key, tag }: Version) {
    let [current, noncurrent] = [Infinity, Infinity];
    for (const { filter, expiration, noncurrentVersionExpiration } of this.#rules) {
      const { and, prefix = and?.prefix ?? "" } = filter;
      const hasTag = and === undefined || (tag !== undefined && and.tags[tag.key] === tag.value);
      if (!hasTag || !key.startsWith(prefix)) continue;
      current = Math.min(current, expiration?.days ?? Infinity);
      noncurrent = Math.min(noncurrent, noncurrentVersionExpiration?.noncurrentDays ?? Infinity);
    }
    return { current, noncurrent };
  }

  applyRules(now: number) {
    for (const version of this.current.values()) {
      version.days ??= this.#findDays(version);
      if (now < addDays(version.storedAt, version.days.current)) continue;
      this.current.delete(version.key);
      version.expiredAt = now;
      this.noncurrent.push(version);
      this.expired.push(version);
    }
    this.noncurrent = this.noncurrent.filter((version) => {
      version.days ??= this.#findDays(version);
      return now < addDays(version.expiredAt ?? now, version.days.noncurrent);
    });
  }
}

/** S3 replicates new objects and tags, but no deletions. */
export class ClusterBuckets {
  readonly original = new BucketModel();
  readonly replica = new BucketModel();
  readonly all: readonly BucketModel[];
  /** Without this, tags still arrive, as they may when only the replica's encryption is broken. */
  replicatesObjects = true;
  readonly #keepDays: number;
  /** Undefined while 0.5.0 runs, which recorded no removed members. */
  #removed: RemovedMembers | undefined;
  #members: readonly string[] = [];
  #run = 0;

  constructor(keepDays: number, hasReplica = true) {
    this.#keepDays = keepDays;
    this.all = hasReplica ? [this.original, this.replica] : [this.original];
    this.#setRules([]);
  }

  put(key: string, storedAt: number, bytes = 0) {
    for (const { current } of this.replicatesObjects ? this.all : [this.original])
      current.set(key, {
        key,
        storedAt,
        bytes,
        tag: undefined,
        expiredAt: undefined,
        days: undefined,
      });
  }

  tag(key: string, tag: NonNullable<Version["tag"]>) {
    for (const { current } of this.all)
      Object.assign(current.get(key) ?? {}, { tag, days: undefined });
  }

  applyRules(now: number) {
    for (const bucket of this.all) bucket.applyRules(now);
  }

  /** @param backUp takes a checked backup on m1, and returns whether that has worked */
  runPulumiUp(members: readonly string[], now: number, backUp: () => boolean) {
    const writers = [...this.original.current.keys()].flatMap(
      (key) => /^(?:backups|journal)\/(m\d)\//.exec(key)?.[1] ?? [],
    );
    const others = [...this.#members, ...(this.#removed === undefined ? writers : [])];
    const removals = planMemberRemovals(this.#removed ?? {}, others, members.length);
    this.#setRules(listExpiringMembers(removals, this.#keepDays, now));
    this.#run += 1;
    this.#members = [...new Set([...this.#members, ...members])];
    if (removals.pending.length > 0 && !backUp()) return;
    this.#removed = completeMemberRemovals(removals, this.#run, now);
    this.#members = members;
  }

  #setRules(removedMembers: readonly string[]) {
    this.original.setRules(buildBucketLifecycleRules(this.#keepDays, removedMembers));
    this.replica.setRules(buildReplicaLifecycleRules(this.#keepDays, removedMembers));
  }
}
