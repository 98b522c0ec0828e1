/** Tests that a new cluster is quiet. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmWarmUpMinutes } from "../../../../components/plan/monitoring/alarm.ts";
import { poll } from "../../../support/poll.ts";
import { assertOnlyToleratedAlarms } from "../../../support/toleratedAlarms.ts";
import { run } from "../support.ts";
import { environment } from "./shared.ts";

/** Adds this test. It must come before any fault. */
export function alarmsTests(): void {
  test("no alarm is raised, until CloudWatch has evaluated all of them", async () => {
    const areAllEvaluated = async () => {
      const { stdout } = await run("etcd-cluster", ["alarms"], {
        env: environment,
        timeoutSeconds: 60,
      });
      assertOnlyToleratedAlarms(stdout);
      assert.match(stdout, /^no-leader /m);
      assert.match(stdout, /^bastion-down /m);
      return !stdout.includes("INSUFFICIENT_DATA") || undefined;
    };
    await poll(areAllEvaluated, 60 * alarmWarmUpMinutes, 10_000);
  });
}
