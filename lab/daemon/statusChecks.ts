/** Emulates EC2's metric `StatusCheckFailed`. */

import type { PublishedMetricDatum } from "../front/alarmEvaluation.ts";
import type { DesiredLabState } from "../world.ts";

/** EC2 sends a point every minute. With more, a late timer leaves no minute empty. */
export const statusCheckIntervalMs = 20_000;

/** A running instance passes its checks. One that is stopped, or in a cut zone, has no data. */
export function buildStatusCheckData(
  { machines, vpcs }: DesiredLabState,
  at: Date,
): PublishedMetricDatum[] {
  const cutInterfaceIds = vpcs.flatMap(({ subnets, interfaces, cutZones }) => {
    const cut = subnets.filter(({ zone }) => cutZones.includes(zone)).map(({ id }) => id);
    return interfaces.filter(({ subnetId }) => cut.includes(subnetId)).map(({ id }) => id);
  });
  return machines
    .filter(({ desired }) => desired === "running")
    .filter(({ interfaceIds }) => !interfaceIds.some((id) => cutInterfaceIds.includes(id)))
    .map(({ id }) => ({
      MetricName: "StatusCheckFailed",
      Dimensions: [{ Name: "InstanceId", Value: id }],
      Timestamp: at,
      Value: 0,
    }));
}
