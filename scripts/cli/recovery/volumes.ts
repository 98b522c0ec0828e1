/** Compares what the members' volumes hold with the data that a restore would keep. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import type { MemberRestoreReport } from "./plan.ts";

export type VolumeLog = NonNullable<AgentResponse<"survey">["log"]> & { readonly name: string };

/** The logs of one generation that the members have reported, the newest first. */
export function listVolumeLogs(
  members: readonly MemberRestoreReport[],
  generation: number,
): VolumeLog[] {
  return members
    .flatMap(({ name, survey }) =>
      typeof survey !== "string" && survey.log?.generation === generation
        ? { name, ...survey.log }
        : [],
    )
    .sort((a, b) => b.term - a.term || b.index - a.index || b.applied - a.applied);
}

/** Says what the volumes hold after the bucket's last entry. Empty if that is known to be nothing. */
export function describeLogBeyondBucket(
  members: readonly MemberRestoreReport[],
  { generation, upTo, lost }: AgentResponse<"moment">,
): string[] {
  const logs = listVolumeLogs(members, generation);
  const [newest] = logs;
  const more = (newest?.index ?? 0) - upTo - (lost.entries ?? 0);
  return [
    ...(newest !== undefined && more > 0
      ? [
          `lost: ${more} log entries that the volume of ${newest.name} has and the bucket lacks, each one revision at most`,
        ]
      : []),
    // Every acknowledged write is on one volume of each majority.
    ...(2 * logs.length > members.length
      ? []
      : [`not known: how much more of generation ${generation} the volumes hold than the bucket`]),
  ];
}
