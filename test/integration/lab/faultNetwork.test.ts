/** Tests the network faults of `make fault`, between two machines and their router. */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { delayRouterPackets } from "../../../lab/cli/fault/packetDelay.ts";
import { scaleDeadline } from "../../support/deadline.ts";

const router = `fault-router-${process.pid}`;
const ends = { a: "10.99.1.2", b: "10.99.2.2" } as const;
const port = 2380;

const ip = (...args: string[]): void => {
  execFileSync("ip", args, { stdio: "pipe" });
};

/** Arguments of nsenter for a program at one end. */
const nodeAt = (end: 0 | 1, script: string): string[] => [
  `--net=/run/netns/${router}-${end}`,
  process.execPath,
  "-e",
  script,
];

/**
 * What matters of a VPC's filter: who may connect to whom, and nothing that no connection knows.
 */
const filter = `table inet lab {
  chain forward {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
    ct state invalid drop
    tcp dport ${port} accept
  }
}`;

function build(): void {
  ip("netns", "add", router);
  for (const [at, address] of Object.values(ends).entries()) {
    const own = `${router}-${at}`;
    const gateway = address.replace(/2$/, "1");
    ip("netns", "add", own);
    ip("-n", router, "link", "add", `v${at}`, "type", "veth", "peer", "eth0", "netns", own);
    ip("-n", router, "address", "add", `${gateway}/24`, "dev", `v${at}`);
    ip("-n", router, "link", "set", `v${at}`, "up");
    ip("-n", own, "address", "add", `${address}/24`, "dev", "eth0");
    ip("-n", own, "link", "set", "eth0", "up");
    ip("-n", own, "route", "add", "default", "via", gateway);
  }
  const inside = `--net=/run/netns/${router}`;
  execFileSync("nsenter", [inside, "sysctl", "-qw", "net.ipv4.ip_forward=1"]);
  execFileSync("nsenter", [inside, "nft", "-f", "-"], { input: filter });
}

const size = 100_000;

/** Sends this many bytes to every client that connects. */
const server = `require("net").createServer((socket) => socket.end(Buffer.alloc(${size}, 7)))
  .listen(${port}, "${ends.b}", () => console.log("listens"))`;

/** Connects, and says after how many milliseconds it could, and how many bytes came. */
const client = `const began = performance.now(); let took = 0, bytes = 0;
  require("net").connect(${port}, "${ends.b}", () => { took = performance.now() - began; })
    .on("data", (data) => { bytes += data.length; })
    .on("close", () => console.log(JSON.stringify({ took, bytes })));`;

function fetched(): { took: number; bytes: number } {
  const output = execFileSync("nsenter", nodeAt(0, client), {
    encoding: "utf8",
    timeout: scaleDeadline(60_000),
  });
  return JSON.parse(output) as { took: number; bytes: number };
}

/** The router's rules and routes. The fault delays packets by routing them through its process. */
function readRouting(): string {
  const input = "rule show\nroute show table all\n";
  const shown = execFileSync("ip", ["-4", "-n", router, "-batch", "-"], {
    input,
    encoding: "utf8",
  });
  // The kernel may notice a new link's carrier a moment late.
  return shown.replaceAll(" linkdown", "");
}

test("packets are delayed and some are lost, until the fault ends", async () => {
  build();
  const serving = spawn("nsenter", nodeAt(1, server), { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(serving, "exit");
  try {
    const begun = once(serving.stdout, "data").then(() => true);
    assert.ok(await Promise.race([begun, ended.then(() => false)]), "nothing listens");
    const between = (milliseconds: number, lost: number) =>
      delayRouterPackets(router, [ends.a], [ends.b], { milliseconds, lost });
    const usualRouting = readRouting();
    const inTime = await between(500, 0);
    assert.notEqual(readRouting(), usualRouting);
    const late = fetched();
    await inTime();
    assert.ok(late.took >= 1000, `connected after ${late.took} ms: not there and back`);
    assert.equal(late.bytes, size);
    const whole = await between(10, 5);
    assert.equal(fetched().bytes, size, "what is lost is sent again");
    await whole();
    assert.equal(readRouting(), usualRouting);
    assert.equal(fetched().bytes, size);
  } finally {
    serving.kill("SIGKILL");
    await ended;
    for (const name of [`${router}-0`, `${router}-1`, router]) ip("netns", "delete", name);
  }
});
