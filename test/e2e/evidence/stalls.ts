/**
 * Scenarios in which EBS stalls or withholds a volume, with bounds on what the agents may spend.
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  blockDetachments,
  createLabEc2Client,
  hangVolumes,
  killMachines,
  refuseLaunches,
  setZoneVolumesStalled,
} from "../../../lab/cli/fault/actions.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { launchSeconds, untilAnnounced } from "../faults/harness/machine.ts";
import type { Scenario } from "../faults/harness/scenario.ts";
import { deleteAbandoned, volumesOf } from "../faults/harness/volumes.ts";
import { now } from "../faults/writer/clock.ts";

/** Counts of machines that have ended, and of data volumes that exist. */
async function countResources({ region }: Cluster) {
  const { Reservations = [] } = await createLabEc2Client(region).describeInstances({});
  const { Volumes = [] } = await createLabEc2Client(region).describeVolumes({});
  const instances = Reservations.flatMap(({ Instances = [] }) => Instances);
  return {
    terminated: instances.filter(({ State }) => State?.Name !== "running").length,
    volumes: Volumes.filter(({ Attachments }) => Attachments?.[0]?.DeleteOnTermination !== true)
      .length,
  };
}

/** Every volume stalls while no machine can be launched: waiting is the best that can be done. */
export function stallAll(name: string): Scenario {
  let counted = { terminated: 0, volumes: 0 };
  let endedAt = 0;
  return {
    name,
    what: "all volumes stall for 150 s, while launches fail",
    then: "no machine is terminated, and writes resume with the volumes",
    withinSeconds: 60,
    act: async ({ cluster }) => {
      const zones = cluster.declared.map(({ zone }) => zone);
      counted = await countResources(cluster);
      await refuseLaunches(true);
      const at = now();
      await setZoneVolumesStalled(zones, true);
      await sleep(150_000);
      endedAt = now();
      await setZoneVolumesStalled(zones, false);
      assert.deepEqual(await countResources(cluster), counted);
      return { at };
    },
    check: async ({ cluster, note }, { before, back, made, result }) => {
      const seconds = (result.resumedSeconds ?? Infinity) - (endedAt - made.at) / 1000;
      note("writes back after the end, s", seconds.toFixed(1));
      assert.ok(result.silenceSeconds > 140, "the volumes did not stall");
      assert.ok(seconds <= scaleDeadline(10), `writes were back ${seconds} s after the stall`);
      assert.deepEqual(await countResources(cluster), counted);
      assert.deepEqual(back.ids, before.ids);
    },
  };
}

/** Replacements cannot help, because the new volumes hang too. */
export function stallZone(): Scenario {
  let counted = { terminated: 0, volumes: 0 };
  let member = "";
  let endedAt = 0;
  return {
    name: "stall-zone",
    what: "the volumes of the leader's zone, new ones too, stall for 20 minutes",
    then: "the others serve; the member stops replacing machines and volumes, and waits",
    withinSeconds: 300,
    act: async ({ cluster }) => {
      const { leader } = await cluster.roles();
      member = leader.name;
      counted = await countResources(cluster);
      const at = now();
      await setZoneVolumesStalled([leader.zone], true);
      await sleep(20 * 60_000);
      endedAt = now();
      await setZoneVolumesStalled([leader.zone], false);
      return { at };
    },
    check: async ({ cluster, note }, { back, result }) => {
      const { terminated, volumes } = await countResources(cluster);
      const spent = {
        machines: terminated - counted.terminated,
        volumes: volumes - counted.volumes,
      };
      note("spent", JSON.stringify(spent));
      note("healthy after the end, s", ((back.at - endedAt) / 1000).toFixed(1));
      await deleteAbandoned(cluster, member);
      assert.ok(
        result.silenceSeconds < scaleDeadline(5),
        `no write for ${result.silenceSeconds} s`,
      );
      assert.ok(spent.machines <= 3 && spent.volumes <= 1, JSON.stringify(spent));
    },
  };
}

/** The machine dies with its volume, so no agent has seen the volume hang before. */
export function noDevice(): Scenario {
  let member = "";
  let hung: string[] = [];
  return {
    name: "no-device",
    what: "a machine dies, its volume hangs for good, and no later machine gets a device for it",
    then: "the member gets another volume, and re-joins",
    served: true,
    withinSeconds: 480,
    act: async ({ cluster }) => {
      const [follower] = (await cluster.roles()).followers;
      assert.ok(follower);
      member = follower.name;
      hung = await volumesOf(cluster, member);
      const at = now();
      await hangVolumes([follower], cluster.region, "everywhere");
      await killMachines([follower]);
      return { at, broken: true };
    },
    check: async ({ cluster }) => {
      assert.deepEqual(await deleteAbandoned(cluster, member), hung);
    },
  };
}

/** A detachment that takes a while is no reason to give a volume up. */
export const stuck: Scenario = {
  name: "stuck",
  what: "a machine dies, and its volume stays `detaching` for 20 s after the next one has booted",
  then: "the member waits, and goes on with the same volume",
  served: true,
  withinSeconds: 120,
  act: async ({ cluster }) => {
    const [follower] = (await cluster.roles()).followers;
    assert.ok(follower);
    const end = await blockDetachments([follower], cluster.region);
    const at = now();
    try {
      await killMachines([follower]);
      await untilAnnounced(cluster, follower.name, "waiting", launchSeconds, ({ reason = "" }) =>
        reason.includes("detaching"),
      );
      await sleep(20_000);
    } finally {
      await end();
    }
    return { at };
  },
  check: (_stage, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
  },
};
