/**
 * The last cluster record that matched this machine's data while a quorum confirmed it. Any member can write another one into the bucket, so while
 * there is a quorum, this one counts. It is on the volume, because the record may be overwritten while every machine restarts.
 */

import { clusterRecordSchema, type ClusterRecord } from "../../cluster/record.ts";
import type { Marker } from "../../cluster/volumeMarker.ts";
import { readIfThere, writeDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** Reads it, if it belongs to this data. An unreadable file counts as missing. */
export async function readGoodRecord({
  clusterUid,
  generation,
}: Marker): Promise<ClusterRecord | undefined> {
  const text = await readIfThere(paths.goodRecord);
  const record = text === undefined ? undefined : parseRecord(text);
  return record?.clusterUid === clusterUid && record.generation === generation ? record : undefined;
}

/** Saves it on the volume. */
export async function writeGoodRecord(record: ClusterRecord): Promise<void> {
  await writeDurably(paths.goodRecord, `${JSON.stringify(record)}\n`);
}

function parseRecord(text: string): ClusterRecord | undefined {
  try {
    return clusterRecordSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
