/** The context and the functions that the agent's actions share. */

import type { PutCondition } from "../adapters/aws/objectStore.ts";
import { writeClusterRecord } from "../adapters/aws/recordStore.ts";
import type { DesiredState, Machine } from "../adapters/machine/desiredState.ts";
import { logLine } from "../adapters/os/log.ts";
import { CachedWalFacts } from "../adapters/volume/corruption.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import type { MemberReport } from "../cluster/memberReports.ts";
import type { ClusterRecord, ClusterRecordContent, StartingMember } from "../cluster/record.ts";
import type { AgentFacts } from "../decisions/facts.ts";

/**
 * What an action of the agent works with: the facts behind the decision, and access to AWS and
 * etcd.
 */
export interface ActionContext {
  readonly machine: Machine;
  readonly desired: DesiredState;
  readonly facts: AgentFacts;
  readonly processState: RecoveryCache;
  /** The status of this machine's etcd; undefined if etcd did not answer. */
  readonly status: MemberStatus | undefined;
}

export function getStartingMember({ facts }: ActionContext): StartingMember {
  return { name: facts.self.member, volumeId: facts.self.volumeId };
}

/** The fields of a volume's marker and intent that identify this member in a generation. */
export function getMemberIdentity(
  { facts }: ActionContext,
  { clusterUid, generation }: ClusterRecord,
): { clusterUid: string; member: string; volumeId: string; generation: number } {
  const { member, volumeId } = facts.self;
  return { clusterUid, member, volumeId, generation };
}

/** Writes the cluster record, unless it has changed since the facts were gathered. */
export async function updateClusterRecord(
  { machine, facts }: ActionContext,
  next: ClusterRecordContent,
): Promise<"done" | "lost"> {
  const { record } = facts;
  if (record.kind === "absent" || record.etag === undefined) {
    throw new Error("a record that was not read cannot be changed");
  }
  const condition: PutCondition = { ifMatch: record.etag };
  const outcome = await writeClusterRecord(machine.bucket, next, condition);
  if (outcome === "lost") {
    logLine("another agent changed the cluster record first");
  }
  return outcome;
}

/**
 * Results that are expensive to get again. Safety does not depend on them: a new agent process
 * starts with none.
 */
export class RecoveryCache {
  readonly wal = new CachedWalFacts();
  /**
   * SHA-256 of backups and sources that were downloaded completely and turned out to be damaged.
   */
  readonly unreadable = new Set<string>();
  /** A generation that has formed, and whose source S3 has but does not hand out. */
  generationWithoutSource: number | undefined;
  /** Why this member's own copies could not be recovered, by epoch. */
  readonly notRecoverable = new Map<number, string>();
  /** How a replay differed from what the cluster had. Forgotten when there is a quorum again. */
  wrongReplay: { readonly generation: number; readonly reason: string } | undefined;
  /** This member's last report, once read or written; `null` if the bucket has none. */
  report: MemberReport | null | undefined;
}
