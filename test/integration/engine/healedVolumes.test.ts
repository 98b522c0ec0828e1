/** Runs Pulumi in several ways after members have replaced their volumes. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, beforeEach, test } from "node:test";

import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { planVolumeAdoptions } from "../../../scripts/cli/commands/stateAdoptVolumes.ts";
import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import {
  StandInStack,
  unrelatedUrn,
  type RunOptions,
  type Settings,
} from "../../support/engine/standInStack.ts";
import { readDesiredState, volumeType, type Fields } from "../../support/engine/world.ts";
import { listJobTargets } from "../../support/renewals.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let stack: StandInStack;
let restore: () => void;
const members = ["m1", "m2", "m3"];

before(async () => {
  stack = await StandInStack.create();
  await succeed();
  restore = stack.save();
});
beforeEach(() => {
  restore();
});
after(() => {
  stack.remove();
});

async function succeed(options?: RunOptions, settings: Settings = {}): Promise<void> {
  const { failed, said } = await stack.run({ deletionProtection: false, ...settings }, options);
  assert.ok(!failed, said);
}

const listVolumes = () => [...stack.world.resources].filter(([, { type }]) => type === volumeType);

function findVolume(member: string) {
  const found = listVolumes().find(
    ([, { fields }]) => (fields["tags"] as Fields)[ownerTagKeys.member] === member,
  );
  assert.ok(found, `there is no volume of ${member}`);
  return found;
}

/** Replaces a member's volume as its agent would, and returns the old one's id. */
function heal(member: string, old: "deleted" | "abandoned"): string {
  const [id, volume] = findVolume(member);
  stack.world.resources.set(`vol-${randomBytes(4).toString("hex")}`, structuredClone(volume));
  (volume.fields["tags"] as Fields)[ownerTagKeys.member] = `${member}-abandoned`;
  if (old === "deleted") stack.world.resources.delete(id);
  return id;
}

async function assertAdopted(retained: boolean): Promise<void> {
  const ids = members.map((member) => findVolume(member)[0]);
  const resources = getStateResources(await stack.exportState());
  const used = new Map(members.map((member) => [member, findVolume(member)[0]]));
  assert.deepEqual(planVolumeAdoptions(resources, used), []);
  const stored = resources.filter(({ type }) => type === volumeType);
  assert.deepEqual(stored.map(({ id }) => id).sort(), ids.toSorted());
  assert.deepEqual(
    stored.map((each) => each["retainOnDelete"] === true),
    ids.map(() => retained),
  );
  assert.deepEqual(
    members.map((member) => readDesiredState(stack.world, member)?.volume.id),
    ids,
  );
}

void test("all volumes are adopted after a targeted run and a second loss, and then destroyed", async () => {
  heal("m1", "deleted");
  heal("m2", "deleted");
  await succeed({ args: ["--target", unrelatedUrn] });
  heal("m2", "deleted");
  heal("m3", "deleted");
  await succeed({ command: ["up", "--yes"] });
  await assertAdopted(false);
  await succeed({ command: ["preview", "--expect-no-changes"] });
  await succeed({ command: ["destroy", "--yes", "--skip-preview"] });
  assert.deepEqual(listVolumes(), []);
});

void test("an abandoned volume survives the run that turns deletion protection on", async () => {
  const old = heal("m2", "abandoned");
  await succeed({}, { deletionProtection: true });
  assert.equal(findVolume("m2-abandoned")[0], old);
});

void test(
  "the scheduled job of a protected cluster adopts a healed volume",
  beforeRelease,
  async () => {
    const resourceOptions = { protect: true };
    await succeed({ resourceOptions });
    heal("m2", "deleted");
    const env = { ETCD_CLUSTER_RENEW_ONLY: "1" };
    const args = listJobTargets().flatMap((target) => ["--target", target]);
    await succeed({ resourceOptions, env, args, command: ["up", "--yes"] });
    await assertAdopted(false);
  },
);
