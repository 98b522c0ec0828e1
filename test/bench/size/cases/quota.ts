/** Overwrites that add up to three times the quota, well within the default retention. */

import assert from "node:assert/strict";
import { suitePrefix, writeBulk } from "../harness/data.ts";
import { clusterSettings, quotaKey } from "../harness/lab.ts";
import { addCase } from "../harness/measure.ts";
import { scaleSize } from "../harness/options.ts";

const quotaGiB = 0.25;
const valueBytes = 32 * 1024;
const keys = Math.ceil((quotaGiB * 2 ** 30) / 10 / valueBytes);
const putsPerSecond = (2 * 2 ** 20) / valueBytes;

export function addQuotaCase(): void {
  addCase({
    name: "quota",
    settings: { ...clusterSettings.dev, [quotaKey]: quotaGiB },
    act: async ({ cluster, writer, note }) => {
      const seconds = scaleSize(360);
      // The first round of puts creates the keys.
      const puts = keys + seconds * putsPerSecond;
      const load = {
        prefix: `${suitePrefix}quota/`,
        puts,
        keys,
        valueBytes,
        clients: 12,
        putsPerSecond,
      };
      const outcome = await writeBulk(cluster, load);
      note("overwrites", outcome);
      assert.deepEqual(outcome.failures, {});
      const refused = writer.journal
        .read()
        .filter((line) => line.kind === "unknown" && line.why.includes("database space exceeded"));
      assert.deepEqual(refused.slice(0, 5), []);
      assert.ok(
        puts / outcome.seconds >= 0.95 * putsPerSecond,
        "the overwrites fell behind 2 MiB/s",
      );
    },
  });
}
