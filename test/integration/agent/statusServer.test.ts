/** Tests that the launcher starts no agent for `status` while one is running. */

import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { execa } from "execa";
import {
  agentBinaryPath,
  statusSocketPath,
} from "../../../components/contract/names/machinePaths.ts";
import {
  createStatusCollector,
  serveStatus,
} from "../../../scripts/agent/commands/statusServer.ts";
import { BootedAgent } from "../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { poll, waitFor } from "../../support/poll.ts";
import { encodeRemoteCommand, repeatArgv } from "../../../components/contract/api/agentWire.ts";

const script = readFileSync(join(import.meta.dirname, "../../../scripts/machine/launcher.sh"));
const view = (...argv: string[]) => ["view", encodeRemoteCommand(argv, { root: true })];

test("only a missing or failing agent lets another start; a busy one gives its latest facts", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "etcd-status-"));
  t.after(() => {
    rmSync(root, { recursive: true });
  });
  const [socket, saved] = [root + statusSocketPath, `${root}/run/etcd-cluster/status.json`];
  for (const folder of ["opt/etcd-cluster/node/bin", "run/etcd-cluster"])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(`${root}/opt/etcd-cluster/node/bin/node`, '#!/bin/sh\necho "new $3"', {
    mode: 0o755,
  });
  writeFileSync(`${root}/launcher`, script, { mode: 0o755 });
  const launch = (args: string[]) =>
    execa(`${root}/launcher`, args, { env: { ETCD_AGENT_ROOT: root } });
  const ask = async (args = ["status"]) => (await launch(args)).stdout;
  assert.equal(await ask(), "new status");
  writeFileSync(socket, "left by the last agent");
  assert.equal(await ask(), "new status");
  const status = { text: "%s\n", health: "healthy" };
  const collect = t.mock.fn((): Promise<object> => Promise.resolve(status));
  const server = await serveStatus(socket, createStatusCollector(saved, collect));
  t.after(() => server.close());
  assert.equal(statSync(socket).mode & 0o777, 0o600);

  assert.deepEqual(JSON.parse(await ask(view(agentBinaryPath, "status"))), status);
  assert.equal(await ask(view(agentBinaryPath, "restart")), "new view");
  for (const args of [["status", "--follow"], view(...repeatArgv, agentBinaryPath, "status")]) {
    const urls: unknown[] = [];
    server.on("request", ({ url }) => urls.push(url));
    const watch = launch(args);
    const lines: unknown[] = [];
    for await (const line of createInterface(watch.stdout))
      if (lines.push(JSON.parse(line)) === 3) break;
    assert.deepEqual(
      [lines, urls],
      [
        [status, status, status],
        ["/", "/follow"],
      ],
    );
    watch.stdout.destroy();
    await watch;
  }

  collect.mock.resetCalls();
  collect.mock.mockImplementationOnce(() => Promise.reject(new Error("unreadable")));
  assert.equal(await ask(), "new status");
  let endHang: ((status: object) => void) | undefined;
  collect.mock.mockImplementationOnce(() => new Promise((resolve) => (endHang = resolve)));
  utimesSync(saved, 0, 0);
  const before = Date.now();
  for (const answer of await Promise.all([ask(), ask()])) {
    const { ageMs, ...facts } = JSON.parse(answer) as { ageMs: number };
    assert.deepEqual(facts, { text: status.text, health: null });
    assert.ok(before < ageMs && ageMs <= Date.now(), answer);
  }
  assert.equal(collect.mock.callCount(), 2);
  endHang?.({ text: "outdated" });
  await waitFor("a new collection", 20, async () => (await ask()) === JSON.stringify(status));
});

test("the real agent installs the launcher, and answers as its command does", async (t) => {
  const cluster = new UpkeepCluster(1, 2 ** 25);
  await cluster.start();
  symlinkSync(dirname(cluster.agentProgram), join(cluster.root("m1"), "opt/etcd-cluster/agent"));
  const agent = new BootedAgent(cluster, "m1");
  t.after(async () => {
    await agent.stop();
    await cluster.stop();
  });
  const env = { ETCD_AGENT_ROOT: agent.at("") };
  const ask = async () => (await execa(agent.at(agentBinaryPath), ["status"], { env })).stdout;
  // On a busy host, the agent waits longer for etcd than the launcher waits for the agent.
  const askForNewFacts = () =>
    poll(async () => [await ask()].find((answer) => !answer.startsWith('{"ageMs"')), 30);
  for (const [pid, askWhileFrozen, whileFrozen] of [
    [agent.process.pid ?? NaN, ask, /^\{"ageMs":\d+000,.*"role":"leader"/],
    [cluster.pidOf("m1"), askForNewFacts, /"health":"etcd does not answer/],
  ] as const) {
    await waitFor("equal answers", 60, async () => {
      const answer = await ask();
      assert.match(answer, /"health":"healthy"/);
      assert.equal(answer, await agent.status());
      return true;
    });
    process.kill(pid, "SIGSTOP");
    assert.match(await askWhileFrozen().finally(() => process.kill(pid, "SIGCONT")), whileFrozen);
  }
});
