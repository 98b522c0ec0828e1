/** Suggests a command to the operator for each wait that may never end by itself. */

import type { AgentAction, AgentWaitName } from "../facts.ts";

const restoreRecordHint =
  "If it was deleted, follow `etcd-cluster runbook put-the-cluster-record-back`";

const remediesByWait: Partial<Record<AgentWaitName, string>> = {
  record: restoreRecordHint,
  etcdWithoutRecord: restoreRecordHint,
  roster: "`pulumi up` adds or removes the member",
  leaving: "`pulumi up` finishes the removal",
  survivor: "Choose a copy with `etcd-cluster restore`",
  replayDiffers:
    "`etcd-cluster restore` continues with that data; `etcd-cluster runbook the-replay-differs` has the other choices",
};

/** The reason that `status` shows for a wait. */
export function describeWait({ name, needs }: Extract<AgentAction, { kind: "wait" }>): string {
  const remedy = remediesByWait[name];
  return remedy === undefined ? `needs ${needs}` : `needs ${needs}. ${remedy}`;
}
