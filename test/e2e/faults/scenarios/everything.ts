/** Fault scenarios in which all, or nearly all, volumes are lost. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  partitionFromPeers,
  destroyMachinesAndVolumes,
  setPacketDrops,
} from "../../../../lab/cli/fault/actions.ts";
import { scenario, type Made, type Stage } from "../harness/scenario.ts";
import { backUp, on, untilAnnounced, launchSeconds } from "../harness/machine.ts";
import { now } from "../writer/clock.ts";
import type { Verdict } from "../writer/judge.ts";
import { acknowledgedSince, destroyAllBut, recoverySeconds } from "./recovery.ts";

/** Only the bucket is left, or only a member that the others cannot reach. */
export function everythingScenarios(): void {
  everything();
  corruptBackup();
  silentMember();
}

/**
 * Seconds that the log in the bucket may be behind: two, and as long as S3 refuses everything in
 * this weather.
 */
const behindSeconds = 2 + 3;

/** Asserts that all lost writes are from the last seconds before the disks were destroyed. */
export function assertOnlyTheLast(
  { note }: Stage,
  { at }: Made,
  { onlyOnDestroyed }: Verdict,
): void {
  const oldest = Math.min(at, ...onlyOnDestroyed.map((each) => each.at));
  const seconds = (at - oldest) / 1000;
  note("lost the last, s", seconds.toFixed(2));
  assert.ok(seconds <= behindSeconds, `writes of the last ${seconds} s are gone`);
}

function everything(): void {
  scenario({
    name: "everything",
    then: "the next generation begins with the newest backup and the log behind it; the last second is gone, and watchers are told",
    what: "all machines and all volumes are destroyed; a backup is a few seconds old",
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async ({ cluster, note }) => {
      const { leader, all } = await cluster.roles();
      note("backup", await backUp(leader));
      // The schedule may have made another one since.
      const newest = (await cluster.bucketView().backups()).at(-1);
      assert.ok(newest);
      await sleep(3000);
      const at = now();
      await destroyMachinesAndVolumes(all, cluster.region);
      return { at, inEffectAt: now(), broken: true, survived: newest.revision };
    },
    check: (stage, { made, verdict }) => {
      assertOnlyTheLast(stage, made, verdict);
      const anew = stage.writer.journal
        .read()
        .some((each) => each.kind === "watch" && each.what === "compacted" && each.at > made.at);
      assert.ok(anew, "the watcher was not told that its place in the history is gone");
    },
  });
}

/** The newest backup does not match the hash in its key, so the one before it is used. */
function corruptBackup(): void {
  scenario({
    name: "everything-corrupt-backup",
    what: "all machines and all volumes are destroyed, and the newest backup is corrupt",
    then: "the corrupt backup is reported, and the next generation begins with the one before it and the log behind that",
    withinSeconds: recoverySeconds,
    clusters: 2,
    act: async ({ cluster, note }) => {
      const { leader, all } = await cluster.roles();
      const bucket = cluster.bucketView();
      note("backup", await backUp(leader));
      await sleep(2000);
      note("corrupt backup", await backUp(leader));
      // The schedule may have made another one between or after them.
      const [before, newest] = (await bucket.backups()).slice(-2);
      assert.ok(before && newest);
      await bucket.corrupt(newest.key);
      const at = now();
      await destroyMachinesAndVolumes(all, cluster.region);
      return { at, inEffectAt: now(), broken: true, survived: before.revision };
    },
    check: async (stage, { made, verdict }) => {
      assertOnlyTheLast(stage, made, verdict);
      const output = await Promise.all(
        (await stage.cluster.members()).map(async (member) => {
          const { stdout } = await on(member, [
            "journalctl",
            "--unit=agent-boot.service",
            "--output=cat",
            "--no-pager",
          ]);
          return stdout
            .split("\n")
            .find((each) => /this copy cannot be used|has the hash/.test(each));
        }),
      );
      const report = output.find((each) => each !== undefined);
      assert.ok(report, "no member reported that the newest backup is corrupt");
      stage.note("said", report);
    },
  });
}

/**
 * Seconds for which nothing may happen while a member is silent: well beyond every time-out of this
 * stack.
 */
const quietSeconds = 90;

function silentMember(): void {
  scenario({
    name: "silent-member",
    then: "nothing happens but a wait that names the silent member; when it is back, the roll is called",
    what: `two machines and volumes are destroyed; the third is cut off from S3 and its peers for ${quietSeconds} s, but lives`,
    withinSeconds: quietSeconds + recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, note } = stage;
      const { followers, all } = await cluster.roles();
      const silent = followers[0];
      assert.ok(silent);
      const before = await cluster.bucketView().record();
      await partitionFromPeers("peers", [silent], all, true);
      const doomed = all.filter((each) => each !== silent);
      const made = await destroyAllBut(stage, silent, doomed);
      for (const { name } of doomed) {
        const output = await untilAnnounced(
          cluster,
          name,
          `waiting for ${silent.name}`,
          launchSeconds,
          ({ state, reason }) => state === "waiting" && reason?.includes(silent.name) === true,
        );
        note(`${name} says`, `${output.wait ?? ""}: ${output.reason ?? ""}`);
      }
      const left = quietSeconds * 1000 - (now() - made.at);
      if (left > 0) await sleep(left);
      const during = await cluster.bucketView().record();
      assert.deepEqual(
        [during.generation, during.phase, during.epoch],
        [before.generation, before.phase, before.epoch],
        "something happened while a member was unaccounted for",
      );
      const lines = stage.writer.journal.read();
      assert.equal(
        acknowledgedSince(lines, made.inEffectAt ?? made.at),
        0,
        "a member acknowledges writes",
      );
      await setPacketDrops("peers", []);
      note("cut off for, s", quietSeconds);
      return { ...made, inEffectAt: now() };
    },
  });
}
