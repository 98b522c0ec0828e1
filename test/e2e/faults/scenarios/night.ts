/** A night with two dead machines and a lost volume, and what the cluster tells of it afterwards. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { z } from "zod";
import { destroyMachinesAndVolumes, killMachines } from "../../../../lab/cli/fault/actions.ts";
import { requireMachine, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { must, run } from "../../lab/support.ts";
import { configFile, faultsStack, writeConfig, type Cluster } from "../harness/cluster.ts";
import { launchSeconds, memberNow, on } from "../harness/machine.ts";
import { scenario, type Outcome, type Stage } from "../harness/scenario.ts";
import { volumesOf } from "../harness/volumes.ts";
import { now } from "../writer/clock.ts";

/** What happened, as the lab and etcd's log know it. */
interface Night {
  readonly since: number;
  /** The member that led, and whose machines died. */
  readonly name: string;
  readonly deadMachines: readonly [string, string];
  readonly lostVolume: string;
  readonly election: { readonly winner: string; readonly term: number; readonly at: number };
}

const eventsSchema = z.object({
  events: z.array(z.object({ at: z.number(), by: z.string(), kind: z.string(), text: z.string() })),
  problems: z.array(z.string()),
});

async function readEvents(cluster: Cluster, since: number) {
  const json = await cluster.runCli("events", "--json", "--since", new Date(since).toISOString());
  const { events, problems } = eventsSchema.parse(JSON.parse(json));
  assert.deepEqual(problems, []);
  return events.map((event) => ({ ...event, row: `${event.by} ${event.kind} ${event.text}` }));
}

/** Waits until `events` has rows that match these patterns, in this order. */
async function waitForRows(cluster: Cluster, since: number, rows: string[], seconds = 30) {
  const { value } = await waitFor("the rows of events", seconds, async () => {
    await sleep(2000);
    const events = await readEvents(cluster, since);
    let place = -1;
    for (const pattern of rows) {
      const after = place;
      place = events.findIndex(({ row }, at) => at > after && RegExp(`^${pattern}$`).test(row));
      assert.ok(place >= 0, `no row ${pattern} in\n${events.map(({ row }) => row).join("\n")}`);
    }
    return events;
  });
  return value;
}

/** `alarms` and `status` exit with 3 while any alarm is raised. */
async function readLine({ environment: env }: Cluster, command: string, pattern: RegExp) {
  const { stdout, stderr } = await run("etcd-cluster", [command], { env });
  return pattern.exec(stdout)?.[0] ?? assert.fail(stdout + stderr);
}

const readLossAlarm = (cluster: Cluster) =>
  readLine(cluster, "alarms", /(?<=^machine-or-volume-lost +)\w+/m);

const readLastLoss = (cluster: Cluster) => readLine(cluster, "status", /^last loss: .*/m);

async function waitForLossAlarm(cluster: Cluster, state: string, seconds: number): Promise<void> {
  await waitFor(`the alarm's state ${state}`, seconds, async () => {
    await sleep(3000);
    assert.equal(await readLossAlarm(cluster), state);
    return true;
  });
}

/** Runs `action`, and fails if the alarm is raised meanwhile, or in the minutes that it needs. */
async function assertNoLossDuring(cluster: Cluster, action: () => Promise<void>): Promise<void> {
  const lastLoss = await readLastLoss(cluster);
  let until = Infinity;
  const states = new Set<string>();
  const watch = async () => {
    while (Date.now() < until) {
      states.add(await readLossAlarm(cluster));
      await sleep(15_000);
    }
  };
  await Promise.all([watch(), action().finally(() => (until = Date.now() + 90_000))]);
  assert.deepEqual([[...states], await readLastLoss(cluster)], [["OK"], lastLoss]);
}

