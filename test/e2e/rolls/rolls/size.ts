/** Growing and shrinking under load. */

import assert from "node:assert/strict";
import { killMachines } from "../../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../../support/poll.ts";
import type { SeenRecord } from "../../faults/harness/bucket.ts";
import { launchSeconds, memberNow } from "../../faults/harness/machine.ts";
import { now } from "../../faults/writer/clock.ts";
import type { Voters } from "../../faults/writer/lines.ts";
import { withFrozenMember } from "../harness/freeze.ts";
import type { Meant } from "../harness/preview.ts";
import { roll, type Roll, type Stage } from "../harness/roll.ts";
import { keyRecordChange, membersChange } from "./flags.ts";

const sizeKey = "etcd-cluster:size";

/**
 * What a resize changes for the members that stay: they are verified again, and clients get the new
 * list. No machine changes, and among several members no desired state.
 */
function aroundMembers(staying: number): Meant[] {
  return [
    { op: "replace", resource: /^command:local:Command etcd-reach$/, count: 1 },
    { op: "update", resource: /^command:remote:Command etcd-resize$/, count: 1 },
    keyRecordChange,
    { op: "replace", resource: /^command:remote:Command etcd-m\d-verify$/, count: staying },
    // Commands find the members in the description, and the bastion forwards operators only to them.
    { op: "update", resource: /^aws:s3\/\S+ etcd-backup-description$/, count: 1 },
    { op: "update", resource: /^command:remote:Command etcd-bastion-logins$/, count: 1 },
    { op: "update", resource: /^aws:route53\/\S+ etcd-names-(client|server)-ssl$/, count: 2 },
    { op: "update", resource: /^aws:cloudwatch\/metricAlarm:MetricAlarm etcd-monitoring-/ },
    { op: "update", resource: /^aws:cloudwatch\/dashboard:Dashboard etcd-monitoring$/, count: 1 },
  ];
}

function growing(from: number, newcomers: RegExp): Meant[] {
  return [...aroundMembers(from), { op: "create", resource: newcomers }];
}

function shrinking(to: number, leavers: RegExp): Meant[] {
  return [...aroundMembers(to), { op: "delete", resource: leavers }];
}

/**
 * A single member has no quorum that could be at risk, and no other member that could distrust it.
 */
const ofSeveral =
  /^aws:cloudwatch\/metricAlarm:MetricAlarm etcd-monitoring-(quorum-at-risk|m1-member-distrusted)$/;

/** A single member does not reboot for updates by default, so m1's desired state changes. */
const rebootsChange = membersChange(1);

const fourAndFive = / \S*\bm[45]\b/;
const twoAndThree = / \S*\bm[23]\b/;

/** The previews of resizing three members. `make test` checks them too. */
const growToFive = growing(3, fourAndFive);
const shrinkToOne: Meant[] = [
  ...shrinking(1, twoAndThree),
  ...rebootsChange,
  { op: "delete", resource: ofSeveral, count: 2 },
];

function looks({ load }: Stage): Voters[] {
  return load.journal.read().filter((line) => line.kind === "voters");
}

/** Checks that there were never two learners at once, and that voters changed one at a time. */
async function oneAtATime(stage: Stage): Promise<void> {
  const sizes = looks(stage).map(({ voters }) => voters.length);
  const jumps = sizes.filter((size, index) => Math.abs(size - (sizes[index - 1] ?? size)) > 1);
  assert.deepEqual(jumps, [], `voters: ${sizes.filter((size, i) => size !== sizes[i - 1]).join()}`);
  assert.ok(looks(stage).every(({ learners }) => learners.length <= 1));
  const { roster, phase } = await stage.stack.cluster.bucketView().record();
  const declared = stage.stack.cluster.declared.map(({ name }) => name);
  assert.deepEqual(roster.map(({ name }) => name).sort(), declared);
  assert.equal(phase, "open");
  await backedUp(stage);
}

/**
 * Checks that a backup was taken for this change; the bucket also has scheduled and earlier ones.
 */
async function backedUp(stage: Stage): Promise<void> {
  const [first] = looks(stage);
  assert.ok(first);
  // Keys have whole seconds.
  const began = Date.now() - (now() - first.at) - 1000;
  const bucket = stage.stack.cluster.bucketView();
  const fresh = (await bucket.backups()).filter(({ at }) => at >= began);
  const reasons = await Promise.all(fresh.map((each) => bucket.reasonOf(each)));
  assert.ok(reasons.includes("planned"), `backups since the change began: ${reasons.join(", ")}`);
}

/** Kills `pulumi up` when the voters match; the next one continues. */
async function killedWhen(
  stage: Stage,
  what: string,
  moment: (look: Voters) => boolean,
): Promise<void> {
  const { stack } = stage;
  const up = stack.start();
  await up.until(what, 600, (steps) => {
    const last = looks(stage).at(-1);
    return (
      steps.some(({ name, when }) => name === "etcd-resize" && when === "begins") &&
      last !== undefined &&
      moment(last)
    );
  });
  await up.kill();
  stage.note("recovered", (await stack.recover()).trim().split("\n").at(-1) ?? "");
  await stack.apply();
}

