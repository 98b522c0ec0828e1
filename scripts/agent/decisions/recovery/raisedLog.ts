/** Decides whether a generation's raft log begins above the indexes of all earlier logins. */

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { quorumSize, type ClusterRecord } from "../../cluster/record.ts";

/**
 * Whether this member offers to restore with a raised log. Without access control no client has a
 * token, and the most cautious settings leave every write of the data to etcd's tools.
 */
export function offersRaisedLog({
  access,
  recovery,
  backup,
}: Pick<MemberConfig, "access" | "recovery" | "backup">): boolean {
  const isMostCautious = recovery.mode === "manual" && backup.journalSeconds === undefined;
  return access.enabled && !isMostCautious;
}

/**
 * An agent of 0.6.0 restores without raising the log. If such members elected a leader, a raised
 * member would acknowledge entries that it never stored. So every attested member must offer, and
 * they must be a quorum, which then refuses its votes to a fenced member that returns unraised.
 *
 * @param offers for each attested member, whether its attestation has the offer
 */
export function mayRaiseLog(
  { roster }: Pick<ClusterRecord, "roster">,
  offers: ReadonlyMap<string, boolean>,
): boolean {
  const staying = roster.filter(({ leaving }) => leaving !== true);
  const answers = staying.flatMap(({ name }) => offers.get(name) ?? []);
  return answers.length >= quorumSize(staying.length) && answers.every(Boolean);
}
