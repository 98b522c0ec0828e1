/** Everyday work on a large database that is not in the page cache. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import { announced, memberNow, on } from "../../../e2e/faults/harness/machine.ts";
import { untilAged } from "../../../e2e/faults/harness/volumes.ts";
import { must, type Outcome } from "../../../e2e/lab/support.ts";
import { eventually } from "../../../support/poll.ts";
import { SnapshotCounter } from "../harness/journals.ts";
import { clusterSettings, rollMembers } from "../harness/lab.ts";
import {
  addCase,
  keptResults,
  runCase,
  sizeSuite,
  waitForHealth,
  type SizeCase,
  type Stage,
} from "../harness/measure.ts";
import { keepsLab, scaleSize } from "../harness/options.ts";
import { countReadBytes } from "../harness/volumes.ts";

/** How much longer `verify` may take with ten times the data. */
const maxVerifyRatio = 12;

/** The agents reuse a comparison of hashes for this long, such as that of a `pulumi up`. */
const sharedHashesMs = 60_000;

/** Covers a new agent's first checks, including those that it makes once a minute. */
const agentObservationMs = 75_000;

const roll: Pick<SizeCase, "restarts" | "act"> = {
  restarts: 1,
  act: ({ stack }) => rollMembers(stack),
};

function runCommand({ cluster }: Stage, ...args: string[]): Promise<Outcome> {
  return must("etcd-cluster", args, { env: cluster.environment, timeoutSeconds: 600 });
}

function defineVerify(
  coldGiB: number,
  check?: (seconds: number, stage: Stage) => void,
): Omit<SizeCase, "name" | "settings"> {
  return {
    coldGiB,
    prepare: () => sleep(sharedHashesMs),
    act: async (stage) => {
      const before = stage.members.map(countReadBytes);
      const { seconds } = await runCommand(stage, "verify");
      const readMiB = stage.members.map((member, index) =>
        Math.round((countReadBytes(member) - (before[index] ?? 0)) / 2 ** 20),
      );
      stage.note("MiB read from each volume", readMiB);
      assert.ok(
        Math.min(...readMiB) >= 0.9 * scaleSize(coldGiB * 1024),
        "verify did not read every database from its volume",
      );
      check?.(seconds, stage);
    },
  };
}

async function restartAgents({ members }: Stage): Promise<void> {
  await Promise.all(
    members.map((member) => on(member, ["systemctl", "restart", "agent-boot.service"])),
  );
  await sleep(scaleSize(agentObservationMs));
  for (const member of members) {
    await eventually(async () => {
      await on(member, ["systemctl", "is-active", "agent-boot.service"]);
      assert.equal(announced(member)?.state, "running");
    });
  }
}

async function loseFollowerVolume({ cluster, writer, destroyed, note }: Stage): Promise<void> {
  const [follower] = (await cluster.roles()).followers;
  assert.ok(follower);
  const since = Date.now();
  note("destroyed", follower.name);
  destroyed.add(follower.name);
  await destroyMachinesAndVolumes([follower], cluster.region);
  await waitForHealth(writer, 300);
  const counter = new SnapshotCounter(await memberNow(cluster, follower.name), since);
  await counter.readNewLines();
  const snapshots = counter.countSnapshots();
  note("snapshots", snapshots);
  assert.ok(snapshots.atStart > 0, "the new member's journal shows no snapshot");
}

export function addFullCases(): void {
  const full = { settings: clusterSettings.dev, coldGiB: 0.9 };
  addCase({ ...full, name: "full-verify", ...defineVerify(full.coldGiB) });
  addCase({ ...full, name: "full-roll", ...roll });
  addCase({ ...full, name: "full-agents", act: restartAgents });
  addCase({
    ...full,
    name: "full-volume",
    prepare: (cluster) =>
      untilAged(
        cluster,
        cluster.declared.map(({ name }) => name),
      ),
    act: loseFollowerVolume,
  });
}

export function addLargeCases(): void {
  const settings = clusterSettings.large;
  const name = "large-baseline";
  let baselineSeconds = keepsLab ? keptResults.read()[name]?.seconds : undefined;
  const baseline: SizeCase = {
    name,
    settings,
    ...defineVerify(0.3, (seconds) => {
      baselineSeconds = seconds;
    }),
  };
  addCase(baseline);
  sizeSuite.step("large-verify", async () => {
    if (baselineSeconds === undefined) await runCase(baseline);
    const verify = defineVerify(3, (seconds, { note }) => {
      const ratio = seconds / (baselineSeconds ?? NaN);
      note("against the baseline", { baselineSeconds, ratio });
      assert.ok(ratio <= maxVerifyRatio, `verify took ${ratio} times as long as with 0.3 GiB`);
    });
    await runCase({ name: "large-verify", settings, ...verify });
  });
  addCase({ name: "large-roll", settings, coldGiB: 3, ...roll });
}
