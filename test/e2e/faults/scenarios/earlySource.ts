/** Fault scenarios for the source that a survivor prepares before the roll call. */

import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import {
  abortHeldUploads,
  destroyMachinesAndVolumes,
  hideVolumesFromMachines,
  holdUploads,
  killMachines,
  listHeldUploads,
} from "../../../../lab/cli/fault/actions.ts";
import { requireMachine, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { baselineBundle } from "../../../bench/baseline.ts";
import { eventually, waitFor } from "../../../support/poll.ts";
import type { Cluster } from "../harness/cluster.ts";
import { launchSeconds, memberNow, on, untilAnnounced } from "../harness/machine.ts";
import { scenario, type Scenario } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";
import { destroyAllBut, recoverySeconds } from "./recovery.ts";

const confirmed = /prepared early is the copy that the roll call chose/;

const listTransfers = (log: string) => log.match(/\w+ing the data(?= took)/g);

async function splitMembers(cluster: Cluster) {
  const [survivor = assert.fail(), ...others] = await cluster.members();
  return { survivor, others };
}

/** What a member's agent has logged since its machine's boot, or since a time. */
async function readAgentLog(cluster: Cluster, name: string, sinceMs = 0): Promise<string> {
  const flags = ["--unit=agent-boot", "--boot", `--since=@${Math.floor(sinceMs / 1000)}`];
  return (await on(await memberNow(cluster, name), ["journalctl", ...flags])).stdout;
}

async function waitForHeldSource(survivor: LabMember): Promise<void> {
  await waitFor("half of the early source", 60, async () =>
    (await listHeldUploads()).find(({ address }) => address === survivor.address),
  );
}

async function expectNoLeftovers(cluster: Cluster): Promise<void> {
  const script = `systemctl list-units --no-legend 'etcd-early-*'
ls -d /var/lib/etcd/upkeep/early-source /var/lib/etcd/upkeep/staged* /run/etcd-cluster/early-source.json \
  /var/cache/etcd-cluster/prefetched 2>/dev/null || :`;
  for (const member of await cluster.members()) {
    const check = async () => {
      assert.equal((await on(member, ["sh", "-c", script])).stdout, "");
    };
    await eventually(check, 20, 1000);
  }
}

/** The next start of etcd installs the cluster's own agent again. */
async function runBaselineAgent(member: LabMember): Promise<void> {
  copyFileSync(baselineBundle ?? "", join(requireMachine(member).root ?? "", "root/agent.tar.gz"));
  const script = `mkdir -p /root/baseline && tar -xzf /root/agent.tar.gz -C /root/baseline
ln -sfn /root/baseline /opt/etcd-cluster/agent && systemctl restart agent-boot`;
  await on(member, ["sh", "-ec", script]);
}

export function earlySourceScenarios(): void {
  let startedAt = 0;
  const add = (definition: Omit<Scenario, "withinSeconds">): void => {
    scenario({
      ...definition,
      withinSeconds: recoverySeconds,
      act: (stage) => {
        startedAt = Date.now();
        return definition.act(stage);
      },
      check: async (stage, outcome) => {
        await definition.check?.(stage, outcome);
        if (definition.clusters !== 2) {
          assert.equal(outcome.back.ids["m1"], outcome.before.ids["m1"]);
        }
        await expectNoLeftovers(stage.cluster);
      },
    });
  };

  add({
    name: "early-source",
    what: "two machines and volumes are destroyed",
    then: "the source is uploaded once and downloaded before the roll call",
    clusters: 2,
    act: async (stage) => {
      // The leader's log is never behind the log archive, so the roll call chooses it.
      const { leader, followers } = await stage.cluster.roles();
      return destroyAllBut(stage, leader, followers);
    },
    check: async ({ cluster }, { result }) => {
      for (const { name } of cluster.declared) {
        const log = await readAgentLog(cluster, name, startedAt);
        const isSurvivor = name === result.notes["survivor"];
        const expected = isSurvivor ? "uploading the data" : "prefetching the data";
        assert.deepEqual(listTransfers(log), [expected, "restoring the data"], log);
        assert.equal(confirmed.test(log), isSurvivor, log);
      }
    },
  });

  add({
    name: "early-quorum-returns",
    what: "two machines die, and EC2 denies their volumes until the survivor uploads its source",
    then: "the preparation is stopped, and the same members go on",
    act: async ({ cluster }) => {
      const { survivor, others } = await splitMembers(cluster);
      await holdUploads("control/sources/");
      const showVolumes = await hideVolumesFromMachines(others, cluster.region);
      const at = now();
      await killMachines(others);
      await waitForHeldSource(survivor).finally(showVolumes);
      return { at };
    },
    check: (_, { before, back }) => {
      assert.deepEqual(back.ids, before.ids);
    },
  });

  add({
    name: "early-volume-returns",
    what: "one volume is destroyed, and EC2 denies another until its member has prefetched the source",
    then: "the same generation goes on, and the copies are deleted",
    act: async ({ cluster }) => {
      const [denied = assert.fail(), lost = assert.fail()] = (await splitMembers(cluster)).others;
      const showVolume = await hideVolumesFromMachines([denied], cluster.region);
      const at = now();
      await Promise.all([
        killMachines([denied]),
        destroyMachinesAndVolumes([lost], cluster.region),
      ]);
      const hasPrefetched = async () => {
        assert.match(await readAgentLog(cluster, denied.name), /prefetching the data took/);
      };
      await eventually(hasPrefetched, launchSeconds, 500).finally(showVolume);
      return { at, broken: true };
    },
    check: (_, { before, back }) => {
      assert.equal(back.ids["m2"], before.ids["m2"]);
    },
  });

  add({
    name: "early-reboot",
    what: "two machines and volumes are destroyed, and the survivor reboots while it uploads its source",
    then: "the next generation begins with the survivor's log",
    clusters: 2,
    act: async (stage) => {
      const { survivor, others } = await splitMembers(stage.cluster);
      await holdUploads("control/sources/");
      const made = await destroyAllBut(stage, survivor, others);
      await waitForHeldSource(survivor);
      await on(survivor, ["systemd-run", "--no-block", "reboot"]);
      await waitFor("the survivor's next boot", 120, async () => {
        const { machine } = await memberNow(stage.cluster, survivor.name);
        return machine?.pid !== survivor.machine?.pid || undefined;
      }).finally(abortHeldUploads);
      return made;
    },
  });

  add({
    name: "early-disk-full",
    what: "two machines and volumes are destroyed, and the survivor's volume has 650 MiB free",
    then: "nothing is prepared early, and the source is made after the roll call",
    clusters: 2,
    act: async (stage) => {
      const { leader: survivor, followers: others } = await stage.cluster.roles();
      const bytes = `$(($(stat -f -c "%a * %S - ${650 * 2 ** 20}" /var/lib/etcd)))`;
      await on(survivor, ["sh", "-c", `fallocate -l ${bytes} /var/lib/etcd/upkeep/filler`]);
      return destroyAllBut(stage, survivor, others);
    },
    check: async ({ cluster }, { result }) => {
      const name = String(result.notes["survivor"]);
      await on(await memberNow(cluster, name), ["rm", "/var/lib/etcd/upkeep/filler"]);
      const log = await readAgentLog(cluster, name, startedAt);
      assert.match(log, /the data volume has \d+ MiB free and needs/);
      assert.deepEqual(listTransfers(log), ["uploading the data"], log);
    },
  });

  for (const role of ["survivor", "new"] as const) {
    add({
      name: `early-baseline-${role}`,
      what: `two machines and volumes are destroyed; ${role === "new" ? "a new machine" : "the survivor"} runs the agent of BASELINE`,
      then: "the next generation begins with the survivor's log",
      clusters: 2,
      unless: () => Promise.resolve(baselineBundle ? undefined : "needs BASELINE=<checkout>"),
      act: async (stage) => {
        const { cluster } = stage;
        const { survivor, others } = await splitMembers(cluster);
        if (role === "survivor") await runBaselineAgent(survivor);
        const made = await destroyAllBut(stage, survivor, others);
        if (role === "new") {
          await untilAnnounced(
            cluster,
            "m2",
            "without a volume",
            launchSeconds,
            ({ wait }) => wait === "volume",
          );
          await runBaselineAgent(await memberNow(cluster, "m2"));
        }
        return made;
      },
    });
  }
}
