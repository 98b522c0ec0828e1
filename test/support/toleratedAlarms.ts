/** The alarms that a healthy cluster may have in the lab. */

import assert from "node:assert/strict";

/** All machines of the lab share the host's disk, which may really be slow for ten minutes. */
const slowDiskAlarms = ["fsync-slow", "commit-slow"];

/**
 * Checks the output of `etcd-cluster status` or `alarms`. Both exit with 3 under any alarm, so the
 * exit code does not tell a slow host from a false alarm.
 */
export function assertOnlyToleratedAlarms(output: string, others: readonly string[] = []): void {
  assert.match(output, /^(alarms raised: |ALARM +STATE)/m);
  const raised = [...output.matchAll(/^alarms raised: (?!none$)(.+)$|^(\S+) +ALARM /gm)].flatMap(
    ([, list, name = ""]) => list?.split(", ") ?? name,
  );
  const unexpected = raised.filter((name) => ![...slowDiskAlarms, ...others].includes(name));
  assert.deepEqual(unexpected, [], output);
}
