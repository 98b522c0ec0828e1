/**
 * Tests that a running cluster of the previous release, with that release's stack file, data, an
 * operator and revoked keys, takes this release in one `pulumi up` under a writer.
 */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import manifest from "../../../package.json" with { type: "json" };
import { inside, must, repository } from "../lab/support.ts";
import { packRelease, unpack } from "../projects/harness/packed.ts";
import { example } from "./harness/example.ts";
import { outside } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { copyKeys, exportState, tryKeys } from "./people/copiedSecrets.ts";
import { createPeople, findMachinePid, listOperators } from "./people/shop.ts";
import { readEtcdStarts, readOutputs, runFrom, type ShopOutputs } from "./people/shop.ts";
import { holdWatches } from "./people/watches.ts";
import { startWriter } from "./people/writer.ts";

const release = { commit: "2c5b1495", version: "0.2.0", etcdVersion: "3.7.4" } as const;

/** The project has the checkout's name, and the lab already has that project's stack `dev`. */
const stackName = "upgrade";
const stackFile = `Pulumi.${stackName}.yaml`;

/**
 * Creates a project with the release's `dev` stack file, which runs the checkout's program as the
 * package bundles it. The release is installed in the project's folder, where it hides this one.
 */
async function create(): Promise<string> {
  const folder = join(await outside(), "upgrade");
  mkdirSync(folder);
  const show = ["show", `${release.commit}:Pulumi.dev.yaml`];
  const files = {
    [stackFile]: (await must("git", show, { cwd: repository })).stdout,
    "Pulumi.yaml": "name: etcd-cluster\nruntime: { name: nodejs, options: { typescript: false } }",
    "package.json": '{ "private": true, "main": "index.js" }',
    "index.js":
      'module.exports = require(`${require.resolve("etcd-cluster")}/../stackProgram.js`);',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), `${text}\n`);
  await unpack(
    await packRelease(release.commit, folder),
    join(folder, "node_modules/etcd-cluster"),
  );
  return folder;
}

async function prepare(stack: ExampleStack): Promise<void> {
  // Until a cluster runs, only this key makes the lab provide the release's default etcd.
  await stack.set("etcdVersion", release.etcdVersion);
  await createPeople(stack);
  const settings = {
    operators: listOperators(stack, "ada"),
    accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "readwrite" }] } },
    clientCertificates: {
      app: { parameterName: "/app/etcd" },
      batch: { leafOnly: true },
      shop: {},
    },
  };
  for (const [key, value] of Object.entries(settings)) await stack.set(key, JSON.stringify(value));
}

/** Runs the command that is installed in a folder, with the operator's key and without the state. */
async function runAsOperator(stack: ExampleStack, folder: string, line: string): Promise<string> {
  const command = join(folder, "node_modules/etcd-cluster/bin/etcd-cluster.mjs");
  const cluster = ["--cluster", "etcd-dev", "--region", "eu-central-1"];
  const login = ["--operator", "ada", "--ssh-key", join(stack.folder, "ada")];
  const place = { cwd: join(stack.folder, "empty"), env: stack.environment, timeoutSeconds: 900 };
  return (await must("node", [command, ...cluster, ...login, ...line.split(" ")], place)).stdout;
}

/** Checks that every member runs the agent of the package that is installed in a folder. */
async function assertAgentsOf(folder: string, { members }: ShopOutputs): Promise<void> {
  const archive = join(folder, "node_modules/etcd-cluster/dist/agent.tar.gz");
  const hashPacked = ["-c", 'tar -xzOf "$0" agent.js | sha256sum', archive];
  const { stdout: expected } = await must("bash", ["-o", "pipefail", ...hashPacked]);
  for (const { address } of members) {
    const hashInstalled = ["sh", "-c", "sha256sum < /opt/etcd-cluster/agent/agent.js"];
    const { stdout } = await inside(await findMachinePid(address), hashInstalled);
    assert.equal(stdout, expected);
  }
}

/** Reads everything that the upgrade must leave as it is. */
async function readLastingFacts(stack: ExampleStack): Promise<object> {
  const running = (await listLabMachines()).filter(({ leaderPid }) => leaderPid !== undefined);
  const changing = ["health", "viewerPolicy", "operatorPolicy"];
  const outputs = await readOutputs(stack);
  return {
    stackFile: readFileSync(join(stack.folder, stackFile), "utf8"),
    machines: running.map(({ id }) => id).sort(),
    etcdStarts: await readEtcdStarts(outputs),
    outputs: Object.entries(outputs).filter(([name]) => !changing.includes(name)),
  };
}

example(
  "upgrade",
  async (stack, context) => {
    const [earlier, current] = [stack.folder, dirname(stack.folder)];
    const keys = (await copyKeys(stack, await exportState(stack))).filter(({ name }) =>
      /consumer-(batch|shop)$/.test(name),
    );
    const listAccepting = async (): Promise<string[]> =>
      Object.values(await tryKeys(stack, keys)).flatMap((uses) =>
        uses.filter((use) => use.endsWith(":2379")),
      );
    const members = ["m1:2379", "m2:2379", "m3:2379"];
    assert.deepEqual(await listAccepting(), [...members, ...members]);
    await stack.pulumi(["config", "rm", "etcdVersion"]);
    await stack.set("revokedClientKeys", JSON.stringify({ batch: 1, shop: 1 }));
    await stack.up(1200);
    assert.deepEqual(await listAccepting(), []);

    const outputs = await readOutputs(stack);
    await assertAgentsOf(earlier, outputs);
    assert.equal(await runAsOperator(stack, earlier, "--version"), release.version);
    await runAsOperator(stack, earlier, `etcdctl put /app/earlier ${release.commit}`);
    const before = await readLastingFacts(stack);
    // The stack has no machine for applications, so the writer borrows a member's address.
    const from = await findMachinePid(outputs.members[0]?.address ?? "");
    const writer = await startWriter(stack, from);
    context.after(writer.stop);
    const assertStillConnected = await holdWatches(stack, context);
    rmSync(join(earlier, "node_modules"), { recursive: true });
    await stack.up(1200);
    // An agent that takes the upgrade for a loss of access closes the connections within 90 s.
    await sleep(90_000);
    await assertStillConnected();
    const { acknowledged, failed, retries, etcdctl } = await writer.stop();
    context.diagnostic(`${acknowledged.length} writes, ${retries} retries`);

    await assertAgentsOf(current, outputs);
    assert.equal(await runAsOperator(stack, current, "--version"), manifest.version);
    assert.deepEqual(await readLastingFacts(stack), before);
    assert.deepEqual(failed, []);
    const { stdout } = await runFrom(from, [...etcdctl, "get", "--prefix", "--keys-only", "/app/"]);
    assert.deepEqual(stdout.split("\n").filter(Boolean), [
      "/app/earlier",
      ...acknowledged.toSorted(),
    ]);
    assert.deepEqual(await listAccepting(), []);

    // A new machine has only what the bucket holds after the upgrade.
    const replaced = await runAsOperator(stack, current, "replace m2 --confirm etcd-dev");
    assert.match(replaced, /^m2: verified on i-/);
    assert.deepEqual(await listAccepting(), []);
    const value = await runAsOperator(
      stack,
      current,
      "etcdctl get /app/earlier --print-value-only",
    );
    assert.equal(value, release.commit);
  },
  { create, stackName, upSeconds: 1200, prepare },
);
