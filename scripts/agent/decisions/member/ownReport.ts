/** Decides whether a member can do without its last report. */

import type { ClusterRecord } from "../../cluster/record.ts";
import type { VolumeContents } from "../../cluster/volumeMarker.ts";

/**
 * Whether etcd may still start on the volume's data, which only the member's last report can show
 * to be an older copy. It never starts on damaged data, nor on an earlier generation's after a stop
 * for a roll call or a change of machine.
 */
export function needsOwnReport(
  disk: VolumeContents,
  instanceId: string,
  { generation }: ClusterRecord,
): boolean {
  if (disk.kind !== "data" || disk.damage !== undefined) return false;
  const { marker, held } = disk;
  return (
    marker.generation >= generation || (held === undefined && marker.instanceId === instanceId)
  );
}
