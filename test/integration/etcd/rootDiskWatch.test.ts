/** Tests scripts/machine/root-disk-watch.py beside real etcds, with rounds of a quarter second. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { execa } from "execa";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { readHeartbeats } from "../../support/heartbeats.ts";
import { until, waitFor } from "../../support/poll.ts";

const watch = join(import.meta.dirname, "../../../scripts/machine/root-disk-watch.py");
const machine = join(import.meta.dirname, "../../support/etcd/stallingMachine.py");
const programs = await ensureDefaultEtcd();

/** A reset takes thirteen readings. */
const longStallRounds = 20;

async function startMachines(
  t: TestContext,
  names: readonly string[],
): Promise<{ etcd: EtcdProcesses; members: Member[] }> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-root-disk-"));
  const script = `#!/bin/sh\nexec python3 -I -S "$MACHINE" "$WATCH" "$PROGRAM" "$@"\n`;
  writeFileSync(join(folder, "etcd"), script, { mode: 0o755 });
  const env = { ...process.env, MACHINE: machine, WATCH: watch, PROGRAM: join(programs, "etcd") };
  const etcd = new EtcdProcesses(folder, folder);
  t.after(async () => {
    await etcd.end();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  const members = names.map((name) => etcd.member(name));
  for (const [at, member] of members.entries()) {
    // The watch asks its etcd on 127.0.0.1, which these machines share.
    const metrics = `--listen-metrics-urls=http://127.0.0.1:${2390 + at}`;
    etcd.start(member, members, "new", [metrics], env);
  }
  for (const member of members) await etcd.serving(member);
  return { etcd, members };
}

async function waitForHeartbeats({ name, address }: Member, count: number): Promise<void> {
  const wanted = (await readHeartbeats(address)) + count;
  await until(`${name} beats`, async () => (await readHeartbeats(address)) >= wanted, 30, 100);
}

/** Like a balancer, it gives up on a check that takes too long. */
function checkReadiness({ clientUrl }: Member, path: string): void {
  const options = { agent: false, signal: AbortSignal.timeout(300) };
  get(`${clientUrl}${path}`, options, (answer) => answer.resume()).on("error", () => undefined);
}

/** Grows once etcd's log blocks, because a slow check logs a warning before it is counted. */
async function countUnfinishedChecks({ clientUrl }: Member): Promise<number> {
  const lines = (await (await fetch(`${clientUrl}/metrics`)).text()).split("\n");
  const count = (check: string): number =>
    lines
      .filter((line) => line.startsWith(`etcd_server_healthchecks_total{name="${check}"`))
      .reduce((sum, line) => sum + Number(line.split(" ")[1]), 0);
  return count("serializable_read") - count("linearizable_read");
}

test("a stall of all members resets none, whatever a balancer checks; one of a single member resets it", async (t) => {
  const { etcd, members } = await startMachines(t, ["m1", "m2", "m3"]);
  const [m1, m2, m3] = members as [Member, Member, Member];
  const countLines = (member: Member, line: string): number =>
    etcd.readLog(member).split(`watch: ${line}\n`).length - 1;
  const countResets = (): number[] => members.map((member) => countLines(member, "reset"));
  const knowsVoters = (member: Member): boolean => etcd.readLog(member).includes("the voters are");
  await until("the watches know the voters", () => members.every(knowsVoters), 30, 100);
  // Meanwhile etcd commits what its start has written. A held commit would block every check.
  await Promise.all(members.map((member) => waitForHeartbeats(member, 30)));
  const balancer = setInterval(() => {
    for (const member of members) checkReadiness(member, "/readyz");
  }, 20);
  t.after(() => {
    clearInterval(balancer);
  });

  for (const { data } of members) writeFileSync(`${data}.stall`, "");
  await assert.rejects(etcd.put(await etcd.leading(members), "key", "", AbortSignal.timeout(500)));
  for (const member of members) {
    const wanted = (await countUnfinishedChecks(member)) + 30;
    const isBlocked = async () => (await countUnfinishedChecks(member)) > wanted;
    await until(`the log of ${member.name} blocks`, isBlocked, 30, 200);
  }
  const readAll = () => Promise.all(members.map(({ address }) => readHeartbeats(address)));
  const before = await readAll();
  const wanted = members.map((member) => countLines(member, "a round of a hang") + longStallRounds);
  const hasLasted = (member: Member, at: number): boolean =>
    countLines(member, "reset") > 0 || countLines(member, "a round of a hang") >= (wanted[at] ?? 0);
  await until("the stall has lasted", () => members.every(hasLasted), 30, 100);
  assert.deepEqual(countResets(), [0, 0, 0]);
  assert.deepEqual(await readAll(), before);

  clearInterval(balancer);
  for (const { data } of [m1, m2]) rmSync(`${data}.stall`);
  await until("m3 resets", () => countLines(m3, "reset") > 0, 30, 100);
  assert.deepEqual(countResets(), [0, 0, 1]);
});

test("the port answers beside peers that never read or that send, and its count stops with etcd", async (t) => {
  const { etcd, members } = await startMachines(t, ["m1"]);
  const [m1] = members as [Member];
  for (let at = 0; at < 300; at += 1) {
    const socket = connect(tcpPorts.heartbeat, m1.address).on("error", () => undefined);
    t.after(() => socket.destroy());
    await once(socket, "connect", { signal: AbortSignal.timeout(scaleDeadline(5000)) });
    if (at % 2 === 0) socket.write("GET /readyz HTTP/1.0\r\n\r\n");
  }
  await waitForHeartbeats(m1, 3);

  process.kill(Number(/^etcd: process (\d+)$/m.exec(etcd.readLog(m1))?.[1]), "SIGKILL");
  // Twenty probes pass between two readings.
  let last: number | undefined;
  const standsStill = async (): Promise<true | undefined> => {
    const before = last;
    last = await readHeartbeats(m1.address);
    return last === before || undefined;
  };
  await waitFor("the count to stand still", 5, standsStill, 1000);
});

test("a peer has no heartbeats if its port is closed, or gives no number", async (t) => {
  const addresses = [allocateAddress()];
  for (const answer of ["", "SSH-2.0-other\n", "17\n"]) {
    const address = allocateAddress();
    const server = createServer((socket) => socket.end(answer));
    t.after(() => server.close());
    await once(server.listen(tcpPorts.heartbeat, address), "listening");
    addresses.push(address);
  }
  const script = `import runpy, sys
print(*map(runpy.run_path(sys.argv[1])["fetch_heartbeats"], sys.argv[2:]))`;
  const { stdout } = await execa("python3", ["-I", "-S", "-c", script, watch, ...addresses]);
  assert.equal(stdout, "None None None 17");
});
