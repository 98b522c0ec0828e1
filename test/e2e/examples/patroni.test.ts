/** Tests examples/patroni. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { TestContext } from "node:test";
import { EC2 } from "@aws-sdk/client-ec2";
import { parse } from "yaml";
import { z } from "zod";
import { setPacketDrops } from "../../../lab/cli/fault/actions.ts";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { waitFor } from "../../support/poll.ts";
import { control } from "../lab/support.ts";
import { example, type Body } from "./harness/example.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { testRenewalAndRevocation } from "./patroni/certificates.ts";
import {
  ask,
  leaderOf,
  machineNamed,
  outputSchema,
  patronictl,
  pidAt,
  readPatroniLog,
  rows,
  sql,
  whole,
  type Outputs,
  type Row,
} from "./patroni/machines.ts";
import { testRestores } from "./patroni/restores.ts";
import { Writer, type SshSession } from "./patroni/writer.ts";

/**
 * After its key has ended in etcd, the standbys compare what they have, and one of them is
 * promoted.
 */
const raceSeconds = scaleDeadline(5);

/** A writer, and the promise that ends when all that it says was heard. */
interface Writing {
  readonly writer: Writer;
  readonly heard: Promise<void>;
}

/** A writer on a machine, once it writes. */
async function writing(outputs: Outputs, address: string, first = 0): Promise<Writing> {
  const way: SshSession = { ...outputs, caFile: "/etc/patroni/tls/ca.crt", first };
  const writer = new Writer(await pidAt(address), way);
  const heard = writer.listen();
  await waitFor("the writer's first rows", 30, () => {
    if (writer.written.length < 20) throw new Error(writer.failures.at(-1) ?? "nothing yet");
    return Promise.resolve(true);
  });
  return { writer, heard };
}

/** Looks for every acknowledged row on a machine, when the writer has ended. */
async function everyRowIsThere({ writer, heard }: Writing, address: string): Promise<number> {
  await heard;
  const there = new Set((await sql(address, "SELECT number FROM written")).map(Number));
  const lost = writer.written.map(({ number }) => number).filter((number) => !there.has(number));
  assert.deepEqual(lost, [], "committed rows that are gone");
  return writer.written.length;
}

/**
 * What a machine may tell by accident: its journal, cloud-init's logs, its user data, and the
 * arguments of all that runs.
 */
const told =
  "journalctl --no-pager -o cat; cat /var/log/cloud-init*.log /var/lib/cloud/instance/user-data.txt; " +
  "cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' '";

/** Passwords and keys are in the files that they are for, and nowhere else. */
async function secretsAreSilent(outputs: Outputs): Promise<void> {
  const user = z.object({ password: z.string().min(40) });
  const form = z.object({ postgresql: z.object({ authentication: z.record(z.string(), user) }) });
  for (const { name, address } of outputs.machines) {
    const config = form.parse(JSON.parse(await ask(address, ["cat", "/etc/patroni/config.yml"])));
    const keys = await Promise.all(
      ["server", "etcd"].map((key) => ask(address, ["cat", `/etc/patroni/tls/${key}.key`])),
    );
    const secrets = [
      outputs.password,
      ...Object.values(config.postgresql.authentication).map(({ password }) => password),
      ...keys.map((pem) => pem.split("\n")[1] ?? ""),
    ];
    const text = await ask(address, ["bash", "-c", told]);
    for (const place of ["Patroni takes over", "#cloud-config", "/patroni/start.py"]) {
      assert.ok(text.includes(place), `${name}: ${place} is not where secrets are looked for`);
    }
    assert.deepEqual(
      secrets.map((secret) => secret.length >= 40 && !text.includes(secret)),
      secrets.map(() => true),
      `${name} told a secret`,
    );
  }
}

/** With a machine's own settings, reads and writes a key of each cluster; prints what etcd said. */
const probeKeys = `
import json
from patroni.dcs.etcd3 import Etcd3, PermissionDenied
from patroni.postgresql.mpp import get_mpp
config = json.load(open("/etc/patroni/config.yml"))
timing = dict(ttl=30, loop_wait=10, retry_timeout=10)
client = Etcd3({**config, **config["etcd3"], **timing}, get_mpp({}))._client
for scope in ("patroni", "reports"):
    key = f"/patroni/{scope}/probe"
    for call in (lambda: client.put(key, "1"), lambda: client.range(key)):
        try:
            call()
            print("allowed", end=" ")
        except PermissionDenied:
            print("denied", end=" ")
`;

/** Both PostgreSQL clusters are whole, and each reaches only its own keys. */
async function assertClustersIsolated(outputs: Outputs): Promise<void> {
  const { reports } = outputs.otherClusters;
  assert.ok(reports);
  for (const [{ machines }, expected] of [
    [outputs, "allowed allowed denied denied"],
    [reports, "denied denied allowed allowed"],
  ] as const) {
    const address = machines[0]?.address ?? "";
    await whole({ ...outputs, machines }, address);
    assert.equal((await ask(address, ["python3", "-"], probeKeys)).trim(), expected);
  }
}

