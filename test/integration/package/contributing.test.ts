/** Runs the shell blocks of CONTRIBUTING.md, which need no lab. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { run, shellBlocks, source } from "../../e2e/lab/support.ts";

const blocks = shellBlocks(source("CONTRIBUTING.md"));

test("CONTRIBUTING.md has commands that can be tried", () => {
  assert.ok(blocks.length >= 4, `${blocks.length} blocks found`);
});

for (const block of blocks) {
  test(block.trim(), async () => {
    // With this variable, even an empty one, `node --test` runs no file, and succeeds.
    const args = ["-u", "NODE_TEST_CONTEXT", "bash", "-euc", block];
    const { code, stdout, stderr } = await run("env", args, { timeoutSeconds: 240 });
    assert.equal(code, 0, `${stdout}\n${stderr}`);
  });
}
