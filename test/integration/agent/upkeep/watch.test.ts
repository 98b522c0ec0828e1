/**
 * Tests the agent's main loop beside a healthy etcd: its calls, child processes, metrics and
 * resource use.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { eventually } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(1, 2 ** 28);
const abandoned = join(cluster.root("m1"), "var/lib/etcd/upkeep/history");

describe("etcd-agent boot, once the member is up", { timeout: scaleDeadline(240_000) }, () => {
  let agent: BootedAgent;
  const calls = (): string[] => agent.calls();
  const asked = (): number => calls().filter((line) => line.startsWith("systemctl show")).length;

  before(async () => {
    await cluster.start();
    mkdirSync(abandoned, { recursive: true });
    agent = new BootedAgent(cluster, "m1");
  });
  after(async () => {
    await agent.stop();
    await cluster.stop();
  });

  /** Hash of a desired state for another processor. */
  let foreign = "";
  const state = (): string => readFileSync(agent.at("run/etcd-cluster/state.json"), "utf8");

  it("reports that the member runs, and sends metrics by itself", async () => {
    await eventually(() => {
      assert.match(state(), /"running"/);
      const names = cluster.cloud.calls.at(-1)?.MetricData ?? [];
      assert.equal(names.find(({ MetricName }) => MetricName === "healthy")?.Value, 1);
      return Promise.resolve();
    });
  });

  it("has removed the work folder of a command that was killed", () => {
    assert.equal(existsSync(abandoned), false);
  });

  it("starts upkeep as a separate process when something is due", async () => {
    await eventually(() => {
      assert.ok(calls().includes("systemctl start --no-block etcd-upkeep.service"));
      return Promise.resolve();
    });
    assert.deepEqual(cluster.cloud.backups(), []);
  });

  it("whose change to another processor was taken back half-way: continues, and reads the approved state once", async () => {
    const file = agent.at("etc/etcd-cluster/approved");
    const before = readFileSync(file, "utf8").trim();
    const document = readFileSync(agent.at(`etc/etcd-cluster/config/${before}.json`), "utf8");
    const machine = {
      imageId: "ami-00000001",
      instanceType: "m7g.large",
      userDataSha256: "0".repeat(64),
      architecture: "arm64",
    };
    const text = JSON.stringify({ ...(JSON.parse(document) as object), machine });
    foreign = createHash("sha256").update(text).digest("hex");
    cluster.cloud.put(`config/m1/${foreign}.json`, text);
    cluster.cloud.put("config/m1/wanted", before);
    const asked: string[] = [];
    cluster.cloud.asked = (key) => asked.push(key);
    cluster.cloud.put("config/m1/approved", foreign);
    writeFileSync(file, foreign);
    const times = (key: string): number => asked.filter((each) => each === key).length;
    // Some rounds later: in every second one the record is read.
    await eventually(() => {
      assert.ok(times("control/cluster.json") >= 2);
      return Promise.resolve();
    });
    // Once for the rounds, and perhaps once for what is done every minute.
    assert.ok([1, 2].includes(times("config/m1/approved")), `${times("config/m1/approved")} times`);
    assert.match(state(), /"running"/);
    assert.equal(readFileSync(file, "utf8"), foreign, "for the next turn there is a difference");
  });

  it("asks systemd once, and again as soon as etcd's process is gone", async () => {
    // The test before this one has let some rounds pass.
    const before = asked();
    assert.ok(before <= 3, `${before} times`);
    agent.setEtcdUnitState("failed", 0);
    await cluster.kill("m1");
    await eventually(() => {
      assert.ok(asked() > before);
      assert.doesNotMatch(state(), /"running"/);
      return Promise.resolve();
    });
  });

  it("needs little memory", (context) => {
    const status = readFileSync(`/proc/${agent.process.pid ?? 0}/status`, "utf8");
    const mebibytes = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
    context.diagnostic(`${mebibytes.toFixed(1)} MiB resident`);
    assert.ok(mebibytes <= 120, `${mebibytes} MiB`);
  });

  it("leaves its machine when the wanted state is for another processor", async () => {
    cluster.cloud.put("config/m1/wanted", foreign);
    await eventually(() => {
      assert.match(readFileSync(agent.at("run/etcd-cluster/leave"), "utf8"), /another processor/);
      return Promise.resolve();
    });
  });
});
