/** Tests when a volume is given up and when it is not, with default settings and in bad weather. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { abandonedBy } from "../../../components/contract/tags.ts";
import { denyVolumes, hangVolumes, killMachines } from "../../../lab/cli/fault/actions.ts";
import { Cluster, defaultsStack } from "../faults/harness/cluster.ts";
import { launchSeconds, untilAnnounced } from "../faults/harness/machine.ts";
import { resultTable, type Result } from "../faults/harness/results.ts";
import { underWriter, type Scenario } from "../faults/harness/scenario.ts";
import { deleteAbandoned, hangScenario, untilAged, volumesOf } from "../faults/harness/volumes.ts";
import { ownRevision } from "../faults/scenarios/recovery.ts";
import { now } from "../faults/writer/clock.ts";
import { Kept } from "../lab/kept.ts";
import { Suite } from "../lab/suite.ts";
import { must, run } from "../lab/support.ts";

const denied: Scenario = {
  name: "denied",
  what: "two machines die, and EC2 tells the next ones for 20 s that their volumes do not exist",
  then: "they wait, and go on with the same volumes",
  withinSeconds: 180,
  act: async ({ cluster }) => {
    const members = (await cluster.members()).slice(1);
    await untilAged(
      cluster,
      members.map(({ name }) => name),
    );
    const ends = await Promise.all(
      members.map(async (each) => denyVolumes([each], cluster.region)),
    );
    const at = now();
    await killMachines(members);
    await Promise.all(
      members.map(async ({ name }, index) => {
        await untilAnnounced(cluster, name, "counting 30 s", launchSeconds, ({ reason = "" }) =>
          reason.endsWith("a replacement is created after 30 s"),
        );
        await sleep(20_000);
        await ends[index]?.();
      }),
    );
    return { at };
  },
  check: async ({ cluster }, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
    for (const { name } of cluster.declared)
      assert.equal((await volumesOf(cluster, name)).length, 1);
  },
};

const majorityHangs: Scenario = {
  name: "hang-majority",
  what: "two of three disks hang for good",
  then: "nothing is given up until `etcd-cluster replace-volume`",
  withinSeconds: 300,
  clusters: 2,
  act: async ({ cluster, writer }) => {
    const [survivor, ...hanging] = await cluster.members();
    assert.ok(survivor);
    const place = { env: cluster.environment, timeoutSeconds: 900 };
    const at = now();
    await hangVolumes(hanging, cluster.region, "everywhere");
    for (const { name } of hanging) {
      await untilAnnounced(cluster, name, "waiting for an operator", 240 + launchSeconds, (state) =>
        (state.reason ?? "").endsWith("`etcd-cluster replace-volume`"),
      );
    }
    await sleep(20_000);
    for (const { name } of hanging)
      assert.deepEqual(await volumesOf(cluster, abandonedBy(name)), []);
    const status = await run("etcd-cluster", ["status"], place);
    assert.match(status.stdout, /etcd-cluster replace-volume/);
    const survived = await ownRevision(writer, survivor.address);
    const confirmed = ["replace-volume", "--confirm", "etcd-defaults"];
    assert.match((await must("etcd-cluster", confirmed, place)).stdout, /NO QUORUM/);
    return { at, survived };
  },
  check: async ({ cluster }) => {
    const place = { env: cluster.environment, timeoutSeconds: 900 };
    const refused = await run("pulumi", ["preview", "--non-interactive"], place);
    assert.match(refused.stdout + refused.stderr, /was given up; m\d has created vol-/);
    await must("etcd-cluster", ["state", "adopt-volumes", "--confirm", "etcd-defaults"], place);
    await must("pulumi", ["up", "--yes", "--skip-preview", "--non-interactive"], place);
    for (const name of ["m2", "m3"]) {
      assert.equal((await deleteAbandoned(cluster, name)).length, 1);
      assert.equal((await volumesOf(cluster, name)).length, 1);
    }
  },
};

const evidence = new Suite<Cluster, Result>({
  variable: "FAULT",
  up: async () => Cluster.up(defaultsStack),
  down: async () => Cluster.down(defaultsStack),
  table: resultTable,
  kept: new Kept<Result>("evidence", ({ line }) => line),
});

for (const each of [hangScenario("follower", "machine"), denied, majorityHangs]) {
  evidence.step(each.name, async (context) => {
    await underWriter(each, await evidence.lab(), context, (figures) => {
      evidence.measured(figures);
    });
  });
}
evidence.run();
