/** Tests the lab's check of its host. */

import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

// Before the modules read them.
const scratch = mkdtempSync(join(tmpdir(), "etcd-toolchain-"));
process.env["XDG_CACHE_HOME"] = join(scratch, "cache");
process.env["ETCD_LAB_STATE"] = join(scratch, "state");

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");
after(() => {
  rmSync(scratch, { recursive: true });
});

describe("preflight", () => {
  const tools = join(scratch, "tools");
  mkdirSync(tools);
  for (const [name, says] of Object.entries({
    node: "v18.19.0",
    python3: "Python 3.9.2",
    go: "go version go1.19.8 linux/amd64",
  })) {
    writeFileSync(join(tools, name), `#!/bin/sh\necho '${says}'\n`);
    chmodSync(join(tools, name), 0o755);
  }

  test("names everything that is missing in one message, and what to do about it", () => {
    try {
      execFileSync("bash", [join(repository, "lab", "cli", "preflight.sh"), "--check"], {
        env: { ...process.env, PATH: `${tools}:${process.env["PATH"] ?? ""}` },
        encoding: "utf8",
        stdio: "pipe",
      });
      assert.fail("it was content");
    } catch (error) {
      const { status, stderr } = error as { status: number; stderr: string };
      assert.equal(status, 1);
      assert.match(stderr, /^This host cannot run the lab yet:$/m);
      assert.match(stderr, /node is 18\.19\.0; needed: 20\.0 or newer\. Install/);
      assert.match(stderr, /python3 is 3\.9\.2; needed: 3\.11 or newer\./);
      assert.doesNotMatch(stderr, /\bgo is/);
    }
  });

  for (const [system, machine, reason] of [
    ["Darwin", "arm64", "the lab's machines are Linux containers, and this is Darwin"],
    ["Linux", "aarch64", "the lab's programs are built for amd64, and this is aarch64"],
  ] as const) {
    test(`${system} on ${machine} gets one sentence, and the recipe`, () => {
      const bin = mkdtempSync(join(scratch, "uname-"));
      const uname = `#!/bin/sh\n[ "$1" = -s ] && echo ${system} || echo ${machine}\n`;
      writeFileSync(join(bin, "uname"), uname, { mode: 0o755 });
      const script = join(repository, "lab", "cli", "preflight.sh");
      const { status, stdout, stderr } = spawnSync("bash", [script, "--check"], {
        env: { ...process.env, PATH: `${bin}:${process.env["PATH"] ?? ""}` },
        encoding: "utf8",
      });
      assert.deepEqual([status, stdout], [1, ""]);
      assert.deepEqual(stderr.trimEnd().split("\n"), [
        `This host cannot run the lab, because ${reason}.`,
        "To get a disposable Debian machine: docs/lab.md#a-disposable-debian-machine",
      ]);
    });
  }

  for (const [hidden, isWanted] of [
    ["update-ca-certificates", true],
    ["update-ca-certificates|apt-get", false],
  ] as const) {
    test(`without ${hidden}, it ${isWanted ? "installs" : "does not ask for"} ca-certificates`, () => {
      const startup = join(scratch, "hide.sh");
      const hide = `command() { case $2 in ${hidden}) return 1 ;; esac; builtin command "$@"; }\n`;
      writeFileSync(startup, hide);
      const script = join(repository, "lab", "cli", "preflight.sh");
      const { status, stdout, stderr } = spawnSync("bash", [script, "--check"], {
        env: { ...process.env, BASH_ENV: startup },
        encoding: "utf8",
      });
      assert.deepEqual([status, stderr, stdout.includes("ca-certificates")], [0, "", isWanted]);
    });
  }

  test("two at once: the second waits for the first, and finds nothing left to do", async () => {
    const checkout = join(scratch, "fresh");
    const bin = join(scratch, "slow");
    const installed = join(scratch, "installed");
    mkdirSync(join(checkout, "lab", "cli"), { recursive: true });
    mkdirSync(bin);
    copyFileSync(
      join(repository, "lab", "cli", "preflight.sh"),
      join(checkout, "lab", "cli", "preflight.sh"),
    );
    writeFileSync(join(checkout, "package-lock.json"), "{}");
    writeFileSync(
      join(bin, "npm"),
      `#!/bin/sh\n[ "$1" = ci ] || { echo 11.0.0; exit; }\necho once >>'${installed}'\nsleep 2\nmkdir node_modules\n`,
    );
    chmodSync(join(bin, "npm"), 0o755);
    const preflight = () =>
      promisify(execFile)("bash", ["lab/cli/preflight.sh"], {
        cwd: checkout,
        env: {
          ...process.env,
          PATH: `${bin}:${process.env["PATH"] ?? ""}`,
          XDG_CACHE_HOME: join(scratch, "fresh-cache"),
        },
      });
    const both = await Promise.all([preflight(), preflight()]);
    assert.equal(readFileSync(installed, "utf8"), "once\n");
    const waited = both.filter(({ stdout }) => /^== waits for process \d+, which/m.test(stdout));
    assert.equal(waited.length, 1, both.map(({ stdout }) => stdout).join("\n--\n"));
  });
});
