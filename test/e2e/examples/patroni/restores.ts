/** Tests that Patroni carries on, without a restart, when etcd's data is restored. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { timing } from "../../../../examples/patroni/plan.ts";
import { waitFor } from "../../../support/poll.ts";
import { make } from "../../lab/support.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { ask, leaderOf, whole, type Outputs } from "./machines.ts";

const writeMany = `
import json
from patroni.dcs.etcd3 import Etcd3
from patroni.postgresql.mpp import get_mpp
config = json.load(open("/etc/patroni/config.yml"))
timing = dict(ttl=30, loop_wait=10, retry_timeout=10)
client = Etcd3({**config, **config["etcd3"], **timing}, get_mpp({}))._client
for number in range(250):
    client.put("/patroni/patroni/filler", str(number))
`;

/** The times, in seconds since 1970, of a unit's lines that match since a time. */
async function listLogTimes(address: string, unit: string, pattern: RegExp, since: number) {
  const options = [`--unit=${unit}`, `--since=@${since.toFixed(3)}`, "--output=short-unix"];
  const lines = (await ask(address, ["journalctl", "--quiet", ...options])).split("\n");
  return lines.filter((line) => pattern.test(line)).map((line) => Number.parseFloat(line));
}

/** When a Patroni first held the leader key after a time; undefined if none has yet. */
async function findLockTime({ machines }: Outputs, since: number): Promise<number | undefined> {
  const holdsLock = /the leader with the lock|acquir\w+ session lock/;
  const times = await Promise.all(
    machines.map(({ address }) => listLogTimes(address, "patroni", holdsLock, since)),
  );
  return times.flat().sort((a, b) => a - b)[0];
}

const readPatroniPids = ({ machines }: Outputs): Promise<string[]> =>
  Promise.all(
    machines.map(({ address }) => ask(address, ["systemctl", "show", "-pMainPID", "patroni"])),
  );

/** A restore, and then a recovery from the loss of two volumes. */
export async function testRestores(
  stack: ExampleStack,
  outputs: Outputs,
  context: TestContext,
): Promise<void> {
  const cli = async (args: string) => stack.shell(`npx --no -- etcd-cluster ${args}`, 600);
  const from = outputs.machines[0]?.address ?? "";
  const survivor = outputs.etcdMembers.at(-1)?.address ?? "";
  const pids = await readPatroniPids(outputs);

  async function assertCarriesOn(what: string, disrupt: () => Promise<unknown>): Promise<void> {
    const began = Date.now() / 1000;
    await disrupt();
    const { value: served } = await waitFor(
      "etcd to serve again",
      600,
      async () => {
        const times = await listLogTimes(survivor, "etcd", /ready to serve client requests/, began);
        return times[0];
      },
      2000,
    );
    const locked = await waitFor("the leader key", 120, () => findLockTime(outputs, served), 2000);
    const seconds = locked.value - served;
    context.diagnostic(`${what}: a primary held its key ${seconds.toFixed(1)} s after etcd served`);
    assert.ok(seconds <= timing.ttl, `${seconds} s`);
    // A restored leader key lasts for one ttl even if nobody renews it.
    await sleep(Math.max(0, 1000 * (served + timing.ttl + timing.loop_wait) - Date.now()));
    const holder = await stack.etcdctl("get", "/patroni/patroni/leader", "--print-value-only");
    assert.equal(holder.trim(), leaderOf(await whole(outputs, from))?.Member);
    assert.deepEqual(await readPatroniPids(outputs), pids);
  }

  for (let round = 0; round < 8; round += 1) await ask(from, ["python3", "-"], writeMany);
  // A restarted member has forgotten all tokens, so Patroni's next login is later than the writes.
  for (const { name } of outputs.etcdMembers) await cli(`restart ${name} --confirm patroni-etcd`);
  const restarted = Date.now() / 1000;
  await waitFor("Patroni's next cycle", 60, () => findLockTime(outputs, restarted), 2000);
  const { stdout } = await cli("backup create --json");
  const { key } = z.object({ key: z.string() }).parse(JSON.parse(stdout));
  await assertCarriesOn("restore", () => cli(`restore --copy ${key} --confirm patroni-etcd`));

  await assertCarriesOn("two lost volumes", async () => {
    const fault = { KIND: "volume", MEMBER: "m1,m2", PROGRAM: stack.folder, STACK: "dev" };
    const { code, stderr } = await make("fault", fault, 120);
    assert.equal(code, 0, stderr);
  });
  await cli("verify --timeout-seconds 300");
  // This run adopts the new volumes.
  await stack.up();
}
