/** Follows the runbook "Someone has left" for an admin who also had the state, under a writer. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../support/poll.ts";
import { privateKeyPieces, run } from "../../lab/support.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { copyKeys, exportState, tryKeys } from "./copiedSecrets.ts";
import { followLinkOfStep, pasteStep } from "./runbook.ts";
import { changeSettings, findMachinePid, listOperators } from "./shop.ts";
import { readEtcdStarts, readOutputs, runFrom, signIn, ssh } from "./shop.ts";
import { startWriter } from "./writer.ts";

/** Revokes a `leafOnly` key while m1 has no machine, so that no member gets its turn to update. */
export async function revokeClient(stack: ExampleStack): Promise<void> {
  const { succeed: ada } = signIn(stack, await readOutputs(stack), "operator", "ada");
  const copyBatchKeys = async () =>
    (await copyKeys(stack, await exportState(stack))).filter(({ name }) => name.includes("batch"));
  const old = await copyBatchKeys();
  const everywhere = [["m1:2379", "m2:2379", "m3:2379"]];
  assert.deepEqual(Object.values(await tryKeys(stack, old)), everywhere);
  await ada("fence m1 --confirm shop");
  await changeSettings(stack, { revokedClientKeys: { batch: 1 } });
  const place = { cwd: stack.folder, env: stack.environment, timeoutSeconds: 1800 };
  const up = run("pulumi", ["up", "--yes", "--skip-preview"], place);
  await waitFor("m2 and m3 to reject the key", 300, async () => {
    await sleep(5000);
    assert.deepEqual(await tryKeys(stack, old, ["m2", "m3"]), {});
    return true;
  });
  await ada("unfence m1");
  await up;
  await ada("verify --timeout-seconds 600");
  assert.deepEqual(await tryKeys(stack, old), {});
  await stack.up(1200);
  assert.deepEqual(Object.values(await tryKeys(stack, await copyBatchKeys())), everywhere);
}

export async function lockOutLeaver(stack: ExampleStack, context: TestContext): Promise<void> {
  const before = await readOutputs(stack);
  const { succeed: ada } = signIn(stack, before, "operator", "ada");
  const { key: backup } = JSON.parse(await ada("backup create --json")) as { key: string };
  const { succeed: lea } = signIn(stack, before, "operator", "lea");
  await lea("etcdctl -- user add lea --no-password");
  await lea("etcdctl -- user grant-role app root");
  const state = await exportState(stack);
  const file = join(stack.folder, "lea");
  const publicKey = readFileSync(`${file}.pub`, "utf8");
  const keys = [...(await copyKeys(stack, state)), { name: "lea", file, publicKey }];
  const uses = await tryKeys(stack, keys);
  for (const [name, what] of Object.entries(uses))
    context.diagnostic(`${name}: ${what.join(", ")}`);
  assert.deepEqual(
    Object.keys(uses),
    keys.map(({ name }) => name),
  );

  const app = await findMachinePid(before.appMachine);
  const writer = await startWriter(stack, app);
  context.after(writer.stop);
  const started = performance.now();
  const report = (what: string): void => {
    context.diagnostic(`${what} after ${((performance.now() - started) / 1000).toFixed(0)} s`);
  };
  const apply = async (changes: object): Promise<void> => {
    await changeSettings(stack, changes);
    await stack.up(1800);
    await writer.takeCredentials();
  };
  const m1 = before.members[0]?.address ?? "";
  const hold = async (host: string, login: string, keyFile: string) =>
    ssh(before, { host, login, keyFile }, "echo open; sleep 850; echo survived");
  const sessions = [m1, before.bastionHost].map(async (host) => hold(host, "op-lea", file));
  const starts = await readEtcdStarts(before);

  const passphrase = "known only to those who stay";
  await pasteStep(stack, 1, `${passphrase}\n`);
  await assert.rejects(exportState(stack), /incorrect passphrase/);
  stack.environment["PULUMI_CONFIG_PASSPHRASE"] = passphrase;
  await apply({ operators: listOperators(stack, "ada", "vic") });
  for (const { code, stdout } of await Promise.all(sessions))
    assert.deepEqual([code, stdout], [255, "open"]);
  report("the operator was removed");
  assert.deepEqual(await readEtcdStarts(before), starts);
  await changeSettings(stack, { operators: listOperators(stack, "ada", "lea", "vic") });
  assert.match(await stack.refusedPreview(), /took the role admin from this key/);
  await changeSettings(stack, { operators: listOperators(stack, "ada", "vic") });

  await followLinkOfStep(stack, 3, writer.takeCredentials);
  const revoked = keys.filter(({ name }) => name.endsWith("consumer-shop"));
  assert.deepEqual(Object.values(await tryKeys(stack, revoked)), [["trusted by clients"]]);
  report("the client's key was revoked");
  const restarts = await readEtcdStarts(before);
  await apply({ sshKeyGeneration: 2 });
  assert.deepEqual(await readEtcdStarts(before), restarts);
  report("the SSH keys were replaced");
  const listMachines = async () =>
    Promise.all(before.members.map(async ({ address }) => findMachinePid(address)));
  const suspects = await listMachines();
  await pasteStep(stack, 5);
  assert.deepEqual(
    (await listMachines()).filter((pid) => suspects.includes(pid)),
    [],
  );
  await ada("backup create");
  report("the machines were replaced");
  await apply({ sshKeyGeneration: 3 });
  report("the SSH keys were replaced again");
  await changeSettings(stack, { rootAuthorities: "2+1" });
  assert.match(await stack.refusedPreview(), /1\+2 comes next/);
  await followLinkOfStep(stack, 7, writer.takeCredentials);
  report("the roots were rotated");
  const listHandMade = (status: string): string[] => status.match(/(?<=^made by hand: ).*/gm) ?? [];
  const waitForHandMade = async (expected: string[]) =>
    waitFor("the leader's agent to read the users", 240, async () => {
      await sleep(5000);
      const { stdout } = await signIn(stack, before, "operator", "ada").attempt("status");
      assert.match(stdout, /^m\d .* leader /m);
      assert.deepEqual(listHandMade(stdout), expected);
      return true;
    });
  const handMade = ['the etcd user "app" has "root"', 'the etcd user "lea" has no role'];
  await waitForHandMade(handMade);
  assert.deepEqual(listHandMade(await pasteStep(stack, 8)), handMade);
  report("the users were removed");
  await waitForHandMade([]);

  assert.deepEqual(await tryKeys(stack, keys), {});
  await ada("replace m3 --confirm shop");
  assert.deepEqual(await tryKeys(stack, keys), {});
  const now = await exportState(stack);
  const isKept = (piece: string) => privateKeyPieces(now).includes(piece);
  assert.equal(privateKeyPieces(state).filter(isKept).length, 0);
  const { keyName, appMachine } = await readOutputs(stack);
  assert.deepEqual([keyName, appMachine], [before.keyName, before.appMachine]);

  const { acknowledged, failed, retries, etcdctl } = await writer.stop();
  context.diagnostic(`${acknowledged.length} writes, ${retries} retries`);
  assert.deepEqual(failed, []);
  const listKeys = async () =>
    (await runFrom(app, [...etcdctl, "get", "--prefix", "--keys-only", "/app/"])).stdout
      .split("\n")
      .filter(Boolean);
  assert.deepEqual(await listKeys(), ["/app/a", ...acknowledged.toSorted()]);
  await ada(`restore --copy ${backup} --confirm shop`);
  assert.deepEqual(await listKeys(), ["/app/a"]);
}