async function readFirstElection(survivors: readonly LabMember[], since: number) {
  const elections: Night["election"][] = [];
  for (const member of survivors) {
    const { stdout } = await on(member, [
      "journalctl",
      "--unit=etcd.service",
      "--output=cat",
      `--since=@${Math.floor(since / 1000)}`,
    ]);
    for (const [, ts = "", term] of stdout.matchAll(/"ts":"(.+?)".* became leader at term (\d+)"/g))
      elections.push({ winner: member.name, term: Number(term), at: Date.parse(ts) });
  }
  const [first] = elections.sort((a, b) => a.at - b.at);
  assert.ok(first, "no survivor's log has an election");
  return first;
}

async function loseTwoMachinesAndVolume(cluster: Cluster): Promise<Night> {
  const { leader, followers } = await cluster.roles();
  const { name } = leader;
  const [lostVolume = ""] = await volumesOf(cluster, name);
  const since = Date.now();
  await killMachines([leader]);
  const back = [`${name} machine its agent has started on .*`, `${name} state running`];
  await waitForRows(cluster, since, back, launchSeconds);
  const election = await readFirstElection(followers, since);
  await waitForLossAlarm(cluster, "ALARM", 120);
  assert.match(await readLastLoss(cluster), RegExp(`^last loss: ${name}'s machine, `));
  const successor = await memberNow(cluster, name);
  await destroyMachinesAndVolumes([successor], cluster.region);
  const [first, second] = [requireMachine(leader), requireMachine(successor)];
  return { since, name, deadMachines: [first.instanceId, second.instanceId], lostVolume, election };
}

async function checkEventsOfNight({ cluster, note }: Stage, night: Night, outcome: Outcome) {
  const { since, name, deadMachines, lostVolume, election } = night;
  const [first, second] = deadMachines;
  const third = requireMachine(await memberNow(cluster, name)).instanceId;
  const [newVolume = ""] = await volumesOf(cluster, name);
  const [oldId = "", newId = ""] = [outcome.before.ids[name], outcome.back.ids[name]];
  const removed = (id: string) => `${name} machine Auto Scaling removes ${id}: .*health check.*`;
  const won = `${election.winner} election leads in term ${election.term} of generation \\d+, [\\d.]+ s after it lost its leader ${name}`;
  const events = await waitForRows(cluster, since, [
    removed(first),
    `${name} machine Auto Scaling launches ${second}`,
    `${name} machine its agent has started on ${second}, for ${lostVolume}`,
    `${name} state running`,
    removed(second),
    `${name} machine its agent has started on ${third}, for ${lostVolume}`,
    `${name} volume finds ${lostVolume} (missing|unusable)`,
    `${name} volume ${lostVolume} is lost; created ${newVolume}`,
    `${name} volume has no data, and joins as a learner with the new id ${newId}, in place of ${oldId}`,
    `${name} state running`,
  ]);
  const [told, ...repeated] = events.filter(({ text }) => text.includes(` term ${election.term} `));
  assert.match(told?.row ?? "", RegExp(`^${won}$`));
  assert.deepEqual(repeated, []);
  const errorMs = (told?.at ?? 0) - election.at;
  note("election's error, ms", errorMs);
  assert.ok(Math.abs(errorMs) < 1000, `the election is dated ${errorMs} ms off`);
}

async function runUp({ environment }: Cluster): Promise<void> {
  const args = ["up", "--yes", "--skip-preview", "--non-interactive"];
  await must("pulumi", args, { env: environment, timeoutSeconds: 900 });
}

/** The stack keeps the new value, so this scenario is the suite's last. */
async function rollChangedSetting(cluster: Cluster): Promise<string> {
  const key = "etcd-cluster:maxTxnOps";
  const { config } = z
    .object({ config: z.record(z.string(), z.unknown()) })
    .parse(parse(readFileSync(configFile(faultsStack), "utf8")));
  const before = z.number().optional().parse(config[key]);
  const after = (before ?? 128) + 128;
  writeConfig(faultsStack, { ...config, [key]: after });
  await runUp(cluster);
  return `maxTxnOps from ${before ?? "the default"} to ${after}`;
}

async function checkEventsOfRoll(cluster: Cluster, since: number, change: string): Promise<void> {
  for (const { name } of cluster.declared) {
    await waitForRows(cluster, since, [
      `${name} change changes ${change}`,
      `${name} change restarts etcd [\\d.]+ with the changed settings`,
    ]);
  }
}

export function nightScenario(): void {
  let night: Night | undefined;
  scenario({
    name: "night",
    what: "the leader's machine dies, then its successor with the volume; a setting changes afterwards",
    then: "the member rejoins on a third machine, an alarm tells of it, and `events` alone has the timeline",
    served: true,
    withinSeconds: 240,
    act: async ({ cluster }) => {
      const at = now();
      night = await loseTwoMachinesAndVolume(cluster);
      return { at, inEffectAt: now(), broken: true };
    },
    check: async (stage, outcome) => {
      const { cluster, context } = stage;
      assert.ok(night);
      try {
        await checkEventsOfNight(stage, night, outcome);
        await waitForLossAlarm(cluster, "ALARM", 120);
        const { name } = night;
        assert.match(await readLastLoss(cluster), RegExp(`^last loss: ${name}'s volume, `));
        // This run adopts the new volume.
        await Promise.all([runUp(cluster), waitForLossAlarm(cluster, "OK", 300)]);
        await assertNoLossDuring(cluster, async () => {
          const rolledAt = Date.now();
          await checkEventsOfRoll(cluster, rolledAt, await rollChangedSetting(cluster));
          await cluster.runCli("replace", name, "--confirm", cluster.name);
        });
      } finally {
        context.diagnostic(await cluster.runCli("events"));
      }
    },
  });
}
