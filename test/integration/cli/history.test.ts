/** Tests the output of the command `history`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { describe as historyInWords } from "../../../scripts/cli/commands/history.ts";
import { durationOf, timeOf } from "../../../scripts/cli/remote/agentCalls.ts";

test("who changed what and when, as text", () => {
  assert.deepEqual(["90s", "15m", "1h", "2d"].map(durationOf), [90, 900, 3600, 172_800]);
  assert.throws(() => durationOf("1 hour"), /expected a duration/);
  const changes = [
    { revision: 7, at: timeOf("2026-12-17T15:03:10Z"), kind: "put", key: "/app/a", value: "1" },
    { revision: 8, at: timeOf("2026-12-17T15:03:11Z"), user: "alice", kind: "delete", key: "/b" },
  ] as const;
  assert.deepEqual(historyInWords({ changes: [...changes], omitted: 0 }, true).split("\n"), [
    "REVISION  TIME                      USER   CHANGE  KEY     VALUE",
    "7         2026-12-17T15:03:10.000Z  -      put     /app/a  1",
    "8         2026-12-17T15:03:11.000Z  alice  delete  /b",
  ]);
  assert.match(historyInWords({ changes: [], omitted: 3 }, false), /^3 older changes are left out/);
});
