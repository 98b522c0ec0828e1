/**
 * Tests NOSPACE with defragmentations that last, with three real etcds. A snapshot that is not read
 * stands in for gigabytes of data, because a defragmentation holds its locks until that is closed.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, it, type TestContext } from "node:test";
import { pipeline } from "node:stream";
import { connect as connectTls } from "node:tls";
import { Etcd3 } from "etcd3";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { allocateAddress } from "../../../support/etcd/addresses.ts";
import { eventually, until, waitFor } from "../../../support/poll.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const names = ["m1", "m2", "m3"];

function createCluster(context: TestContext, quotaBytes = 2 ** 24) {
  const cluster = new UpkeepCluster(3, quotaBytes);
  const agents: BootedAgent[] = [];
  const file = (name: string, path: string) => join(cluster.root(name), path);
  const readProblems = () => {
    const files = names.map((name) => file(name, "run/etcd-cluster/no-space.json"));
    return files.map((each) => (existsSync(each) ? readFileSync(each, "utf8") : "")).join("");
  };
  context.after(async () => {
    for (const agent of agents) await agent.stop();
    await cluster.stop();
  });
  return {
    cluster,
    startAgents: (...members: string[]) => {
      agents.push(...members.map((name) => new BootedAgent(cluster, name)));
    },
    /** For agents that were started in the order of their names. */
    signal: (signal: NodeJS.Signals, ...members: string[]) => {
      for (const name of members) agents[names.indexOf(name)]?.process.kill(signal);
    },
    /** Fills every member's file with history. A value is less than the 5 % that count as room. */
    fill: async () => {
      for (const name of names) {
        await eventually(async () => {
          await cluster.etcdctl(name, "alarm", "disarm");
          await assert.rejects(async () => {
            for (;;) await cluster.write(name, "history", "v".repeat(700_000));
          }, /database space exceeded/);
          // The members' files differ a little, so another member may have raised the alarm.
          const status = await cluster.etcdctl(name, "endpoint", "status", "-w", "json");
          assert.ok(Number(/"dbSize":(\d+)/.exec(status)?.[1]) > 0.95 * 2 ** 24, status);
        });
      }
    },
    /** Blocks the member's next defragmentation; returns the function that lets it finish. */
    block: async (name: string) => {
      const pem = (path: string) => readFileSync(file(name, `etc/etcd/pki/${path}`));
      const client = new Etcd3({
        hosts: `https://${cluster.addressOf(name)}:2379`,
        credentials: {
          rootCertificate: pem("client-ca.crt"),
          certChain: pem("agent.crt"),
          privateKey: pem("agent.key"),
        },
      });
      context.after(() => {
        client.close();
      });
      const stream = (await client.maintenance.snapshot()) as unknown as NodeJS.ReadableStream;
      await once(stream, "data");
      stream.on("error", () => undefined).pause();
      return () => stream.resume();
    },
    readMetric: async (name: string, metric: string) => {
      const text = await (await fetch(`http://${cluster.addressOf(name)}:2381/metrics`)).text();
      return Number(new RegExp(`^${metric} (\\d+)$`, "m").exec(text)?.[1]);
    },
    readProblems,
    untilProblem: (problem: RegExp) =>
      waitFor(problem.source, 90, () => Promise.resolve(problem.exec(readProblems()) ?? undefined)),
    untilWritable: () => waitFor("a write", 90, () => cluster.etcdctl("m1", "put", "a", "b")),
  };
}

it("without an alarm, clients are sent away only if the member has the update lock", async (context) => {
  const { cluster, ...steps } = createCluster(context, 2 ** 28);
  await cluster.start();
  const leader = await cluster.leader();
  const slow = names.find((name) => name !== leader) ?? "";
  steps.startAgents(slow);
  for (let n = 0; n < 10; n += 1) await cluster.write(slow, "history", "v".repeat(1_000_000));
  await waitFor("the agent's metrics", 180, () => Promise.resolve(cluster.cloud.calls[0]));
  await steps.block(slow);
  const host = cluster.addressOf(slow);
  const [ca, cert, key] = ["client-ca.crt", "agent.crt", "agent.key"].map((file) =>
    readFileSync(join(cluster.root(slow), "etc/etcd/pki", file)),
  );
  const socket = connect({ host, port: 2379, localAddress: allocateAddress() });
  // Without a handshake, etcd itself would close the connection.
  const client = connectTls({ socket, host, ca, cert, key });
  context.after(() => client.destroy());
  client.on("error", () => undefined).resume();
  await cluster.etcdctl(leader, "put", "etcd-cluster/turn", leader);
  await assert.rejects(
    cluster.etcdctl(slow, "defrag", "--command-timeout=3s"),
    /deadline exceeded/,
  );
  assert.ok(!client.closed, "an operator's defragmentation has closed a connection");
  await cluster.etcdctl(leader, "put", "etcd-cluster/turn", slow);
  await until("the client's connection is closed", () => client.closed, 10);
});

