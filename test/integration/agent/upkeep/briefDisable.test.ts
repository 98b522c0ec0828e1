/**
 * Tests, with each minor of etcd, what an agent makes of the changes between two of its looks. The
 * journal is a file that etcd logs to.
 */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { execa } from "execa";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { generateTestKey } from "../../../support/agent/testCertificates.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { forEachMinor } from "../../../support/etcd/etcdPrograms.ts";
import { until } from "../../../support/poll.ts";

/** Ignores `--since`, so that the agent also meets every line that it has already acted on. */
const buildJournalctl = (log: string) => `#!/bin/sh
for each; do case $each in --grep=*) exec grep -P -- "\${each#--grep=}" ${log};; esac; done
`;

const buildUser = (name: string, ...prefixes: string[]) => ({
  name,
  permissions: prefixes.map((prefix) => ({ prefix, access: "readwrite" })),
});

const passwordKeys = ["/test/m1/password-key"];
const users = [buildUser("app", "/app/"), buildUser("shop", "/shop/", "/cart/")];
const unexplained = "access control was off, or was changed in a way that left no trace";

await forEachMinor((version, programs) => {
  const cluster = new UpkeepCluster(1, 2 ** 28, {}, { version, programs });
  const at = (path: string) => join(cluster.root("m1"), path);

  async function runEtcdctl(...lines: string[]): Promise<void> {
    for (const line of lines) await cluster.etcdctl("m1", ...line.split(" "));
  }

  async function restartEtcd(logLevel = "info"): Promise<void> {
    await cluster.kill("m1");
    cluster.startEtcd("m1", undefined, `--log-level=${logLevel}`, `--log-outputs=${at("log")}`);
    await cluster.serving("m1");
  }

  /** Lets the agent look; returns why it closed connections, and the users that were made by hand. */
  async function verify(): Promise<{ closed: string[]; users: string[] }> {
    const { stderr } = await execa(
      process.execPath,
      [cluster.agentProgram, "verify", "--timeout-seconds", `${scaleDeadline(30)}`],
      { env: { ...cluster.environment("m1"), PATH: `${at("bin")}:${process.env["PATH"] ?? ""}` } },
    );
    const names = (await cluster.etcdctl("m1", "user", "list")).split("\n");
    return {
      closed: stderr.match(/(?<=closed the clients' connections, because ).*/g) ?? [],
      users: names.filter((name) => ["eve", "lea"].includes(name)),
    };
  }

  before(async () => {
    await cluster.start();
    mkdirSync(at("bin"));
    writeFileSync(at("bin/journalctl"), buildJournalctl(at("log")), { mode: 0o755 });
    writeFileSync(at("bin/systemctl"), "#!/bin/sh\n", { mode: 0o755 });
    cluster.cloud.parameters.set("/test/m1/password-key", (await generateTestKey()).pem);
    await restartEtcd();
    const app = buildUser("app", "/app/a", "/app/b", "/app/c", "/app/d");
    cluster.publish({ enabled: true, users: [app, buildUser("idle")] });
    await verify();
  });
  after(() => cluster.stop());

  it("new clients, their passwords, wider prefixes and grants by hand disconnect no one", async () => {
    cluster.publish({ enabled: true, users, passwordKeys });
    await runEtcdctl(
      "user add lea:secret",
      "role add reader",
      "role grant-permission reader read /a",
      "user grant-role lea reader",
      "user grant-role lea reader",
      "auth enable",
    );
    await assert.rejects(cluster.etcdctlAs("app", "auth", "disable"), /permission denied/);
    assert.deepEqual(await verify(), { closed: [], users: ["lea"] });
  });

  it("a disable between two looks closes the connections, and resets the users", async () => {
    await runEtcdctl("auth disable", "user add eve:secret", "auth enable");
    assert.deepEqual(await verify(), { closed: ["access control is on now"], users: [] });
  });

  it("a permission that came and went closes them, but neither it nor etcd's restart resets", async () => {
    await runEtcdctl(
      "user add lea:secret",
      "role grant-permission etcd-cluster:app read /secret",
      "role revoke-permission etcd-cluster:app /secret",
    );
    await restartEtcd();
    assert.deepEqual(await verify(), { closed: [unexplained], users: ["lea"] });
  });

  it("an agent that was stopped during a disable and its reset does not reset again", async () => {
    const file = at("run/etcd-cluster/enforced-permissions.json");
    const lastLook = readFileSync(file);
    await runEtcdctl("auth disable", "auth enable");
    await verify();
    await runEtcdctl("user add lea:secret");
    writeFileSync(file, lastLook);
    assert.deepEqual(await verify(), { closed: [unexplained], users: ["lea"] });
  });

  it("a disable that etcd does not log closes the connections, and resets no user", async () => {
    await restartEtcd("warn");
    await runEtcdctl("auth disable", "user add eve:secret", "auth enable");
    assert.deepEqual(await verify(), { closed: [unexplained], users: ["eve", "lea"] });
  });

  it("an agent that was locked out meanwhile closes the connections", async () => {
    await runEtcdctl("auth disable", "user delete agent-m1", "auth enable");
    const agent = new BootedAgent(cluster, "m1");
    let log = "";
    agent.process.stderr?.on("data", (chunk: Buffer) => (log += chunk.toString()));
    const line = "connections, because etcd's users have changed, and it refuses the agent";
    await until("the agent closes them", () => log.includes(line), 60).finally(() => agent.stop());
  });
});