const now = (): number => Date.now() / 1000;

/**
 * The primary's machine dies, after some seconds in which its standbys did not hear from it while a
 * client on the machine itself went on writing: whatever it acknowledged then would be gone.
 */
async function primaryDies(outputs: Outputs, context: TestContext): Promise<void> {
  const before = await whole(outputs, outputs.machines[0]?.address ?? "");
  const old = machineNamed(outputs, leaderOf(before)?.Member ?? "");
  const [witness] = outputs.machines.filter(({ name }) => name !== old.name);
  assert.ok(witness);
  const config = await ask(witness.address, [...patronictl, "show-config"]);
  const { ttl } = z.object({ ttl: z.number() }).parse(parse(config));
  await sql(old.address, "TRUNCATE written");
  const lonely = await writing(outputs, old.address, 1_000_000);
  const { writer, heard } = await writing(outputs, witness.address);
  const others = outputs.machines
    .map(({ address }) => address)
    .filter((each) => each !== old.address);
  await setPacketDrops("alone", [
    { from: [old.address], to: others },
    { from: others, to: [old.address] },
  ]);
  // Time for hundreds of rows, if they were acknowledged; and far less than the old primary may
  // lead without its key.
  await sleep(3000);
  const killed = now();
  await control("POST", `machines/${old.instanceId}/kill`);
  await setPacketDrops("alone", []);
  const { seconds, value: next } = await waitFor("another primary", ttl + 60, async () => {
    const leader = leaderOf(await rows(witness.address));
    return leader === undefined || leader.Member === old.name ? undefined : leader;
  });
  context.diagnostic(
    `a new primary (${next.Member}) ${seconds.toFixed(1)} s after the old one's machine died; ttl is ${ttl} s`,
  );
  assert.ok(seconds <= ttl + raceSeconds, `${seconds} s, with a ttl of ${ttl} s`);
  await waitFor("fifty rows on the new primary", 60, () =>
    Promise.resolve(
      writer.written.filter(({ at }) => at > killed + seconds).length >= 50 || undefined,
    ),
  );
  const primary = machineNamed(outputs, next.Member);
  await writer.stop();
  const count =
    (await everyRowIsThere({ writer, heard }, primary.address)) +
    (await everyRowIsThere(lonely, primary.address));
  context.diagnostic(
    `${count} acknowledged rows, all there; longest time without one: ${writer.longestGap(killed).toFixed(1)} s`,
  );

  // What EC2's automatic recovery does with a machine whose host has died.
  const ec2 = new EC2();
  const InstanceIds = [old.instanceId];
  await waitFor("the dead machine to be stopped", 60, async () => {
    const { Reservations } = await ec2.describeInstances({ InstanceIds });
    return Reservations?.[0]?.Instances?.[0]?.State?.Name === "stopped" || undefined;
  });
  await ec2.startInstances({ InstanceIds });
  const started = now();
  const after = await whole(outputs, witness.address);
  context.diagnostic(
    `${old.name} streams as a standby ${(now() - started).toFixed(0)} s after its start`,
  );
  assert.equal(leaderOf(after)?.Member, next.Member, "the old primary took nothing back");
  const timelines = new Set(after.map(({ TL }) => TL));
  assert.deepEqual([...timelines], [leaderOf(after)?.TL]);
  assert.notEqual(leaderOf(after)?.TL, leaderOf(before)?.TL);
}

async function etcdLeader(outputs: Outputs): Promise<Outputs["etcdMembers"][number]> {
  const { value } = await waitFor("etcd's leader", 60, async () => {
    for (const member of outputs.etcdMembers) {
      const metrics = await ask(member.address, ["curl", "-sf", "http://127.0.0.1:2381/metrics"]);
      if (/^etcd_server_is_leader 1$/m.test(metrics)) return member;
    }
    return undefined;
  });
  return value;
}

/** The member of etcd that the Patroni at this address talks to, after its next cycle. */
async function findMemberInUse({ etcdMembers }: Outputs, address: string): Promise<string> {
  const before = (await readPatroniLog(address)).length;
  const { value: log } = await waitFor("Patroni's next cycle", 60, async () => {
    const text = await readPatroniLog(address);
    return text.includes("the leader with the lock", before) ? text : undefined;
  });
  const last = [...log.matchAll(/Selected new etcd server https:\/\/([\d.]+)/g)].at(-1)?.[1];
  return etcdMembers.find((member) => member.address === last)?.name ?? assert.fail(log);
}

/**
 * Every member of etcd restarts, and then the machine of its leader dies and is replaced;
 * PostgreSQL has no reason to notice. That is the worst case for the primary's login: it talks to
 * the member that dies, and the restarts have made the others forget its token.
 */
