/**
 * Tests that clients reach only an etcd that enforces access control, with real etcds, real routing
 * rules, and a client in a network namespace of its own.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it, type TestContext } from "node:test";
import { Etcd3 } from "etcd3";
import { execa } from "execa";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import { BootedAgent } from "../../../support/agent/bootedAgent.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { buildClientFlags } from "../../../support/etcd/tlsFlags.ts";
import { until } from "../../../support/poll.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);
await cluster.start();
const leader = await cluster.leader();
const follower = cluster.members.find(({ name }) => name !== leader)?.name ?? assert.fail();
const appFiles = await cluster.issueClient("app");
const users = [{ name: "app", permissions: [{ prefix: "/app/", access: "readwrite" }] }];
await cluster.etcdctl(leader, "put", "/secret", "1");

const client = spawn("unshare", ["--net", "sh", "-c", "echo ready; exec cat"]);
await once(client.stdout, "data");
const inClient = ["--target", `${client.pid}`, "--net"];
const runLines = (prefix: string[], ...lines: string[]) =>
  execFileSync("nsenter", [...prefix, "sh", "-ec", lines.join("\n")]);
runLines(
  [],
  `ip link add members type veth peer eth0 netns ${client.pid}`,
  "ip address add 10.9.0.1/24 dev members",
  "ip link set members up",
  "echo 1 > /proc/sys/net/ipv4/conf/members/route_localnet",
);
runLines(
  inClient,
  "ip address add 10.9.0.2/24 dev eth0",
  "ip link set eth0 up",
  "echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet",
  "ip route add 127.1.0.0/16 via 10.9.0.1",
);

after(async () => {
  client.stdin.end();
  await cluster.stop();
});

const at = (member: string, path: string) => join(cluster.root(member), path);
const markerOf = (member: string) => at(member, "var/lib/etcd/upkeep/unenforced.json");
const isBlocked = (member: string) => existsSync(at(member, "run/etcd-cluster/clients-blocked"));
const listRules = () => execFileSync("ip", ["rule"], { encoding: "utf8" });
const usualRules = listRules();

/** What the client `app` gets from a member. */
async function callFromOutside(member: string, ...args: string[]): Promise<string> {
  const url = `https://${cluster.addressOf(member)}:2379`;
  const isReachable = await execa(
    "nsenter",
    [...inClient, "curl", "-qs", "--noproxy", "*", "--connect-timeout", "2", url],
    { reject: false },
  ).then(({ exitCode }) => exitCode !== 28);
  if (!isReachable) return "no answer";
  const etcdctl = at(member, "opt/etcd-cluster/etcd/current/etcdctl");
  const flags = [`--endpoints=${url}`, ...buildClientFlags(appFiles)];
  const ran = await execa("nsenter", [...inClient, etcdctl, ...flags, ...args], { reject: false });
  return ran.exitCode === 0 ? ran.stdout : (ran.stderr.split("\n").at(-1) ?? "");
}

const countConnections = () =>
  execFileSync("ss", ["-Htn", "state", "established", "dst", "10.9.0.2"], { encoding: "utf8" })
    .split("\n")
    .filter(Boolean).length;

async function connectFromOutside(t: TestContext, member: string): Promise<void> {
  const url = `telnet://${cluster.addressOf(member)}:2379`;
  const curl = spawn("nsenter", [...inClient, "curl", "-qs", "--noproxy", "*", url]);
  t.after(() => curl.kill());
  await until("the client is connected", () => countConnections() === 1);
}

const denied = "Error: etcdserver: permission denied";

async function verify(member: string, seconds = scaleDeadline(30)) {
  return cluster.agent(member, "verify", "--timeout-seconds", `${seconds}`);
}

async function verifyAll(): Promise<void> {
  for (const name of new Set([leader, ...cluster.members.map((each) => each.name)])) {
    const { exitCode, stderr } = await verify(name);
    assert.equal(exitCode, 0, stderr);
  }
}

const listUsers = async () => (await cluster.etcdctl(leader, "user", "list")).split("\n");

