/** Tests what the shipped job's target reaches, and what it leaves alone. */

import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { execa } from "execa";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import { unrelatedUrn, type RunOptions } from "../../support/engine/standInStack.ts";
import { listJobTargets, readJobCommand } from "../../support/renewals.ts";
import { allRepetitions, beforeRelease } from "../../support/repetitions.ts";
import { ownStack } from "./ownedStack.ts";

/** `NEWER` adds a resource that the job's checkout lacks. */
const withCluster: RunOptions["program"] = ({ EtcdCluster, Topic, settings }) => {
  const cluster = new EtcdCluster("etcd", settings);
  const newer = process.env["NEWER"];
  new Topic("delivery", { name: "delivery", displayName: cluster.clientCertificate });
  if (newer === "apart") new Topic("newer", { name: "newer" });
  if (newer === "dependent") new Topic("newer", { name: "newer", displayName: cluster.vpcId });
  if (newer === "child") new Topic("newer", { name: "newer" }, { parent: cluster });
  return cluster;
};

const { stack, run, succeed, refuse, empty } = await ownStack(
  { size: 1, clientCertificates: { app: { parameterName: "/app/etcd" } } },
  { program: withCluster },
);
const message = /--message (\S+)/.exec(readJobCommand())?.[1] ?? "";
const job = {
  command: [
    "up",
    "--yes",
    "--message",
    message,
    ...listJobTargets().flatMap((target) => ["--target", target]),
  ],
  env: { ETCD_CLUSTER_RENEW_ONLY: "1" },
};

/** The stand-in has no clock, but replaces a certificate whose stored inputs differ. */
async function makeDue(urns = /-(consumer-app|operator)$/): Promise<void> {
  const state = await stack.exportState();
  for (const { type, urn, inputs = {} } of getStateResources(state)) {
    if (type.endsWith(":LocallySignedCert") && urns.test(urn)) inputs["earlyRenewalHours"] = 1;
  }
  await stack.importState(state);
}

/** Runs Pulumi, and lists its commands and its changes to parameters and the user's resources. */
async function listChanges(options: RunOptions): Promise<string[]> {
  const { operations, said } = await succeed({}, options);
  assert.doesNotMatch(said, /leaves out changes/);
  return operations
    .filter(({ type }) => /:(Command|Parameter|Topic)$/.test(type))
    .map(({ kind, name }) => `${kind} ${name}`);
}

test("the job renews without SSH, and changes only the listed ones of the user's resources", async () => {
  await succeed({}, { env: { NEWER: "apart" } });
  await makeDue();
  assert.deepEqual(await listChanges(job), ["update etcd-connection-/app/etcd"]);
  const args = ["--target", "**:Topic::delivery"];
  assert.deepEqual(await listChanges({ ...job, args }), ["update delivery"]);
  assert.deepEqual((await succeed({}, { env: { NEWER: "apart" } })).operations, []);
});

const check = (options: RunOptions = {}) =>
  run(
    {},
    {
      script: join(repositoryRoot, "examples/scheduled-up/check-checkout.sh"),
      env: job.env,
      ...options,
    },
  );

async function git(...args: string[]): Promise<string> {
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  return (await execa("git", [...author, ...args], { cwd: stack.folder })).stdout;
}

async function commit(message: string): Promise<string> {
  await git("commit", "--allow-empty", "--message", message);
  return git("rev-parse", "HEAD");
}

/** Makes the stack's folder a clean checkout, which only `runDirty` makes dirty. */
async function createCheckout(t: TestContext): Promise<void> {
  await git("init");
  t.after(() => {
    rmSync(join(stack.folder, ".git"), { recursive: true });
  });
  mkdirSync(join(stack.folder, ".git/info"), { recursive: true });
  writeFileSync(join(stack.folder, ".git/info/exclude"), "*\n!/uncommitted\n");
}

async function runDirty(options: RunOptions): Promise<void> {
  const file = join(stack.folder, "uncommitted");
  writeFileSync(file, "");
  await succeed({}, options);
  rmSync(file);
}

const passed = { failed: false, said: "", operations: [] };

