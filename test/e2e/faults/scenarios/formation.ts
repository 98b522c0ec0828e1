/** Fault scenarios for the time in which a cluster forms. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { refuseS3Requests } from "../../../../lab/cli/fault/actions.ts";
import { callLabControlApi, listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { must, uninterrupted } from "../../lab/support.ts";
import type { Cluster } from "../harness/cluster.ts";
import { aroundEach, Deaths } from "../harness/deaths.ts";
import { dieAt, hasDied, launchSeconds } from "../harness/machine.ts";
import { faults } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";
import { judge, redundant } from "../writer/judge.ts";
import { requests } from "../writer/load.ts";

/** What a member does when a cluster is first formed (scripts/agent), in this order. */
const effects = [
  "createRecord:put",
  "formFirst:format",
  "formFirst:intent",
  "formFirst:join",
  "formFirst:marker",
  "start:artifacts",
  "start:settings",
  "start:etcd",
] as const;

/** How long one member stays behind the others. */
const lateSeconds = 60;

/** How long S3 refuses all machines while the first ones come up. */
const refusedSeconds = 30;

/**
 * The first formation of a cluster: the stack is destroyed and rebuilt in the same lab, and
 * disturbed meanwhile.
 */
export function formationScenarios(): void {
  formation("formation", "nothing is disturbed", () => Promise.resolve({}));
  formation("formation-late", `one member comes ${lateSeconds} s after the others`, async () => {
    const address = await firstAddressIn("c");
    await callLabControlApi("POST", "s3/refuse", [address]);
    await sleep(lateSeconds * 1000);
    await refuseS3Requests([]);
    return { "late by, s": lateSeconds };
  });
  formation("formation-s3", `S3 refuses all machines for ${refusedSeconds} s`, async () => {
    await firstAddressIn("a");
    await refuseS3Requests("all");
    await sleep(refusedSeconds * 1000);
    await refuseS3Requests([]);
    return { "refused for, s": refusedSeconds };
  });
  formation(
    "formation-record",
    "the record is there before the machines: those that made it die at once",
    madeByTheDead,
  );
  formation(
    "formation-racing",
    "all members are about to create the record, and are let go in one moment",
    letGoTogether,
  );
  formation("formation-killed", "agents die before and after its steps", async (done) => {
    const deaths = new Deaths(() => aroundEach(effects));
    await done;
    return { deaths: (await deaths.everywhere()).join(", ") };
  });
}

/** The members' current machines. */
async function memberMachines(): Promise<{ id: string; root: string; address: string }[]> {
  return (await listLabMachines()).flatMap(({ id, rootFolder, address, publicAddress }) =>
    rootFolder === undefined || address === undefined || publicAddress !== undefined
      ? []
      : [{ id, root: rootFolder, address }],
  );
}

/** Sets a failpoint on every machine that comes up, and polls until something is found. */
async function untilDead<T>(
  what: string,
  point: string,
  found: (dead: readonly { id: string; address: string }[]) => Promise<T | undefined>,
): Promise<T> {
  const asked = new Set<string>();
  const { value } = await waitFor(what, 480, async () => {
    const machines = await memberMachines();
    for (const { id, root } of machines) {
      if (asked.has(id)) continue;
      dieAt(root, point);
      asked.add(id);
    }
    return found(machines.filter(({ id, root }) => asked.has(id) && hasDied(root)));
  });
  return value;
}

/**
 * The member that creates the record dies right after it, together with all other machines: the
 * next ones find the record.
 */
async function madeByTheDead(): Promise<Record<string, string | number>> {
  await untilDead("the record to be made", "createRecord:put:after", (dead) =>
    Promise.resolve(dead.length > 0 ? true : undefined),
  );
  const doomed = await memberMachines();
  await Promise.all(doomed.map(({ id }) => callLabControlApi("POST", `machines/${id}/kill`)));
  return { "machines that died": doomed.length };
}

/**
 * Each agent ends itself right before its put, and S3 refuses its machine from then on; then S3
 * serves all of them again.
 */
async function letGoTogether(): Promise<Record<string, string | number>> {
  const members = 3;
  const refused = await untilDead(
    "all members to be about to create the record",
    "createRecord:put:before",
    async (dead) => {
      const machines = dead.map(({ address }) => address);
      await callLabControlApi("POST", "s3/refuse", machines);
      return dead.length === members ? machines : undefined;
    },
  );
  // Time for every agent to restart and call S3.
  await sleep(5000);
  await refuseS3Requests([]);
  return { "members at the start": refused.length };
}

