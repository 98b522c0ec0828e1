/** Tests that work folders which a killed command left on the data volume are removed. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";

it("a folder goes unless its command still holds the lock", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "etcd-work-"));
  t.after(() => {
    rmSync(root, { recursive: true });
  });
  const { removeAbandonedWorkFolders, withLock, paths } = loadAgentAtRoot(root);
  for (const name of ["backup", "drill", "history"]) {
    mkdirSync(join(paths.upkeep, name), { recursive: true });
    writeFileSync(join(paths.upkeep, name, "copy.db"), "data");
  }
  await withLock(removeAbandonedWorkFolders, 1, paths.historyLock);
  assert.deepEqual(readdirSync(paths.upkeep), ["history"]);
  await removeAbandonedWorkFolders();
  assert.deepEqual(readdirSync(paths.upkeep), []);
});

it("a source's partial download goes once it has stopped growing", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "etcd-work-"));
  t.after(() => {
    rmSync(root, { recursive: true });
  });
  const { removeAbandonedWorkFolders, paths } = loadAgentAtRoot(root);
  mkdirSync(paths.upkeep, { recursive: true });
  writeFileSync(`${paths.staged}.new`, "data");
  await removeAbandonedWorkFolders();
  assert.deepEqual(readdirSync(paths.upkeep), ["staged.db.new"]);
  utimesSync(`${paths.staged}.new`, 0, 0);
  await removeAbandonedWorkFolders();
  assert.deepEqual(readdirSync(paths.upkeep), []);
});