async function storeLosesItsLeader(
  stack: ExampleStack,
  outputs: Outputs,
  context: TestContext,
): Promise<void> {
  const cli = async (args: string) => stack.shell(`npx --no -- etcd-cluster ${args}`, 600);
  const from = outputs.machines[0]?.address ?? "";
  const before = await whole(outputs, from);
  const primary = machineNamed(outputs, leaderOf(before)?.Member ?? "");
  await sql(primary.address, "TRUNCATE written");
  const { writer, heard } = await writing(outputs, from);
  const restart = async (name: string) => cli(`restart ${name} --confirm patroni-etcd`);
  await restart(await findMemberInUse(outputs, primary.address));
  const inUse = await findMemberInUse(outputs, primary.address);
  for (const { name } of outputs.etcdMembers) if (name !== inUse) await restart(name);
  if ((await etcdLeader(outputs)).name !== inUse) await cli(`move-leader ${inUse}`);
  const leader = await etcdLeader(outputs);
  assert.deepEqual([leader.name, await findMemberInUse(outputs, primary.address)], [inUse, inUse]);
  const machine = (await listLabMachines()).find(({ address }) => address === leader.address);
  const killed = now();
  await control("POST", `machines/${machine?.id ?? ""}/kill`);
  const { seconds } = await waitFor("another leader of etcd", 60, async () => {
    const others = {
      ...outputs,
      etcdMembers: outputs.etcdMembers.filter(({ name }) => name !== leader.name),
    };
    return (await etcdLeader(others)).name;
  });
  // Longer than the lease of Patroni's keys, so one that could not be renewed has expired.
  await sleep(45_000);
  await cli("verify --timeout-seconds 300");
  const journal = await readPatroniLog(primary.address);
  assert.doesNotMatch(journal, /failed to update leader lock|[Dd]emot/);
  context.diagnostic(`the primary logged in ${journal.split("Trying to auth").length - 1} times`);
  const after = await whole(outputs, from);
  const pick = (all: Row[]) => ({ leader: leaderOf(all)?.Member, timeline: leaderOf(all)?.TL });
  assert.deepEqual(pick(after), pick(before), "PostgreSQL failed over");
  await writer.stop();
  const count = await everyRowIsThere({ writer, heard }, primary.address);
  context.diagnostic(
    `etcd had another leader ${seconds.toFixed(1)} s after the death of ${leader.name}; PostgreSQL stayed on ${primary.name}, ` +
      `${count} acknowledged rows, longest time without one: ${writer.longestGap(killed).toFixed(2)} s`,
  );
}

/** Loses a lease just after its renewal, a moment that a revocation from outside rarely hits. */
const probeLostLease = `
import json, runpy
from patroni.dcs.etcd3 import Etcd3
from patroni.postgresql.mpp import get_mpp
runpy.run_path("/usr/local/lib/patroni/start.py")
config = json.load(open("/etc/patroni/config.yml"))
own = dict(scope="patroni/lease-probe", ttl=30, loop_wait=10, retry_timeout=10)
store = Etcd3({**config, **config["etcd3"], **own}, get_mpp({}))
store._client.call_rpc("/lease/revoke", {"ID": store._lease})
print(bool(store.attempt_to_acquire_leader()))
`;

/** The primary's lease is revoked, which deletes its lock: it takes the lock again, and stays. */
async function leaseIsRevoked(stack: ExampleStack, outputs: Outputs): Promise<void> {
  const from = outputs.machines[0]?.address ?? "";
  const before = leaderOf(await whole(outputs, from));
  const { address } = machineNamed(outputs, before?.Member ?? "");
  const readLease = async (): Promise<string | undefined> => {
    const fields = await stack.etcdctl("get", "/patroni/patroni/leader", "--write-out=fields");
    return /^"Lease" : (\d+)$/m.exec(fields)?.[1];
  };
  const lease = (await readLease()) ?? assert.fail("the lock has no lease");
  const start = (await readPatroniLog(address)).length;
  await stack.etcdctl("lease", "revoke", BigInt(lease).toString(16));
  const { value: next } = await waitFor("the lock to be taken again", 60, readLease);
  assert.notEqual(next, lease);
  assert.deepEqual(leaderOf(await whole(outputs, from)), before, "PostgreSQL failed over");
  assert.doesNotMatch((await readPatroniLog(address)).slice(start), /[Dd]emot/);
  assert.equal((await ask(address, ["python3", "-"], probeLostLease)).trim(), "True");
}

/**
 * PostgreSQL fails over when it must, loses nothing, and does not when only its store has a bad
 * minute. A second cluster shares the store, under access control.
 */
const testFailover: Body = async (stack, context) => {
  const outputs = outputSchema.parse(await stack.outputs());
  const first = await whole(outputs, outputs.machines[0]?.address ?? "");
  const primary = machineNamed(outputs, leaderOf(first)?.Member ?? "");
  await sql(
    primary.address,
    "CREATE TABLE written (number integer PRIMARY KEY); ALTER TABLE written OWNER TO app",
  );
  await secretsAreSilent(outputs);
  await testRenewalAndRevocation(stack, outputs, context);
  await leaseIsRevoked(stack, outputs);
  await storeLosesItsLeader(stack, outputs, context);
  await assertClustersIsolated(outputs);
  await primaryDies(outputs, context);
  await testRestores(stack, outputs, context);
};

example("patroni", testFailover, {
  prepare: (stack) => stack.set("otherClusters", '["reports"]'),
  upSeconds: 900,
});
