/** Fault scenarios for recovery from difficult survivors. */

import assert from "node:assert/strict";
import { z } from "zod";
import { partitionFromS3, destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import { findListedMember } from "../../../../lab/cli/fault/manualChanges.ts";
import { requireMachine, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { scenario, type Made, type Stage } from "../harness/scenario.ts";
import {
  backUp,
  dieAt,
  etcdctl,
  etcdRestarts,
  hasDied,
  memberNow,
  on,
  startAgent,
  stopAgent,
  untilAnnounced,
  launchSeconds,
} from "../harness/machine.ts";
import { now } from "../writer/clock.ts";
import { destroyAllBut, recoverySeconds } from "./recovery.ts";

/** Survivors whose data etcd cannot continue from by itself, and data that carries an alarm. */
export function survivorScenarios(): void {
  learner();
  removed();
  foreignAlarm("survivor");
  foreignAlarm("backup");
}

/** Restarts of etcd allowed before the roll call; more would be a crash loop. */
const fewRestarts = 5;

/** The survivor's agent keeps running, and shows the operator what it waits for. */
async function named({ cluster, note }: Stage, name: string): Promise<void> {
  const output = await untilAnnounced(
    cluster,
    name,
    "in a wait that has a name",
    60,
    ({ state, wait }) => state === "waiting" && (wait === "quorum" || wait === "rollCall"),
  );
  note(`${name} waits`, `${output.wait ?? ""}: ${output.reason ?? ""}`);
  const shown = await cluster.statusText();
  // Only a member's line counts, because the status always has a line about the quorum.
  assert.match(shown, /^m\d\b.*(waits for|roll call|quorum)/m, shown);
}

/** The next generation serves, and the survivor's etcd did not crash-loop on the way. */
async function withoutLoop(stage: Stage, name: string, before: number): Promise<void> {
  const restarts = (await etcdRestarts(await memberNow(stage.cluster, name))) - before;
  stage.note("restarts of the survivor's etcd by systemd", restarts);
  assert.ok(restarts <= fewRestarts, `${restarts} restarts: etcd ends again and again`);
}

/** What the survivor attested in the roll call that ended in this generation. */
const holdingSchema = z.looseObject({
  id: z.string(),
  index: z.number(),
  votersAtLast: z.array(z.string()),
  removed: z.boolean().optional(),
});
const attestedSchema = z.looseObject({
  data: holdingSchema.optional(),
  setAside: z.array(holdingSchema.extend({ generation: z.number() })),
});

async function attested({ cluster }: Stage, name: string): Promise<z.infer<typeof holdingSchema>> {
  const bucket = cluster.bucketView();
  const { generation, epoch: current } = await bucket.record();
  const epochs = (await bucket.keys("control/attestations/"))
    .filter((key) => key.endsWith(`/${name}.json`))
    .map((key) => Number(key.split("/")[2]))
    // The line `hostile-member` leaves forged attestations for later epochs, and they cannot be
    // deleted.
    .filter((epoch) => epoch < current)
    .sort((one, other) => other - one);
  for (const epoch of epochs) {
    const { data, setAside } = attestedSchema.parse(
      JSON.parse(await bucket.text(`control/attestations/${epoch}/${name}.json`)),
    );
    // Data set aside in the previous generation also counts as the survivor's copy.
    const held = data ?? setAside.filter((each) => each.generation === generation - 1).at(-1);
    if (held !== undefined) return held;
  }
  throw new Error(`${name} has attested nothing`);
}

/** A member that came back without its data has no vote yet, and is all that is left. */
function learner(): void {
  let restarts = 0;
  scenario({
    name: "survivor-learner",
    what: "a member is back without its data and still a learner; the two others and their volumes are destroyed",
    then: "the roll is called; the next generation begins with the learner's log",
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster } = stage;
      const { leader, followers, all } = await cluster.roles();
      const [lost] = followers;
      assert.ok(lost);
      const old = requireMachine(lost).instanceId;
      await destroyMachinesAndVolumes([lost], cluster.region);
      const { value: root } = await waitFor("another machine", launchSeconds, async () => {
        const { machine } = await memberNow(cluster, lost.name);
        return machine === undefined || machine.instanceId === old ? undefined : machine.root;
      });
      dieAt(root, "promote:ask:before");
      await waitFor("a learner that is about to ask for its vote", 180, () =>
        Promise.resolve(hasDied(root) ? true : undefined),
      );
      const survivor = await memberNow(cluster, lost.name);
      await stopAgent(survivor);
      assert.equal(
        (await findListedMember(leader, lost.name))?.isLearner,
        true,
        "it has its vote already",
      );
      restarts = await etcdRestarts(survivor);
      const doomed = all.filter(({ name }) => name !== lost.name);
      const made = await destroyAllBut(stage, survivor, doomed);
      await startAgent(survivor);
      await named(stage, lost.name);
      return made;
    },
    check: async (stage, { result }) => {
      const name = String(result.notes["survivor"]);
      const { id, votersAtLast } = await attested(stage, name);
      assert.ok(!votersAtLast.includes(id), "the survivor was a voter: this run shows nothing");
      await withoutLoop(stage, name, restarts);
    },
  });
}

