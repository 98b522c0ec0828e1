/** Tests the agent against clients that leak connections to a real etcd, or redial at once. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { statusResponseSchema } from "../../../components/contract/api/agentResponses.ts";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { disconnectClientsOrThrow } from "../../../scripts/agent/adapters/etcd/connections.ts";
import { ensureEtcdRelease, UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { eventually, until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-connections-"));
after(() => {
  rmSync(folder, { recursive: true });
});

const dial = (host: string, localAddress: string): Socket =>
  connect({ host, port: 2379, localAddress }).on("error", () => undefined);

describe("a client that redials", () => {
  /** Connects clients from three addresses. Each dials again as soon as it is cut off. */
  async function connectClients(t: TestContext, count: number) {
    const address = allocateAddress();
    const sources = [allocateAddress(), allocateAddress(), allocateAddress()];
    let accepted = 0;
    const server = createServer((socket) => {
      accepted += 1;
      socket.on("error", () => undefined).once("close", () => (accepted -= 1));
    });
    await once(server.listen({ host: address, port: 2379, backlog: 4096 }), "listening");
    const clients = { open: new Set<Socket>(), cutOff: 0, isRedialing: true };
    const keepConnected = (source: string): void => {
      const socket = dial(address, source).once("connect", () => clients.open.add(socket));
      socket.once("close", () => {
        if (clients.open.delete(socket)) clients.cutOff += 1;
        if (clients.isRedialing) keepConnected(source);
      });
    };
    // With a full accept queue, a client can be connected to nothing, and is then never cut off.
    const untilConnected = async (cutOff: number) =>
      until(
        "all are connected",
        () => accepted === count && clients.open.size === count && clients.cutOff >= cutOff,
      );
    t.after(() => {
      clients.isRedialing = false;
      for (const socket of clients.open) socket.resetAndDestroy();
      server.close();
    });
    for (let at = 0; at < count; at += 1) keepConnected(sources[at % 3] ?? "");
    await untilConnected(0);
    return { address, clients, untilConnected };
  }

  test("is not counted as left open: 2,000 clients, ten times", beforeRelease, async (t) => {
    const { address, untilConnected } = await connectClients(t, 2000);
    const failures: string[] = [];
    for (let round = 1; round <= 10; round += 1) {
      await disconnectClientsOrThrow(address, []).catch((error: unknown) =>
        failures.push(String(error)),
      );
      await untilConnected(2000 * round);
    }
    assert.deepEqual(failures, []);
  });

  /** Puts a script in the place of `ss`; `$ss` is the real one. */
  function wrapSs(t: TestContext, script: string): void {
    const ss = execFileSync("sh", ["-c", "command -v ss"]).toString().trim();
    writeFileSync(join(folder, "ss"), `#!/bin/sh\nss=${ss}\n${script}\n`, { mode: 0o755 });
    const { PATH } = process.env;
    process.env["PATH"] = `${folder}:${PATH}`;
    t.after(() => (process.env["PATH"] = PATH));
  }

  test("a connection that ss has skipped is closed by a second pass", async (t) => {
    const { address, clients, untilConnected } = await connectClients(t, 1);
    wrapSs(t, `[ "$1" = --kill ] && mkdir "$0.skipped" 2>/dev/null || exec $ss "$@"`);
    await disconnectClientsOrThrow(address, []);
    await untilConnected(1);
    assert.equal(clients.cutOff, 1);
  });

  test("a real failure to close is reported, with what ss has said", async (t) => {
    const { address, clients } = await connectClients(t, 3);
    wrapSs(t, `exec setpriv --bounding-set=-net_admin $ss "$@"`);
    await assert.rejects(disconnectClientsOrThrow(address, []), {
      message:
        "`ss --kill` has left 3 connections open: SOCK_DESTROY answers: Operation not permitted",
    });
    assert.equal(clients.cutOff, 0);
  });
});

