/** Locks out a client, and then whoever has copied the TLS keys, under load. */

import assert from "node:assert/strict";
import { memberNow, on } from "../../faults/harness/machine.ts";
import { now } from "../../faults/writer/clock.ts";
import { make } from "../../lab/support.ts";
import { assertUnnoticed, endLoad, underLoad } from "../harness/load.ts";
import { bringTo, rolls } from "../harness/roll.ts";
import { rollsStack, type RollStack } from "../harness/stack.ts";
import { shownBy } from "./certificates.ts";

interface CopiedKey {
  readonly port: 2379 | 2380;
  readonly certificate: string;
  readonly key: string;
}

/** Whether each member admits each key. It asks from m2, whose address its peer certificate has. */
async function tryKeys({ cluster }: RollStack, keys: readonly CopiedKey[]): Promise<boolean[]> {
  const m2 = await memberNow(cluster, "m2");
  const script = `printf '%s\\n' "$1" >/run/copied.pem
    curl -sk -m 10 -o /dev/null -w '%{http_code}' --cert /run/copied.pem "$2" || true`;
  const admitted: boolean[] = [];
  for (const { port, certificate, key } of keys) {
    for (const { address } of cluster.declared) {
      const url = `https://${address}:${port}/version`;
      const { stdout } = await on(m2, ["sh", "-c", script, "sh", `${certificate}\n${key}`, url]);
      admitted.push(stdout.trim() === "200");
    }
  }
  return admitted;
}

async function copyMemberKey({ cluster }: RollStack, what: string): Promise<CopiedKey> {
  const m2 = await memberNow(cluster, "m2");
  const read = async (end: string) =>
    (await on(m2, ["cat", `/etc/etcd/pki/${what}.${end}`])).stdout;
  const [certificate, key] = [await read("crt"), await read("key")];
  return { port: what === "peer" ? 2380 : 2379, certificate, key };
}

export function lockOutRolls(): void {
  rolls.step("revoke", async () => {
    const stack = await rolls.lab();
    const copied = [{ port: 2379, ...stack.cluster.tls } as const];
    assert.deepEqual(await tryKeys(stack, copied), [true, true, true]);
    // Pulumi cannot reach m1, so no member's turn comes.
    const m1 = await memberNow(stack.cluster, "m1");
    await on(m1, ["systemctl", "stop", "ssh.service"]);
    stack.set({ "etcd-cluster:revokedClientKeys": { operator: 1 } });
    const up = stack.start();
    await up.until("every member to reject the key", 400, async () =>
      (await tryKeys(stack, copied)).every((admitted) => !admitted),
    );
    await on(m1, ["systemctl", "start", "ssh.service"]);
    await up.end();
    await stack.apply();
    const renewed = [{ port: 2379, ...stack.cluster.tls } as const];
    assert.deepEqual(await tryKeys(stack, renewed), [true, true, true]);
    assert.deepEqual(await stack.left(), []);
  });

  rolls.step("roots", async (context) => {
    const stack = await rolls.lab();
    const authorities = "etcd-cluster:certificateAuthorities";
    // An earlier roll may have left a rotation of the intermediate CAs at its second step.
    if (stack.settings[authorities] === "3+2") await bringTo(stack, { [authorities]: "3" });
    if (stack.settings[authorities] === "2+1") await bringTo(stack, { [authorities]: "2" });
    const copied: CopiedKey[] = [{ port: 2379, ...stack.cluster.tls }];
    for (const what of ["server", "peer", "agent"]) copied.push(await copyMemberKey(stack, what));
    assert.deepEqual(await tryKeys(stack, copied), Array(12).fill(true));
    stack.set({ "etcd-cluster:rootAuthorities": "2+1" });
    assert.match(await stack.refusedPreview(), /1\+2 comes next/);
    const note = () => undefined;
    for (const step of ["1+2", "2+1", "2"]) {
      // Each step's clients have the outputs of the step before.
      await underLoad({ stack, context, note }, `rolls/roots/${step}/`, {}, async (stage) => {
        const [from, before] = [now(), await shownBy(stage, "m3")];
        stack.set({ "etcd-cluster:rootAuthorities": step });
        await stack.apply();
        context.diagnostic(`${step}: ${((now() - from) / 1000).toFixed(0)} s`);
        assertUnnoticed(await endLoad(stage, 3, now()), from, 1);
        assert.equal((await shownBy(stage, "m3")).process === before.process, step === "2+1");
      });
    }
    assert.deepEqual(await tryKeys(stack, copied), Array(12).fill(false));
    const replaced = await make("replace", { STACK: rollsStack.name, MEMBER: "m3" }, 900);
    assert.equal(replaced.code, 0, replaced.stdout + replaced.stderr);
    assert.deepEqual(await tryKeys(stack, copied), Array(12).fill(false));
    assert.deepEqual(await stack.left(), []);
  });
}
