/** Runs the cluster in part, up to a failure, by a saved plan, and under a stack transform. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";

import { unknownValueMarker } from "../../../components/contract/stored/runRecords.ts";
import { readAppliedSettings } from "../../../scripts/cli/commands/settings.ts";
import { findClustersInState } from "../../../scripts/cli/stack/stateOutputs.ts";
import {
  StandInStack,
  unrelatedUrn,
  type RunOptions,
  type Settings,
} from "../../support/engine/standInStack.ts";
import { readDesiredState } from "../../support/engine/world.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let stack: StandInStack;
let restore: () => void;
const base = { clientCertificates: { app: {} }, revokedClientKeys: { app: 1 } };
const targeted = { args: ["--target", unrelatedUrn] };

async function succeed(settings: Settings, options?: RunOptions) {
  const result = await stack.run({ ...base, ...settings }, options);
  assert.ok(!result.failed, result.said);
  return result;
}

async function fail(message: RegExp, settings: Settings, options?: RunOptions) {
  const { failed, said, operations } = await stack.run({ ...base, ...settings }, options);
  assert.ok(failed, said);
  assert.match(said, message);
  assert.deepEqual(
    operations.filter(({ kind, type }) => kind === "delete" && !type.endsWith(":KeyPair")),
    [],
  );
  return operations.map(({ name }) => name);
}

async function applyPlan(settings: Settings) {
  const [plan, env] = [join(stack.folder, "plan.json"), { PULUMI_EXPERIMENTAL: "true" }];
  await succeed(settings, { command: ["preview", "--save-plan", plan], env });
  await succeed(settings, { args: ["--plan", plan], env });
}

const readCluster = async () => findClustersInState(await stack.exportState())[0] ?? [];
const listRevoked = () => readDesiredState(stack.world, "m1")?.certificates.revoked;

before(async () => {
  stack = await StandInStack.create();
  await applyPlan({ revokedClientKeys: {} });
  await applyPlan({});
  restore = stack.save();
});
beforeEach(() => {
  restore();
});
after(() => {
  stack.remove();
});

void test("saved plans have created the cluster, and rolled out a revocation", async () => {
  assert.equal(readAppliedSettings(await readCluster())["revokedClientKeys.app"], "1");
  assert.equal(stack.world.applied.get("m3")?.certificates.revoked.length, 1);
});

void test("a targeted run keeps the records, and completes no step of a rotation", async () => {
  const revoked = listRevoked();
  const change = { clientCertificates: { app: {}, web: {} }, rootAuthorities: "1+2" };
  assert.match((await succeed(change, targeted)).said, /count as begun, but not as done/);
  const cluster = await readCluster();
  assert.throws(() => readAppliedSettings(cluster), /did not finish/);
  const authority = cluster.find(({ type }) => type.endsWith(":TlsAuthority"));
  assert.ok(!JSON.stringify(authority).includes(unknownValueMarker));
  await fail(/the cluster is at 1, and every step/, { ...change, rootAuthorities: "2+1" });
  await succeed(change);
  assert.deepEqual(listRevoked(), revoked);
});

void test(
  "a run that leaves out one member's update, or only refreshes, is not done",
  beforeRelease,
  async () => {
    await succeed({ maxTxnOps: 512 }, { args: ["--exclude", "**::etcd-m2-wanted"] });
    await assert.rejects(readCluster().then(readAppliedSettings), /did not finish/);
    restore();
    const command = ["refresh", "--run-program", "--yes", "--skip-preview"];
    await succeed({ adminCidrs: ["198.51.100.0/24"], deletionProtection: false }, { command });
    await assert.rejects(readCluster().then(readAppliedSettings), /did not finish/);
  },
);

void test("a roll stops at a failed member, and its keys cannot be taken back", async () => {
  const options = { failAt: "etcd-m1-converge", args: ["--continue-on-error"] };
  const ran = await fail(/stops before it deletes/, { sshKeyGeneration: 2 }, options);
  assert.deepEqual(
    ran.filter((name) => /-(converge|bootstrap|resize|verify)$/.test(name)),
    ["etcd-m1-converge"],
  );
  await fail(/began with 2, and going back would make the replaced keys valid again/, {});
  await fail(/an EBS volume cannot shrink/, { sshKeyGeneration: 2, volumeSizeGiB: 19 });
});

void test("no member is deleted unless resize has removed it", async () => {
  const options = { failAt: "etcd-resize", args: ["--continue-on-error"] };
  await fail(/has not removed m2 and m3/, { size: 1 }, options);
  await fail(/has not removed m2 and m3/, { size: 1 }, { args: ["--exclude", "**::etcd-resize"] });
  // The failed command may have removed a member, which going back must add again.
  stack.world.voters = ["m1", "m2"];
  await succeed({});
  assert.deepEqual(stack.world.voters, ["m1", "m2", "m3"]);
});

void test(
  "a transform that tags components too leaves the records whole",
  beforeRelease,
  async () => {
    const transform: RunOptions["transform"] = ({ type, props, opts }) =>
      type.startsWith("etcd-cluster:")
        ? { props: { ...props, tags: { a: "b" } }, opts }
        : undefined;
    assert.deepEqual((await succeed({}, { transform })).operations, []);
    const change = { revokedClientKeys: {}, sshKeyGeneration: 2 };
    assert.deepEqual(await fail(/a revocation cannot be undone/, change), []);
    // A refused run has not begun.
    assert.equal(readAppliedSettings(await readCluster())["sshKeyGeneration"], "1");
  },
);

void test(
  "a run that excludes a new resource leaves a state that a plain run finishes",
  beforeRelease,
  async () => {
    const change = { clientCertificates: { app: {}, web: {} } };
    await succeed(change, { args: ["--exclude", "**::etcd-backup-expiry-consumer-web"] });
    await succeed(change);
  },
);

void test(
  "a transform that adds a trigger to the commands lets a shrink complete",
  beforeRelease,
  async () => {
    const transform: RunOptions["transform"] = ({ props, opts }) =>
      "triggers" in props
        ? { props: { ...props, triggers: [...(props["triggers"] as unknown[]), "mine"] }, opts }
        : undefined;
    await succeed({ size: 1 }, { transform });
    assert.equal(readAppliedSettings(await readCluster())["size"], "1");
  },
);