/** The machines, by member. */
async function machines({ stack }: Stage): Promise<Record<string, string | undefined>> {
  const all = await stack.cluster.members();
  return Object.fromEntries(all.map(({ name, machine }) => [name, machine?.instanceId]));
}

/**
 * Shrinking is refused while a member that stays does not answer, and the members to be removed are
 * not touched.
 */
async function refusedWhileSick(stage: Stage): Promise<void> {
  const { stack } = stage;
  const before = { machines: await machines(stage), record: await record(stage) };
  const { followers } = await stack.cluster.roles();
  const sick = followers.find(({ name }) => name === "m2" || name === "m3");
  assert.ok(sick);
  await withFrozenMember(sick, () => stack.refusedUp(new RegExp(`unhealthy: ${sick.name}`)));
  assert.deepEqual({ machines: await machines(stage), record: await record(stage) }, before);
}

/**
 * A machine that is replaced afterwards boots into the smaller cluster, and brings no removed
 * member back.
 */
async function replacedAfterwards(stage: Stage): Promise<void> {
  await oneAtATime(stage);
  const { cluster } = stage.stack;
  const before = await members(stage);
  const doomed = await memberNow(cluster, "m3");
  const [old] = await killMachines([doomed]);
  await waitFor("another machine that is well", launchSeconds, async () => {
    const { machine } = await memberNow(cluster, "m3");
    if (machine === undefined || machine.instanceId === old) return undefined;
    await cluster.verify();
    return true;
  });
  assert.deepEqual(await members(stage), before);
}

function record({ stack }: Stage): Promise<SeenRecord> {
  return stack.cluster.bucketView().record();
}

/** Names in the roster. */
async function members(stage: Stage): Promise<string[]> {
  return (await record(stage)).roster.map(({ name }) => name);
}

/** One roll per change of size; the two that are killed grow the cluster and shrink it back. */
const rolls: readonly Roll[] = [
  {
    name: "grow",
    what: "three members become five",
    given: { [sizeKey]: 3 },
    change: { [sizeKey]: 5 },
    preview: growToFive,
    members: 5,
    check: oneAtATime,
  },
  {
    name: "shrink-refused",
    what: "five members shrink to three, first while a remaining member is down, then when it is back",
    given: { [sizeKey]: 5 },
    prepare: async ({ stack }) => {
      await stack.leadBy("m5");
      for (const [size, message] of [
        [1, /a cluster of 5 can shrink only to 3 in one step/],
        [4, /an even size tolerates no more failures/],
      ] as const) {
        stack.set({ [sizeKey]: size });
        assert.match(await stack.refusedPreview(), message);
      }
    },
    change: { [sizeKey]: 3 },
    preview: shrinking(3, fourAndFive),
    act: async (stage) => {
      await refusedWhileSick(stage);
      const { output } = await stage.stack.apply();
      assert.match(
        output,
        /marked m5 as leaving[^]*handed leadership over[^]*removed m5 from etcd's[^]*removed m5 from the roster/,
      );
    },
    // The first of them is the test's own.
    leaderChanges: 3,
    members: 3,
    check: oneAtATime,
  },
  {
    name: "grow-killed",
    what: "three members become five, and `pulumi up` dies when the first of them has come",
    given: { [sizeKey]: 3 },
    change: { [sizeKey]: 5 },
    preview: growToFive,
    act: (stage) => killedWhen(stage, "a fourth voter", ({ voters }) => voters.length === 4),
    members: 5,
    check: oneAtATime,
  },
  {
    name: "shrink-killed",
    what: "five members become three, and `pulumi up` dies when the first of them has left",
    given: { [sizeKey]: 5 },
    change: { [sizeKey]: 3 },
    preview: shrinking(3, fourAndFive),
    act: (stage) => killedWhen(stage, "four voters", ({ voters }) => voters.length === 4),
    members: 3,
    check: replacedAfterwards,
  },
  {
    name: "shrink-to-one",
    what: "three members become one",
    given: { [sizeKey]: 3 },
    change: { [sizeKey]: 1 },
    preview: shrinkToOne,
    members: 1,
    check: oneAtATime,
  },
  {
    name: "grow-from-one",
    what: "one member becomes three",
    given: (settings) => ({ [sizeKey]: settings[sizeKey] === 5 ? 3 : 1 }),
    change: { [sizeKey]: 3 },
    preview: [
      ...growing(1, twoAndThree),
      ...rebootsChange,
      { op: "create", resource: ofSeveral, count: 2 },
    ],
    members: 3,
    check: oneAtATime,
  },
];

/** Members come and go. */
export function sizeRolls(): void {
  for (const each of rolls) roll(each);
}
