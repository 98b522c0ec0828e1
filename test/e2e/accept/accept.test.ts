/** Runs `etcd-cluster accept` in the lab, to its end and interrupted. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { setApiFaultSeed } from "../../../lab/cli/fault/actions.ts";
import { takeLabInventory } from "../../../lab/machines/inventory.ts";
import { parseRunName } from "../../../scripts/accept/settings.ts";
import { labEnvironment, make, repository } from "../lab/support.ts";
import { everythingInAccount } from "./account.ts";

/**
 * `etcd-cluster accept` in the lab, in AWS's bad weather: whole runs pass, and one that is killed
 * somewhere leaves nothing. `ACCEPT_RUNS` and `ACCEPT_KILLS` say how many of each.
 */
const runs = Number(process.env["ACCEPT_RUNS"] || 1);
const kills = Number(process.env["ACCEPT_KILLS"] || 5);

/**
 * Seconds in which a run in the lab has come past the steps that take longest to clean up after.
 */
const killsWithin = 600;

let environment: Record<string, string>;
/** What the account has before any run: moto gives it a VPC. */
let atFirst: Awaited<ReturnType<typeof everythingInAccount>>;

before(async () => {
  const outcome = await make("lab", {}, 1800);
  assert.equal(outcome.code, 0, outcome.stdout + outcome.stderr);
  environment = await labEnvironment();
  atFirst = await everythingInAccount();
});

after(async () => {
  const outcome = await make("down", {}, 180);
  assert.equal(outcome.code, 0, outcome.stdout + outcome.stderr);
  for (const [kind, things] of Object.entries(takeLabInventory()))
    assert.deepEqual(things, [], kind);
  for (const ending of ["md", "json", "log"]) {
    rmSync(join(repository, `acceptance.${ending}`), { force: true });
  }
});

/** A run as a person's shell begins it. */
function begin(...args: readonly string[]) {
  const child = spawn("etcd-cluster", ["accept", ...args], {
    cwd: repository,
    env: { ...process.env, ...environment },
    stdio: ["ignore", "pipe", "inherit"],
    // Ctrl-C reaches everything in the terminal's foreground.
    detached: true,
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  const ended = new Promise<string>((resolve) => {
    child.once("close", () => {
      resolve(output);
    });
  });
  return { child, ended };
}

async function nothingIsLeft(): Promise<void> {
  await setApiFaultSeed(undefined);
  assert.deepEqual(await everythingInAccount(), atFirst);
  assert.deepEqual(
    readdirSync(repository).filter((file) => parseRunName(file) !== undefined),
    [],
  );
}

async function weather(): Promise<number> {
  const seed = randomInt(1e9);
  await setApiFaultSeed(seed);
  process.stdout.write(`AWS's weather: ${seed}\n`);
  return seed;
}

for (let number = 1; number <= runs; number += 1) {
  test(`a whole run, number ${number}`, async () => {
    const seed = await weather();
    const output = await begin("--yes").ended;
    assert.match(output, /^passed: acceptance\.md has the report/m, `weather ${seed}`);
    const report = readFileSync(join(repository, "acceptance.md"), "utf8");
    process.stdout.write(report);
    assert.match(report, /^\*\*Passed\*\* on .* an emulated AWS/m);
    await nothingIsLeft();
  });
}

for (let number = 1; number <= kills; number += 1) {
  const signal = (["SIGINT", "SIGTERM", "SIGKILL"] as const)[number % 3] ?? "SIGINT";
  const seconds = randomInt(5, killsWithin);
  test(`a run that gets ${signal} after ${seconds} s`, async () => {
    const seed = await weather();
    const { child, ended } = begin("--yes");
    await sleep(seconds * 1000);
    assert.ok(child.pid !== undefined);
    // The whole group, as a terminal does.
    process.kill(-child.pid, signal);
    const output = await ended;
    if (signal === "SIGKILL") await begin("--clean").ended;
    else assert.match(output, /^interrupted: /m, `weather ${seed}`);
    await nothingIsLeft();
  });
}
