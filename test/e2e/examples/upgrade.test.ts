/**
 * Tests that a running cluster of the previous release, with that release's stack file, data, an
 * operator, revoked keys and a hand-made user, goes to this release, back, and forward again, each
 * in one `pulumi up` under a writer, and that each release's command works on the other's cluster.
 * Each move restarts every etcd, for its lease checkpoints, and no write fails. In the end, it takes
 * this release's etcd, and restores a backup and the log that the previous release wrote.
 */

import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import manifest from "../../../package.json" with { type: "json" };
import { parseRevocationList } from "../../../scripts/agent/adapters/machine/revocationList.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";
import { waitFor } from "../../support/poll.ts";
import { inside, must, repository, run } from "../lab/support.ts";
import { packRelease, unpack } from "../projects/harness/packed.ts";
import { example } from "./harness/example.ts";
import { outside } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { copyKeys, exportState, tryKeys } from "./people/copiedSecrets.ts";
import { createPeople, findMachinePid, listOperators } from "./people/shop.ts";
import { readEtcdStarts, readOutputs, runFrom, type ShopOutputs } from "./people/shop.ts";
import { readEtcdctlCommand, startWriter } from "./people/writer.ts";

const release = { commit: "ad63fc8a", version: "0.6.0", etcdVersion: "3.7.4" } as const;

/** The project has the checkout's name, and the lab already has that project's stack `dev`. */
const stackName = "upgrade";
const stackFile = `Pulumi.${stackName}.yaml`;

/** The folder in which each release's package is installed, for a project's folder. */
function locateReleases(project: string): { earlier: string; current: string } {
  return { earlier: join(project, "release"), current: dirname(project) };
}

/** A copy of the earlier release in the project's own folder hides this one, which is above it. */
function installRelease(project: string, which: "earlier" | "current"): void {
  const own = join(project, "node_modules");
  if (which === "current") rmSync(own, { recursive: true });
  else cpSync(join(locateReleases(project).earlier, "node_modules"), own, { recursive: true });
}

/**
 * Creates a project with the earlier release and its `dev` stack file, which runs the checkout's
 * program as the package bundles it.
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
      'module.exports = require(`${require.resolve("etcd-cluster/package.json")}/../dist/stackProgram.js`);',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), `${text}\n`);
  await unpack(
    await packRelease(release.commit, folder),
    join(locateReleases(folder).earlier, "node_modules/etcd-cluster"),
  );
  installRelease(folder, "earlier");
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

const commandPath = "node_modules/etcd-cluster/bin/etcd-cluster.mjs";

/** How to run the command that is installed in a folder: as the operator, without the state. */
function buildOperatorCall(stack: ExampleStack, folder: string, line: string) {
  const cluster = ["--cluster", "etcd-dev", "--region", "eu-central-1"];
  const login = ["--operator", "ada", "--ssh-key", join(stack.folder, "ada")];
  const place = { cwd: join(stack.folder, "empty"), env: stack.environment, timeoutSeconds: 900 };
  const words = [join(folder, commandPath), ...cluster, ...login, ...line.split(" ")];
  return ["node", words, place] as const;
}

async function runAsOperator(stack: ExampleStack, folder: string, line: string): Promise<string> {
  return (await must(...buildOperatorCall(stack, folder, line))).stdout;
}

/** Checks the command that is installed in a folder, without the state and with it. */
async function assertCommandWorks(stack: ExampleStack, folder: string, version: string) {
  const operate = (line: string) => runAsOperator(stack, folder, line);
  assert.equal(await operate("--version"), version);
  // The new agents may still be starting. The exit code is no test, because it also counts alarms.
  await waitFor(`a healthy status from ${version}`, 60, async () => {
    const { stdout, stderr } = await run(...buildOperatorCall(stack, folder, "status --json"));
    assert.notEqual(stdout, "", stderr);
    assert.equal((JSON.parse(stdout) as { verdict: string }).verdict, "healthy", stdout);
    return true;
  });
  assert.equal(await operate(`etcdctl put /command ${version}`), "OK");
  assert.equal(await operate("etcdctl get /command --print-value-only"), version);
  assert.match(await operate("backup create"), /^backups\/\S+$/);
  assert.match(await operate("logs m1 --unit etcd --lines 1"), / etcd\[\d+\]: /);
  assert.match(await operate("events"), / operator +command +backup create, by /);
  const verify = [join(folder, commandPath), "--stack", stackName, "verify"];
  const place = { cwd: stack.folder, env: stack.environment, timeoutSeconds: 120 };
  assert.match((await must("node", verify, place)).stdout, /^all 3 members verified$/m);
}

/** Makes a user that the program does not know. Returns a check that its password and role work. */
async function addHandMadeUser(stack: ExampleStack, folder: string, outputs: ShopOutputs) {
  for (const line of [
    "put /audit/key kept",
    "role add auditors",
    "role grant-permission auditors read /audit/key",
    "user add auditor:password",
    "user grant-role auditor auditors",
  ])
    await runAsOperator(stack, folder, `etcdctl ${line}`);
  const etcdctl = [...(await readEtcdctlCommand(stack)), "--user=auditor:password"];
  return async () => {
    const bastion = await findMachinePid(outputs.bastionHost);
    const read = await runFrom(bastion, [...etcdctl, "get", "/audit/key"]);
    assert.equal(read.stdout, "/audit/key\nkept", read.stderr);
  };
}

