/** Reads from the stack's history whether an update covered all resources. */

import { z } from "zod";
import { appliedStashSuffix } from "../../../components/contract/stored/runRecords.ts";
import { runPulumi } from "./pulumi.ts";
import type { ClusterStateResources } from "./stateOutputs.ts";

const historyEntrySchema = z.object({
  kind: z.string(),
  result: z.string().optional(),
  endTime: z.string().optional(),
  environment: z.record(z.string(), z.string()).nullish(),
});

const entriesPerPage = 20;

/** Pulumi records the names of a run's flags, and of the variables that stand for flags. */
const partialRunKeyPattern =
  /^pulumi\.(flag\.|env\.PULUMI_OPTION_)(target|target[-_]replace|exclude)$/i;

function isWholeSuccess({ result, environment }: z.output<typeof historyEntrySchema>): boolean {
  return (
    result === "succeeded" &&
    !Object.keys(environment ?? {}).some((key) => partialRunKeyPattern.test(key))
  );
}

/**
 * Whether updates have ended since the cluster's settings last changed, and each of them failed or
 * left out resources.
 */
export async function isWholeUpdateMissing(cluster: ClusterStateResources): Promise<boolean> {
  const since = cluster.find(
    ({ type, urn }) => type === "pulumi:index:Stash" && urn.endsWith(appliedStashSuffix),
  )?.["modified"];
  if (typeof since !== "string") return false;
  // The history has whole seconds, and its newest entry first.
  const sinceMs = Math.floor(Date.parse(since) / 1000) * 1000;
  let hasUpdates = false;
  for (let page = 1; ; page += 1) {
    const text = await runPulumi(
      "stack",
      "history",
      "--json",
      `--page-size=${entriesPerPage}`,
      `--page=${page}`,
    );
    const entries = z.array(historyEntrySchema).parse(JSON.parse(text));
    const recent = entries.filter(
      ({ endTime }) => endTime === undefined || Date.parse(endTime) >= sinceMs,
    );
    const updates = recent.filter(
      ({ kind, endTime }) => kind === "update" && endTime !== undefined,
    );
    if (updates.some(isWholeSuccess)) return false;
    hasUpdates ||= updates.length > 0;
    if (recent.length < entriesPerPage) return hasUpdates;
  }
}