test("a member that accepts no new connection is told from one that is down", async (t) => {
  const { version, programs } = await ensureEtcdRelease(defaultLabEtcdVersion);
  const limited = `#!/bin/sh\nexec prlimit --nofile=512 ${programs}/etcd "$@"\n`;
  writeFileSync(join(folder, "etcd"), limited, { mode: 0o755 });
  for (const name of ["etcdctl", "etcdutl"]) symlinkSync(join(programs, name), join(folder, name));
  const cluster = new UpkeepCluster(1, 2 ** 25, {}, { version, programs: folder });
  const address = cluster.addressOf("m1");
  const leaked: Socket[] = [];
  t.after(async () => {
    for (const socket of leaked) socket.destroy();
    await cluster.stop();
  });
  await cluster.start();
  // As on a machine, an interface has the member's address, and etcd also listens on loopback.
  execFileSync("ip", ["address", "add", `${address}/32`, "dev", "lo"]);
  t.after(() => execFileSync("ip", ["address", "delete", `${address}/32`, "dev", "lo"]));
  await cluster.kill("m1");
  const urls = `https://${address}:2379,https://127.0.0.1:2379`;
  cluster.startEtcd("m1", undefined, `--listen-client-urls=${urls}`, "--enable-grpc-gateway=false");
  await cluster.serving("m1");

  const tls = await cluster.issueNamelessClient();
  /** Without `isAccepted`, the connections beyond etcd's limit stay in the accept queue. */
  const leak = async (count: number, isAccepted = true): Promise<string> => {
    const source = allocateAddress();
    // One at a time, because etcd closes a connection whose TLS handshake takes over ten seconds.
    for (let at = 0; at < count; at += 1) {
      const socket = dial(address, source);
      leaked.push(socket);
      await once(socket, "connect");
      const secure = connectTls({ socket, host: address, ...tls }).on("error", () => undefined);
      if (isAccepted) await once(secure, "secureConnect");
    }
    return source;
  };
  const readStatus = async () => {
    const { stdout } = await cluster.agent("m1", "status");
    const { health, role, connectionLimit, notice } = statusResponseSchema.parse(
      JSON.parse(stdout),
    );
    return { health, role, connectionLimit, notice };
  };
  const well = { health: "healthy", role: "leader", connectionLimit: undefined, notice: undefined };

  await leak(1);
  const [most, some] = [await leak(300), await leak(49)];
  assert.deepEqual(await readStatus(), well);
  const many = await leak(70, false);
  const atLimit = {
    // The command of an earlier release would take any other health for a lost quorum.
    health: "healthy",
    role: "leader",
    connectionLimit: {
      count: 420,
      topAddresses: [
        { address: most, count: 300 },
        { address: many, count: 70 },
        { address: some, count: 49 },
      ],
    },
    notice: `etcd is at its connection limit, with 420 connections: 300 from ${most}, 70 from ${many}, 49 from ${some}`,
  };
  // etcd takes its last connections from the queue in its own time.
  await eventually(async () => {
    assert.deepEqual(await readStatus(), atLimit);
  });

  const backup = await cluster.agent("m1", "backup", "--reason", "test");
  assert.equal(backup.exitCode, 0, backup.stderr);
  await cluster.look("m1");
  const sent = cluster.cloud.calls.at(-1)?.MetricData ?? [];
  assert.deepEqual(
    ["healthy", "hasLeader", "rosterSeen", "connectionsAtLimit"].map(
      (name) => sent.find(({ MetricName }) => MetricName === name)?.Value,
    ),
    [0, 1, 0, 420],
  );

  // The agent reaches etcd over loopback, but `verify` must see what a client sees.
  const verify = (seconds: number) =>
    cluster.agent("m1", "verify", "--timeout-seconds", String(seconds));
  const refused = await verify(1);
  assert.equal(refused.exitCode, 1);
  assert.match(refused.stderr, /^m1: etcd does not answer/m);

  for (const socket of leaked) socket.destroy();
  await eventually(async () => {
    assert.deepEqual(await readStatus(), well);
  });
  const verified = await verify(scaleDeadline(30));
  assert.equal(verified.exitCode, 0, verified.stderr);
});
