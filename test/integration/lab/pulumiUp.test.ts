/** Tests how `make up` ends when Pulumi fails, is killed or is interrupted, with a stand-in. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

const scratch = mkdtempSync(join(tmpdir(), "etcd-pulumi-up-"));
mkdirSync(join(scratch, "run"));
after(() => {
  rmSync(scratch, { recursive: true });
});
// The lab's paths are fixed when their module loads.
process.env["ETCD_LAB_STATE"] = scratch;
const { pulumiLogFile, runPulumiUp } = await import("../../../lab/cli/pulumiUp.ts");

const standInHeader = String.raw`#!/bin/sh
for word; do case $word in --event-log=*) events=$(echo "$word" | cut -d= -f2-);; esac; done
report() { printf '{"diagnosticEvent":{"severity":"%s","message":"%s"}}\n' "$1" "$2" >>"$events"; }
echo Updating
`;

/** Returns the logged lines and the error's first line. The line `ready` stands for Ctrl-C. */
async function runStandIn(script: string): Promise<string[]> {
  writeFileSync(join(scratch, "pulumi"), standInHeader + script, { mode: 0o700 });
  const interruption = new AbortController();
  const lines: string[] = [];
  const log = (line: string): void => {
    lines.push(line);
    if (line === "ready") interruption.abort(new Error("interrupted"));
  };
  await runPulumiUp({ PATH: `${scratch}:/usr/bin:/bin` }, log, interruption.signal).catch(
    (error: unknown) => lines.push(String(error).replace(/\n.*/s, "")),
  );
  return lines;
}

test("a failure shows Pulumi's last error, and names the log", async () => {
  assert.deepEqual(await runStandIn("report error denied; exit 255"), [
    "error: denied",
    `Error: pulumi up failed; its errors are above, and its whole output is in ${pulumiLogFile}`,
  ]);
  assert.equal(readFileSync(pulumiLogFile, "utf8"), "Updating\n");
});

test("what Pulumi writes to stderr is shown, and is in the log", async () => {
  assert.deepEqual(await runStandIn("echo the stack is locked >&2"), ["the stack is locked"]);
  assert.equal(readFileSync(pulumiLogFile, "utf8"), "Updating\nthe stack is locked\n");
});

test("stderr keeps its blank lines, and a last line that has no newline", async () => {
  assert.deepEqual(await runStandIn(String.raw`printf 'panic\n\ncut' >&2`), ["panic", "", "cut"]);
  assert.equal(readFileSync(pulumiLogFile, "utf8"), "Updating\npanic\n\ncut\n");
});

test("a Pulumi that was killed has printed no error, so the signal is named", async () => {
  assert.deepEqual(await runStandIn(`printf '{"diag' >>"$events"; kill -KILL $$`), [
    `Error: pulumi up was ended by SIGKILL, and its whole output is in ${pulumiLogFile}`,
  ]);
});

test("Ctrl-C reaches Pulumi, and the run waits for its end", async () => {
  const script = `trap 'sleep 0.2; report error canceled; exit 255' INT
report info ready
for _ in $(seq 300); do sleep 0.1; done`;
  assert.deepEqual(await runStandIn(script), ["ready", "error: canceled", "Error: interrupted"]);
});
