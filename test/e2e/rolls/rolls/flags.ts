/** Rolling changes of etcd's flags. */

import type { Meant } from "../harness/preview.ts";
import { roll, type Roll } from "../harness/roll.ts";

/** What a change of every member's desired state shows: its documents and its commands. */
export function membersChange(members: number): Meant[] {
  return [
    { op: "replace", resource: /^aws:s3\/\S+ etcd-m\d-config$/, count: members },
    { op: "update", resource: /^aws:s3\/\S+ etcd-m\d-wanted$/, count: members },
    { op: "replace", resource: /^command:local:Command etcd-reach$/, count: 1 },
    ...["wait", "repair", "converge", "back", "bootstrap", "verify"].map((command): Meant => ({
      op: "replace",
      resource: new RegExp(`^command:remote:Command etcd-m\\d-${command}$`),
      count: members,
    })),
  ];
}

export const keyRecordChange: Meant = {
  op: "update",
  resource: /^aws:s3\/\S+ etcd-backup-key-record$/,
  count: 1,
};

/** A failed run may have let in a person or a member that the state lacks. */
export const afterFailedRun: Meant[] = [
  {
    op: "replace",
    resource: /^command:remote:Command etcd-((bastion|m\d)-logins|resize)$/,
    count: 5,
  },
  keyRecordChange,
];

/** Another quota: a setting that restarts every etcd. */
export const flagChange: Pick<Roll, "change" | "preview"> = {
  change: (now) => ({
    "etcd-cluster:backendQuotaGiB": now["etcd-cluster:backendQuotaGiB"] === 2 ? 1 : 2,
  }),
  preview: [
    ...membersChange(3),
    { op: "update", resource: /^aws:cloudwatch\/\S+ etcd-monitoring-db-near-quota$/, count: 1 },
    { op: "update", resource: /^aws:cloudwatch\/dashboard:Dashboard etcd-monitoring$/, count: 1 },
  ],
};

/** A change of etcd's own settings, which restarts every etcd. */
export function flagRolls(): void {
  roll({ ...flagChange, name: "flag", what: "another quota: every etcd starts again with it" });
}
