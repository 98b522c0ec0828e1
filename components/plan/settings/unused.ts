/**
 * Warns of settings that other settings make ineffective. They are not refused, because running
 * clusters may have them.
 */

import type { ClusterOptions } from "./options.ts";

export function listUnusedSettingWarnings({
  existingNetwork,
  vpcCidr,
  egress,
  monitoring = {},
}: ClusterOptions): string[] {
  const { enabled, ...rest } = monitoring;
  // The metrics are of use without the alarms too.
  const others = { ...rest, scrapeCidrs: undefined, agentMetrics: undefined };
  const given = (values: object): string[] =>
    Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [name]));
  return [
    ...given(existingNetwork === undefined ? {} : { vpcCidr, egress }).map(
      (name) => `${name} has no effect with existingNetwork: leave it out`,
    ),
    ...given(enabled === false ? others : {}).map(
      (name) => `monitoring.${name} has no effect while monitoring.enabled is false`,
    ),
  ];
}
