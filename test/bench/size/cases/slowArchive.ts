/** A burst of writes that the link to S3 cannot carry, and then the loss of all volumes. */

import assert from "node:assert/strict";
import { destroyMachinesAndVolumes } from "../../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { etcdctl } from "../../../e2e/faults/harness/machine.ts";
import { underWriter, type Made, type Stage } from "../../../e2e/faults/harness/scenario.ts";
import { backdateFirstUse } from "../../../e2e/faults/harness/volumes.ts";
import { assertOnlyTheLast } from "../../../e2e/faults/scenarios/everything.ts";
import { now } from "../../../e2e/faults/writer/clock.ts";
import { bringTo } from "../../../e2e/rolls/harness/roll.ts";
import { eventually, poll, until } from "../../../support/poll.ts";
import { sampleArchiveLag, type LagSample } from "../harness/archiveLag.ts";
import { fillDatabase, readLeaderStatus, suitePrefix, writeBulk } from "../harness/data.ts";
import { readJournal, saveJournals } from "../harness/journals.ts";
import { clusterSettings, quotaKey } from "../harness/lab.ts";
import { sizeSuite, waitForIdleUpkeep } from "../harness/measure.ts";
import { printProgress } from "../harness/options.ts";
import { limitS3Rate } from "../harness/slowS3.ts";

const s3BytesPerSecond = 2_000_000;
const prefix = `${suitePrefix}slow-archive/`;
const valueBytes = 100_000;

const maxLagSeconds = 60;
const maxCatchUpSeconds = 180;
/** The samples, which are seconds apart, cannot tell a shorter lag from none. */
const currentLagSeconds = 10;
/** Scaled like any deadline, so that a case that misses its bound can say by how much. */
const giveUpSeconds = 300;

async function write450Megabytes(cluster: Cluster): Promise<unknown> {
  return writeBulk(cluster, { prefix, puts: 4500, keys: 4500, valueBytes, clients: 3 });
}

/** Writes until the quota of 0.5 GiB is used up. */
async function writeUntilNoSpace(cluster: Cluster): Promise<unknown> {
  const load = { prefix, puts: 6000, keys: 6000, valueBytes, clients: 3, endsAtNoSpace: true };
  const outcome = await writeBulk(cluster, load);
  assert.match(await etcdctl((await cluster.roles()).leader, "alarm", "list"), /NOSPACE/);
  return outcome;
}

async function deleteAndCompact(cluster: Cluster): Promise<void> {
  const runOnLeader = async (...args: string[]): Promise<string> =>
    etcdctl((await cluster.roles()).leader, "--command-timeout=30s", ...args);
  await eventually(() => runOnLeader("del", prefix, "--prefix"), 60, 1000);
  await eventually(async () => {
    const revision = await readLeaderStatus(cluster, "Revision");
    await runOnLeader("compact", String(revision)).catch((error: unknown) => {
      // The agents compact too, under NOSPACE.
      assert.match(String(error), /required revision has been compacted/);
    });
  });
}

const getLagSeconds = ({ at, reachedAt }: LagSample): number => (at - reachedAt) / 1000;

/** By how many seconds the time in `status` is later than the one that the samples prove. */
async function measureStatusError(
  cluster: Cluster,
  samples: readonly LagSample[],
): Promise<number> {
  const status = await cluster.statusText();
  const latest = /^restorable from \S+ to (\S+)$/m.exec(status)?.[1] ?? assert.fail(status);
  const from = Date.now();
  const { reachedAt } = await poll(
    () => samples.find(({ at }) => at > from),
    60,
    500,
    () => new Error("no sample"),
  );
  return Math.round((Date.parse(latest) - reachedAt) / 1000);
}

async function readAgentLines(members: readonly LabMember[], sinceMs: number): Promise<string[]> {
  const flags = ["--unit=agent-boot.service", "--unit=etcd-upkeep.service", "--output=short-unix"];
  const journals = await Promise.all(members.map((each) => readJournal(each, sinceMs, ...flags)));
  return journals.flatMap((text) => text.split("\n")).sort();
}

/**
 * When the last backup ended whose snapshot was older than a time; that time without one. For a
 * backup that is still being read back, the end of its upload counts.
 */
async function findEndOfRunningBackup(
  cluster: Cluster,
  lines: readonly string[],
  atMs: number,
): Promise<number> {
  const bucket = cluster.bucketView();
  const ends = (await bucket.backups())
    .filter(({ at }) => at <= atMs)
    .map(async ({ key }) => {
      const line = lines.find((each) => each.endsWith(` backup ${key}`));
      return line === undefined ? bucket.writtenAt(key) : 1000 * Number.parseFloat(line);
    });
  return Math.max(atMs, ...(await Promise.all(ends)));
}

