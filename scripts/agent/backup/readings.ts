/** Takes readings of the cluster's revision from its backups, to check a replay against. */

import type { Bucket } from "../adapters/aws/s3.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import { listBackupReadings, type RevisionReading } from "../cluster/revisionReadings.ts";
import { listBackups, readBackupMetadata } from "./store.ts";

/** Each backup costs a request, and one far from the replay's end proves little. */
const maxComparedBackups = 4;

/**
 * The readings of the backups nearest to a position. A backup whose metadata cannot be read is left
 * out: an imported one has none, and ranks as generation 1 with another cluster's revision.
 */
export async function readNearbyBackupReadings(
  bucket: Bucket,
  { generation, index }: Pick<LogPosition, "generation" | "index">,
): Promise<RevisionReading[]> {
  const nearest = (await listBackups(bucket, generation))
    .filter(({ rank }) => rank.generation === generation)
    .sort((a, b) => Math.abs(a.rank.index - index) - Math.abs(b.rank.index - index))
    .slice(0, maxComparedBackups);
  const metadata = await Promise.all(
    nearest.map(({ key }) => readBackupMetadata(bucket, key).catch(() => undefined)),
  );
  return listBackupReadings(
    nearest.filter((_, place) => metadata[place] !== undefined),
    generation,
  );
}
