/** Tests what the shipped job delivers, and what it says, in runs that need SSH and lack it. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import type { RunOptions } from "../../support/engine/standInStack.ts";
import { listJobTargets } from "../../support/renewals.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack } from "./ownedStack.ts";

/** With `INTERRUPT`, the program dies after the run has been recorded as begun. */
const program: RunOptions["program"] = ({ EtcdCluster, settings }) => {
  const cluster = new EtcdCluster("etcd", settings);
  if (process.env["INTERRUPT"]) {
    cluster.clientCertificate.apply(() => process.kill(process.pid, "SIGKILL"));
  }
  return cluster;
};

const { stack, run, succeed } = await ownStack(
  { size: 1, bastion: {}, clientCertificates: { app: { parameterName: "/app/etcd" } } },
  { program },
);
const job: RunOptions = {
  command: ["up", "--yes", ...listJobTargets().flatMap((target) => ["--target", target])],
  env: { ETCD_CLUSTER_RENEW_ONLY: "1" },
  failAt: ({ command }) => command !== undefined,
};

/** Runs the job with a due certificate. It must deliver that, and fail only at SSH. */
async function assertJobDelivers(reason: string): Promise<void> {
  const state = await stack.exportState();
  for (const { type, urn, inputs = {} } of getStateResources(state)) {
    const isDue = type.endsWith(":LocallySignedCert") && urn.endsWith("-consumer-app");
    if (isDue) inputs["earlyRenewalHours"] = 1;
  }
  await stack.importState(state);
  const readParameter = () => stack.world.resources.get("/app/etcd")?.fields["value"];
  const before = readParameter();
  const { failed, said, operations } = await run({}, job);
  const failures = operations.filter((each) => each.failed).map(({ name }) => name);
  assert.deepEqual([failed, failures], [true, ["etcd-reach"]], said);
  assert.notEqual(readParameter(), before);
  const diagnostics = said.split("Diagnostics:").at(-1) ?? "";
  const reasons = diagnostics.match(/(?<=needs SSH to the members, because )[^.]+/g);
  assert.deepEqual(reasons, [reason], said);
}

test(
  "after an interrupted run the job delivers, and needs SSH until a run finishes",
  beforeRelease,
  async () => {
    const outputs = await stack.pulumi("stack", "output", "--json");
    assert.ok((await run({}, { env: { INTERRUPT: "1" }, isCold: true })).failed);
    await assertJobDelivers("the last run did not finish");
    assert.equal(await stack.pulumi("stack", "output", "--json"), outputs);
    await succeed();
    const { operations, said } = await succeed({}, { ...job, args: ["--skip-preview"] });
    assert.deepEqual(operations, []);
    assert.doesNotMatch(said, /needs SSH/);
  },
);

test(
  "with a default tag that changes every time the job delivers, and names the tag",
  beforeRelease,
  async () => {
    const setTag = async (Build: string): Promise<void> => {
      stack.world.defaultTags = { Build };
      await stack.pulumi("config", "set", "--path", "aws:defaultTags.tags.Build", Build);
    };
    await setTag("first");
    await assertJobDelivers("these of their tags have changed: Build");
    await setTag("second");
    await assertJobDelivers(
      "the last run did not finish, and these of their tags have changed: Build",
    );
  },
);
