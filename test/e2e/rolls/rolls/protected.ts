/** Routine changes of a cluster that has the resource option `protect`. */

import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import { eventually } from "../../../support/poll.ts";
import { untilAged } from "../../faults/harness/volumes.ts";
import { must, run, uninterrupted } from "../../lab/support.ts";
import { anotherRelease } from "../harness/release.ts";
import { rolls } from "../harness/roll.ts";
import type { RollStack } from "../harness/stack.ts";
import { traces } from "./trace.ts";

async function runScheduledJob(stack: RollStack): Promise<string> {
  const { code, output } = await stack
    .start({ ...uninterrupted, ETCD_CLUSTER_RENEW_ONLY: "1" })
    .end();
  assert.equal(code, 0, output);
  assert.doesNotMatch(output, /keys\.json cannot be read/);
  await stack.cluster.reload();
  return output;
}

/** The setting that revokes keys of the client `protected`, and keeps earlier rolls' revocations. */
function revokeKeys({ settings }: RollStack, count: number) {
  const key = "etcd-cluster:revokedClientKeys";
  return { [key]: { ...(settings[key] as object | undefined), protected: count } };
}

async function makeRoutineChanges(stack: RollStack, folder: string): Promise<void> {
  const { cluster } = stack;
  stack.set({ "etcd-cluster:clientCertificates": ["protected"] });
  await stack.apply();
  const place = { cwd: folder, env: cluster.environment, timeoutSeconds: 300 };
  const destroy = await run("pulumi", ["destroy", "--yes", "--skip-preview"], place);
  assert.match(destroy.stdout, /because it is protected/);

  const before = await traces(stack);
  stack.set({
    "etcd-cluster:maxTxnOps": 256,
    ...revokeKeys(stack, 1),
    "etcd-cluster:certificateRenewalDays": 365,
  });
  assert.match((await stack.apply()).output, /PrivateKey etcd-tls-consumer-protected deleted/);
  for (const [name, { etcd }] of Object.entries(await traces(stack))) {
    assert.notEqual(etcd, before[name]?.etcd, `${name} has not restarted`);
  }

  await untilAged(cluster, ["m2"]);
  const doomed = (await cluster.members()).filter(({ name }) => name === "m2");
  await destroyMachinesAndVolumes(doomed, cluster.region);
  await eventually(() => cluster.verify(), 600, 5000);
  assert.match(await runScheduledJob(stack), /LocallySignedCert etcd-tls-m1-server replaced/);
  const { stdout } = await must("pulumi", ["stack", "output", "members", "--json"], place);
  assert.deepEqual(
    (JSON.parse(stdout) as { volumeId: string }[]).map(({ volumeId }) => volumeId),
    (await cluster.members()).map(({ machine }) => machine?.volumeId),
  );
  await cluster.verify();
}

/** A roll and a revocation; then the scheduled job renews, and adopts a healed volume. */
export function addProtectedRoll(): void {
  rolls.step("protected", async () => {
    const stack = await rolls.lab();
    const folder = await anotherRelease({});
    const program = join(folder, "index.ts");
    const text = readFileSync(program, "utf8").replace("args, {},", "args, { protect: true },");
    assert.match(text, /protect: true/);
    writeFileSync(program, text);
    stack.useProgram(folder);
    try {
      await makeRoutineChanges(stack, folder);
    } finally {
      stack.useProgram(undefined);
      rmSync(folder, { recursive: true, force: true });
    }
    stack.set({
      "etcd-cluster:clientCertificates": undefined,
      ...revokeKeys(stack, 2),
      "etcd-cluster:certificateRenewalDays": undefined,
    });
    await stack.apply();
  });
}
