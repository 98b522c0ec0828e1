/** Reads and changes the cluster record in the bucket. */

import { randomUUID } from "node:crypto";

import { toCanonicalJson } from "../../../../components/contract/util/canonicalJson.ts";
import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import {
  clusterRecordSchema,
  hasMemberJoined,
  type ClusterRecord,
  type ClusterRecordContent,
  type RecordReadResult,
  type StartingMember,
} from "../../cluster/record.ts";
import { firstRecord, withMemberJoined } from "../../cluster/recordChanges.ts";
import { describeError } from "../os/log.ts";
import { BadObjectError, type ObjectStore, type PutCondition } from "./objectStore.ts";

/** Reads the record. Never throws: the caller decides what a failure means. */
export async function readClusterRecord(
  store: ObjectStore,
  onError?: (error: unknown) => void,
): Promise<RecordReadResult> {
  let etag: string | undefined;
  try {
    const object = await store.get(bucketKeys.record);
    if (object !== undefined) {
      ({ etag } = object);
      const record = clusterRecordSchema.parse(JSON.parse(object.text));
      return { kind: "present", record, etag: object.etag };
    }
    return (await store.everExisted(bucketKeys.record))
      ? {
          kind: "unreachable",
          reason: "the cluster record was deleted",
        }
      : { kind: "absent" };
  } catch (error) {
    onError?.(error);
    etag ??= error instanceof BadObjectError ? error.etag : undefined;
    return {
      kind: "unreachable",
      reason: `the cluster record cannot be read: ${describeError(error)}`,
      ...(etag === undefined ? {} : { etag }),
    };
  }
}

/** Reads the cluster record, and throws if it is missing or unreadable. */
export async function requireClusterRecord(
  store: ObjectStore,
): Promise<Extract<RecordReadResult, { kind: "present" }>> {
  let cause: unknown;
  const view = await readClusterRecord(store, (error) => (cause = error));
  if (view.kind !== "present") {
    throw new Error(view.kind === "absent" ? "there is no cluster record" : view.reason, { cause });
  }
  return view;
}

/**
 * Writes the record on a condition. If the put is refused, the nonce shows whether an earlier
 * attempt, whose answer was lost, has succeeded.
 */
export async function writeClusterRecord(
  store: ObjectStore,
  next: ClusterRecordContent,
  condition: PutCondition,
): Promise<"done" | "lost"> {
  const record = clusterRecordSchema.parse({ ...next, nonce: randomUUID() });
  if ((await store.put(bucketKeys.record, `${toCanonicalJson(record)}\n`, condition)) === "done") {
    return "done";
  }
  const now = await readClusterRecord(store);
  return now.kind === "present" && now.record.nonce === record.nonce ? "done" : "lost";
}

/**
 * Rewrites the cluster record unchanged. S3 replicates only objects written after replication was
 * set up, and the record rarely changes.
 */
export async function rewriteRecordForReplication(store: ObjectStore): Promise<void> {
  const { record, etag } = await requireClusterRecord(store);
  await writeClusterRecord(store, record, { ifMatch: etag });
}

/** Creates the cluster record. An existing record is left as it is. */
export async function createClusterRecord(store: ObjectStore, config: MemberConfig): Promise<void> {
  await writeClusterRecord(store, firstRecord(config), { ifNoneMatch: "*" });
}

/**
 * Changes the record. After a conflict, the change is made again from the new record. `change`
 * returns undefined when nothing is left to change.
 */
async function changeRecordWithRetry(
  store: ObjectStore,
  change: (record: ClusterRecord) => ClusterRecordContent | undefined,
): Promise<ClusterRecord> {
  for (let attempt = 0; attempt < 20; attempt += 1) {
    const view = await readClusterRecord(store);
    if (view.kind !== "present") {
      throw new Error(view.kind === "absent" ? "the cluster record is gone" : view.reason);
    }
    const next = change(view.record);
    if (next === undefined) {
      return view.record;
    }
    await writeClusterRecord(store, next, { ifMatch: view.etag });
  }
  throw new Error("another agent changed the cluster record first, twenty times in a row");
}

/**
 * Adds a member to the cluster record's `joined`. Throws if the generation has changed or a roll
 * call is open.
 */
export async function markMemberJoined(
  store: ObjectStore,
  member: StartingMember,
  generation: number,
): Promise<ClusterRecord> {
  return changeRecordWithRetry(store, (record) => {
    if (record.generation !== generation || record.phase !== "open") {
      throw new Error(
        `the cluster record is now at generation ${record.generation}, ${record.phase}`,
      );
    }
    return hasMemberJoined(record, member) ? undefined : withMemberJoined(record, member);
  });
}
