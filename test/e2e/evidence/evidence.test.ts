/**
 * Tests when the agents give up data, a volume or a machine, and when they wait, with default
 * settings.
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { formatAbandonedVolumeTag } from "../../../components/contract/names/tags.ts";
import {
  hideVolumesFromMachines,
  hangVolumes,
  killMachines,
  setApiFaultSeed,
} from "../../../lab/cli/fault/actions.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { waitFor } from "../../support/poll.ts";
import { Cluster, defaultsStack, type TestStack } from "../faults/harness/cluster.ts";
import { launchSeconds, memberNow, untilAnnounced } from "../faults/harness/machine.ts";
import { resultTable, type Result } from "../faults/harness/results.ts";
import { underWriter, type Scenario } from "../faults/harness/scenario.ts";
import {
  deleteAbandoned,
  hangScenario,
  untilAged,
  upAfterHealing,
  volumesOf,
} from "../faults/harness/volumes.ts";
import { ownRevision } from "../faults/scenarios/recovery.ts";
import { now } from "../faults/writer/clock.ts";
import { Kept } from "../lab/kept.ts";
import { Suite } from "../lab/suite.ts";
import { must, run } from "../lab/support.ts";
import { RollStack } from "../rolls/harness/stack.ts";
import { leakedConnections, limitDescriptors } from "./connections.ts";
import {
  keepsWritesAfterRefusals,
  stopsDivergedMember,
  stopsNoHealthyMember,
} from "./divergence.ts";
import { keyAwaitsDeletion } from "./keyDeletion.ts";
import { shopAccess } from "./refusedTransaction.ts";
import { rotAndKill, rotUnderWriter } from "./rot.ts";
import { noDevice, stallAll, stallZone, stuck } from "./stalls.ts";
import { frozen, noSpaceWithLease } from "./upkeep.ts";
import { backsUpNoDamagedValue, waitsAfterWrongReplay } from "./wrongRecovery.ts";

const denied: Scenario = {
  name: "denied",
  what: "two machines die, and EC2 tells the next ones for 20 s that their volumes do not exist",
  then: "they wait, and go on with the same volumes",
  withinSeconds: 180,
  act: async ({ cluster }) => {
    const members = (await cluster.members()).slice(1);
    await untilAged(
      cluster,
      members.map(({ name }) => name),
    );
    const ends = await Promise.all(
      members.map(async (each) => hideVolumesFromMachines([each], cluster.region)),
    );
    const at = now();
    await killMachines(members);
    await Promise.all(
      members.map(async ({ name }, index) => {
        await untilAnnounced(cluster, name, "counting 30 s", launchSeconds, ({ reason = "" }) =>
          reason.endsWith("a replacement is created after 30 s"),
        );
        await sleep(20_000);
        await ends[index]?.();
      }),
    );
    return { at };
  },
  check: async ({ cluster }, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
    for (const { name } of cluster.declared)
      assert.equal((await volumesOf(cluster, name)).length, 1);
  },
};

const majorityHangs: Scenario = {
  name: "hang-majority",
  what: "two of three disks hang for good",
  then: "no machine or volume is given up until `etcd-cluster replace-volume`",
  withinSeconds: 420,
  clusters: 2,
  act: async ({ cluster, writer }) => {
    const [survivor, ...hanging] = await cluster.members();
    assert.ok(survivor);
    const place = { env: cluster.environment, timeoutSeconds: 900 };
    const at = now();
    await hangVolumes(hanging, cluster.region, "everywhere");
    for (const { name } of hanging) {
      await untilAnnounced(cluster, name, "waiting for an operator", 240 + launchSeconds, (state) =>
        (state.reason ?? "").includes("etcd-cluster replace-volume"),
      );
    }
    // Longer than a member waits for its volume while the others serve.
    await sleep(Math.max(20_000, at + 150_000 - now()));
    for (const { name, machine } of hanging) {
      assert.deepEqual(await volumesOf(cluster, formatAbandonedVolumeTag(name)), []);
      assert.equal((await memberNow(cluster, name)).machine?.instanceId, machine?.instanceId);
    }
    const status = await run("etcd-cluster", ["status"], place);
    assert.match(status.stdout, /etcd-cluster replace-volume/);
    const survived = await ownRevision(writer, survivor.address);
    const confirmed = ["replace-volume", "--confirm", "etcd-defaults"];
    assert.match((await must("etcd-cluster", confirmed, place)).stdout, /NO QUORUM/);
    return { at, survived };
  },
  check: async ({ cluster }) => {
    await upAfterHealing(cluster);
    for (const name of ["m2", "m3"]) {
      assert.equal((await deleteAbandoned(cluster, name)).length, 1);
      assert.equal((await volumesOf(cluster, name)).length, 1);
    }
    await upAfterHealing(cluster);
  },
};

const evidence = new Suite<Cluster, Result>({
  variable: "FAULT",
  up: async () => Cluster.up(defaultsStack),
  down: async () => Cluster.down(defaultsStack),
  table: resultTable,
  kept: new Kept<Result>("evidence", ({ line }) => line),
});

function addScenario(scenario: Scenario, lab = async () => evidence.lab()): void {
  evidence.step(scenario.name, async (context) => {
    await underWriter(scenario, await lab(), context, (figures) => {
      evidence.measured(figures);
    });
  });
}

/** Bad weather would add its own delays to a scenario that bounds a time. */
function inCalmWeather(scenario: Scenario, redundantSeconds = Infinity): Scenario {
  return {
    streams: 2,
    ...scenario,
    act: async (stage) => {
      await setApiFaultSeed(undefined);
      return scenario.act(stage);
    },
    check: async (stage, outcome) => {
      await scenario.check?.(stage, outcome);
      const seconds = outcome.result.redundantSeconds ?? Infinity;
      assert.ok(
        seconds <= scaleDeadline(redundantSeconds),
        `full redundancy only after ${seconds} s`,
      );
    },
  };
}

