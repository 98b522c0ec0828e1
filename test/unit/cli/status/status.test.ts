/** Tests the members' status rows, and the notes below their table. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Activity, AutoScalingGroup } from "@aws-sdk/client-auto-scaling";
import {
  buildMemberStatusRow,
  explainMissingInstance,
  listStatusNotes,
} from "../../../../scripts/cli/status/members.ts";
import { member, outcome } from "../outcomes.ts";

test("a member without a machine: what AWS says, and how a suspended group is resumed", () => {
  const StatusMessage = "You have requested more vCPU capacity. Launching EC2 instance failed.";
  const activities = [
    { Description: "Terminating EC2 instance: i-1", StatusCode: "Successful" },
    { Description: "Launching a new EC2 instance.", StatusCode: "Failed", StatusMessage },
    { Description: "Launching a new EC2 instance: i-1", StatusCode: "Successful" },
  ] as Activity[];
  const group = { AutoScalingGroupName: "dev-m1" } as AutoScalingGroup;
  assert.equal(explainMissingInstance(group, activities), `no machine: ${StatusMessage}`);
  const suspended = { ...group, SuspendedProcesses: [{ ProcessName: "Launch" }] };
  assert.equal(
    explainMissingInstance(suspended, activities),
    `no machine, and launching is suspended: ${StatusMessage} When the cause is fixed: \`aws autoscaling resume-processes --scaling-processes Launch --auto-scaling-group-name dev-m1\``,
  );
});

test("a member without a machine: a launch that has not failed has no message", () => {
  const group = { AutoScalingGroupName: "dev-m1" } as AutoScalingGroup;
  const launch = { Description: "Launching a new EC2 instance: i-1", StatusCode: "Successful" };
  assert.equal(
    explainMissingInstance(group, [launch] as Activity[]),
    "no machine: its last launch has the status Successful (Launching a new EC2 instance: i-1).",
  );
  assert.equal(
    explainMissingInstance(group, []),
    "no machine: Auto Scaling lists no launch in the last six weeks.",
  );
});

describe("status", () => {
  test("a row shows what the machine reports", () => {
    const said = {
      name: "m1",
      instanceId: "i-1",
      memberId: "a1",
      role: "leader",
      version: "3.6.17",
      revision: 7,
      dbSizeBytes: 20480,
      health: "healthy",
    };
    const row = buildMemberStatusRow(member, { ...outcome, stdout: JSON.stringify(said) });
    assert.equal(row.instanceId, "i-1");
    assert.equal(row.health, "healthy");
    assert.equal(row.volumeId, "vol-01");
    assert.deepEqual(
      [row.name, row.zone, row.address, row.role, row.version, row.dbSizeBytes, row.revision],
      ["m1", "eu-central-1a", "10.42.0.10", "leader", "3.6.17", 20480, 7],
    );
  });
  test("what a machine waits for is shown below the table", () => {
    const agent = {
      state: "waiting",
      wait: "volume-elsewhere",
      reason: "vol-01 is still attached to i-2",
    };
    const said = { name: "m1", health: "etcd does not answer", agent };
    const row = buildMemberStatusRow(member, { ...outcome, stdout: JSON.stringify(said) });
    assert.deepEqual(row.agent, agent);
    assert.deepEqual(listStatusNotes([row], Date.now()), [
      "m1 is waiting (volume-elsewhere): vol-01 is still attached to i-2",
    ]);
  });
  test("what a machine refuses is shown below the table", () => {
    const agent = { state: "refused", reason: "the volume is a copy" };
    const said = { name: "m1", health: "etcd does not answer", agent };
    const row = buildMemberStatusRow(member, { ...outcome, stdout: JSON.stringify(said) });
    assert.deepEqual(listStatusNotes([row], Date.now()), [
      "m1 refuses to continue: the volume is a copy",
    ]);
  });
  test("the last backup, the last drill and problems are shown below the table, once", () => {
    const now = 10_000_000;
    const minute = 60_000;
    const upkeepOf = (age: number, changes: object = {}) => ({
      name: "m1",
      health: "healthy",
      upkeep: {
        at: now,
        problems: {},
        newest: { key: `backups/m1/${age}`, takenAt: now - age * minute },
        drill: { at: now - age * minute, ok: true, by: "m3", said: `drill ${age}` },
        ...changes,
      },
    });
    const rows = [upkeepOf(5), upkeepOf(3, { problems: { backup: "no room" } })].map((said) =>
      buildMemberStatusRow(member, { ...outcome, stdout: JSON.stringify(said) }),
    );
    assert.deepEqual(listStatusNotes(rows, now), [
      "last backup 3 min ago: backups/m1/3",
      "last restore drill 3 min ago: drill 3",
      "m1: backup failed: no room",
    ]);
    const bad = upkeepOf(180, {
      drill: { at: now, ok: false, by: "m3", said: "it is not good" },
      defragmentation: { at: now, said: "m2 defragmented" },
    });
    const row = buildMemberStatusRow(member, { ...outcome, stdout: JSON.stringify(bad) });
    assert.deepEqual(listStatusNotes([row], now), [
      "last backup 3 h ago: backups/m1/180",
      "last restore drill 0 min ago: FAILED: it is not good",
      "m1, 0 min ago: m2 defragmented",
    ]);
  });
  test("a machine that cannot be reached has a row, and never a healthy one", () => {
    for (const bad of [
      {
        ...outcome,
        code: 255,
        stderr: "ssh: connect to host 10.42.0.10 port 22: Connection timed out",
      },
      { ...outcome, timedOut: true, code: -1 },
      { ...outcome, stdout: "not JSON" },
      { ...outcome, stdout: '{"name":"m1"}' },
    ]) {
      const row = buildMemberStatusRow(member, bad);
      assert.equal(row.name, "m1");
      assert.notEqual(row.health, "healthy");
      assert.equal(row.memberId, null);
    }
  });
});
