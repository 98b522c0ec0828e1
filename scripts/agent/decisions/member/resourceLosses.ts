/** Decides whether the member has lost a machine or a volume, and for how long that is an alarm. */

import type { VolumeClaim } from "../../cluster/volumeMarker.ts";
import type { AgentFacts } from "../facts.ts";

/**
 * For how long a loss is sent to CloudWatch, from the first datum that it took. Prometheus needs
 * more than one sample, and the alarm has to clear soon, so that the next loss raises it again.
 */
export const lossAlarmMs = 120_000;

/** The id of the machine that has left its claim behind; undefined if no machine was lost. */
export function findLostMachine(
  claim: VolumeClaim | undefined,
  { self, disk }: Pick<AgentFacts, "self" | "disk">,
): string | undefined {
  if (claim === undefined || claim.instanceId === self.instanceId) return undefined;
  const lastStartedOn =
    disk.kind === "data" || disk.kind === "blank" ? disk.marker?.instanceId : undefined;
  // Agents up to 0.5.0 neither make nor remove claims, so a rollback leaves an outdated one. Then
  // etcd has since started on a machine that the claim does not know.
  const isOutdated = ![undefined, claim.instanceId, claim.lastStartedOn].includes(lastStartedOn);
  return isOutdated ? undefined : claim.instanceId;
}

/** The id of the volume that the member has lost; undefined if it has lost none. */
export function findLostVolume({
  self,
  disk,
  record,
}: Pick<AgentFacts, "self" | "disk" | "record">): string | undefined {
  if (disk.kind === "gone") return self.volumeId;
  if (disk.kind !== "blank" || record.kind !== "present") return undefined;
  // Pulumi or an earlier machine may have created the replacement.
  const entry = record.record.roster.find(({ name }) => name === self.member);
  return entry?.used === true && entry.volumeId !== self.volumeId ? entry.volumeId : undefined;
}

/** Whether a loss is still to be sent. A clock that is set back must not keep the alarm raised. */
export function isLossAlarmDue(raisedAt: number | undefined, now: number): boolean {
  return raisedAt === undefined || Math.abs(now - raisedAt) < lossAlarmMs;
}