for (const name of ["m1", "m2", "m3"]) {
  addScenario(inCalmWeather(rotUnderWriter(name)));
  evidence.step(`rot-idle-${name}`, async (context) => {
    const cluster = await evidence.lab();
    const note = (what: string, value: string | number): void => {
      context.diagnostic(`${what}: ${value}`);
    };
    await setApiFaultSeed(undefined);
    try {
      await rotAndKill({ cluster, note }, name);
      await waitFor("three healthy members", 60, async () => cluster.verify().then(() => true));
    } finally {
      await cluster.heal();
    }
  });
}
for (const role of ["leader", "follower"] as const) {
  evidence.step(`backup-${role}`, async (context) => {
    const cluster = await evidence.lab();
    await setApiFaultSeed(undefined);
    await backsUpNoDamagedValue(cluster, context, role);
  });
}
evidence.step(leakedConnections.name, async (context) => {
  const cluster = await evidence.lab();
  await limitDescriptors(cluster, 512);
  try {
    await underWriter(inCalmWeather(leakedConnections), cluster, context, (figures) => {
      evidence.measured(figures);
    });
  } finally {
    await limitDescriptors(cluster);
  }
});
addScenario(inCalmWeather(frozen, 180));
addScenario(inCalmWeather(stallAll("stall-all")));
addScenario(hangScenario("follower", "machine"));
addScenario(stuck);
addScenario(denied);
addScenario(majorityHangs);
addScenario(inCalmWeather(hangScenario("follower", "everywhere"), 360));
addScenario(inCalmWeather(noDevice(), 360));
addScenario(inCalmWeather(stallZone()));

// These come last, because they replace the lab.
function buildStack(settings: TestStack["settings"]): TestStack {
  return { ...defaultsStack, settings: { ...defaultsStack.settings, ...settings } };
}

// A defragmentation holds 10,000 values in memory, here the whole GiB twice, which a t3.small lacks.
addScenario(inCalmWeather(noSpaceWithLease()), async () =>
  evidence.replaceLab(
    Cluster.up(
      buildStack({ "etcd-cluster:instanceType": "m7i.large", "etcd-cluster:backendQuotaGiB": 2 }),
    ),
  ),
);

addScenario(inCalmWeather(keyAwaitsDeletion), async () =>
  evidence.replaceLab(Cluster.up(buildStack({ "etcd-cluster:backup": { everyMinutes: 1 } }))),
);

evidence.step("refused-transaction", async () => {
  await keepsWritesAfterRefusals(await evidence.replaceLab(Cluster.up(buildStack(shopAccess))));
});

let stackOn36: Promise<RollStack> | undefined;

async function bringUpOn36(): Promise<RollStack> {
  stackOn36 ??= RollStack.up(buildStack({ "etcd-cluster:etcdVersion": "3.6.17" }));
  await evidence.replaceLab(stackOn36.then(({ cluster }) => cluster));
  await setApiFaultSeed(undefined);
  return stackOn36;
}

for (const load of ["idle", "busy"]) {
  evidence.step(`diverged-${load}`, async (context) => {
    await stopsDivergedMember((await bringUpOn36()).cluster, context, load === "busy");
  });
}
evidence.step("no-false-alarm", async (context) => {
  await stopsNoHealthyMember(await bringUpOn36(), context);
});

addScenario(inCalmWeather(stallAll("stall-single")), async () =>
  evidence.replaceLab(Cluster.up(buildStack({ "etcd-cluster:size": 1 }))),
);
evidence.step("replay-differs", async (context) => {
  const stack = buildStack({ "etcd-cluster:size": 1, "etcd-cluster:etcdVersion": "3.6.17" });
  const cluster = await evidence.replaceLab(Cluster.up(stack));
  await setApiFaultSeed(undefined);
  await waitsAfterWrongReplay(cluster, context);
});
evidence.run();
