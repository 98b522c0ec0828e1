/** Tests that `status` is answered by the running agent, and by another one whenever that fails. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { statusSocketPath } from "../../../components/contract/machinePaths.ts";
import { serveStatus } from "../../../scripts/agent/commands/statusServer.ts";
import { runningAgentStatusScript } from "../../../scripts/cli/remote/sshSession.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { waitFor } from "../../support/poll.ts";

async function askSocket(socket: string): Promise<string> {
  const script = runningAgentStatusScript.replace("sudo -n ", "").replace(statusSocketPath, socket);
  return (await execa("sh", ["-c", `${script}; echo fallback`])).stdout;
}

test("every answer is new, and a collection that fails or hangs leads to the fallback", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-status-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const socket = join(folder, "socket");
  assert.equal(await askSocket(socket), "fallback");
  writeFileSync(socket, "left by the last agent");
  const collect = t.mock.fn((): Promise<object> => Promise.resolve({ text: "%s\n" }));
  const server = await serveStatus(socket, collect);
  t.after(() => server.close());
  assert.equal(statSync(socket).mode & 0o777, 0o600);

  collect.mock.mockImplementationOnce(() => Promise.reject(new Error("unreadable")));
  assert.equal(await askSocket(socket), "fallback");
  let endHang: ((status: object) => void) | undefined;
  collect.mock.mockImplementationOnce(() => new Promise((resolve) => (endHang = resolve)));
  assert.equal(await askSocket(socket), "fallback");
  assert.equal(await askSocket(socket), "fallback");
  assert.equal(collect.mock.callCount(), 2);
  endHang?.({ text: "outdated" });
  assert.deepEqual(JSON.parse(await askSocket(socket)), { text: "%s\n" });
});

test("the real agent answers as its command does, unless it or etcd hangs, or it is dead", async (t) => {
  const cluster = new UpkeepCluster(1, 2 ** 25);
  await cluster.start();
  const agent = new BootedAgent(cluster, "m1");
  t.after(async () => {
    await agent.stop();
    await cluster.stop();
  });
  const socket = agent.at(statusSocketPath);
  for (const pid of [agent.process.pid ?? NaN, cluster.pidOf("m1")]) {
    await waitFor("equal answers", 60, async () => {
      const answer = await askSocket(socket);
      assert.match(answer, /"health":"healthy"/);
      assert.equal(answer, await agent.status());
      return true;
    });
    process.kill(pid, "SIGSTOP");
    assert.equal(await askSocket(socket), "fallback");
    process.kill(pid, "SIGCONT");
  }
  await agent.stop();
  assert.equal(await askSocket(socket), "fallback");
});