/** The only survivor has its own removal in its log. */
function removed(): void {
  let restarts = 0;
  scenario({
    name: "survivor-removed",
    what: "a member is taken out of etcd's list by hand, and at once the two others and their volumes are destroyed",
    then: "the roll is called; the next generation begins with the removed member's log",
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, writer, note } = stage;
      const { leader, followers, all } = await cluster.roles();
      const [survivor] = followers;
      assert.ok(survivor);
      note("survivor", survivor.name);
      const id = (await findListedMember(leader, survivor.name))?.id;
      assert.ok(id);
      // It would give up its data and come back as a learner while there still is a quorum.
      await stopAgent(survivor);
      restarts = await etcdRestarts(survivor);
      const doomed = all.filter((each) => each !== survivor);
      // They go on writing after the removal: their log in the bucket would be newer than the
      // survivor's.
      await partitionFromS3("s3", doomed);
      const floor = await writer.ownRevision(survivor.address);
      await etcdctl(leader, "member", "remove", id);
      const at = now();
      await destroyMachinesAndVolumes(doomed, cluster.region);
      const inEffectAt = now();
      await partitionFromS3("s3", []);
      const newest = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
      note("revision of the survivor before its removal", String(floor));
      const looping = (await etcdRestarts(survivor)) - restarts;
      note("restarts while no agent ran", looping);
      restarts += looping;
      await startAgent(survivor);
      await named(stage, survivor.name);
      return { at, inEffectAt, broken: true, survived: floor > newest ? floor : newest };
    },
    check: async (stage, { result }) => {
      const name = String(result.notes["survivor"]);
      const held = await attested(stage, name);
      stage.note("the removal is committed there", held.removed === true ? "yes" : "no");
      assert.ok(!held.votersAtLast.includes(held.id), "its removal is not in its log");
      await withoutLoop(stage, name, restarts);
    },
  });
}

/** An id that no member has. */
const stranger = "c0ffee0000000001";

/**
 * Alarms are in snapshots and logs. One without a member's id must not keep the next generation
 * from serving: under a CORRUPT alarm etcd refuses every write, whichever member it names.
 */
function foreignAlarm(from: "survivor" | "backup"): void {
  const source = from === "survivor" ? "the survivor's log" : "the newest backup";
  scenario({
    name: `alarm-foreign-${from}`,
    what: `a CORRUPT alarm of an id that is no member's is in ${source}, and ${from === "survivor" ? "the two other machines and volumes" : "all machines and volumes"} are destroyed`,
    then: `the next generation begins with ${source}, alarm included; its leader takes the alarm back`,
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, writer } = stage;
      const { leader, followers, all } = await cluster.roles();
      const [survivor] = followers;
      assert.ok(survivor);
      // The leader's agent would disarm it within seconds.
      await Promise.all(all.map(stopAgent));
      await writer.raiseCorrupt(leader.address, stranger);
      await waitFor("the alarm on the survivor", 10, async () =>
        (await etcdctl(survivor, "alarm", "list")).includes("CORRUPT") ? true : undefined,
      );
      if (from === "backup") return loseEverything(stage, leader, all);
      const doomed = all.filter((each) => each !== survivor);
      const made = await destroyAllBut(stage, survivor, doomed);
      await startAgent(survivor);
      return made;
    },
    check: async (stage) => {
      const output = await Promise.all(
        (await stage.cluster.members()).map(async (member) => {
          const { stdout } = await on(member, [
            "journalctl",
            "--unit=agent-boot.service",
            "--output=cat",
            "--no-pager",
          ]);
          return stdout.split("\n").find((each) => each.includes(`of ${stranger}`));
        }),
      );
      const report = output.find((each) => each !== undefined);
      assert.ok(report, "no agent disarmed the alarm: it was not in the next generation");
      stage.note("said", report);
    },
  });
}

async function loseEverything(
  { cluster, note }: Stage,
  leader: LabMember,
  all: readonly LabMember[],
): Promise<Made> {
  note("backup", await backUp(leader));
  const newest = (await cluster.bucketView().backups()).at(-1);
  assert.ok(newest);
  const at = now();
  await destroyMachinesAndVolumes(all, cluster.region);
  return { at, inEffectAt: now(), broken: true, survived: newest.revision };
}
