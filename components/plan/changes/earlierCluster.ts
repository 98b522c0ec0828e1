/** Refuses the name of an existing cluster, or of a destroyed one whose data was kept. */

import type { SettingProblem } from "../../contract/util/problems.ts";

/** What AWS already holds under the same cluster name, outside this component's Pulumi state. */
export interface EarlierClusterResources {
  /** The ids of the earlier cluster's data volumes. */
  readonly volumes: readonly string[];
  /** The ids of the volumes that are still attached to a machine. */
  readonly inUse: readonly string[];
  /** The earlier cluster's bucket, if it holds a cluster record. */
  readonly bucket: string | undefined;
}

/**
 * Refuses a name that another cluster has or had, because the new cluster would find the other
 * one's bucket, record and volumes.
 */
export function checkClusterNameUnused(
  name: string,
  region: string,
  accountId: string,
  found: EarlierClusterResources,
): SettingProblem[] {
  const { volumes, inUse, bucket } = found;
  const path = "clusterName";
  if (inUse.length > 0) {
    return [
      {
        path,
        value: name,
        rule: `a cluster of this name runs in this account and region, with the volumes ${inUse.join(", ")}, but it is not in Pulumi's state under this component's name`,
        remedy:
          "if it is this cluster, and the component was renamed or moved to another parent, give it `aliases` with the old name or parent; if it is another cluster, choose another name. " +
          "If `pulumi stack` still lists its volumes under this component, only its records are lost: run `etcd-cluster state repair`. " +
          "If the state is lost, `pulumi stack import` its newest copy. Without a copy, the certificate authorities are gone, but the data is not: " +
          `choose another name, run \`pulumi up\`, stop the clients, run \`etcd-cluster restore --from ${bucket ?? "<the old cluster's bucket>"}\`, and give the clients the new endpoints and certificates. ` +
          "Read `etcd-cluster runbook when-the-state-is-lost` first",
      },
    ];
  }
  const kept = [...volumes, ...(bucket === undefined ? [] : [`the bucket ${bucket}`])];
  return kept.length === 0
    ? []
    : [
        {
          path,
          value: name,
          rule: `a cluster of this name was destroyed here, and its data was kept: ${kept.join(", ")}`,
          remedy: `to bring the data back, follow \`etcd-cluster runbook destroy-a-cluster-and-bring-its-data-back\`; to delete it for good: \`etcd-cluster purge ${name} --region ${region} --account ${accountId}\``,
        },
      ];
}