describe("NOSPACE", () => {
  it("waits for a defragmentation that no agent is waiting for", beforeRelease, async (context) => {
    const { cluster, ...steps } = createCluster(context);
    await cluster.start();
    await steps.fill();
    const leader = await cluster.leader();
    const [slow = "", other = ""] = names.filter((name) => name !== leader);
    const finish = await steps.block(slow);
    await assert.rejects(
      cluster.etcdctl(slow, "defrag", "--command-timeout=5s"),
      /deadline exceeded/,
    );
    steps.startAgents(leader, other);
    await steps.untilProblem(new RegExp(`${slow} is still defragmenting`));
    // A compaction blocks the metrics that show the defragmentation.
    const json = await cluster.etcdctl(leader, "get", "a", "-w", "json");
    const { header } = JSON.parse(json) as { header: { revision: number } };
    await cluster.etcdctl(leader, "compact", String(header.revision));
    const countRounds = () => Number(/"failedCures":(\d+)/.exec(steps.readProblems())?.[1]);
    // The first of them may have begun before the compaction.
    const lastRound = countRounds() + 2;
    await until("the leader's agent has tried twice more", () => countRounds() >= lastRound, 60);
    const count = "etcd_disk_backend_defrag_duration_seconds_count";
    assert.equal(await steps.readMetric(other, count), 0);
    assert.equal(await steps.readMetric(leader, count), 0);
    steps.startAgents(slow);
    finish();
    await steps.untilWritable();
  });

  it(
    "keeps a lease of 10 s alive while each member defragments for longer",
    beforeRelease,
    async (context) => {
      const { cluster, ...steps } = createCluster(context);
      await cluster.start();
      steps.startAgents(...names);
      await waitFor("the agents' metrics", 180, () =>
        Promise.resolve(cluster.cloud.calls.length >= 3 || undefined),
      );
      // A follower's defragmentation may begin before its agent has seen the alarm.
      steps.signal("SIGSTOP", ...names);
      const lease = (await cluster.etcdctl("m1", "lease", "grant", "10")).split(" ")[1] ?? "";
      await cluster.etcdctl("m1", "put", "lock", "held", "--lease", lease);
      // A load balancer without health checks, which begins with a follower.
      let connections = names.indexOf(await cluster.leader()) + 1;
      const localAddress = allocateAddress();
      const balancer = createServer((client) => {
        const host = cluster.addressOf(names[connections++ % 3] ?? "");
        const member = connect({ host, port: 2379, localAddress });
        pipeline(client, member, client, () => undefined);
      }).listen(0, "127.0.0.1");
      await once(balancer, "listening");
      const at = (path: string) => join(cluster.root("m1"), path);
      const keeper = spawn(
        at("opt/etcd-cluster/etcd/current/etcdctl"),
        [
          `--endpoints=https://127.0.0.1:${(balancer.address() as AddressInfo).port}`,
          `--cacert=${at("etc/etcd/pki/client-ca.crt")}`,
          `--cert=${at("etc/etcd/pki/agent.crt")}`,
          `--key=${at("etc/etcd/pki/agent.key")}`,
          "lease",
          "keep-alive",
          lease,
        ],
        { stdio: ["ignore", "pipe", "ignore"] },
      );
      let renewals = 0;
      createInterface({ input: keeper.stdout }).on("line", () => (renewals += 1));
      context.after(() => {
        keeper.kill();
        balancer.close();
      });
      await steps.fill();
      const finish = new Map<string, () => unknown>();
      for (const name of names) finish.set(name, await steps.block(name));
      while (finish.size > 0) {
        const { value: name } = await waitFor("a defragmentation", 90, async () => {
          for (const each of finish.keys()) {
            if (await steps.readMetric(each, "etcd_server_is_leader"))
              steps.signal("SIGCONT", each);
            if ((await steps.readMetric(each, "etcd_disk_defrag_inflight")) === 1) return each;
          }
          throw new Error(`${[...finish.keys()].join()} are left; ${steps.readProblems()}`);
        });
        steps.signal("SIGCONT", name);
        // etcdctl renews after a third of the lease's time, so four renewals span all of it.
        const lastRenewal = renewals + 4;
        const isOver = () => renewals >= lastRenewal || keeper.exitCode !== null;
        await until("the lease has outlived its time", isOver, 30);
        assert.equal(await steps.readMetric(name, "etcd_server_is_leader"), 0);
        finish.get(name)?.();
        finish.delete(name);
      }
      await steps.untilWritable();
      assert.equal(await cluster.etcdctl("m1", "get", "lock", "--print-value-only"), "held");
      assert.equal(keeper.exitCode, null);
    },
  );

  it("does not defragment a follower whose volume lacks the space", async (context) => {
    const { cluster, ...steps } = createCluster(context);
    const volume = join(cluster.root("m2"), "var/lib/etcd");
    mkdirSync(volume, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=300m", "tmpfs", volume]);
    try {
      await cluster.start();
      await steps.fill();
      const { bavail, bsize } = statfsSync(volume);
      execFileSync("fallocate", ["-l", String(bavail * bsize - 2 ** 20), join(volume, "ballast")]);
      steps.startAgents("m2");
      await waitFor("m2's report", 60, () =>
        Promise.resolve(cluster.cloud.objects.get("control/reports/m2.space")),
      );
      steps.startAgents("m1", "m3");
      const problem = /defragmenting m2 needs \d+ MiB, but its volume has 0 MiB to spare/;
      await steps.untilProblem(problem);
      rmSync(join(volume, "ballast"));
      await steps.untilWritable();
    } finally {
      execFileSync("umount", ["--lazy", volume]);
    }
  });
});
