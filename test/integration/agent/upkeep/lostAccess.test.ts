/** Tests when an agent closes clients' connections, with a real etcd and the real `ss`. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { after, it, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { buildRevocationList } from "../../../../scripts/agent/adapters/machine/revocationList.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { allocateAddress } from "../../../support/etcd/addresses.ts";
import { until } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(1, 2 ** 28);
await cluster.start();
const at = (path: string) => join(cluster.root("m1"), path);
const host = cluster.addressOf("m1");
let agent: BootedAgent | undefined;
after(async () => {
  await agent?.stop();
  await cluster.stop();
});

async function restartAgent(): Promise<BootedAgent> {
  await agent?.stop();
  return (agent = new BootedAgent(cluster, "m1"));
}

/** Opens a connection. The result tells whether etcd still answers on it. */
async function openConnection(context: TestContext, localAddress = allocateAddress()) {
  const [ca, cert, key] = ["client-ca.crt", "agent.crt", "agent.key"].map((file) =>
    readFileSync(at(`etc/etcd/pki/${file}`)),
  );
  const client = connectTls({
    socket: connect({ host, port: 2379, localAddress }),
    host,
    ca,
    cert,
    key,
  });
  context.after(() => client.destroy());
  const closed = new Promise<false>((resolve) =>
    client
      .on("error", () => undefined)
      .on("close", () => {
        resolve(false);
      }),
  );
  const isOpen = () => {
    client.write("GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n");
    return Promise.race([closed, once(client, "data").then(Boolean, () => false)]);
  };
  assert.ok(await isOpen());
  return isOpen;
}

let serials: string[] = [];

function revoke(...all: string[]): void {
  serials = all;
  writeFileSync(at("etc/etcd/pki/revoked.crl"), buildRevocationList(all));
}

async function permit(prefix: string, enabled = true): Promise<void> {
  cluster.desire({ enabled, users: [{ name: "app", permissions: [{ prefix, access: "read" }] }] });
  writeFileSync(at("etc/etcd-cluster/applied"), readFileSync(at("etc/etcd-cluster/approved")));
  assert.equal((await cluster.upkeep("m1")).problems["access"], undefined);
}

/** Waits until the agent has acted on the present list and permissions. */
async function untilEnforced(): Promise<void> {
  const status = await cluster.etcdctl("m1", "auth", "status");
  const permissions = status.includes("true")
    ? `{"revision":"${/\d+/.exec(status)?.[0]}"`
    : '"off"';
  const holds = (what: string, text: string) => {
    const file = at(`run/etcd-cluster/enforced-${what}.json`);
    return existsSync(file) && readFileSync(file, "utf8").startsWith(text);
  };
  await until(
    "the agent has looked",
    () => holds("revocations", JSON.stringify(serials)) && holds("permissions", permissions),
    90,
  );
}

const steps: [name: string, staysOpen: boolean, change: () => unknown][] = [
  ["an upgrade to this agent", true, restartAgent],
  [
    "a wider prefix, an expired revocation and a restart of the agent",
    true,
    async () => {
      await permit("/a/");
      revoke("02");
      await restartAgent();
    },
  ],
  ["a narrower prefix", false, () => permit("/a/b/")],
  ["turning access control off", true, () => permit("/a/b/", false)],
  ["turning access control on", false, () => permit("/a/b/")],
  [
    "a revocation while the agent was stopped",
    false,
    async () => {
      await agent?.stop();
      revoke("03");
      await restartAgent();
    },
  ],
  [
    "a disable while the agent was stopped",
    false,
    async () => {
      await agent?.stop();
      await cluster.etcdctl("m1", "auth", "disable");
      await cluster.etcdctl("m1", "auth", "enable");
      await restartAgent();
    },
  ],
];

revoke("01", "02");
await permit("/a/b/");
// The first step is an upgrade, and an older agent leaves no marker when it turns access control on.
rmSync(at("var/lib/etcd/upkeep/unenforced.json"));

for (const [name, staysOpen, change] of steps) {
  it(`${name}: a client's connection ${staysOpen ? "stays" : "ends"}, and a member's stays`, async (context) => {
    const [isClientOpen, isMemberOpen] = [
      await openConnection(context),
      await openConnection(context, host),
    ];
    await change();
    await untilEnforced();
    assert.deepEqual([await isClientOpen(), await isMemberOpen()], [staysOpen, true]);
  });
}

it("on a kernel that closes no sockets, status names the restart until it is done", async (context) => {
  const running = agent ?? assert.fail();
  writeFileSync(
    at("bin/ss"),
    readFileSync(at("bin/ss"), "utf8").replace("\n", '\n[ "$1" != --kill ] || shift\n'),
  );
  const namesRestart = async () => (await running.status()).includes("`etcd-cluster restart m1`");
  await openConnection(context);
  revoke("03", "04");
  await until("status names the restart", namesRestart, 90, 2000);
  await cluster.kill("m1");
  cluster.startEtcd("m1");
  running.setEtcdUnitState("active", cluster.pidOf("m1"));
  await cluster.serving("m1");
  await openConnection(context);
  await untilEnforced();
  assert.equal(await namesRestart(), false);
});
