/** Tests that a compiled Pulumi names the features that it leaves out. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { ensurePulumiCli } from "../../../lab/toolchain/engine.ts";
import { logToStderr } from "../../../lab/toolchain/progress.ts";

test("a left-out command, backend or secrets provider fails with its name", async (t) => {
  const pulumi = join(await ensurePulumiCli(logToStderr), "pulumi");
  const cwd = mkdtempSync(join(tmpdir(), "etcd-stubs-"));
  t.after(() => {
    rmSync(cwd, { recursive: true });
  });
  writeFileSync(join(cwd, "Pulumi.yaml"), "name: stubs\nruntime: nodejs\n");
  const env = {
    PULUMI_HOME: cwd,
    PULUMI_SKIP_UPDATE_CHECK: "true",
    PULUMI_BACKEND_URL: `file://${cwd}`,
  };
  const run = execa({ cwd, env, reject: false, stdin: "ignore" });
  if (!(await run(pulumi, ["--help"])).stdout.includes("Left out of the lab's build")) {
    t.skip("this Pulumi is an official release");
    return;
  }
  for (const [words, feature] of Object.entries({
    "env ls --any": "`pulumi env`",
    "package info aws": "`pulumi package info`",
    "login s3://state": "the backend s3://",
    "login gs://state": "the backend gs://",
    "login azblob://state": "the backend azblob://",
    "stack init dev --secrets-provider awskms://key": "the secrets providers",
  })) {
    const { failed, stderr } = await run(pulumi, words.split(" "));
    assert.ok(failed && stderr.includes(`leaves out ${feature}`), `${words}: ${stderr}`);
  }
});
