/** Large puts, which etcd keeps in memory and loads again at its next start. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { countKeys, suitePrefix, writeBulk } from "../harness/data.ts";
import { clusterSettings } from "../harness/lab.ts";
import { countOutOfMemoryKills, requireEtcdPid } from "../harness/machines.ts";
import { addCase, waitForHealth } from "../harness/measure.ts";
import { scaleSize } from "../harness/options.ts";

/** etcd's memory may still grow once it serves again. */
const observationMs = 30_000;

/** The database no longer fits in memory, so a starting etcd reads it page by page, twice. */
const startSeconds = 300;

export function addBurstCase(): void {
  addCase({
    name: "burst",
    settings: clusterSettings.dev,
    // An etcd that runs out of memory either restarts once more, or never becomes healthy.
    restarts: 1,
    act: async ({ cluster, members, writer, note }) => {
      const pids = members.map(requireEtcdPid);
      const prefix = `${suitePrefix}burst/`;
      const load = { prefix, puts: scaleSize(1800), keys: 10, valueBytes: 1_000_000, clients: 32 };
      try {
        note("puts", await writeBulk(cluster, load));
        await waitForHealth(writer);
        assert.deepEqual(members.map(requireEtcdPid), pids, "an etcd has ended during the puts");
        const killedAt = performance.now();
        for (const pid of pids) process.kill(pid, "SIGKILL");
        await waitForHealth(writer, startSeconds);
        note("seconds from the kill to health", Math.round((performance.now() - killedAt) / 1000));
        await sleep(scaleSize(observationMs));
        assert.equal(await countKeys(cluster, prefix), load.keys);
      } finally {
        const running = (await cluster.members()).filter(
          ({ machine }) => machine?.pid !== undefined,
        );
        note(
          "processes that each machine has killed for memory",
          running.map(countOutOfMemoryKills),
        );
      }
    },
  });
}