/** The address of the first machine of a member in a zone, as soon as there is one. */
async function firstAddressIn(letter: string): Promise<string> {
  const { value } = await waitFor(`a machine in zone ${letter}`, launchSeconds, async () => {
    const machines = await listLabMachines();
    const { world } = (await callLabControlApi("GET", "world")) as {
      world: {
        vpcs: {
          subnets: { id: string; zone: string }[];
          interfaces: { subnetId: string; address: string; publicAddress?: string }[];
        }[];
      };
    };
    return world.vpcs
      .flatMap(({ subnets, interfaces }) =>
        interfaces.map((each) => ({
          ...each,
          zone: subnets.find(({ id }) => id === each.subnetId)?.zone ?? "",
        })),
      )
      .find(
        ({ zone, address, publicAddress }) =>
          zone.endsWith(letter) &&
          publicAddress === undefined &&
          machines.some((machine) => machine.address === address),
      )?.address;
  });
  return value;
}

/** Rebuilds the cluster under a fault, and checks the result. */
function formation(
  name: string,
  what: string,
  disturb: (done: Promise<unknown>) => Promise<Record<string, string | number>>,
): void {
  faults.step(name, async (context) => {
    const old = await faults.lab();
    // Volumes that members have made in earlier lines would outlive the stack, and a new cluster of
    // this name would be refused.
    await must("etcd-cluster", ["state", "adopt-volumes", "--confirm", old.name], {
      env: old.environment,
      timeoutSeconds: 180,
    });
    await must("pulumi", ["destroy", "--yes", "--skip-preview"], {
      env: { ...old.environment, ...uninterrupted },
      timeoutSeconds: 600,
    });
    const at = now();
    const build = () =>
      must("pulumi", ["up", "--yes", "--skip-preview"], {
        env: { ...old.environment, ...uninterrupted },
        timeoutSeconds: 600,
      });
    const up = build().catch((error: unknown) => {
      // A command fails with the machine that it runs on. The run must then end by itself, and the
      // next one must succeed.
      const isCutOff = /etcd-m\d-(repair|converge) \*\*creating failed/.test(String(error));
      if (disturb !== madeByTheDead || !isCutOff) throw error;
      context.diagnostic(
        `a command was cut off, and the run ended after ${Math.round((now() - at) / 1000)} s`,
      );
      return build();
    });
    const [, notes] = await Promise.all([up, disturb(up)]);
    const seconds = (now() - at) / 1000;
    context.diagnostic(`pulumi up: ${seconds.toFixed(1)} s; ${JSON.stringify(notes)}`);
    await old.reload();
    await oneCluster(old, name, what, { ...notes, "pulumi up, s": seconds.toFixed(1) });
  });
}

/** One record, one generation, one cluster id through every member, and writes that stay. */
async function oneCluster(
  lab: Cluster,
  name: string,
  what: string,
  notes: Record<string, string | number>,
): Promise<void> {
  const writer = await lab.writer(`faults/${name}/`, 6);
  const started = now();
  try {
    await waitFor("a healthy cluster that takes writes", 120, () => {
      const lines = writer.journal.read();
      const writes = lines.filter((each) => each.kind === "ack").length;
      const healthy = redundant(lines, started, false) !== undefined;
      return Promise.resolve(healthy && writes > requests(500) ? true : undefined);
    });
    await writer.stop();
    const content = await writer.read();
    const verdict = judge(writer.journal.read(), content.stored);
    assert.deepEqual([verdict.lost, verdict.violations, verdict.duplicates], [[], [], []]);
    assert.equal(new Set(Object.values(content.clusterIds)).size, 1);
    assert.equal(Object.keys(content.clusterIds).length, lab.declared.length);
    const record = await lab.bucketView().record();
    assert.deepEqual([record.generation, record.phase], [1, "open"]);
    await lab.verify();
    const result = {
      line: name,
      what: `first formation: ${what}`,
      then: "one cluster id, one generation",
      acknowledged: verdict.acknowledged,
      lost: 0,
      onlyOnDestroyed: 0,
      unknown: verdict.unknown,
      resumedSeconds: null,
      silenceSeconds: 0,
      redundantSeconds: null,
      notes,
    };
    faults.measured(result);
    faults.keep(result);
  } finally {
    await writer.end();
  }
}