async function fallBehindAndLoseAll(
  name: string,
  stage: Stage,
  writeBurst: (cluster: Cluster) => Promise<unknown>,
): Promise<Made> {
  const { cluster } = stage;
  const note = (label: string, value: unknown): void => {
    stage.note(label, JSON.stringify(value));
    printProgress(`${name}: ${label}: ${JSON.stringify(value)}`);
  };
  const [members, startedAt] = [await cluster.members(), Date.now()];
  const term = await readLeaderStatus(cluster, "RaftTerm");
  for (const member of members) stage.context.after(await limitS3Rate(member, s3BytesPerSecond));
  const [samples, sampled]: [LagSample[], AbortController] = [[], new AbortController()];
  const sampling = sampleArchiveLag(cluster, samples, sampled.signal);
  let compactedAt: number, statusErrorSeconds: number;
  try {
    note("burst", await writeBurst(cluster));
    await deleteAndCompact(cluster);
    compactedAt = Date.now();
    statusErrorSeconds = await eventually(() => measureStatusError(cluster, samples), 60, 1000);
    const isCurrent = (sample: LagSample): boolean =>
      sample.at > compactedAt && getLagSeconds(sample) < currentLagSeconds;
    await until("the archive is current", () => samples.some(isCurrent), giveUpSeconds, 1000);
  } finally {
    sampled.abort();
    await sampling;
    printProgress(`${name}: journals: ${await saveJournals(cluster, name, startedAt)}`);
  }
  const lastBehind = samples.findLastIndex((sample) => getLagSeconds(sample) >= maxLagSeconds);
  const currentAt = samples[lastBehind + 1]?.at ?? Infinity;
  const lines = await readAgentLines(members, startedAt);
  const moves = lines.flatMap((line) => /moved leadership .*/.exec(line) ?? []);
  const backupEnd = await findEndOfRunningBackup(cluster, lines, compactedAt);
  const figures = {
    "longest lag, s": Math.round(Math.max(...samples.map(getLagSeconds))),
    "status is ahead by, s": statusErrorSeconds,
    "under a minute behind after the compaction, s": Math.round((currentAt - compactedAt) / 1000),
    "a running backup ended after the compaction, s": Math.round((backupEnd - compactedAt) / 1000),
    "new terms": (await readLeaderStatus(cluster, "RaftTerm")) - term,
    moves,
  };
  for (const [label, value] of Object.entries(figures)) note(label, value);
  const handOvers = moves.filter((move) => move.includes("has to be defragmented"));
  assert.deepEqual(moves, handOvers);
  assert.ok(statusErrorSeconds <= currentLagSeconds, "status names a write that the bucket lacks");
  assert.ok(currentAt - backupEnd <= 1000 * maxCatchUpSeconds, "the archive caught up too late");

  const survived = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
  const at = now();
  await destroyMachinesAndVolumes(members, cluster.region);
  return { at, inEffectAt: now(), broken: true, survived };
}

const cases = [
  ["behind-burst", clusterSettings.dev, write450Megabytes],
  ["behind-nospace", { ...clusterSettings.dev, [quotaKey]: 0.5 }, writeUntilNoSpace],
] as const;

export function addSlowArchiveCases(): void {
  for (const [name, settings, writeBurst] of cases) {
    sizeSuite.step(name, async (context) => {
      const stack = await (await sizeSuite.lab()).provideStack(settings);
      const { cluster } = stack;
      await fillDatabase(cluster, 0);
      if (!stack.has(settings)) await bringTo(stack, settings);
      const members = await cluster.members();
      for (const member of members) await backdateFirstUse(cluster, member.name);
      await waitForIdleUpkeep(members);
      const scenario = { name, what: name, then: "", withinSeconds: 600, streams: 2 };
      await underWriter(
        {
          ...scenario,
          clusters: 2,
          act: (stage) => fallBehindAndLoseAll(name, stage, writeBurst),
          check: (stage, { made, verdict }) => {
            assertOnlyTheLast(stage, made, verdict);
          },
        },
        cluster,
        context,
        ({ redundantSeconds: seconds, silenceSeconds, notes }) => {
          sizeSuite.measured({
            name,
            seconds,
            writeGapMs: Math.round(1000 * silenceSeconds),
            notes,
          });
        },
      );
    });
  }
}
