/** Tests the query with which a restore or a move begins. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { queryRestoreReports } from "../../../../scripts/cli/recovery/survey.ts";
import { outcome } from "../outcomes.ts";

test("an agent that cannot report is refused, and not taken for a member to fence", async () => {
  const stack = { members: [{ name: "m1" }] };
  const session = { run: () => ({ ...outcome, code: 2, stderr: "survey is not a command\n" }) };
  await assert.rejects(queryRestoreReports({ stack, session } as never), {
    message:
      "m1: its agent is of an earlier release: run `pulumi up` first (survey is not a command)",
  });
});