it("a client that has turned access control on itself is blocked, and loses what it gave itself", async (t) => {
  await verifyAll();
  for (const line of [
    "user add root:known",
    "user grant-role root root",
    `user add agent-${leader}:known`,
    `user grant-role agent-${leader} root`,
    `user add agent-${follower}:known`,
    `user grant-role agent-${follower} root`,
    "user add app:known",
    "user grant-role app root",
    "user add eve:known",
    "role add etcd-cluster:~0123456789abcdef0123456789abcdef",
    "auth enable",
  ]) {
    await cluster.etcdctlAs("app", ...line.split(" "));
  }
  assert.equal(await callFromOutside(follower, "get", "/secret"), "/secret\n1");
  await connectFromOutside(t, follower);
  cluster.publish({ enabled: true, users });
  assert.match((await verify(follower, 5)).stderr, /has yet to turn access control on/);
  assert.equal(countConnections(), 0);
  assert.equal(await callFromOutside(follower, "get", "/secret"), "no answer");
  await verifyAll();
  assert.equal(await callFromOutside(follower, "get", "/secret"), denied);
  assert.equal(await callFromOutside(follower, "put", "/app/a", "1"), "OK");
  for (const user of ["root", `agent-${leader}`, `agent-${follower}`, "app", "eve"]) {
    await assert.rejects(
      cluster.etcdctlAs("app", `--user=${user}:known`, "get", "/secret"),
      /authentication failed/,
    );
  }
  assert.equal(listRules(), usualRules);
});

