/** Tests durable writes of one file by several processes. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";

const writer = `
  import { readFileSync } from "node:fs";
  import { writeFileDurably } from "${import.meta.resolve("../../../scripts/agent/adapters/os/files.ts")}";
  const write = async (round) => {
    await writeFileDurably(process.argv[1], process.pid + " " + round + " whole");
    if (!readFileSync(process.argv[1], "utf8").endsWith(" whole")) throw new Error("torn");
  };
  for (let round = 1; round <= 100; round += 1) await Promise.all([write(round), write(-round)]);`;

test("every write succeeds, the file is always whole, and a dead writer's copy is removed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-two-writers-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const [dead, alive] = ["wanted.99999999-0123abcd.new", `wanted.${process.pid}-0123abcd.new`];
  for (const name of [dead, alive]) writeFileSync(join(folder, name), "");
  const args = ["--input-type=module", "--eval", writer, join(folder, "wanted")];
  await Promise.all([execa(process.execPath, args), execa(process.execPath, args)]);
  assert.deepEqual(readdirSync(folder), ["wanted", alive]);
});