/** After a revocation, each agent closes its clients' connections once, and then notes that. */
async function waitUntilRevocationsEnforced({ members }: ShopOutputs): Promise<void> {
  for (const { name, address } of members) {
    const machine = await findMachinePid(address);
    await waitFor(`${name} to disconnect its clients`, 90, async () => {
      const { stdout: list } = await inside(machine, ["base64", paths.pkiFiles.revoked]);
      const { stdout: noted } = await inside(machine, ["cat", paths.enforcedRevocations]);
      assert.equal(noted, JSON.stringify(parseRevocationList(Buffer.from(list, "base64"))));
      return true;
    });
  }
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

/** Reads everything that a change of release must leave as it is. */
async function readLastingFacts(stack: ExampleStack) {
  const running = (await listLabMachines()).filter(({ leaderPid }) => leaderPid !== undefined);
  const changing = ["health", "viewerPolicy", "operatorPolicy"];
  const outputs = await readOutputs(stack);
  return {
    stackFile: readFileSync(join(stack.folder, stackFile), "utf8"),
    machines: running.map(({ id }) => id).sort(),
    outputs: Object.entries(outputs).filter(([name]) => !changing.includes(name)),
  };
}

example(
  "upgrade",
  async (stack, context) => {
    const releases = locateReleases(stack.folder);
    const { earlier, current } = releases;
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
    await runAsOperator(stack, earlier, `etcdctl put /app/earlier ${release.commit}`);
    const assertHandMadeUserWorks = await addHandMadeUser(stack, earlier, outputs);
    await runAsOperator(stack, earlier, "backup create");
    await runAsOperator(stack, earlier, "etcdctl put /app/logged after-the-backup");
    // The log archive dates a write to within a few seconds.
    await sleep(5000);
    const beforeUpgrade = new Date().toISOString();
    const before = await readLastingFacts(stack);
    // The stack has no machine for applications, so the writer borrows a member's address.
    const from = await findMachinePid(outputs.members[0]?.address ?? "");
    await sleep(5000);
    const writer = await startWriter(stack, from);
    context.after(writer.stop);
    await waitUntilRevocationsEnforced(outputs);
    const moveTo = async (which: keyof typeof releases): Promise<void> => {
      const startsBefore = await readEtcdStarts(outputs);
      installRelease(stack.folder, which);
      const { seconds } = await stack.up(1200);
      context.diagnostic(`up to the ${which} release took ${seconds.toFixed(0)} s`);
      await assertAgentsOf(releases[which], outputs);
      assert.deepEqual(await readLastingFacts(stack), before);
      assert.deepEqual(await listAccepting(), []);
      const starts = await readEtcdStarts(outputs);
      assert.deepEqual(
        starts.filter((start) => startsBefore.includes(start)),
        [],
      );
      await assertHandMadeUserWorks();
    };

    await moveTo("current");
    await assertCommandWorks(stack, earlier, release.version);
    await moveTo("earlier");
    await assertCommandWorks(stack, current, manifest.version);
    await moveTo("current");
    await stack.set("etcdVersion", defaultEtcdVersion);
    await stack.up(1200);
    const { acknowledged, failed, retries, etcdctl } = await writer.stop();
    context.diagnostic(`${acknowledged.length} writes, ${retries} retries`);

    assert.deepEqual((await readLastingFacts(stack)).machines, before.machines);
    const statuses = await runAsOperator(
      stack,
      current,
      "etcdctl endpoint status --cluster -w json",
    );
    assert.deepEqual(
      (JSON.parse(statuses) as { Status: { version: string } }[]).map(
        ({ Status }) => Status.version,
      ),
      [defaultEtcdVersion, defaultEtcdVersion, defaultEtcdVersion],
    );
    assert.deepEqual(failed, []);
    const { stdout } = await runFrom(from, [...etcdctl, "get", "--prefix", "--keys-only", "/app/"]);
    assert.deepEqual(stdout.split("\n").filter(Boolean), [
      "/app/earlier",
      "/app/logged",
      ...acknowledged.toSorted(),
    ]);

    // A new machine has only what the bucket holds after the upgrade.
    const replaced = await runAsOperator(stack, earlier, "replace m2 --confirm etcd-dev");
    assert.match(replaced, /^m2: verified on i-/);
    assert.match(
      await runAsOperator(stack, current, "logs m2 --unit agent --lines all"),
      /: its agent terminates i-\w+: [^]*\n-- Machine i-\w+ --\n/,
    );
    assert.deepEqual(await listAccepting(), []);
    const value = await runAsOperator(
      stack,
      current,
      "etcdctl get /app/earlier --print-value-only",
    );
    assert.equal(value, release.commit);
    await assertHandMadeUserWorks();

    await runAsOperator(stack, current, `restore --at ${beforeUpgrade} --confirm etcd-dev`);
    assert.equal(
      await runAsOperator(stack, current, "etcdctl get --prefix /app/"),
      `/app/earlier\n${release.commit}\n/app/logged\nafter-the-backup`,
    );
    await assertHandMadeUserWorks();
  },
  { create, stackName, upSeconds: 1200, prepare },
);
