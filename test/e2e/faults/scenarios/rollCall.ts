/** Fault scenarios for interrupted roll calls. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { destroyMachinesAndVolumes, freezeEtcd } from "../../../../lab/cli/fault/actions.ts";
import { requireMachine } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { aroundEach, Deaths } from "../harness/deaths.ts";
import { scenario } from "../harness/scenario.ts";
import { backUp, dieAt, hasDied, on } from "../harness/machine.ts";
import { now } from "../writer/clock.ts";
import { destroyAllBut, ownRevision, recoverySeconds } from "./recovery.ts";

/**
 * Steps until all members have attested, in this order: of a member with data, and of those
 * without.
 */
const early = {
  survivor: ["report:put", "callRoll:put", "hold:held", "hold:stop", "attest:put"],
  others: ["createVolume:create", "createVolume:note", "report:put", "callRoll:put", "attest:put"],
} as const;

/** The steps from there to the next generation. */
const late = {
  survivor: [
    "propose:recover",
    "propose:upload",
    "propose:verify",
    "propose:put",
    "setAside:stop",
    "setAside:rename",
  ],
  others: [
    "restore:format",
    "restore:fetch",
    "restore:restore",
    "restore:intent",
    "restore:join",
    "restore:marker",
    "restore:rename",
    "start:settings",
    "start:etcd",
  ],
} as const;

/** Time limit for recovery while every agent keeps dying. */
const interruptedSeconds = 480;

/** Interrupted roll calls: wherever they are interrupted, one generation serves in the end. */
export function rollCallScenarios(): void {
  for (const [half, effects] of Object.entries({ early, late })) {
    scenario({
      name: `rollcall-killed-${half}`,
      then: "one generation serves in the end",
      what: `two machines and volumes are destroyed, and agents die before and after steps of the ${half === "early" ? "roll call" : "way into the next generation"}`,
      withinSeconds: interruptedSeconds,
      clusters: 2,
      act: async ({ cluster, writer, note }) => {
        const { followers, all: members } = await cluster.roles();
        const [survivor] = followers;
        assert.ok(survivor);
        const own = requireMachine(survivor).instanceId;
        const deaths = new Deaths((machine) =>
          aroundEach(machine === own ? effects.survivor : effects.others),
        );
        try {
          const at = now();
          await destroyMachinesAndVolumes(
            members.filter((each) => each !== survivor),
            cluster.region,
          );
          const inEffectAt = now();
          const survived = await ownRevision(writer, survivor.address);
          const newest = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
          await waitFor("writes in the next generation", interruptedSeconds, () => {
            const ids = writer.journal.read().filter((each) => each.kind === "ack");
            return Promise.resolve(
              new Set(ids.map(({ clusterId }) => clusterId)).size > 1 ? true : undefined,
            );
          });
          note("deaths", (await deaths.everywhere()).join(", "));
          return {
            at,
            inEffectAt,
            broken: true,
            survived: survived > newest ? survived : newest,
          };
        } finally {
          await deaths.stop();
        }
      },
    });
  }
  survivorsDiskIsLost();
  quorumComesBack();
}

/** The last disk is lost during its upload, so only what was already in the bucket is left. */
function survivorsDiskIsLost(): void {
  scenario({
    name: "rollcall-disk-lost",
    then: "the roll is called anew, and the next generation begins with the newest backup and the log behind it",
    what: "two machines and volumes are destroyed, and in the roll call the survivor's too, just before it uploads its log",
    withinSeconds: 2 * recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, note } = stage;
      const { leader, followers, all } = await cluster.roles();
      const [survivor] = followers;
      assert.ok(survivor);
      note("backup", await backUp(leader));
      const { root } = requireMachine(survivor);
      assert.ok(root);
      dieAt(root, "earlySource:snapshot:before", "propose:upload:before");
      const doomed = all.filter((each) => each !== survivor);
      const made = await destroyAllBut(stage, survivor, doomed);
      await waitFor("the survivor's log to be on its way", recoverySeconds, () =>
        Promise.resolve(hasDied(root) ? true : undefined),
      );
      await destroyMachinesAndVolumes([survivor], cluster.region);
      const inEffectAt = now();
      const record = await cluster.bucketView().record();
      assert.equal(record.phase, "rollCall", "the next generation had begun already");
      const newest = (await cluster.bucketView().backups()).at(-1);
      assert.ok(newest);
      return { ...made, inEffectAt, survived: newest.revision };
    },
  });
}

/** The quorum comes back during the roll call: no member's data may be set aside for that. */
function quorumComesBack(): void {
  scenario({
    name: "rollcall-quorum-returns",
    then: "the roll call is closed, and the same generation goes on",
    what: "two members stand still long enough for a roll call, and go on in the middle of it",
    withinSeconds: 180,
    act: async ({ cluster, note }) => {
      const { leader, followers } = await cluster.roles();
      const before = await cluster.bucketView().record();
      const at = now();
      const goOn = freezeEtcd(followers);
      try {
        const { value: during } = await waitFor("a roll call", 90, async () => {
          const record = await cluster.bucketView().record();
          return record.phase === "rollCall" || record.epoch > before.epoch ? record : undefined;
        });
        note("epoch", during.epoch);
        await on(leader, ["test", "!", "-e", "/run/etcd-cluster/early-source.json"]);
        await sleep(1000);
      } finally {
        goOn();
      }
      return { at, inEffectAt: now() };
    },
    check: async ({ cluster, note }, { before, back }) => {
      assert.deepEqual(back.ids, before.ids, "a member's data was set aside");
      const record = await cluster.bucketView().record();
      assert.equal(record.phase, "open");
      note("generation", record.generation);
    },
  });
}
