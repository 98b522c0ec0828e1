/** Runs a boot script as the user data says, and reads its result as the agent does. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";

import { readMachineScript } from "../../../components/artifacts/machineFiles.ts";
import {
  maxBootScriptBytes,
  renderBootScriptConfig,
} from "../../../components/plan/machine/bootScript.ts";
import { maxUserDataBytes, renderUserData } from "../../../components/plan/machine/userData.ts";
import { readBootScriptNotice } from "../../../scripts/agent/adapters/machine/bootScript.ts";
import { testWith } from "../../support/programs.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-boot-script-"));
const result = join(folder, "result");
afterAll(() => {
  rmSync(folder, { recursive: true });
});

const readOutcome = async () => (await readBootScriptNotice(result))?.split(";")[0];

for (const [script, timeout, outcome] of [
  ["#!/bin/bash\n[[ $DEBIAN_FRONTEND == noninteractive ]]", "15m", undefined],
  ["exit 1", "15m", "the boot script failed with exit code 1"],
  ["sleep 1000", "0.1", "the boot script timed out after 15 minutes"],
] as const) {
  testWith("timeout")(outcome ?? "a script that succeeds is not mentioned", async () => {
    const config = parse(
      renderBootScriptConfig(script)
        .replaceAll("/var/lib/boot-script", folder)
        .replace(" 15m ", ` ${timeout} `),
    ) as {
      write_files: { path: string; permissions: string; content: string; encoding?: string }[];
      runcmd: [string[]];
    };
    for (const { path, permissions, content, encoding } of config.write_files) {
      const bytes = Buffer.from(content, encoding === "b64" ? "base64" : "utf8");
      writeFileSync(path, bytes, { mode: permissions });
    }
    expect(config.runcmd[0].slice(0, 2)).toEqual(["systemd-run", "--no-block"]);
    execFileSync(config.runcmd[0].at(-1) ?? "");
    expect(await readOutcome()).toBe(outcome);
  });
}

test("a script without an exit code counts as running only until its timeout", async () => {
  rmSync(result, { force: true });
  expect(await readOutcome()).toBeUndefined();
  writeFileSync(result, "running\n");
  expect(await readOutcome()).toBe("the boot script has not finished");
  const longAgo = new Date(Date.now() - 17 * 60_000);
  utimesSync(result, longAgo, longAgo);
  expect(await readOutcome()).toBe("the boot script was interrupted");
});

test("the longest script fits beside the longest names, and an empty one adds nothing", () => {
  const long = "x".repeat(63);
  const render = (script?: string) =>
    renderUserData(
      readMachineScript("boot.sh"),
      { CLUSTER: long, MEMBER: "m7", BUCKET: long, REGION: long },
      script,
    );
  expect(render("x".repeat(maxBootScriptBytes)).length).toBeLessThanOrEqual(maxUserDataBytes);
  expect(render("")).toBe(render());
});
