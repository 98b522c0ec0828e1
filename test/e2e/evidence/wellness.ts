/** Waits until `status` has nothing left to say about a fault that has ended. */

import assert from "node:assert/strict";
import { eventually } from "../../support/poll.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { run } from "../lab/support.ts";

/** Two alarms may be raised, because earlier scenarios have restarted members and ended machines. */
export async function untilAllIsWell({ environment: env }: Cluster): Promise<void> {
  const lookAtStatus = async () => {
    const json = await run("etcd-cluster", ["status", "--json"], { env });
    assert.partialDeepStrictEqual(JSON.parse(json.stdout), { healthy: true });
    const { stdout } = await run("etcd-cluster", ["status"], { env });
    assertOnlyToleratedAlarms(stdout, ["leader-changes", "machine-or-volume-lost"]);
  };
  await eventually(lookAtStatus, 240, 10_000);
}
