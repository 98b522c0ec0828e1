/** Runs a boot script as the user data says, and reads its result as the agent does. */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";

import { readMachineScript } from "../../../components/artifacts/machineFiles.ts";
import { checkBootScript } from "../../../components/plan/changes/bootScript.ts";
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
  const readOutcomeAfter = (minutes: number) => {
    const started = new Date(Date.now() - minutes * 60_000);
    utimesSync(result, started, started);
    return readOutcome();
  };
  expect(await readOutcomeAfter(14)).toBe("the boot script has not finished");
  expect(await readOutcomeAfter(17)).toBe("the boot script was interrupted");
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

describe("a new script", () => {
  const check = (script: string) => checkBootScript(script, { members: [], appliedSettings: {} });

  /** Runs a script as a machine does, and tells whether it has created the file `ran`. */
  function isEffective(script: string): boolean {
    const cwd = mkdtempSync(join(folder, "run-"));
    writeFileSync(join(cwd, "script"), `${script}\n`, { mode: 0o700 });
    spawnSync("timeout", ["2", "./script"], { cwd });
    return existsSync(join(cwd, "ran"));
  }

  for (const [script, rule] of [
    ["#!/bin/sh set -eu touch ran", /all of it is on the line of #!/],
    ["#!/bin/sh\\ntouch ran", /all of it is on the line of #!/],
    ["#!/bin/sh\rtouch ran", /all of it is on the line of #!/],
    ["#!/bin/bash set -eu\ntouch ran", /several arguments/],
    ["#!/bin/bash -euo pipefail\ntouch ran", /several arguments/],
    ["set -eu touch ran", /on the line of `set`/],
    ["#!/bin/bash\nset -euo pipefail touch ran", /on the line of `set`/],
    [
      Buffer.from("\uFEFF#!/bin/sh\r\ntouch ran\r\n", "utf16le").toString(),
      /it contains a NUL byte/,
    ],
    [Buffer.from("#!/bin/sh\ntouch ran").toString("base64"), /Base64/],
    ["file://install.sh", /a file's name or URL/],
    ["s3://bucket/install.sh", /a file's name or URL/],
    ["C:\\My scripts\\install.sh", /a file's name or URL/],
  ] as const) {
    testWith("timeout")(`${JSON.stringify(script)} cannot work, and is refused`, () => {
      expect(check(script).problems.map((each) => each.rule)).toEqual([
        expect.stringMatching(rule),
      ]);
      expect(isEffective(script)).toBe(false);
    });
  }

  for (const script of [
    "touch ran",
    "set -eu; touch ran",
    "#!/bin/sh -eu\ntouch ran",
    "#!/usr/bin/env bash\nset -e -o pipefail\nset -euo pipefail\n# größe\ntouch ran",
    "#!/usr/bin/env -S bash -eu\ntouch ran",
    "#!/usr/bin/env -S touch ran",
  ]) {
    testWith("timeout")(`${JSON.stringify(script)} works, and is accepted`, () => {
      expect(check(script)).toEqual({ problems: [], warnings: [] });
      expect(isEffective(script)).toBe(true);
    });
  }

  test.each([
    ["set -eu apt-get update && touch ran", /on the line of `set`/],
    ["scripts/install.py", /looks like a file's name/],
    ["#!/usr/bin/env bash", /only comments/],
    ["# Installs the agent. touch ran", /only comments/],
    ["#!/bin/sh\n# touch ran", /only comments/],
    ["echo Calling [toString] on an [Output<T>] is not supported.", /a Pulumi output/],
    [Buffer.from("echo größe", "latin1").toString(), /not in UTF-8/],
  ])("%j gets a warning", (script, rule) => {
    expect(check(script)).toEqual({ problems: [], warnings: [expect.stringMatching(rule)] });
  });
});
