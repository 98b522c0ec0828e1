/** Fault scenarios in which all machines reboot with intact disks, on a bad day. */

import assert from "node:assert/strict";
import { partitionFromService } from "../../../../lab/cli/fault/actions.ts";
import { callLabControlApi, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import type { Cluster } from "../harness/cluster.ts";
import { etcdctl, memberNow, on } from "../harness/machine.ts";
import { scenario } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";
import { listCrashEvents } from "./etcdBugs.ts";

/**
 * ext4 refuses large writes while small ones still fit, so the pieces shrink. A shutdown frees a
 * little space, so the disk is filled again early in the next boot.
 */
const fillRootDisk = `mkdir -p /etc/systemd/system/agent-boot.service.d
printf '[Service]\\nExecStartPre=-sh /filler.sh\\n' > /etc/systemd/system/agent-boot.service.d/filler.conf
echo 'for size in 1M 64K 4K 4K; do sync -f /; dd if=/dev/zero bs=$size oflag=sync >> /filler2; done' > /filler.sh
fallocate -l $(($(stat -f -c "%a * %S - 10000000" /))) /filler
sh /filler.sh
! head -c 4096 /dev/zero > /filler3`;

const emptyRootDisk =
  "rm -f /filler* /etc/systemd/system/agent-boot.service.d/filler.conf; systemctl daemon-reload";

const runOnAll = (members: LabMember[], script: string) =>
  Promise.all(members.map((member) => on(member, ["sh", "-c", script])));

const troubles: [name: string, what: string, begin: (members: LabMember[]) => Promise<unknown>][] =
  [
    ["listings", "S3 refuses listings", () => callLabControlApi("POST", "outage/listings")],
    [
      "hang",
      "AWS accepts connections and never answers",
      () => callLabControlApi("POST", "outage/hang"),
    ],
    ["full", "the root disks are full", (members) => runOnAll(members, fillRootDisk)],
    [
      "metadata",
      "the metadata service is silent",
      (members) => partitionFromService("link", members, "metadata"),
    ],
  ];

/** Reboots all machines. Returns the longest time from cloud-init's end to the start of etcd's unit. */
async function rebootAll(cluster: Cluster): Promise<{ start: number; cloudInit: number }> {
  const times = await Promise.all(
    (await cluster.members()).map(async (before) => {
      await on(before, [
        "systemd-run",
        "--on-active=1",
        "--timer-property=AccuracySec=1ms",
        "reboot",
      ]);
      const { value: member } = await waitFor(`${before.name} to serve again`, 600, async () => {
        const after = await memberNow(cluster, before.name);
        assert.notEqual(after.machine?.pid, before.machine?.pid);
        await etcdctl(after, "get", "x");
        return after;
      });
      assert.equal(member.machine?.instanceId, before.machine?.instanceId);
      const readSeconds = async (event: string, ...unit: string[]) =>
        Number(
          (await on(member, ["systemctl", "show", "-P", `${event}TimestampMonotonic`, ...unit]))
            .stdout,
        ) / 1e6;
      const online = await readSeconds("ActiveEnter", "network-online.target");
      const started = await readSeconds("InactiveExit", "etcd.service");
      return { start: started - online, cloudInit: online - (await readSeconds("Userspace")) };
    }),
  );
  const longest = (what: "start" | "cloudInit") => Math.max(...times.map((each) => each[what]));
  return { start: longest("start"), cloudInit: longest("cloudInit") };
}

export function rebootScenarios(): void {
  let usual: Awaited<ReturnType<typeof rebootAll>> | undefined;
  let began = new Date();
  for (const [name, what, begin] of troubles) {
    scenario({
      name: `reboot-${name}`,
      what: `every machine reboots while ${what}`,
      then: "each starts etcd from its disks",
      withinSeconds: 120,
      act: async ({ cluster, note }) => {
        began = new Date();
        usual ??= await rebootAll(cluster);
        const at = now();
        try {
          await begin(await cluster.members());
          const times = await rebootAll(cluster);
          for (const step of ["cloudInit", "start"] as const)
            note(
              `${step}, s`,
              `${times[step].toFixed(1)}, and ${usual[step].toFixed(1)} with no fault`,
            );
          assert.ok(times.start - usual.start <= 15, JSON.stringify({ times, usual }));
          assert.ok(times.cloudInit - usual.cloudInit <= 30, JSON.stringify({ times, usual }));
          if (name === "full") assert.match(await cluster.statusText(), /root disk is full/);
        } finally {
          await cluster.heal();
          await runOnAll(await cluster.members(), emptyRootDisk);
        }
        return { at, inEffectAt: now() };
      },
      check: async ({ cluster }, { before, back }) => {
        assert.deepEqual(back.ids, before.ids);
        assert.deepEqual(await listCrashEvents(cluster, began), []);
      },
    });
  }
}
