/**
 * Decides when to defragment a member. A compaction frees space inside the database's file. Only
 * defragmentation returns that space, and a member serves no requests during it.
 *
 * Only the leader's agent acts, on one member at a time. If leadership moves, the new leader's
 * agent sees that the member being defragmented is not healthy, and waits.
 */

import { z } from "zod";

import { compareMemberNames, type EtcdAlarm } from "../../cluster/memberList.ts";

/** Minimum size and free share for a defragmentation, as in OpenShift's cluster-etcd-operator. */
const minDefragDbBytes = 100_000_000;
const minDefragFreeShare = 0.45;

/** The share of the quota at which the alarm db-near-quota is raised. */
const urgentQuotaShare = 0.8;

/** With at most this share of the quota in use, a defragmentation clears db-near-quota for good. */
const clearingQuotaShare = 0.75;

const hourMs = 3_600_000;

/** Space counts as free for good after this long, which outlasts the pause of a daily job. */
const minFreeMs = 26 * hourMs;

/** A leader hands over only after leading for this long, because its successor prolongs all leases. */
const minLeadMs = 24 * hourMs;

const defragRetryMs = hourMs;

/** By member, the size of a file that is much larger than its data, and since when it has been. */
export const oversizedFilesSchema = z.record(
  z.string(),
  z.object({ dbBytes: z.number(), since: z.number() }),
);

export type OversizedFiles = z.infer<typeof oversizedFilesSchema>;

/** A member's role and database size, as its own etcd reports them. */
export interface DefragMember {
  readonly name: string;
  readonly id: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  /** Whether the member answers a linearizable read. */
  readonly healthy: boolean;
  readonly dbBytes: number;
  readonly inUseBytes: number;
}

export interface DefragFacts {
  readonly self: string;
  /** Members that answer. */
  readonly members: readonly DefragMember[];
  /** Number of members in the roster. */
  readonly expected: number;
  readonly alarms: readonly EtcdAlarm[];
  readonly oversized: OversizedFiles;
  /** Since when this machine has seen its member lead without a break. */
  readonly leadsSince: number;
  /** When this machine last tried to defragment each member, or to hand over for its own. */
  readonly defragmentedAt: Readonly<Record<string, number>>;
  readonly now: number;
  /** Set while the maintenance window is closed: only a database near its quota cannot wait. */
  readonly outsideWindow?: { readonly quotaBytes: number } | undefined;
}

export type DefragAction =
  | { readonly kind: "idle"; readonly reason: string }
  | { readonly kind: "defragment"; readonly member: string }
  /** The leader is the next to be defragmented, so it transfers leadership first. */
  | { readonly kind: "handOver"; readonly to: string };

const skipDefrag = (reason: string): DefragAction => ({ kind: "idle", reason });

/** Sorts followers by member number, and the leader last. */
function sortFollowersFirst(members: readonly DefragMember[]): DefragMember[] {
  return [...members].sort(
    (a, b) => Number(a.isLeader) - Number(b.isLeader) || compareMemberNames(a.name, b.name),
  );
}

/**
 * Notes which files a defragmentation would shrink by enough. A file's wait restarts when its space
 * is used again. It also restarts when the file grows, which reveals a peak between two looks.
 */
export function trackOversizedFiles(
  before: OversizedFiles,
  members: readonly DefragMember[],
  quotaBytes: number,
  now: number,
): OversizedFiles {
  const files = new Map(Object.entries(before));
  for (const { name, dbBytes, inUseBytes } of members) {
    const isMostlyFree = (dbBytes - inUseBytes) / dbBytes >= minDefragFreeShare;
    const clearsAlarm =
      dbBytes > urgentQuotaShare * quotaBytes && inUseBytes <= clearingQuotaShare * quotaBytes;
    if (dbBytes >= minDefragDbBytes && (isMostlyFree || clearsAlarm)) {
      const last = before[name];
      const since = last?.dbBytes === dbBytes ? Math.min(last.since, now) : now;
      files.set(name, { dbBytes, since });
    } else {
      files.delete(name);
    }
  }
  return Object.fromEntries(files);
}

/** Decides what the leader's agent does next about the members' database space. */
export function chooseDefragAction(facts: DefragFacts): DefragAction {
  const { self, members, alarms } = facts;
  if (members.find(({ name }) => name === self)?.isLeader !== true) {
    return skipDefrag("another member leads");
  }
  if (alarms.some(({ kind }) => kind === "Corrupt")) {
    return skipDefrag("a CORRUPT alarm is raised");
  }
  if (alarms.some(({ kind }) => kind === "Nospace")) {
    return skipDefrag("a NOSPACE alarm is being cleared");
  }
  if (members.length < facts.expected || members.some(({ healthy }) => !healthy)) {
    return skipDefrag("not all members are healthy");
  }
  if (members.some(({ isLearner }) => isLearner)) {
    return skipDefrag("a learner is catching up");
  }
  const next = sortFollowersFirst(members).find((member) => isWorthDefragmenting(member, facts));
  if (next === undefined) {
    return skipDefrag("no database has enough free space to give back");
  }
  if (!next.isLeader || members.length === 1) return { kind: "defragment", member: next.name };
  if (facts.now - facts.leadsSince < minLeadMs) {
    return skipDefrag("this member has not led for a day yet");
  }
  // A successor with an oversized file would have to hand over again.
  const fit = sortFollowersFirst(members).filter(({ name }) => !(name in facts.oversized));
  // Further hand-overs go round the followers, because one whose agent is stopped defragments no file.
  const successor = fit[Math.floor((facts.defragmentedAt[self] ?? 0) / minLeadMs) % fit.length];
  return successor === undefined
    ? skipDefrag("no follower is defragmented yet")
    : { kind: "handOver", to: successor.name };
}

function isWorthDefragmenting(
  { name, dbBytes }: DefragMember,
  { oversized, defragmentedAt, now, outsideWindow }: DefragFacts,
): boolean {
  const last = defragmentedAt[name];
  return (
    now - (oversized[name]?.since ?? now) >= minFreeMs &&
    dbBytes >= urgentQuotaShare * (outsideWindow?.quotaBytes ?? 0) &&
    (last === undefined || now < last || now - last >= defragRetryMs)
  );
}
