/** Tests that a printed command means the same when it is pasted into a shell. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { quoteShellWords } from "../../../../scripts/cli/terminal/shellWords.ts";
import { escapeControlCharacters } from "../../../../scripts/cli/terminal/untrustedText.ts";

test("a shell reads the printed words back exactly", () => {
  const words = ["/a", "it's $HOME", "a\r", "\u001b1", "ü\u200b\\'"];
  const printed = escapeControlCharacters(quoteShellWords(words));
  const read = execFileSync("bash", ["-c", `printf '%s\\0' ${printed}`], { encoding: "utf8" });
  assert.deepEqual(read.split("\0"), [...words, ""]);
});
