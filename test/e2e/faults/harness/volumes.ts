/** What the tests of lost and hanging volumes have in common. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import {
  formatAbandonedVolumeTag,
  ownerTagKeys,
} from "../../../../components/contract/names/tags.ts";
import {
  deleteVolume,
  createLabEc2Client,
  hangVolumes,
} from "../../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../../support/poll.ts";
import { must, run } from "../../lab/support.ts";
import { now } from "../writer/clock.ts";
import type { Cluster } from "./cluster.ts";
import { untilAnnounced } from "./machine.ts";
import type { Scenario } from "./scenario.ts";

/** The ids of the data volumes that have this value as their member's tag. */
export async function volumesOf(cluster: Cluster, member: string): Promise<string[]> {
  const Filters = [{ Name: `tag:${ownerTagKeys.member}`, Values: [member] }];
  const { Volumes = [] } = await createLabEc2Client(cluster.region).describeVolumes({ Filters });
  return Volumes.filter(({ Attachments }) => Attachments?.[0]?.DeleteOnTermination !== true).map(
    ({ VolumeId = "" }) => VolumeId,
  );
}

/**
 * Waits until these members have used their volumes for five minutes. EC2 may be wrong about a
 * younger one, so its loss takes longer.
 */
export async function untilAged(cluster: Cluster, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const { since } = await waitForFirstUse(cluster, name);
    await sleep(Math.max(0, since + certainAgeMs - Date.now()));
  }
}

/** Has the same effect on a volume's loss as `untilAged`, without the wait. */
export async function backdateFirstUse(cluster: Cluster, name: string): Promise<void> {
  const { key, since } = await waitForFirstUse(cluster, name);
  await cluster.bucketView().overwrite(key, `${new Date(since - certainAgeMs).toISOString()}\n`);
}

const certainAgeMs = 301_000;

async function waitForFirstUse(cluster: Cluster, name: string) {
  const [volumeId = ""] = await volumesOf(cluster, name);
  const key = bucketKeys.firstUse(name, volumeId);
  const { value: since } = await waitFor(`the first use of ${name}'s volume`, 90, async () =>
    cluster.bucketView().writtenAt(key),
  );
  return { key, since };
}

/**
 * Deletes the volumes that a member has given up, which would outlive the stack. Returns their ids.
 */
export async function deleteAbandoned(cluster: Cluster, member: string): Promise<string[]> {
  const ids = await volumesOf(cluster, formatAbandonedVolumeTag(member));
  for (const id of ids) await deleteVolume(createLabEc2Client(cluster.region), id);
  return ids;
}

/** One plain `pulumi up` must succeed, and leave nothing to do. */
export async function upAfterHealing(cluster: Cluster): Promise<void> {
  const place = { env: cluster.environment, timeoutSeconds: 900 };
  await must("pulumi", ["up", "--yes", "--non-interactive"], place);
  await must("pulumi", ["preview", "--expect-no-changes", "--non-interactive"], place);
}

async function untilAlarm(cluster: Cluster): Promise<void> {
  await waitFor("the alarm volume-hangs", 180, async () => {
    const { stdout } = await run("etcd-cluster", ["alarms", "--json"], {
      env: cluster.environment,
      timeoutSeconds: 60,
    });
    const { alarms } = JSON.parse(stdout) as { alarms: { name: string; state: string }[] };
    if (alarms.some(({ name, state }) => name === "volume-hangs" && state === "ALARM")) return true;
    await sleep(8000);
    return undefined;
  });
}

/** A member's volume hangs for good, on its machine or on every one. */
export function hangScenario(
  role: "leader" | "follower",
  where: "machine" | "everywhere",
): Scenario {
  let [name, hung] = ["", [""]];
  const isLost = where === "everywhere";
  return {
    name: `hang-${role}${isLost ? "" : "-host"}`,
    what: `the disk of ${role === "leader" ? "the leader" : "a follower"} hangs for good${isLost ? "" : ", on its machine only"}`,
    then: `it gets another machine${isLost ? ", then another volume" : ""}`,
    served: true,
    withinSeconds: 480,
    act: async ({ cluster, note }) => {
      const { leader, followers } = await cluster.roles();
      const member = role === "leader" ? leader : followers[0];
      assert.ok(member);
      ({ name } = member);
      hung = await volumesOf(cluster, name);
      const at = now();
      await hangVolumes([member], cluster.region, where);
      await untilAnnounced(cluster, name, "hanging", 20, ({ wait }) => wait === "volumeHangs");
      const inEffectAt = now();
      note("status after, s", Math.round((inEffectAt - at) / 1000));
      await untilAlarm(cluster);
      note("alarm after, s", Math.round((now() - at) / 1000));
      return { at, inEffectAt, broken: true };
    },
    check: async ({ cluster }, { before, back }) => {
      assert.equal(back.ids[name] !== before.ids[name], isLost);
      assert.deepEqual(await deleteAbandoned(cluster, name), isLost ? hung : []);
    },
  };
}
