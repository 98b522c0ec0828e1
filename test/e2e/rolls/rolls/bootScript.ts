/** Replaces every machine under load, with boot scripts that hang, fail and install a package. */

import assert from "node:assert/strict";
import { eventually } from "../../../support/poll.ts";
import { on } from "../../faults/harness/machine.ts";
import { roll } from "../harness/roll.ts";
import { machinesChange } from "./machines.ts";

const installScript =
  "apt-get -qq update && apt-get -qq -o DPkg::Lock::Timeout=300 install --yes hello && hello";

export function bootScriptRolls(): void {
  for (const [name, bootScript, exitCode, notice] of [
    ["hangs", "sleep infinity", "running", "the boot script has not finished"],
    ["fails", "exit 1", "1", "the boot script failed with exit code 1"],
    ["installs", installScript, "0", undefined],
  ] as const) {
    roll({
      name: `boot-script-${name}`,
      what: `new machines with a boot script that ${name}`,
      given: { "etcd-cluster:machines": { bootScript } },
      change: ({ stack }) => ({
        "etcd-cluster:instanceType":
          stack.settings["etcd-cluster:instanceType"] === "t3.medium" ? "t3.small" : "t3.medium",
      }),
      preview: machinesChange(3),
      check: async ({ stack }) => {
        for (const member of await stack.cluster.members()) {
          await eventually(async () => {
            const { stdout } = await on(member, ["cat", "/var/lib/boot-script/result"]);
            assert.equal(stdout.trim(), exitCode);
          }, 180);
          const { stdout } = await on(member, ["/usr/local/bin/etcd-agent", "status"]);
          const status = JSON.parse(stdout) as { health: string; notice?: string };
          assert.deepEqual([status.health, status.notice?.split(";")[0]], ["healthy", notice]);
        }
      },
    });
  }
}
