/** Tests what clients of the lab's balancer see when one of two members stops. */

import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { renderHaproxyConfig } from "../../../lab/network/proxy.ts";
import { renderHaproxyServerStates } from "../../../lab/network/serverStates.ts";
import type { LabVpc } from "../../../lab/world.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { until } from "../../support/poll.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-balancer-"));
const router = `balancer-${process.pid}`;
const address = "10.98.0.20";
const members = { m1: "10.98.1.2", m2: "10.98.2.2" } as const;
type Name = keyof typeof members;

/** As the component's, but quicker. */
const check = { intervalSeconds: 1, timeoutSeconds: 1, unhealthyThreshold: 2 };

const vpc: LabVpc = {
  id: "vpc-1",
  cidr: "10.98.0.0/16",
  subnets: [],
  securityGroups: [],
  interfaces: [],
  zones: [],
  cutZones: [],
  balancers: [
    {
      arn: "arn:lb",
      dnsName: "lb",
      securityGroupIds: [],
      addresses: [{ subnetId: "s", address }],
      listeners: [
        {
          port: 2379,
          idleTimeoutSeconds: 350,
          targetGroup: {
            arn: "arn:tg",
            port: 2379,
            endsConnections: false,
            healthCheck: {
              protocol: "HTTP",
              port: 2381,
              path: "/readyz",
              healthyThreshold: 2,
              ...check,
            },
            targets: Object.values(members).map((each) => ({ address: each, port: 2379 })),
          },
        },
      ],
    },
  ],
};

const running = new Set<ChildProcess>();

/** Runs a program in a namespace. */
function inside(namespace: string, ...argv: string[]): ChildProcess {
  const child = spawn("nsenter", [`--net=/run/netns/${namespace}`, ...argv], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  running.add(child);
  return child;
}

async function end(child: ChildProcess | undefined): Promise<void> {
  if (child === undefined || !running.delete(child)) return;
  const ended = once(child, "exit");
  child.kill("SIGKILL");
  await ended;
}

const ip = (...args: string[]): void => {
  execFileSync("ip", args, { stdio: "pipe" });
};

/** A member: says its name to every client and keeps the connection, and is ready. */
const etcd = (name: Name): string => `
  require("node:http").createServer((_, answer) => answer.end()).listen(2381);
  require("node:net").createServer((socket) => socket.on("error", () => {}).write("${name}")).listen(2379);`;

/**
 * Connects again and again, and says who answered, or "refused". Keeps one connection to each, and
 * says when that ends.
 */
const client = `const kept = new Set();
  setInterval(() => {
    let name;
    const socket = require("node:net").connect(2379, "${address}");
    socket.on("error", () => {}).on("data", (data) => {
      name = String(data);
      console.log(name);
      if (kept.has(name)) socket.destroy();
      else kept.add(name), socket.on("close", () => kept.delete(name) && console.log("cut from " + name));
    }).on("close", () => name ?? console.log("refused"));
  }, 50);`;

const etcds = new Map<Name, ChildProcess>();
const output: string[] = [];

before(async () => {
  ip("netns", "add", router);
  ip("-n", router, "link", "set", "lo", "up");
  ip("-n", router, "address", "add", `${address}/32`, "dev", "lo");
  for (const [name, own] of Object.entries(members)) {
    const namespace = `${router}-${name}`;
    const gateway = own.replace(/2$/, "1");
    ip("netns", "add", namespace);
    ip("-n", router, "link", "add", name, "type", "veth", "peer", "eth0", "netns", namespace);
    ip("-n", router, "address", "add", `${gateway}/24`, "dev", name);
    ip("-n", router, "link", "set", name, "up");
    ip("-n", namespace, "address", "add", `${own}/24`, "dev", "eth0");
    ip("-n", namespace, "link", "set", "eth0", "up");
    ip("-n", namespace, "link", "set", "lo", "up");
    ip("-n", namespace, "route", "add", "default", "via", gateway);
    start(name as Name);
  }
  // The proxy serves AWS's addresses too, which do not exist here.
  const any = ["sysctl", "-qw", "net.ipv4.ip_nonlocal_bind=1"];
  execFileSync("nsenter", [`--net=/run/netns/${router}`, ...any]);
  const { certificate, key } = await (await createTestCa("test")).sign("aws", []);
  const file = (name: string, text = ""): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const places = {
    certificate: file("server.pem", certificate + key),
    front: "/none",
    metadata: "/none",
    archive: "/none",
    statistics: join(folder, "statistics.sock"),
    serverStates: file("states", renderHaproxyServerStates(vpc, "")),
  };
  inside(
    router,
    "haproxy",
    "-db",
    "-f",
    file("proxy.cfg", `${renderHaproxyConfig(vpc, places)}\n`),
  );
  const { stdout } = inside(router, process.execPath, "-e", client);
  assert.ok(stdout);
  createInterface(stdout).on("line", (line) => output.push(line));
});

after(async () => {
  for (const child of running) await end(child);
  for (const each of [...Object.keys(members).map((name) => `${router}-${name}`), router])
    ip("netns", "delete", each);
  rmSync(folder, { recursive: true });
});

function start(name: Name): void {
  etcds.set(name, inside(`${router}-${name}`, process.execPath, "-e", etcd(name)));
}

/** Waits for twenty new connections in a row that exactly these members answer. */
async function awaitAnswersOf(...names: Name[]): Promise<void> {
  const goal = output.length + 20;
  const listLatest = () => [...new Set(output.slice(-20))].sort().join();
  await until(
    `${names.join()} answer`,
    () => output.length >= goal && listLatest() === names.join(),
    30,
  );
}

/** Runs what a line of etcd-leaving.service says, on the machine of m1. */
function leaving(setting: "ExecStartPre" | "ExecStopPost"): void {
  const file = join(import.meta.dirname, "../../../scripts/machine/systemd/etcd-leaving.service");
  const command = new RegExp(`^${setting}=(.*)$`, "m").exec(readFileSync(file, "utf8"))?.[1] ?? "";
  execFileSync("nsenter", [`--net=/run/netns/${router}-m1`, ...command.split(" ")]);
}

test("a member that just stops: clients are refused until two checks have failed", async () => {
  await awaitAnswersOf("m1", "m2");
  output.length = 0;
  await end(etcds.get("m1"));
  await until("a client is refused", () => output.includes("refused"), 30);
  await awaitAnswersOf("m2");
  start("m1");
});

test("a member that leaves the balancer first: no client is refused or cut off, and it comes back", async () => {
  await awaitAnswersOf("m1", "m2");
  output.length = 0;
  leaving("ExecStartPre");
  await awaitAnswersOf("m2");
  assert.deepEqual([...new Set(output)].sort(), ["m1", "m2"]);
  output.length = 0;
  await end(etcds.get("m1"));
  await awaitAnswersOf("m2");
  await until("m1's client is cut off", () => output.includes("cut from m1"));
  // Its etcd ended the connection.
  assert.deepEqual([...new Set(output)].sort(), ["cut from m1", "m2"]);
  start("m1");
  leaving("ExecStopPost");
  await awaitAnswersOf("m1", "m2");
});
