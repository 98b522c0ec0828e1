/** Tests the output of the command `history`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeHistory,
  formatHistoryTable as historyInWords,
  describeArchiveGaps,
  runKeyHistoryCommand,
} from "../../../../scripts/cli/commands/history.ts";
import { runGetCommand, runRevertCommand } from "../../../../scripts/cli/commands/revert.ts";
import { formatTerminalSafeJson } from "../../../../scripts/cli/terminal/untrustedText.ts";

test("who changed what and when, as text", () => {
  const changes = [
    { revision: 7, at: Date.parse("2026-12-17T15:03:10Z"), kind: "put", key: "/app/a", value: "1" },
    {
      revision: 8,
      at: Date.parse("2026-12-17T15:03:11Z"),
      user: "alice",
      kind: "delete",
      key: "/b",
    },
  ] as const;
  assert.deepEqual(
    historyInWords({ changes: [...changes], omitted: 0 }, { values: true }).split("\n"),
    [
      "REVISION  TIME                      USER   CHANGE  KEY     VALUE",
      "7         2026-12-17T15:03:10.000Z  -      put     /app/a  1",
      "8         2026-12-17T15:03:11.000Z  alice  delete  /b",
    ],
  );
  assert.match(
    historyInWords({ changes: [], omitted: 3 }, { values: false }),
    /^3 older changes are left out/,
  );
});

test("periods without a log are named, and so is the log's end", () => {
  const missing = [{ from: 0, to: 1000 }, { from: 5000 }];
  const why = "cannot be listed: the bucket lacks their log, or a backup from before it";
  assert.deepEqual(describeArchiveGaps({ changes: [], omitted: 0, missing, until: 5000 }), [
    `INCOMPLETE: changes from 1970-01-01T00:00:00.000Z to 1970-01-01T00:00:01.000Z ${why}`,
    `INCOMPLETE: changes from 1970-01-01T00:00:05.000Z on ${why}`,
    "the log was read up to 1970-01-01T00:00:05.000Z",
  ]);
  assert.deepEqual(describeArchiveGaps({ changes: [], omitted: 0 }), []);
});

const base64 = (text: string) => Buffer.from(text).toString("base64");

test("a request is one row, which counts its keys even if the answer has left some out", () => {
  const changes = [
    { revision: 7, at: 0, kind: "delete", key: base64("/café"), keyCount: 30_000 },
    { revision: 8, at: 0, kind: "put", key: base64("/a"), value: base64("x".repeat(2003)) },
    { revision: 8, at: 0, kind: "delete", key: base64("/b\n") },
  ] as const;
  const cells = (values: boolean) =>
    historyInWords({ changes: [...changes], omitted: 0, encoding: "base64" }, { values })
      .split("\n")
      .slice(1)
      .map((row) => row.split(/ {2,}/).slice(3));
  assert.deepEqual(cells(false), [
    ["delete", "30000 keys: /café, …"],
    ["put+delete", "2 keys: /a, …"],
  ]);
  assert.deepEqual(cells(true), [
    ["delete", "/café"],
    ["put", "/a", `${"x".repeat(200)}… (2003 bytes)`],
    ["delete", "/b\\n"],
  ]);
});

test("JSON has a key both as text and as its exact bytes", () => {
  const change = { revision: 7, at: 0, kind: "delete", key: base64("é") } as const;
  const decoded = decodeHistory({ changes: [change], omitted: 0, encoding: "base64" });
  assert.deepEqual(JSON.parse(formatTerminalSafeJson(decoded)), {
    changes: [{ ...change, key: "é", keyBase64: "w6k=" }],
    omitted: 0,
  });
});

test("a prefix that is not UTF-8 is refused", async () => {
  const prefix = Buffer.of(0xff).toString();
  for (const command of [runKeyHistoryCommand, runGetCommand, runRevertCommand]) {
    const options = { prefix, since: "1h", values: false, beforeRevision: "2" };
    await assert.rejects(command(options), /--prefix .: expected UTF-8 text/);
  }
});