test("the job's check passes only a checkout that contains the last update's commit", async (t) => {
  const withoutGit = await check();
  assert.ok(withoutGit.failed);
  assert.match(withoutGit.said, /^Nothing was renewed: .* did not run in a git checkout/);

  await createCheckout(t);
  const [older, newer] = [await commit("older"), await commit("newer")];
  await succeed({}, { env: { NEWER: "child" } });
  await commit("not deployed yet");
  assert.deepEqual(await check(), passed);

  await git("checkout", older);
  await succeed({}, { command: ["refresh", "--yes", "--skip-preview"] });
  const failed = await stack.run({ size: 0 });
  assert.ok(failed.failed, failed.said);
  const behind = await check();
  assert.ok(behind.failed);
  assert.ok(behind.said.includes(`commit ${newer}, which this checkout lacks`), behind.said);
});

test("after a dirty update, the check stops a job that would delete, and no other", async (t) => {
  const assertStopped = async (args: string[] = []) => {
    const { failed, said } = await check({ args });
    assert.match(said, /^Nothing was renewed: .* would delete:\n {2}urn:\S+:Topic::newer\n[^\n]+$/);
    assert.ok(failed);
  };
  await createCheckout(t);
  // Without --message, Pulumi gives an update the subject of its commit.
  await commit(message);
  await runDirty({ env: { NEWER: "apart" } });
  await makeDue(/(?<!-ca)$/);
  const state = await stack.exportState();
  const marker = getStateResources(state).find(({ urn }) => urn.endsWith("-expiry-consumer-app"));
  assert.ok(marker);
  state.deployment.resources = [
    ...getStateResources(state),
    { ...marker, urn: `${marker.urn}-old`, id: "old" },
  ];
  await stack.importState(state);
  assert.deepEqual(await check(), passed);

  // Neither the job nor a person's targeted run makes the dirty update's resources safe to delete.
  await succeed({}, job);
  await succeed({}, { args: ["--target", unrelatedUrn] });
  await assertStopped(["--target", "**:Topic::newer"]);
  const broken = await check({ env: { ETCD_CLUSTER_RENEW_ONLY: "maybe" } });
  assert.match(broken.said, /1 or 0 is expected.*Nothing was renewed: the preview has failed/s);
  assert.ok(broken.failed);
  if (!allRepetitions) return;

  // A clean update ends the watch, and the job's own dirty checkout does not begin another.
  await succeed({}, { env: { NEWER: "child" } });
  await runDirty({ ...job, env: { ...job.env, NEWER: "child" } });
  assert.deepEqual(await check(), passed);
  await runDirty({ env: { NEWER: "child" }, args: ["--target", unrelatedUrn] });
  await assertStopped();
});

test(
  "the job fails without a change if it lacks a dependent of the cluster",
  beforeRelease,
  async () => {
    await succeed({}, { env: { NEWER: "dependent" } });
    await refuse(/::newer' will be destroyed but was not specified in --target/, {}, job);
  },
);

test("the job fails without a change if it lacks a protected cluster", async () => {
  await refuse(/-deletion-protection" cannot be deleted/, {}, { ...job, program: () => ({}) });
});

test("a user's child of the cluster counts as the cluster", beforeRelease, async () => {
  await succeed({}, { env: { NEWER: "child" } });
  assert.deepEqual(await listChanges(job), ["delete newer"]);
});

test("the job renews all certificates of standalone parts", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ settings, ...etcd }) => {
    const { region, adminCidrs, artifacts = {}, clientCertificates = {} } = settings;
    const network = new etcd.Network("etcd", { region });
    const { vpcId, subnetIds } = network;
    const parts = {
      network,
      authority: new etcd.TlsAuthority("etcd", { clientCertificates }),
      bucket: new etcd.BackupBucket("etcd", { region }),
      balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds }),
    };
    return new etcd.EtcdNodeGroup("etcd", { ...parts, adminCidrs, artifacts, size: 1 });
  };
  empty();
  await succeed({}, { program });
  await makeDue(/(?<!-ca)$/);
  const changes = await listChanges({ ...job, program });
  for (const change of ["update etcd-connection-/app/etcd", "create etcd-m1-converge"]) {
    assert.ok(changes.includes(change), changes.join());
  }
  assert.deepEqual((await succeed({}, { program })).operations, []);
});
