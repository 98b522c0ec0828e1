/** `events`: lists the cluster's events, such as elections, replacements and restores. */

import { allMemberNames } from "../../../components/contract/names/storage.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { readClusterEvents, type EventWithAuthor } from "../aws/events.ts";
import { buildTimeline } from "../aws/eventTimeline.ts";
import { openBucketWith } from "../aws/namedBucket.ts";
import { readScalingEvents } from "../aws/scalingEvents.ts";
import { requireBackupBucket, getClusterName, readStackOutputs } from "../stack/outputs.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatTable } from "../terminal/table.ts";
import { parseTimeRangeOptions } from "../terminal/time.ts";

export interface EventsCommandOptions {
  readonly since: string;
  readonly until?: string | undefined;
  readonly from?: string | undefined;
  readonly json?: boolean | undefined;
}

const outcomeLabels = new Map([
  ["started", "started (still running, or interrupted)"],
  ["notConfirmed", "not confirmed"],
  ["checked", "only checked"],
]);

/** Abbreviates a long list, which `--json` has in full. */
function describeRevisions(revisions: readonly number[] = []): string {
  const { length } = revisions;
  if (length === 0) return "";
  if (length > 3) return `, ${length} revisions from ${revisions[0]} to ${revisions.at(-1)}`;
  return `, ${length === 1 ? "revision" : "revisions"} ${revisions.join(", ")}`;
}

interface EventSources {
  readonly bucket: string;
  /** Null if only the bucket is known. */
  readonly cluster: string | null;
}

async function openEventSources(from: string | undefined): Promise<EventSources> {
  if (from !== undefined) return { bucket: await openBucketWith("events", from), cluster: null };
  const stack = await readStackOutputs();
  return {
    bucket: requireBackupBucket(stack),
    cluster: getClusterName(stack),
  };
}

export async function runEventsCommand(options: EventsCommandOptions): Promise<number> {
  const { since, until } = parseTimeRangeOptions(options);
  const { bucket, cluster } = await openEventSources(options.from);
  const failures = new Set<string>();
  const askAutoScaling = async (member: string, name: string): Promise<EventWithAuthor[]> =>
    readScalingEvents(member, `${name}-${member}`, since, until).catch((error: unknown) => {
      failures.add(`Auto Scaling did not say why machines ended: ${errorMessage(error)}`);
      return [];
    });
  const [stored, ...scaled] = await progressReporter.during("reading the bucket", async () =>
    Promise.all([
      readClusterEvents(createS3Client(), bucket, since, until),
      ...(cluster === null
        ? []
        : allMemberNames.map(async (each) => askAutoScaling(each, cluster))),
    ]),
  );
  const events = buildTimeline([...stored.events, ...scaled.flat()]);
  const found = { events, problems: [...stored.problems, ...failures] };
  const rows = found.events.map(({ at, by, kind, text, outcome, revisions }) => [
    new Date(at).toISOString(),
    by,
    kind,
    outcome === undefined
      ? text
      : `${text}: ${outcomeLabels.get(outcome) ?? outcome}${describeRevisions(revisions)}`,
  ]);
  const emptyText =
    stored.problems.length === 0 ? "no events in this period" : "no events could be read";
  if (options.json === true) printJson({ cluster, ...found });
  else
    printResult(rows.length === 0 ? emptyText : formatTable(["TIME", "BY", "KIND", "EVENT"], rows));
  for (const problem of found.problems) printProgress(`INCOMPLETE: ${problem}`);
  return stored.events.length === 0 && stored.problems.length > 0 ? exitCodes.failed : exitCodes.ok;
}
