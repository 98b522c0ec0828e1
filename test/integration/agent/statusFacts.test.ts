/** Tests the agent's `status` against a real etcd that is changed by hand, on a failing machine. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { statusResponseSchema } from "../../../components/contract/api/agentResponses.ts";
import { loadAgentAtRoot } from "../../support/agent/agentLibrary.ts";
import { installStubs } from "../../support/agent/agentMachine.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";

const cluster = new UpkeepCluster(1, 2 ** 25);
await cluster.start();
after(async () => cluster.stop());
after(installStubs(cluster.root("m1")));
Object.assign(process.env, cluster.environment("m1"));

const onM1 = (path: string): string => join(cluster.root("m1"), path);

function setService(state: string, restarts: number, pid: number): void {
  const answer = `ActiveState=${state}\nNRestarts=${restarts}\nMainPID=${pid}`;
  writeFileSync(onM1("asked"), "");
  writeFileSync(
    onM1("bin/systemctl"),
    `#!/bin/sh\nprintf x >> ${onM1("asked")}\necho '${answer}'\n`,
  );
}

async function runStatus() {
  return statusResponseSchema.parse(JSON.parse((await cluster.agent("m1", "status")).stdout));
}

test("a running agent asks systemd once, keeps its connection, and sees every write", async (t) => {
  setService("active", 0, cluster.pidOf("m1"));
  t.mock.method(performance, "now", () => 0);
  const agent = loadAgentAtRoot(cluster.root("m1"));
  const calls = t.mock.method(agent.EtcdEndpoint.prototype, "status");
  for (const revision of [1, 2, 3]) {
    assert.equal((await agent.collectMachineStatus()).revision, revision);
    await cluster.etcdctl("m1", "put", "key", "value");
  }
  const endpoints = new Set(calls.mock.calls.map((call) => call.this));
  assert.deepEqual([readFileSync(onM1("asked"), "utf8"), endpoints.size], ["x", 1]);
});

test("an agent that is starved of processor time does not take etcd for frozen", async (t) => {
  const agent = loadAgentAtRoot(cluster.root("m1"));
  const calls = t.mock.method(agent.EtcdEndpoint.prototype, "status");
  for (const attempt of [0, 1]) {
    calls.mock.mockImplementationOnce(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
      return Promise.reject(new Error("4 DEADLINE_EXCEEDED"));
    }, attempt);
  }
  assert.equal((await agent.collectMachineStatus()).health, "healthy");
});

test("a fact that cannot be read fails alone, and no setting stands in for it", async (t) => {
  for (const file of ["run/etcd-cluster/state.json", "etc/etcd-cluster/volume"]) {
    mkdirSync(onM1(file), { recursive: true });
    t.after(() => {
      rmSync(onM1(file), { recursive: true });
    });
  }
  const { role, volumeId, unknown } = await runStatus();
  const reason = "EISDIR: illegal operation on a directory, read";
  assert.deepEqual(
    [role, volumeId, unknown?.["agent"], unknown?.["volumeId"]],
    ["leader", undefined, reason, reason],
  );
});

test("members that were added by hand are listed, even one that costs the quorum", async () => {
  // etcd derives an id from the URL and the second, and refuses the id of a removed member.
  const [first = "", second = ""] = [2390, 2391].map(
    (port) => `https://${cluster.addressOf("m1")}:${port}`,
  );
  const add = async (peerUrl: string, ...flags: string[]) => {
    await cluster.etcdctl("m1", "member", "add", "extra", `--peer-urls=${peerUrl}`, ...flags);
    const { health = "", etcdMembers = [] } = await runStatus();
    const { id = "", isLearner, peerUrls } = etcdMembers.find(({ name }) => name === "") ?? {};
    return { id, seen: [health.split(":")[0], etcdMembers.length, isLearner, peerUrls] };
  };
  const learner = await add(first, "--learner");
  assert.deepEqual(learner.seen, ["healthy", 2, true, [first]]);
  await cluster.etcdctl("m1", "member", "remove", learner.id);
  assert.deepEqual((await add(second)).seen, ["no quorum", 2, false, [second]]);
});

test("an etcd that cannot be executed is told from one that restarts for another reason", async () => {
  await cluster.kill("m1");
  setService("activating", 9, 0);
  assert.equal((await runStatus()).etcdFailure, undefined);
  const folder = onM1("opt/etcd-cluster/etcd/current");
  rmSync(folder);
  mkdirSync(folder);
  writeFileSync(join(folder, "etcd"), "", { mode: 0o644 });
  assert.equal((await runStatus()).etcdFailure, `spawn ${folder}/etcd EACCES`);
});

test("a database that exceeds the memory is named, although etcd does not answer", async () => {
  assert.equal((await runStatus()).notice, undefined);
  truncateSync(onM1("var/lib/etcd/data/member/snap/db"), 2 ** 42);
  assert.equal(
    (await runStatus()).notice,
    "its database of 4194304 MiB does not fit in memory, so etcd takes minutes to start. Remedy: if `etcd-cluster usage` shows few LIVE bytes, compact and defragment, and shorten compaction; otherwise a larger instanceType",
  );
});
