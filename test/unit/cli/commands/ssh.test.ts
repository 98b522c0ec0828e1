/** Tests how the words after `ssh` run on a machine. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { execa } from "execa";
import { encodeRemoteCommand } from "../../../../components/contract/api/agentWire.ts";
import { buildShellArgv } from "../../../../scripts/cli/commands/ssh.ts";
import { needs } from "../../../support/programs.ts";

for (const [words, code, output] of [
  [["echo one two | tr o 0; exit 3"], 3, /^0ne tw0$/],
  [["printf", "%s|", "$HOME", "a b", "*", ";", ""], 0, /^\$HOME\|a b\|\*\|;\|\|$/],
  [["missing-program"], 127, /^bash: .*missing-program: command not found$/],
  [["missing-program", "x"], 127, /^bash: .*missing-program: not found$/],
] as const) {
  test(JSON.stringify(words), needs("python3"), async () => {
    const args = ["-c", encodeRemoteCommand(buildShellArgv(words))];
    const ran = await execa("sh", args, {
      all: true,
      reject: false,
      stdin: "ignore",
      env: { LC_ALL: "C" },
    });
    assert.match(ran.all, output);
    assert.equal(ran.exitCode, code);
  });
}
