/** Tests that installed programs survive a power failure, on a real file system. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Machine } from "../../../scripts/agent/adapters/machine/desiredState.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { mountDiskWithPowerCut } from "../../support/powerCut.ts";
import { config } from "../../unit/agent/config.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-power-"));
const agent = loadAgentAtRoot(root);
const { base, store } = agent.paths;
const { artifacts } = config();
const { sha256 } = artifacts.agent;
const programs = ["agent.js", "bin/node", "etcd", "etcdctl", "etcdutl"];
const readStored = (name: string): string => readFileSync(join(store, sha256, name), "utf8");

function writeRelease(folder: string): void {
  mkdirSync(join(folder, "bin"), { recursive: true });
  for (const name of programs) writeFileSync(join(folder, name), name);
  writeFileSync(join(folder, "empty.md"), "");
}

/** Returns whether the artifact was downloaded. */
async function fetchRelease(): Promise<boolean> {
  let isDownloaded = false;
  const download = (_key: string, _sha256: string, file: string): Promise<void> => {
    isDownloaded = true;
    writeRelease(join(root, "release"));
    execFileSync("tar", ["-c", "-f", file, "-C", join(root, "release"), "."]);
    return Promise.resolve();
  };
  mkdirSync(store, { recursive: true });
  await agent.fetchArtifact({ bucket: { download } } as unknown as Machine, sha256, []);
  return isDownloaded;
}

after(() => {
  rmSync(root, { recursive: true });
});

test("a fetched artifact is complete after a power cut", async (t) => {
  const cutPower = mountDiskWithPowerCut(t, base);
  await fetchRelease();
  cutPower();
  assert.deepEqual(programs.map(readStored), programs);
});

test("what an older agent has unpacked is synced before it is linked", async (t) => {
  const cutPower = mountDiskWithPowerCut(t, base);
  for (const each of [artifacts.node, artifacts.agent]) writeRelease(join(store, each.sha256));
  await agent.installAgent(config());
  cutPower();
  assert.equal(readFileSync(join(base, "agent/agent.js"), "utf8"), "agent.js");
});

test("an artifact with an empty program is fetched again, and no other", async () => {
  writeRelease(join(store, sha256));
  assert.equal(await fetchRelease(), false);
  for (const name of programs) {
    writeFileSync(join(store, sha256, name), "");
    await fetchRelease();
    assert.equal(readStored(name), name);
  }
});
