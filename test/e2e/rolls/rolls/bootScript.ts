/**
 * Replaces a lost machine under load, without a boot script, and with scripts that hang, fail and
 * install a package. Each roll notes how long the member took to be healthy again.
 */

import assert from "node:assert/strict";
import { killMachines } from "../../../../lab/cli/fault/actions.ts";
import { eventually } from "../../../support/poll.ts";
import { on } from "../../faults/harness/machine.ts";
import { now } from "../../faults/writer/clock.ts";
import { roll, untilAllWell, type Stage } from "../harness/roll.ts";

const installScript =
  "apt-get -qq update && apt-get -qq -o DPkg::Lock::Timeout=300 install --yes hello && hello";

async function locateM2({ stack }: Stage) {
  const member = (await stack.cluster.members()).find(({ name }) => name === "m2");
  assert.ok(member);
  return member;
}

export function bootScriptRolls(): void {
  for (const [name, bootScript, result, notice] of [
    ["none", undefined, "", undefined],
    ["hangs", "sleep infinity", "running", "the boot script has not finished"],
    ["fails", "exit 1", "1", "the boot script failed with exit code 1"],
    ["installs", installScript, "0", undefined],
  ] as const) {
    roll({
      name: `boot-script-${name}`,
      what: `a lost machine is replaced; its boot script: ${name}`,
      given: { "etcd-cluster:machines": bootScript && { bootScript } },
      change: {},
      preview: [],
      act: async (stage) => {
        const [lost] = await killMachines([await locateM2(stage)]);
        await eventually(async () => {
          assert.notEqual((await locateM2(stage)).machine?.instanceId ?? lost, lost);
        }, 180);
        const launched = now();
        await untilAllWell(stage);
        stage.note("seconds from launch to health", Math.round((now() - launched) / 1000));
      },
      check: async (stage) => {
        const member = await locateM2(stage);
        await eventually(async () => {
          const read = "cat /var/lib/boot-script/result || true";
          assert.equal((await on(member, ["sh", "-c", read])).stdout.trim(), result);
        }, 180);
        const { stdout } = await on(member, ["/usr/local/bin/etcd-agent", "status"]);
        const status = JSON.parse(stdout) as { health: string; notice?: string };
        assert.deepEqual([status.health, status.notice?.split(";")[0]], ["healthy", notice]);
      },
    });
  }
}
