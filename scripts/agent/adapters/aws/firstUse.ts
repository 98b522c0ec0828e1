/**
 * Remembers in the bucket since when a member uses a volume. EC2 cannot tell the age of a volume
 * that it no longer knows.
 */

import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import type { ObjectStore } from "./objectStore.ts";

/** Records the current time as the volume's first use, unless a time is already recorded. */
export async function recordVolumeFirstUse(
  store: ObjectStore,
  member: string,
  volumeId: string,
): Promise<void> {
  const key = bucketKeys.firstUse(member, volumeId);
  if ((await store.findEtag(key)) !== undefined) return;
  await store.put(key, `${new Date().toISOString()}\n`, { ifNoneMatch: "*" });
}

/** Seconds since the member first used the volume; undefined if unknown. */
export async function readVolumeUsedSeconds(
  store: ObjectStore,
  member: string,
  volumeId: string,
): Promise<number | undefined> {
  const object = await store.get(bucketKeys.firstUse(member, volumeId)).catch(() => undefined);
  const since = Date.parse(object?.text.trim() ?? "");
  return Number.isNaN(since) ? undefined : (Date.now() - since) / 1000;
}
