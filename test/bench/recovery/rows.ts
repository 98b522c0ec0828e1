/** The faults of `make bench`, one for each class, with their bounds. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  findBastionInstanceId,
  setZonePartitioned,
  destroyMachinesAndVolumes,
  killEtcd,
  killMachines,
} from "../../../lab/cli/fault/actions.ts";
import { requireMachine, type LabMember } from "../../../lab/cli/fault/members.ts";
import { fillDatabaseToQuota } from "../../../lab/cli/fault/nospace.ts";
import { bareBootSeconds, launchedAt, wallClock, zoneOf } from "../../e2e/faults/harness/boot.ts";
import type { Cluster } from "../../e2e/faults/harness/cluster.ts";
import type { Scenario } from "../../e2e/faults/harness/scenario.ts";
import { hangScenario, untilAged } from "../../e2e/faults/harness/volumes.ts";
import { destroyAllBut } from "../../e2e/faults/scenarios/recovery.ts";
import { now } from "../../e2e/faults/writer/clock.ts";

/** Seconds that a row should stay below, given those of a bare machine's boot. */
export interface Goal {
  readonly gap?: number;
  readonly redundancy?: number;
}

/** A row of the table. */
export interface Row extends Scenario {
  readonly goal?: (bootSeconds: number) => Goal;
}

type Roles = Awaited<ReturnType<Cluster["roles"]>>;

function kill(
  name: string,
  what: string,
  how: (roles: Roles) => Promise<unknown>,
  goal?: Row["goal"],
): Row {
  return {
    name,
    what,
    then: "",
    withinSeconds: 300,
    ...(goal === undefined ? {} : { goal }),
    act: async ({ cluster }) => {
      const roles = await cluster.roles();
      const at = now();
      await how(roles);
      return { at, inEffectAt: now() };
    },
  };
}

const namesOf = (members: readonly LabMember[]): string[] => members.map(({ name }) => name);
const afterHang = (): Goal => ({ gap: 5, redundancy: 360 });
const afterQuorumLoss = (boot: number): Goal => ({ gap: Math.min(boot + 60, 100) });

/** How much longer a replacement may take than a bare machine's boot. */
const allowanceSeconds = 15;

const machine: Row = {
  ...kill("machine", "the leader's machine dies", async ({ leader }) => killMachines([leader])),
  check: async ({ cluster, note }, { back }) => {
    const { leader, all } = await cluster.roles();
    const launches = all.map((member) => launchedAt(requireMachine(member).instanceId));
    const seconds = (wallClock(back.at) - Math.max(...launches)) / 1000;
    const bare = await bareBootSeconds(cluster.region, leader);
    note("launch to healthy, s", seconds.toFixed(1));
    assert.ok(
      seconds <= bare + allowanceSeconds,
      `${seconds.toFixed(1)} s from launch to healthy; a bare machine needs ${bare.toFixed(1)} s`,
    );
  },
};

const allVolumes: Row = {
  name: "volumes-all",
  what: "all machines and volumes are destroyed",
  then: "",
  withinSeconds: 300,
  clusters: 2,
  goal: afterQuorumLoss,
  act: async ({ cluster }) => {
    const members = await cluster.members();
    await untilAged(cluster, namesOf(members));
    const survived = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
    const at = now();
    await destroyMachinesAndVolumes(members, cluster.region);
    return { at, inEffectAt: now(), broken: true, survived };
  },
};

/** The survivor is m1, so that the next row finds an old volume. */
const majority: Row = {
  name: "volumes-majority",
  what: "two of three machines and their volumes are destroyed",
  then: "",
  withinSeconds: 300,
  clusters: 2,
  goal: afterQuorumLoss,
  act: async (stage) => {
    const [survivor, ...doomed] = await stage.cluster.members();
    assert.ok(survivor);
    await untilAged(stage.cluster, namesOf(doomed));
    return destroyAllBut(stage, survivor, doomed);
  },
};

/** One volume is lost. */
const oneVolume: Row = {
  name: "volume",
  what: "one machine and its volume are destroyed",
  then: "",
  withinSeconds: 300,
  served: true,
  goal: (boot) => ({ redundancy: boot + 60 }),
  act: async ({ cluster }) => {
    const doomed = (await cluster.members()).slice(0, 1);
    await untilAged(cluster, namesOf(doomed));
    const at = now();
    await destroyMachinesAndVolumes(doomed, cluster.region);
    return { at, inEffectAt: now(), broken: true };
  },
};

const zone: Row = {
  name: "zone",
  what: "a zone is cut off for 30 s",
  then: "",
  withinSeconds: 120,
  served: true,
  act: async ({ cluster }) => {
    const zoneOfWriter = await zoneOf(cluster.region, await findBastionInstanceId());
    const { leader, all } = await cluster.roles();
    const cut = [leader, ...all].find((member) => member.zone !== zoneOfWriter)?.zone ?? "";
    const at = now();
    await setZonePartitioned(cut, true);
    await sleep(30_000);
    await setZonePartitioned(cut, false);
    return { at };
  },
};

const nospace: Row = {
  name: "nospace",
  what: "the database reaches its quota of 256 MiB",
  then: "",
  withinSeconds: 180,
  goal: () => ({ gap: 30 }),
  check: (_, { result }) => {
    assert.ok(result.silenceSeconds <= 30, `no write for ${result.silenceSeconds} s`);
  },
  act: async ({ cluster }) => {
    const [through] = (await cluster.roles()).followers;
    assert.ok(through);
    await fillDatabaseToQuota(through, () => undefined);
    return { at: now() };
  },
};

/** In the order in which they run: new volumes grow old during the rows that lose none. */
export const rows: readonly Row[] = [
  { ...hangScenario("follower", "everywhere"), goal: afterHang },
  { ...hangScenario("leader", "everywhere"), goal: afterHang },
  kill("process-leader", "the leader's etcd is killed", async ({ leader }) => killEtcd([leader])),
  kill(
    "process-all",
    "every etcd is killed",
    async ({ all }) => killEtcd(all),
    () => ({ gap: 5 }),
  ),
  machine,
  allVolumes,
  kill("machines-all", "all machines die", async ({ all }) => killMachines(all)),
  zone,
  majority,
  oneVolume,
  nospace,
];
