/** Tests the file locks between the agent's processes. */

import assert from "node:assert/strict";
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { scaleDeadline } from "../../support/deadline.ts";

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");

/** The agent's own lock, among real processes. */
describe("the lock of a machine's agent processes", () => {
  const scratch = mkdtempSync(join(tmpdir(), "etcd-agent-lock-"));

  const file = join(scratch, "run", "lock");
  const journal = join(scratch, "journal");
  const processes: ChildProcess[] = [];

  const code = `
          import { appendFileSync } from "node:fs";
          import { setTimeout as sleep } from "node:timers/promises";
          import { withLock } from "./scripts/agent/adapters/os/lock.ts";
          const [file = "", journal = "", seconds = "1"] = process.argv.slice(1);
          void withLock(async () => {
            appendFileSync(journal, process.pid + "\\n");
            process.stdout.write("held\\n");
            await new Promise((resolve) => process.stdin.once("data", resolve));
            // Long enough for all others to come in, if they could.
            await sleep(300);
            appendFileSync(journal, process.pid + "\\n");
          }, Number(seconds), file).then(
            () => process.exit(0),
            (error) => { process.stdout.write(error.message + "\\n"); process.exit(1); },
          );`;

  after(() => {
    for (const each of processes) each.kill("SIGKILL");
    rmSync(scratch, { recursive: true });
  });

  /** A process that takes the lock, says so, and keeps it until it is written to. */
  function taker(seconds = scaleDeadline(30)): ChildProcess & { firstLine: Promise<string> } {
    const child = spawn(
      process.execPath,
      ["--input-type=module", "--eval", code, file, journal, String(seconds)],
      { cwd: repository, stdio: ["pipe", "pipe", "inherit"] },
    );
    processes.push(child);
    const firstLine = once(child.stdout, "data").then(([text]) => String(text).trim());
    return Object.assign(child, { firstLine });
  }

  const free = (): boolean => spawnSync("flock", ["--nonblock", file, "true"]).status === 0;

  it("is held by one process at a time, and each of them gets it", async () => {
    const all = [taker(), taker(), taker(), taker()];
    for (const each of all) each.stdin?.write("go on\n");
    await Promise.all(all.map((each) => once(each, "exit")));
    assert.deepEqual(
      all.map(({ exitCode }) => exitCode),
      [0, 0, 0, 0],
    );
    const names = readFileSync(journal, "utf8").trim().split("\n");
    const turns = names.filter((_, at) => at % 2 === 0);
    assert.equal(new Set(turns).size, all.length);
    // Who came in went out before the next one came in.
    assert.deepEqual(
      names,
      turns.flatMap((name) => [name, name]),
    );
    assert.equal(free(), true);
  });

  it("is waited for no longer than asked", async () => {
    const first = taker();
    assert.equal(await first.firstLine, "held");
    const second = taker(1);
    assert.equal(
      await second.firstLine,
      `another agent process holds the lock ${file}; waited 1 s`,
    );
    assert.equal(free(), false);
    first.stdin?.write("go on\n");
    await once(first, "exit");
  });

  it("is free once its holder was killed", async () => {
    const first = taker();
    assert.equal(await first.firstLine, "held");
    first.kill("SIGKILL");
    const second = taker();
    assert.equal(await second.firstLine, "held");
    second.stdin?.write("go on\n");
    await once(second, "exit");
  });
});
