/** Tests the command `backup`. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { takeBackupOnMember } from "../../../../scripts/cli/remote/agentCalls.ts";
import { outcome } from "../outcomes.ts";

const takeBackup = (stdout: string) =>
  takeBackupOnMember({ run: () => ({ ...outcome, stdout }) } as never, "m1", "asked");

describe("backup", () => {
  const taken = {
    key: `backups/m1/g000001-t0000000002-i0000000000000042-r0000000000000017-20260102T030405Z-${"a".repeat(64)}.db`,
    member: "m1",
    rank: { generation: 1, term: 2, index: 42 },
    revision: 17,
    takenAt: 1,
    sha256: "a".repeat(64),
  };
  test("the agent's answer is read", async () => {
    const stdout = `${JSON.stringify(taken)}\n`;
    assert.deepEqual(await takeBackup(stdout), taken);
  });
  test("a reason that an agent of 0.5.0 refuses is not blamed on the user", async () => {
    const stderr = "--reason release-42 is not an option of this command\nusage: etcd-agent\n";
    const session = { run: () => ({ ...outcome, code: 2, stderr }) };
    await assert.rejects(takeBackupOnMember(session as never, "m1", "release-42"), {
      message:
        "m1: its agent is of an earlier release: run `pulumi up` first (--reason release-42 is not an option of this command)",
    });
  });
  test("anything else is not printed as a key", async () => {
    for (const stdout of ["", "{}", JSON.stringify({ ...taken, key: "backups/m1/a\u001b[2J" })]) {
      await assert.rejects(takeBackup(stdout), /cannot be read/);
    }
  });
});
