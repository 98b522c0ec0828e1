/** Fault scenarios for S3 and for the database's quota. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  partitionFromS3,
  killMachines,
  refuseS3Requests,
} from "../../../../lab/cli/fault/actions.ts";
import { listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { fillDatabaseToQuota } from "../../../../lab/cli/fault/nospace.ts";
import { waitFor } from "../../../support/poll.ts";
import { scenario, type Scenario } from "../harness/scenario.ts";
import { announced, memberNow, untilAnnounced, launchSeconds } from "../harness/machine.ts";
import { now } from "../writer/clock.ts";

/** How long S3 is unreachable. The promise is 600 seconds; two minutes show the same. */
const s3Seconds = Number(process.env["FAULT_S3_SECONDS"] ?? 120);

/** S3 that cannot be reached, a record that was deleted, a database that is full. */
export function storageScenarios(): void {
  scenario(s3Scenario("s3-unreachable", "packets to S3 are lost, for every member", "cut"));
  scenario(s3Scenario("s3-refuses", "S3 answers 503 to every machine", "refuse"));
  recordDeleted();
  scenario({
    name: "nospace",
    what: "the database is filled up to its quota under load",
    then: "etcd refuses writes; the agents compact, defragment one after the other and disarm",
    withinSeconds: 60,
    act: async ({ cluster, note }) => {
      const { followers } = await cluster.roles();
      const [through] = followers;
      assert.ok(through);
      const started = now();
      await fillDatabaseToQuota(through, () => undefined);
      note("filled in, s", ((now() - started) / 1000).toFixed(0));
      // Not `broken`: the alarm is raised by now, and may be over before the next check of the
      // members.
      return { at: now(), inEffectAt: now() };
    },
    check: (_, { result }) => {
      assert.ok(result.resumedSeconds !== null, "no write was acknowledged any more");
    },
  });
}

/** etcd does not notice the S3 outage, and backups catch up afterwards. */
function s3Scenario(name: string, what: string, how: "cut" | "refuse"): Scenario {
  return {
    name,
    what: `${what}, for ${s3Seconds} s`,
    then: "etcd does not notice; backups grow older, and the next one follows when S3 is back",
    withinSeconds: 60,
    act: async ({ cluster, writer, note }) => {
      const { all: members, leader } = await cluster.roles();
      const at = now();
      await (how === "cut" ? partitionFromS3("s3", members) : refuseS3Requests("all"));
      // An upload that S3 had already received may still be stored.
      await sleep(5000);
      const before = (await cluster.bucketView().backups()).at(-1);
      await sleep((s3Seconds - 5) * 1000);
      const during = (await cluster.bucketView().backups()).at(-1);
      assert.equal(during?.key, before?.key, "a backup got through: S3 was not away");
      await (how === "cut" ? partitionFromS3("s3", []) : refuseS3Requests([]));
      const healedAt = now();
      const looks = writer.journal.read().filter((each) => each.kind === "health");
      const unwell = looks.filter(({ since, healthy }) => since >= at && !healthy);
      assert.deepEqual(
        unwell.slice(0, 3).map(({ why }) => why),
        [],
        "etcd noticed",
      );
      note("away for, s", s3Seconds);
      if (before !== undefined) {
        const { value: next } = await waitFor("a backup after S3 came back", 300, async () => {
          const newest = (await cluster.bucketView().backups()).at(-1);
          return newest !== undefined && newest.key !== before.key ? newest : undefined;
        });
        note("next backup after, s", ((now() - healedAt) / 1000).toFixed(0));
        note("backup", next.key);
      }
      assert.equal((await cluster.roles()).leader.name, leader.name, "an outage moved the leader");
      return { at, inEffectAt: at };
    },
    check: (_, { result }) => {
      // Not scaled: a longer gap would hide an election.
      assert.ok(
        result.silenceSeconds < 2,
        `no write was acknowledged for ${result.silenceSeconds} s`,
      );
    },
  };
}

/**
 * Data on every disk and no record: no member forms a cluster, and none starts on a machine that
 * has not read the record.
 */
function recordDeleted(): void {
  scenario({
    name: "record-deleted",
    what: "the cluster record is deleted by force, then every machine dies; later the record is brought back",
    then: "the replacements wait, by name, and form nothing; with the record they go on as they were",
    withinSeconds: 240,
    act: async ({ cluster, note }) => {
      const members = await cluster.members();
      const bringBack = await cluster.bucketView().deleteRecord();
      const at = now();
      try {
        await killMachines(members);
        const old = new Set(members.map(({ machine }) => machine?.instanceId));
        for (const { name } of members) {
          await waitFor(`${name} to have another machine`, launchSeconds, async () => {
            const { machine } = await memberNow(cluster, name);
            return machine !== undefined && !old.has(machine.instanceId) ? true : undefined;
          });
          const output = await untilAnnounced(
            cluster,
            name,
            "waiting for the record",
            launchSeconds,
            ({ wait }) => wait === "record",
          );
          note(`${name} says`, output.reason ?? "");
        }
        // Long enough for a member to form a cluster, if it were going to.
        await sleep(15_000);
        for (const member of await cluster.members()) {
          assert.equal(announced(member)?.wait, "record", member.name);
        }
        assert.equal((await listLabMachines()).length, members.length + 1);
      } finally {
        await bringBack();
      }
      const record = await cluster.bucketView().record();
      note("generation", record.generation);
      return { at, inEffectAt: now() };
    },
    check: (_, { before, back }) => {
      assert.deepEqual(back.ids, before.ids);
    },
  });
}
