/** Renews Patroni's certificates with the job, and revokes another client's key. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../support/poll.ts";
import { readJobCommand } from "../../../support/renewals.ts";
import { makeCertificatesDue, readParameter } from "../harness/renewal.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { ask, leaderOf, machineNamed, readPatroniLog, whole, type Outputs } from "./machines.ts";

const disconnectSeconds = 90;
/** Longer than the lease of Patroni's keys, so one that could not be renewed has expired. */
const pastLeaseSeconds = 35;

/** A machine's connections to etcd, each by the addresses and ports of its ends. */
async function listConnections(address: string): Promise<string[]> {
  const table = await ask(address, ["ss", "-Htn", "state", "established", "dport", "=", ":2379"]);
  return [...table.matchAll(/(\S+) +(\S+:2379)/g)].map((ends) => ends.slice(1).join(" "));
}

/** The README's job renews both certificates of each machine, which then fetches them. */
async function renewWithJob(stack: ExampleStack, { machines }: Outputs): Promise<void> {
  await makeCertificatesDue(stack, /(-gateway-patroni|::patroni-secrets-pg\d)$/);
  const files = await Promise.all(
    machines.flatMap(({ name, address }) =>
      ["etcd.crt", "server.crt"].map(async (file) => {
        const parameter = `/patroni/${name}/${file}`;
        return { address, file, parameter, old: await readParameter(parameter) };
      }),
    ),
  );
  await stack.shell(readJobCommand("examples/patroni/README.md"), 900);
  for (const { address, file, parameter, old } of files) {
    const renewed = await readParameter(parameter);
    assert.notEqual(renewed, old, parameter);
    // Its timer would take ten minutes.
    await ask(address, ["systemctl", "start", "patroni-secrets.service"]);
    assert.equal((await ask(address, ["cat", `/etc/patroni/tls/${file}`])).trim(), renewed.trim());
  }
  await stack.pulumi(["preview", "--expect-no-changes"], 300);
}

async function revokeOperatorKey(stack: ExampleStack): Promise<void> {
  const file = join(stack.folder, "index.ts");
  const program = readFileSync(file, "utf8");
  writeFileSync(file, program.replace("grpcGateway:", "revokedClientKeys: { operator: 1 }, $&"));
  await stack.up();
}

/** The primary's connections outlast a renewal, and end at a revocation. It stays the primary. */
export async function testRenewalAndRevocation(
  stack: ExampleStack,
  outputs: Outputs,
  context: TestContext,
): Promise<void> {
  const from = outputs.machines[0]?.address ?? "";
  const primary = leaderOf(await whole(outputs, from));
  const { address } = machineNamed(outputs, primary?.Member ?? "");
  const logStart = (await readPatroniLog(address)).length;
  const first = await listConnections(address);
  await renewWithJob(stack, outputs);
  const old = await listConnections(address);
  // If connections ended by themselves, their end below would prove nothing.
  assert.ok(
    old.some((each) => first.includes(each)),
    `none of ${first.join()} outlasted the renewal`,
  );

  await revokeOperatorKey(stack);
  const { seconds } = await waitFor(
    "Patroni to have only new connections",
    disconnectSeconds,
    async () => {
      const open = await listConnections(address);
      return (open.length > 0 && !open.some((each) => old.includes(each))) || undefined;
    },
  );
  context.diagnostic(
    `the primary's ${old.length} connections had ended ${seconds.toFixed(0)} s after the revoking run`,
  );
  // The member that Patroni has moved to may disconnect it later.
  await sleep(Math.max(disconnectSeconds - seconds, pastLeaseSeconds) * 1000);
  assert.deepEqual(leaderOf(await whole(outputs, from)), primary, "PostgreSQL failed over");
  assert.doesNotMatch(
    (await readPatroniLog(address)).slice(logStart),
    /failed to update leader lock|[Dd]emot/,
  );
}
