/**
 * Establishes which member led in each term, by majority report. Any member can upload a log under
 * its own name, and nothing in a log proves that it was committed. So once a term each member also
 * reports which leader it follows, and only a leader's log counts. A report is an empty S3 object:
 * `journal/m3/leaders/g000001-t0000000005-m1` says that m3 follows m1 in term 5 of generation 1.
 */

import { memberNamePattern } from "../../../components/contract/names/memberName.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { zeroPad } from "../../../components/contract/stored/backupKey.ts";
import { quorumSize } from "./record.ts";

/** A member's report of which leader it followed in one term. */
export interface LeaderReport {
  /** The reporting member. */
  readonly member: string;
  readonly generation: number;
  readonly term: number;
  readonly leader: string;
}

/** The leader of each term, as named by a majority of the members. */
export type LeadersByTerm = ReadonlyMap<number, string>;

/** S3 prefix of a member's leader reports for one generation. */
export function buildLeaderReportPrefix(member: string, generation: number): string {
  return `${bucketKeys.leaderReports(member)}g${zeroPad(generation, 6)}-`;
}

export function buildLeaderReportKey({ member, generation, term, leader }: LeaderReport): string {
  return `${buildLeaderReportPrefix(member, generation)}t${zeroPad(term, 10)}-${leader}`;
}

const leaderReportKeyPattern = new RegExp(
  String.raw`^journal/(${memberNamePattern})/leaders/g(\d{6})-t(\d{10})-(${memberNamePattern})$`,
);

/** Returns undefined for anything that is not the key of a leader report. */
export function parseLeaderReportKey(key: string): LeaderReport | undefined {
  const found = leaderReportKeyPattern.exec(key);
  if (found === null) return undefined;
  const [, member = "", generation, term, leader = ""] = found;
  return { member, generation: Number(generation), term: Number(term), leader };
}

/**
 * The leaders that a majority of the roster names. A roster has two members only while growing from
 * or shrinking to m1 alone, and the second may have no vote or machine yet, so m1's report is
 * enough then.
 */
export function findMajorityLeaders(
  reports: readonly LeaderReport[],
  members: readonly string[],
): LeadersByTerm {
  const roster = members.length === 2 && members.includes("m1") ? ["m1"] : members;
  const reporters = new Map<string, Set<string>>();
  const leaders = new Map<number, string>();
  for (const { member, term, leader } of reports) {
    if (!roster.includes(member)) continue;
    const claim = `${term} ${leader}`;
    const named = (reporters.get(claim) ?? new Set()).add(member);
    reporters.set(claim, named);
    if (named.size >= quorumSize(roster.length)) leaders.set(term, leader);
  }
  return leaders;
}
