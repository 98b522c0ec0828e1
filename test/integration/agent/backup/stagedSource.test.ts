/** Tests when a test restore becomes a member's data, and what `status` says meanwhile. */

import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, it } from "node:test";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-staged-"));
after(() => {
  rmSync(root, { recursive: true });
});
const agent = loadAgentAtRoot(root);
const { paths } = agent;
for (const folder of [paths.etcdFolder, dirname(paths.recoveryStep)])
  mkdirSync(folder, { recursive: true });

const target = { member: "m1", peerUrl: "a", initialCluster: "m1=a", token: "second", bump: 7 };

async function stage(by = agent, sha256 = "hash") {
  const [file, folder] = [join(root, "source"), join(root, "tried")];
  writeFileSync(file, "");
  mkdirSync(join(folder, "member"), { recursive: true });
  await by.removeStagedSource();
  await by.stageSource(file);
  await by.stageRestoredData(folder, sha256, target);
}

for (const [what, sha256, change] of [
  ["source", "other", {}],
  ["token", "hash", { token: "third" }],
  ["list of members", "hash", { initialCluster: "m1=a,m2=b" }],
  ["bump", "hash", { bump: 8 }],
] as const) {
  it(`a test restore is dropped if the record has another ${what}`, async () => {
    await stage();
    assert.equal(
      await agent.takeRestoredData(paths.restoring, sha256, { ...target, ...change }),
      false,
    );
    assert.deepEqual(
      [existsSync(paths.restoring), readdirSync(paths.upkeep)],
      [false, ["staged.db"]],
    );
  });
}

it("a test restore is dropped if another process has exchanged it", async () => {
  await stage();
  await stage(loadAgentAtRoot(root), "other");
  assert.equal(await agent.takeRestoredData(paths.restoring, "hash", target), false);
});

it("a test restore from before a reboot is dropped", async () => {
  await stage();
  const origin = join(paths.stagedData, "etcd-cluster.origin");
  const bootId = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  writeFileSync(origin, readFileSync(origin, "utf8").replace(bootId, "earlier"));
  assert.equal(await agent.takeRestoredData(paths.restoring, "hash", target), false);
});

it("any process takes a test restore if the record says the same, and nothing else stays", async () => {
  await stage(loadAgentAtRoot(root));
  assert.equal(await agent.takeRestoredData(paths.restoring, "hash", { ...target }), true);
  assert.deepEqual([readdirSync(paths.restoring), readdirSync(paths.upkeep)], [["member"], []]);
});

it("a step is shown with its progress, until it ends", async () => {
  const shown = await agent.runRecoveryStep("uploading the data", (onProgress) => {
    onProgress(0.429);
    return agent.describeRecoveryStep();
  });
  assert.match(shown ?? "", /^uploading the data, 42 % \(for \d+ s\)$/);
  assert.equal(await agent.describeRecoveryStep(), undefined);
});