it("when verify ends, a changed permission is in force, and an administrator's user is still there", async (t) => {
  await cluster.etcdctl(leader, "user", "add", "lea", "--no-password");
  const permissions = [{ prefix: "/secret", access: "read" }];
  cluster.publish({ enabled: true, users: [{ name: "app", permissions }] });
  assert.match((await verify(follower, 5)).stderr, /has yet to make a change \(grant /);
  await verifyAll();
  assert.equal(await callFromOutside(follower, "put", "/app/a", "1"), denied);
  await connectFromOutside(t, follower);
  cluster.publish({ enabled: true, users });
  await verifyAll();
  assert.equal(countConnections(), 0);
  assert.equal(await callFromOutside(follower, "get", "/secret"), denied);
  assert.ok((await listUsers()).includes("lea"));
});

it("a member that missed the turning on deletes no user as the leader", async () => {
  writeFileSync(markerOf(leader), JSON.stringify("wasOff"));
  await verifyAll();
  assert.ok((await listUsers()).includes("lea"));
  assert.equal(existsSync(markerOf(leader)), false);
});

it("a leader with outdated settings and no bucket does not turn access control off", async (t) => {
  rmSync(at(leader, "etc/etcd-cluster/wanted"));
  cluster.cloud.refuse = (key) => key.endsWith("/wanted");
  t.after(() => (cluster.cloud.refuse = () => false));
  assert.ok((await cluster.upkeep(leader)).problems["access"]);
  assert.equal(await callFromOutside(leader, "get", "/secret"), denied);
});

it("turned off by hand: the agent blocks clients, says so, and admits them without AWS", async (t) => {
  await verifyAll();
  const agents = [new BootedAgent(cluster, follower)];
  t.after(async () => {
    await Promise.all(agents.map((agent) => agent.stop()));
    cluster.cloud.refuse = () => false;
  });
  await cluster.etcdctl(leader, "auth", "disable");
  await until("the follower blocks clients", () => listRules().includes("blackhole"), 60, 250);
  assert.equal(await callFromOutside(follower, "get", "/secret"), "no answer");
  assert.equal(await cluster.etcdctl(follower, "get", "/secret"), "/secret\n1");
  const readStatus = async () =>
    statusResponseSchema.parse(JSON.parse((await agents[0]?.askStatus()) ?? ""));
  await until("it waits", async () => (await readStatus()).agent?.wait === "accessControl", 60);
  assert.equal((await readStatus()).areClientsBlocked, true);
  cluster.cloud.refuse = () => true;
  agents.push(new BootedAgent(cluster, leader));
  await until("the follower admits clients", () => !isBlocked(follower), 60);
  assert.equal(await callFromOutside(follower, "get", "/secret"), denied);
  assert.equal(await callFromOutside(follower, "put", "/app/a", "1"), "OK");
  assert.ok(!(await listUsers()).includes("lea"));
});

it("a disable that only a follower's agent has seen resets the users, though a client has ended it", async () => {
  await verifyAll();
  await cluster.etcdctl(leader, "auth", "disable");
  await cluster.etcdctlAs("app", "user", "add", "eve", "--no-password");
  assert.match((await verify(follower, 5)).stderr, /has yet to turn access control on/);
  await cluster.etcdctlAs("app", "auth", "enable");
  await verifyAll();
  assert.ok(!(await listUsers()).includes("eve"));
  assert.equal(listRules(), usualRules);
});

it("a reset that a client disturbs is not trusted, and is repeated", async () => {
  cluster.publish({ enabled: false, users });
  await verifyAll();
  assert.doesNotMatch(await cluster.etcdctlAs("app", "role", "list"), /~/);
  const [rootCertificate, certChain, privateKey] = [
    appFiles.ca,
    appFiles.certificate,
    appFiles.key,
  ].map((file) => readFileSync(file)) as [Buffer, Buffer, Buffer];
  const etcd = new Etcd3({
    hosts: `https://${cluster.addressOf(follower)}:2379`,
    credentials: { rootCertificate, certChain, privateKey },
  });
  await etcd.auth.roleAdd({ name: "odd" });
  const perm = { permType: 7 as never, key: Buffer.from("a"), range_end: Buffer.of() };
  await etcd.auth.roleGrantPermission({ name: "odd", perm });
  const ended = new AbortController();
  const loop = (async () => {
    while (!ended.signal.aborted) {
      await etcd.auth.userAdd({ name: "eve", options: { no_password: true } }).catch(String);
      await etcd.auth.userGrantRole({ user: "eve", role: "root" }).catch(String);
    }
  })();
  cluster.publish({ enabled: true, users });
  const { problems } = await cluster.upkeep(leader);
  ended.abort();
  await loop;
  etcd.close();
  assert.equal(problems["access"], "a client changed etcd's users while they were being replaced");
  await verifyAll();
  assert.ok(!(await listUsers()).includes("eve"));
});

it("a client that has locked the agents out is blocked too", async () => {
  cluster.publish({ enabled: false, users });
  await verifyAll();
  await cluster.etcdctlAs("app", "user", "delete", `agent-${follower}`);
  await cluster.etcdctlAs("app", "auth", "enable");
  cluster.publish({ enabled: true, users });
  const agent = new BootedAgent(cluster, follower);
  await until(
    "the follower blocks clients",
    () => listRules().includes("blackhole"),
    90,
    250,
  ).finally(() => agent.stop());
  assert.equal(await callFromOutside(follower, "put", "/app/a", "1"), "no answer");
  await verifyAll();
});

it("restored data with access control keeps its users, but clients wait for today's permissions", async () => {
  await cluster.etcdctl(leader, "user", "add", "lea", "--no-password");
  await cluster.etcdctl(leader, "role", "grant-permission", "etcd-cluster:app", "read", "/secret");
  // An earlier release's data has no marker role.
  const roles = await cluster.etcdctl(leader, "role", "list");
  await cluster.etcdctl(leader, "role", "delete", /^.*~.*$/m.exec(roles)?.[0] ?? "");
  for (const { name } of cluster.members) {
    mkdirSync(at(name, "var/lib/etcd/upkeep"), { recursive: true });
    writeFileSync(markerOf(name), JSON.stringify("newData"));
  }
  assert.match((await verify(follower, 5)).stderr, /has yet to make a change \(revoke /);
  assert.equal(await callFromOutside(follower, "get", "/secret"), "no answer");
  await verifyAll();
  assert.equal(existsSync(markerOf(follower)), false);
  assert.equal(await callFromOutside(follower, "get", "/secret"), denied);
  assert.ok((await listUsers()).includes("lea"));
});
