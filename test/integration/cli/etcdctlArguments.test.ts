/** Tests that the arguments of `etcd-cluster etcdctl` reach the member's etcdctl as typed. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { execa } from "execa";
import { buildStateWithOutputs, outputs } from "../../support/operatorStack.ts";
import { needs } from "../../support/programs.ts";
import { shippedCommand } from "../../support/shippedCommand.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-arguments-"));
after(() => {
  rmSync(scratch, { recursive: true });
});

/** Writes a shell script into the folder that comes first on PATH. */
function writeProgram(name: string, script: string): void {
  writeFileSync(join(scratch, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

writeProgram("pulumi", `cat <<'END'\n${JSON.stringify(buildStateWithOutputs(outputs))}\nEND`);
// The machine is this one: its shell gets ssh's last argument, and its etcdctl prints what it was
// given.
writeProgram("ssh", 'for last; do :; done\nexec sh -c "$last"');
writeProgram("sudo", 'shift\nexec "$@"');
writeFileSync(
  join(scratch, "sitecustomize.py"),
  'import os\nrun = os.execvp\nos.execvp = lambda file, words: run(file, words) if file == "python3" else run("printf", ["printf", "%s\\\\0", *words[1:]])\n',
);

const command = [shippedCommand, "etcdctl", "--"];
const place = {
  cwd: scratch,
  extendEnv: false,
  env: { PATH: `${scratch}:${process.env["PATH"] ?? ""}`, PYTHONPATH: scratch },
  stdin: "ignore",
  reject: false,
} as const;

describe("etcdctl's arguments", needs("python3"), () => {
  const cases: readonly (readonly string[])[] = [
    ["put", "k", "a$bc"],
    ["del", "--prefix", "/x/${tenant}"],
    ["put", "C:\\new", '^\\d+$ "ü"'],
    ["put", "東京\u3000駅", "one\ntwo", ""],
    ["put", "--", "--key", "--endpoints=x"],
    ["put", "--", "snapshot", "save"],
  ];
  for (const words of cases) {
    test(`${JSON.stringify(words)} reach etcdctl on the member`, async () => {
      const { stdout, stderr } = await execa(process.execPath, [...command, ...words], place);
      // The typed words follow the default flags, of which the agent's key is the last.
      const received = stdout.split("\0").slice(0, -1);
      const start = received.indexOf("--key=/etc/etcd/pki/agent.key") + 1;
      // A write gets one more flag, by which the command learns its revision.
      const flagAt = words.includes("--") ? words.indexOf("--") : words.length;
      const expected = words.toSpliced(flagAt, 0, "--write-out=json");
      assert.deepEqual(received.slice(start), expected, stderr);
    });
  }

  test("bytes that are not UTF-8 are refused, not replaced", async () => {
    const script = `exec "$@" put k "$(printf 'caf\\351')"`;
    const words = ["-c", script, "sh", process.execPath, ...command];
    const { stdout, stderr } = await execa("sh", words, place);
    assert.equal(stdout, "");
    assert.match(stderr, /argument 3 is not UTF-8/);
  });
});
