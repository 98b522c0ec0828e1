/**
 * Tests that a running cluster of an earlier release, with data, an operator and revoked keys,
 * takes this release in one `pulumi up` under a writer.
 */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { inside, must } from "../lab/support.ts";
import { packRelease, unpack } from "../projects/harness/packed.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { copyKeys, exportState, tryKeys } from "./people/copiedSecrets.ts";
import { changeSettings, createPeople, findMachinePid, listOperators } from "./people/shop.ts";
import { readEtcdStarts, readOutputs, runFrom, signIn, type ShopOutputs } from "./people/shop.ts";
import { startWriter } from "./people/writer.ts";

/** The first release with operators and revoked keys. */
const release = "61e78196";

/** Installs the earlier release in the project's own folder, where it hides this release. */
async function prepare(stack: ExampleStack): Promise<void> {
  const tarball = await packRelease(release, stack.folder);
  await unpack(tarball, join(stack.folder, "node_modules/etcd-cluster"));
  // Only the lab reads this key: it must provide the archive of the earlier release's default etcd.
  await stack.set("etcdVersion", "3.6.17");
  await createPeople(stack);
  await changeSettings(stack, {
    operators: listOperators(stack, "ada"),
    clientCertificates: {
      app: { parameterName: "/app/etcd" },
      batch: { leafOnly: true },
      shop: {},
    },
  });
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

example(
  "upgrade",
  async (stack, context) => {
    const keys = (await copyKeys(stack, await exportState(stack))).filter(({ name }) =>
      /consumer-(batch|shop)$/.test(name),
    );
    const listAccepting = async () =>
      Object.values(await tryKeys(stack, keys)).flatMap((uses) =>
        uses.filter((use) => use.endsWith(":2379")),
      );
    const members = ["m1:2379", "m2:2379", "m3:2379"];
    assert.deepEqual(await listAccepting(), [...members, ...members]);
    await changeSettings(stack, { revokedClientKeys: { batch: 1, shop: 1 } });
    await stack.up(1200);
    assert.deepEqual(await listAccepting(), []);

    const outputs = await readOutputs(stack);
    await assertAgentsOf(stack.folder, outputs);
    const starts = await readEtcdStarts(outputs);
    const app = await findMachinePid(outputs.appMachine);
    await stack.etcdctl("put", "/app/earlier", release);
    const writer = await startWriter(stack, app);
    context.after(writer.stop);
    rmSync(join(stack.folder, "node_modules"), { recursive: true });
    await stack.up(1200);
    const { acknowledged, failed, retries, etcdctl } = await writer.stop();
    context.diagnostic(`${acknowledged.length} writes, ${retries} retries`);

    await assertAgentsOf(dirname(stack.folder), outputs);
    assert.deepEqual(await readEtcdStarts(outputs), starts);
    assert.deepEqual(await readOutputs(stack), outputs);
    assert.deepEqual(failed, []);
    const { stdout } = await runFrom(app, [...etcdctl, "get", "--prefix", "--keys-only", "/app/"]);
    assert.deepEqual(stdout.split("\n").filter(Boolean), [
      "/app/earlier",
      ...acknowledged.toSorted(),
    ]);
    assert.deepEqual(await listAccepting(), []);

    // A new machine has only what the bucket holds after the upgrade.
    const { succeed: ada } = signIn(stack, outputs, "operator", "ada");
    assert.match(await ada("replace m2 --confirm shop"), /^m2: verified on i-/);
    assert.deepEqual(await listAccepting(), []);
    assert.equal(await ada("etcdctl get /app/earlier --print-value-only"), release);
  },
  { project: join(programFolder, "people"), upSeconds: 1200, prepare },
);
