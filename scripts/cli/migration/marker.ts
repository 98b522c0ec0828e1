/** The keys that show that a migration into an etcd is unfinished, or which one has finished. */

import { agentKeyPrefix } from "../../../components/contract/api/migrationData.ts";
import type { FailoverEtcdClient } from "./failoverClient.ts";

/** The marker lies under the agents' reserved prefix, so no migration copies it. */
export const migrationMarkerKey = Buffer.from(`${agentKeyPrefix}move`);

/**
 * The marker's value is `from`, a run's id, `checked`, and the marker's version at that revision,
 * separated by spaces.
 */
export interface MigrationMarker {
  /** The source's cluster id. */
  readonly from: string;
  /**
   * The revision up to which no client's write needs protection. If the value has none, as when an
   * operator has written it to give those writes up, it is the marker's own revision.
   */
  readonly checked: bigint;
  readonly revision: string;
  readonly version: number;
}

export async function readMigrationMarker(
  etcd: FailoverEtcdClient,
): Promise<MigrationMarker | undefined> {
  const [mark] = await etcd.readKeys([migrationMarkerKey]);
  if (mark === undefined) return undefined;
  const [from = "", , noted = "", notedVersion] = mark.value.toString().split(" ");
  const [revision, version] = [mark.mod_revision, Number(mark.version)];
  const last = BigInt(/^\d+$/.test(noted) ? noted : revision);
  // If every revision since then has put the marker, none of them is a client's.
  const areAllOurs = Number(BigInt(revision) - last) === version - Number(notedVersion);
  return { from, checked: areAllOurs ? BigInt(revision) : last, revision, version };
}

/**
 * Has the revision of a client's write that has stopped a migration. Once a deleted key's lease has
 * ended, nothing else tells that deletion from an expiry.
 */
export const stoppingWriteKey = Buffer.from(`${agentKeyPrefix}move-stopped`);

/** The hand-over puts this key, and the start of another migration deletes it. */
export const migrationReceiptKey = Buffer.from(`${agentKeyPrefix}moved`);

/** A receipt names the source's cluster id, and its last revision. */
export const formatMigrationReceipt = (clusterId: string, revision: bigint): string =>
  `${clusterId} ${revision}`;

export async function readMigrationReceipt(etcd: FailoverEtcdClient): Promise<string | undefined> {
  const [receipt] = await etcd.readKeys([migrationReceiptKey]);
  return receipt?.value.toString();
}
