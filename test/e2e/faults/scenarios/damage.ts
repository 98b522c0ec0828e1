/** Fault scenarios for damaged data. */

import assert from "node:assert/strict";
import { killMachines } from "../../../../lab/cli/fault/actions.ts";
import { DataCorruptionKind, corruptMemberData } from "../../../../lab/cli/fault/corruption.ts";
import { requireMachine } from "../../../../lab/cli/fault/members.ts";
import { scenario, type Stage } from "../harness/scenario.ts";
import { memberNow, on, untilAnnounced, launchSeconds } from "../harness/machine.ts";
import { now } from "../writer/clock.ts";

const data = "/var/lib/etcd/data";
const marker = `${data}/etcd-cluster.json`;

/** Damaged files, and wrong disks. */
export function damageScenarios(): void {
  for (const how of Object.values(DataCorruptionKind)) oneDamaged(how);
  twoDamaged();
  for (const role of ["clusterUid", "member", "volumeId"] as const) wrongDisk(role);
  olderGeneration();
}

/** The data that a member has set aside. */
export async function setAside(
  { cluster }: Pick<Stage, "cluster">,
  name: string,
): Promise<string[]> {
  const member = await memberNow(cluster, name);
  const { stdout } = await on(member, ["sh", "-c", "ls -1 /var/lib/etcd"]);
  return stdout.split("\n").filter((each) => each.startsWith("set-aside-"));
}

function oneDamaged(how: DataCorruptionKind): void {
  scenario({
    name: `damaged-${how}`,
    then: "the data is set aside, never deleted, and the member re-joins as a learner with a new id",
    what: `a follower's ${how.startsWith("wal") ? "log" : "database"} is damaged (${how})`,
    served: true,
    withinSeconds: 240,
    act: async ({ cluster, note }) => {
      const { followers } = await cluster.roles();
      const [hurt] = followers;
      assert.ok(hurt);
      note("member", hurt.name);
      const at = now();
      note("damage", corruptMemberData(hurt, how));
      return { at, inEffectAt: now(), broken: true };
    },
    check: async (stage, { before, back, result }) => {
      const member = String(result.notes["member"]);
      assert.notEqual(back.ids[member], before.ids[member], "damaged data serves again");
      const aside = await setAside(stage, member);
      assert.ok(aside.length > 0, "the damaged data is gone");
      stage.note("set aside", aside.join(", "));
    },
  });
}

/**
 * With two members damaged there is no quorum to compare with: both stay stopped, and attest their
 * data in the roll call.
 */
function twoDamaged(): void {
  scenario({
    name: "damaged-two",
    then: "both are held; the roll is called, and the next generation begins with the intact copy",
    what: "the logs of both followers are damaged at once (wal-flipped)",
    withinSeconds: 300,
    clusters: 2,
    act: async ({ cluster, note }) => {
      const { followers } = await cluster.roles();
      const at = now();
      for (const hurt of followers)
        note(hurt.name, corruptMemberData(hurt, DataCorruptionKind.WalFlipped));
      return { at, inEffectAt: now(), broken: true };
    },
    check: async (stage, { result }) => {
      for (const name of Object.keys(result.notes).filter((each) => /^m\d$/.test(each))) {
        const aside = await setAside(stage, name);
        assert.ok(aside.length > 0, `the damaged data of ${name} is gone`);
      }
    },
  });
}

/** Changes a field of the marker of a member that is down; returns what it was. */
async function editMarker(
  stage: Stage,
  name: string,
  field: string,
  value: unknown,
): Promise<string> {
  const member = await memberNow(stage.cluster, name);
  const { stdout } = await on(member, ["cat", marker]);
  const changed = JSON.stringify({ ...(JSON.parse(stdout) as object), [field]: value });
  await on(member, ["sh", "-c", 'printf "%s\\n" "$1" > "$2" && sync', "sh", changed, marker]);
  return stdout;
}

/**
 * A disk's marker names another cluster, member or volume. The machine is replaced, because that is
 * when a disk is checked. The data stays, and the member continues with it once the marker is
 * corrected.
 */
function wrongDisk(field: "clusterUid" | "member" | "volumeId"): void {
  const foreign = {
    clusterUid: "00000000-0000-4000-8000-000000000000",
    member: "m9",
    volumeId: "vol-0badbadbadbadbad0",
  }[field];
  const kind = { clusterUid: "cluster", member: "member", volumeId: "copy" }[field];
  scenario({
    name: `wrong-disk-${kind}`,
    then: "refused, and left alone",
    what: `a disk whose marker names another ${field}`,
    served: true,
    withinSeconds: 240,
    act: async (stage) => {
      const { cluster, note } = stage;
      const { followers } = await cluster.roles();
      const [hurt] = followers;
      assert.ok(hurt);
      const at = now();
      await on(hurt, ["sh", "-c", "systemctl stop agent-boot && systemctl kill -s KILL etcd"]);
      const right = await editMarker(stage, hurt.name, field, foreign);
      const old = requireMachine(hurt).instanceId;
      await killMachines([hurt]);
      const inEffectAt = now();
      const output = await untilAnnounced(
        cluster,
        hurt.name,
        "refused",
        launchSeconds,
        ({ state }) => state === "refused",
      );
      note("member", hurt.name);
      note("it says", output.reason ?? "");
      const now_ = await memberNow(cluster, hurt.name);
      assert.notEqual(requireMachine(now_).instanceId, old);
      const untouched = await on(now_, ["ls", `${data}/member/wal`]);
      assert.match(untouched.stdout, /\.wal/);
      await on(now_, ["sh", "-c", 'printf "%s" "$1" > "$2" && sync', "sh", right, marker]);
      return { at, inEffectAt, broken: true };
    },
    check: (_, { before, back }) => {
      assert.deepEqual(back.ids, before.ids, "the data was right all along");
    },
  });
}

/**
 * Data of a generation before this one comes back, as from a machine that slept through a recovery.
 */
function olderGeneration(): void {
  scenario({
    name: "older-generation",
    then: "the data is set aside, and the member re-joins as a learner with a new id",
    what: "a disk with data of an older generation",
    unless: async (lab) =>
      (await lab.bucketView().record()).generation > 1
        ? undefined
        : "this lab is in its first generation; run it after a recovery",
    served: true,
    withinSeconds: 240,
    act: async (stage) => {
      const { cluster, note } = stage;
      const { followers } = await cluster.roles();
      const [hurt] = followers;
      assert.ok(hurt);
      note("member", hurt.name);
      const at = now();
      await on(hurt, ["sh", "-c", "systemctl stop agent-boot && systemctl kill -s KILL etcd"]);
      const { generation } = await cluster.bucketView().record();
      await editMarker(stage, hurt.name, "generation", generation - 1);
      await killMachines([hurt]);
      return { at, inEffectAt: now(), broken: true };
    },
    check: async (stage, { before, back, result }) => {
      const member = String(result.notes["member"]);
      assert.notEqual(back.ids[member], before.ids[member]);
      assert.ok((await setAside(stage, member)).length > 0, "the old data is gone");
    },
  });
}
