/** Tests how stored lines are put back into a journal. */

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { mergeStoredLines } from "../../../../scripts/cli/terminal/journalMerge.ts";

const at = (second: number, message: string) =>
  `2026-01-02T03:00:0${second}+00:00 host etcd[7]: ${message}`;

async function merge(journal: string[], stored: string[], note = "") {
  const uploads = Readable.from([{ note, lines: stored.map((line) => `${line}\n`) }]);
  return (await text(mergeStoredLines(Readable.from(journal), uploads))).split("\n").slice(0, -1);
}

test("a hole may begin and end within a second, and among equal lines", async () => {
  const all = [at(1, "a"), at(1, "a"), at(1, "b"), at(2, "a"), at(3, "c"), at(3, "d"), at(4, "a")];
  for (let start = 0; start <= all.length; start += 1)
    for (let count = 0; start + count <= all.length; count += 1)
      assert.deepEqual(await merge(all.toSpliced(start, count), all), all);
});

test("a line that the sources show differently appears once, as the journal has it", async () => {
  const journal = [at(1, "sent"), at(2, "first"), "      second", at(2, "cut"), at(3, "a   b")];
  const stored = [at(2, "sent"), at(2, "first"), at(2, "second"), at(2, "cut…"), at(3, "a\tb ")];
  assert.deepEqual(await merge(journal, stored, "-- note --\n"), journal);
});

test("lines that only the journal has stay, and lost ones precede the next boot, after their note", async () => {
  const [before, boot] = [
    [at(1, "a"), at(2, "debug")],
    ["-- Boot 1f --", at(5, "d")],
  ];
  const lost = [at(3, "b"), at(4, "c")];
  assert.deepEqual(
    await merge([...before, ...boot], [at(1, "a"), ...lost, at(5, "d")], "-- note --\n"),
    [...before, "-- note --", ...lost, ...boot],
  );
});
