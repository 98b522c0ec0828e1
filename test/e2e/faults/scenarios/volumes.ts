/** Fault scenarios for lost volumes. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  partitionFromPeers,
  deleteVolume,
  destroyMachinesAndVolumes,
  setPacketDrops,
  createLabEc2Client,
  failVolumeHardware,
  forceDetachVolumes,
} from "../../../../lab/cli/fault/actions.ts";
import { requireMachine } from "../../../../lab/cli/fault/members.ts";
import { inside } from "../../lab/support.ts";
import type { Cluster } from "../harness/cluster.ts";
import { scenario } from "../harness/scenario.ts";
import { backUp, launchSeconds, memberNow, untilAnnounced } from "../harness/machine.ts";
import { upAfterHealing } from "../harness/volumes.ts";
import { now } from "../writer/clock.ts";
import { destroyAllBut, recoverySeconds } from "./recovery.ts";

/** Disks that are destroyed with their machines, on one member or on a majority. */
export function volumeScenarios(): void {
  for (const role of ["follower", "leader"] as const) oneVolume(role);
  torn();
  failed();
  for (const role of ["leader", "follower"] as const) majority(role);
  laggingSurvivor();
}

/**
 * A member that waits for its volume does not know by itself whether the others have a quorum,
 * least of all on a new machine.
 */
async function refusesRestore(
  cluster: Cluster,
  name: string,
  withinSeconds: number,
): Promise<void> {
  await untilAnnounced(
    cluster,
    name,
    "without its volume",
    withinSeconds,
    ({ wait }) => wait === "volume",
  );
  const restore = ["etcd-agent", "restore", "--confirm", "etcd-faults"];
  const { code, stderr } = await inside(
    requireMachine(await memberNow(cluster, name)).pid ?? 0,
    restore,
  );
  assert.notEqual(code, 0);
  assert.match(stderr, /the cluster has a quorum, and nothing is restored/);
  assert.doesNotMatch(stderr, /calling the roll/);
}

function oneVolume(role: "leader" | "follower"): void {
  scenario({
    name: `volume-${role}`,
    what: `the machine of ${role === "leader" ? "the leader" : "a follower"} and its volume are destroyed`,
    then: "the replacement is certain after a while that there is no volume, makes one, and re-joins as a learner with a new id",
    served: true,
    withinSeconds: 240,
    act: async ({ cluster, note }) => {
      const { leader, followers } = await cluster.roles();
      const doomed = role === "leader" ? leader : followers[0];
      assert.ok(doomed);
      note("member", doomed.name);
      const at = now();
      await destroyMachinesAndVolumes([doomed], cluster.region);
      const inEffectAt = now();
      if (role === "follower") await refusesRestore(cluster, doomed.name, launchSeconds);
      return { at, inEffectAt, broken: true };
    },
    check: async ({ cluster, note }, { before, back, result }) => {
      const member = String(result.notes["member"]);
      assert.notEqual(back.ids[member], before.ids[member], "an id whose data is gone returned");
      note("id", `${before.ids[member] ?? ""} -> ${back.ids[member] ?? ""}`);
      if (role === "follower") await upAfterHealing(cluster);
    },
  });
}

function torn(): void {
  scenario({
    name: "volume-torn",
    what: "EC2 takes the leader's volume out of its living machine by force",
    then: "the agent attaches and mounts it again, and the same member goes on, without a reboot",
    served: true,
    withinSeconds: 120,
    act: async ({ cluster, note }) => {
      const { leader } = await cluster.roles();
      note("member", leader.name);
      const at = now();
      await forceDetachVolumes([leader], cluster.region);
      return { at, inEffectAt: now(), broken: true };
    },
    check: (_stage, { before, back }) => {
      assert.deepEqual(back.ids, before.ids);
    },
  });
}

function failed(): void {
  let volumeId = "";
  scenario({
    name: "volume-failed",
    what: "the hardware of a follower's volume fails, and its machine lives",
    then: "the agent detaches it, makes another one after a while, and re-joins as a learner with a new id",
    served: true,
    withinSeconds: 240,
    act: async ({ cluster, note }) => {
      const [follower] = (await cluster.roles()).followers;
      assert.ok(follower);
      note("member", follower.name);
      const at = now();
      [volumeId = ""] = await failVolumeHardware([follower], cluster.region);
      const inEffectAt = now();
      await refusesRestore(cluster, follower.name, 60);
      return { at, inEffectAt, broken: true };
    },
    check: async ({ cluster }, { before, back, result }) => {
      const member = String(result.notes["member"]);
      assert.notEqual(back.ids[member], before.ids[member], "an id whose data is gone returned");
      // The agent deletes no volume. This one would outlive the stack, and a later line's new
      // cluster would be refused.
      await deleteVolume(createLabEc2Client(cluster.region), volumeId);
    },
  });
}

function majority(survivorRole: "leader" | "follower"): void {
  scenario({
    name: `majority-survivor-${survivorRole}`,
    then: "the roll is called; the next generation begins with the survivor's log",
    what: `two machines and their volumes are destroyed; the survivor is ${survivorRole === "leader" ? "the leader" : "a follower"}`,
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { leader, followers, all } = await stage.cluster.roles();
      const survivor = survivorRole === "leader" ? leader : followers[0];
      assert.ok(survivor);
      return destroyAllBut(
        stage,
        survivor,
        all.filter((member) => member !== survivor),
      );
    },
    check: async ({ cluster }) => {
      if (survivorRole === "leader") await upAfterHealing(cluster);
    },
  });
}

function laggingSurvivor(): void {
  scenario({
    name: "majority-survivor-lagging",
    then: "the roll is called; the next generation begins with the backup and the log behind it, which are newer",
    what: "two machines and their volumes are destroyed; the survivor was cut off and lags behind the newest backup",
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, note } = stage;
      const { leader, followers, all } = await cluster.roles();
      const survivor = followers[0];
      assert.ok(survivor);
      await partitionFromPeers("lag", [survivor], all, false);
      await sleep(5000);
      note("backup", await backUp(leader));
      const made = await destroyAllBut(
        stage,
        survivor,
        all.filter((each) => each !== survivor),
      );
      await setPacketDrops("lag", []);
      const newest = (await cluster.bucketView().backups()).at(-1);
      assert.ok(newest);
      assert.equal(made.survived, newest.revision, "the survivor does not lag behind the backup");
      return made;
    },
  });
}
