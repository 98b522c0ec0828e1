/**
 * Tests that a lasting block of clients fails the load balancer's health check. The units' commands
 * run with real routing rules, and the balancer has a network namespace of its own. No agent runs.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, afterEach, test } from "node:test";
import { execa } from "execa";
import { until } from "../../support/poll.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-blocked-check-"));
process.env["ETCD_AGENT_ROOT"] = root;
const { paths } = await import("../../../scripts/agent/adapters/os/paths.ts");
const { admitClients, blockClients } =
  await import("../../../scripts/agent/adapters/machine/clientBlock.ts");
mkdirSync(dirname(paths.pkiFiles.serverKey), { recursive: true });
writeFileSync(paths.pkiFiles.serverKey, "");

const address = "10.9.1.1";
const balancer = spawn("unshare", ["--net", "sh", "-c", "echo ready; exec cat"]);
await once(balancer.stdout, "data");
const inBalancer = ["--target", `${balancer.pid}`, "--net"];
const runLines = (prefix: string[], ...lines: string[]) =>
  execFileSync("nsenter", [...prefix, "sh", "-ec", lines.join("\n")]);
runLines(
  [],
  `ip link add balancer type veth peer eth0 netns ${balancer.pid}`,
  `ip address add ${address}/24 dev balancer`,
  "ip link set balancer up",
);
runLines(inBalancer, "ip address add 10.9.1.2/24 dev eth0", "ip link set eth0 up");
const listener = createServer((_, response) => response.end("ok")).listen(2381);
await once(listener, "listening");

after(() => {
  listener.close();
  balancer.stdin.end();
  rmSync(root, { recursive: true });
});

const listRules = () => execFileSync("ip", ["rule"], { encoding: "utf8" });
const usualRules = listRules();
const hasRule = () => /^2380:/m.test(listRules());

/** What the port of the health check answers; "" if nothing. */
async function checkHealth(from: string[], host = address): Promise<string> {
  const curl = ["curl", "-qs", "--noproxy", "*", "--connect-timeout", "2", `http://${host}:2381/`];
  return (await execa("nsenter", [...from, ...curl], { reject: false })).stdout;
}

/** A unit's setting, with the machine's files under the test's root. */
function readSetting(unit: string, name: string): string {
  const file = join(import.meta.dirname, "../../../scripts/machine/systemd", unit);
  const text = readFileSync(file, "utf8").replaceAll("\\\n", " ");
  const value = new RegExp(`^${name}=-?(.*)$`, "m").exec(text)?.[1] ?? assert.fail(name);
  return value.replaceAll("/run/", `${root}/run/`);
}

const runLeaving = (name: string) => runLines([], readSetting("etcd-leaving.service", name));

let service: Promise<unknown> | undefined;

/** Does what systemd does when the path unit finds its file. */
function startService(): void {
  assert.equal(readSetting("etcd-blocked.path", "PathExists"), paths.clientsBlocked);
  const run = (name: string) =>
    execa("sh", ["-c", `exec ${readSetting("etcd-blocked.service", name)}`], { timeout: 60_000 });
  service = run("ExecStart").finally(() => run("ExecStopPost").catch(() => undefined));
}

async function blockSince(seconds: number): Promise<void> {
  await blockClients(address, []);
  const since = new Date(Date.now() - 1000 * seconds);
  utimesSync(paths.clientsBlocked, since, since);
}

async function failHealthCheck(): Promise<void> {
  await blockSince(31);
  startService();
  await until("the rule is in place", hasRule);
}

async function admit(): Promise<void> {
  await admitClients(address);
  await service;
}

afterEach(async () => {
  await admit();
  assert.equal(listRules(), usualRules);
});

test("the check fails after 30 s of a block, but not for the machine itself, and passes when it ends", async () => {
  await blockSince(27);
  const since = statSync(paths.clientsBlocked).mtimeMs;
  assert.equal(await checkHealth(inBalancer), "ok");
  startService();
  // A restarted agent or etcd blocks again.
  await blockClients(address, []);
  assert.equal(statSync(paths.clientsBlocked).mtimeMs, since);
  await until("the rule is in place", hasRule, 30, 20);
  assert.ok(Date.now() - since >= 30_000, `after ${Date.now() - since} ms`);
  assert.equal(await checkHealth(inBalancer), "");
  assert.deepEqual([await checkHealth([]), await checkHealth([], "127.0.0.1")], ["ok", "ok"]);
  await admit();
  assert.equal(await checkHealth(inBalancer), "ok");
});

test("a short block ends the service, and a block that follows a long one at once starts anew", async () => {
  await blockSince(0);
  startService();
  await admit();
  await failHealthCheck();
  await blockSince(0);
  await service;
  assert.equal(await checkHealth(inBalancer), "ok");
});

test("a member that leaves the balancer stays out when its block ends, and the other way round", async () => {
  await failHealthCheck();
  runLeaving("ExecStartPre");
  runLeaving("ExecStopPost");
  assert.equal(await checkHealth(inBalancer), "");
  runLeaving("ExecStartPre");
  await admit();
  assert.equal(await checkHealth(inBalancer), "");
  runLeaving("ExecStopPost");
  assert.equal(await checkHealth(inBalancer), "ok");
});
