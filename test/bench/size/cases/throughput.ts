/** Compares etcd's peak throughput with the agent's memory settings and with its own. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { resolveMachinePath } from "../../../../lab/cli/fault/members.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { Benchmark } from "../../cost/harness/benchmark.ts";
import { orders, throughputOf, type Pair } from "../../cost/harness/figures.ts";
import { clusterSettings } from "../harness/lab.ts";
import { requireEtcdPid } from "../harness/machines.ts";
import { addCase, waitForHealth, type Stage } from "../harness/measure.ts";
import { scaleSize } from "../harness/options.ts";

const pairs = 5;
const minRatio = 0.95;

/** Enough for several raft snapshots with etcd's own count of 10,000. */
const writesPerRun = scaleSize(40_000);

const memoryVariables = ["GOMEMLIMIT", "ETCD_SNAPSHOT_COUNT", "ETCD_SNAPSHOT_CATCHUP_ENTRIES"];
const dropInFile = "/run/systemd/system/etcd.service.d/bare.conf";

/** Restarts every etcd. A drop-in takes seconds, where a changed setting would take a roll. */
async function restartEtcds({ members, writer }: Stage, isBare: boolean): Promise<void> {
  for (const member of members) {
    const file = resolveMachinePath(member, dropInFile);
    mkdirSync(dirname(file), { recursive: true });
    if (isBare) writeFileSync(file, `[Service]\nUnsetEnvironment=${memoryVariables.join(" ")}\n`);
    else rmSync(file, { force: true });
    await on(member, ["systemctl", "daemon-reload"]);
    await on(member, ["systemctl", "restart", "etcd.service"]);
  }
  await waitForHealth(writer);
}

async function measureRun(stage: Stage, benchmark: Benchmark, isBare: boolean): Promise<number> {
  await restartEtcds(stage, isBare);
  for (const member of stage.members) {
    const environment = readFileSync(`/proc/${requireEtcdPid(member)}/environ`, "utf8");
    const found = memoryVariables.filter((name) => environment.includes(`${name}=`));
    assert.deepEqual(found, isBare ? [] : memoryVariables);
  }
  return Math.round(await benchmark.writes(writesPerRun));
}

export function addThroughputCase(): void {
  addCase({
    name: "price-throughput",
    settings: clusterSettings.large,
    restarts: 2 * pairs + 1,
    act: async (stage) => {
      const benchmark = await Benchmark.of(stage.cluster);
      const measured: Pair[] = [];
      try {
        // The first writes create the keys.
        await benchmark.writes(Math.ceil(writesPerRun / 2));
        for (const first of orders(pairs)) {
          const one = await measureRun(stage, benchmark, first === "bare");
          const other = await measureRun(stage, benchmark, first !== "bare");
          const [bare, withAgent] = first === "bare" ? [one, other] : [other, one];
          measured.push({ first, bare, withAgent });
          stage.note(`writes a second, pair ${measured.length}`, measured.at(-1));
        }
      } finally {
        benchmark.end();
        await restartEtcds(stage, false);
      }
      const throughput = throughputOf(measured);
      stage.note("throughput", throughput);
      assert.ok(
        throughput.pairedRatio >= minRatio,
        `${throughput.pairedRatio} is below ${minRatio}`,
      );
    },
  });
}
