/**
 * Which member led in which term, as reported by more than half of the members. Every member may write a log into the bucket under its own name, and
 * nothing in a log proves that others agreed to it. So each member also reports there, once a term, which leader it follows, and only a
 * leader's log counts. Such a report is an empty object: `journal/m3/leaders/g000001-t0000000005-m1` says that m3 follows m1 in term 5 of
 * generation 1.
 */

import { memberNamePattern } from "../../../components/contract/memberName.ts";
import { storage } from "../../../components/contract/storage.ts";
import { padded } from "./backupKey.ts";
import { quorumOf } from "./record.ts";

/** One member's report about one term. */
export interface LeaderWord {
  /** The reporting member. */
  readonly member: string;
  readonly generation: number;
  readonly term: number;
  readonly leader: string;
}

/** The leader of each term that more than half of the members name. */
export type Leaders = ReadonlyMap<number, string>;

/** Prefix of a member's reports about a generation. */
export function leadersPrefix(member: string, generation: number): string {
  return `${storage.leaderReports(member)}g${padded(generation, 6)}-`;
}

/** The key of a report. */
export function leaderKey({ member, generation, term, leader }: LeaderWord): string {
  return `${leadersPrefix(member, generation)}t${padded(term, 10)}-${leader}`;
}

const pattern = new RegExp(
  String.raw`^journal/(${memberNamePattern})/leaders/g(\d{6})-t(\d{10})-(${memberNamePattern})$`,
);

/** Parses a key; undefined for any other text. */
export function parseLeaderKey(key: string): LeaderWord | undefined {
  const found = pattern.exec(key);
  if (found === null) return undefined;
  const [, member = "", generation, term, leader = ""] = found;
  return { member, generation: Number(generation), term: Number(term), leader };
}

/**
 * The leaders on which more than half of the roster agree. Two members exist only on the way from or to one, which is m1, and the second
 * may have no vote or no machine yet. So m1's report is enough then, as it is when m1 is alone.
 */
export function leadersByMost(words: readonly LeaderWord[], members: readonly string[]): Leaders {
  const roster = members.length === 2 && members.includes("m1") ? ["m1"] : members;
  const sayers = new Map<string, Set<string>>();
  const leaders = new Map<number, string>();
  for (const { member, term, leader } of words) {
    if (!roster.includes(member)) continue;
    const claim = `${term} ${leader}`;
    const named = (sayers.get(claim) ?? new Set()).add(member);
    sayers.set(claim, named);
    if (named.size >= quorumOf(roster.length)) leaders.set(term, leader);
  }
  return leaders;
}
