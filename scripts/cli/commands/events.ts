/** Lists what has happened to the cluster. */

import { S3Client } from "@aws-sdk/client-s3";
import { eventsSince } from "../aws/events.ts";
import { durationOf } from "../remote/agentCalls.ts";
import { bucketOf, clusterName, readStack } from "../stack/outputs.ts";
import { exitCodes, print, printJson, tell } from "../terminal/output.ts";
import { progress } from "../terminal/progress.ts";
import { table } from "../terminal/table.ts";

/** Runs the command `events`; returns its exit code. */
export async function events(period: string, json = false): Promise<number> {
  const since = Math.max(0, Date.now() - 1000 * durationOf(period));
  const stack = await readStack();
  const found = await progress.during("reading the bucket", async () =>
    eventsSince(new S3Client({}), bucketOf(stack), since),
  );
  const rows = found.events.map(({ at, by, kind, text }) => [
    new Date(at).toISOString().replace(/\.\d+/, ""),
    by,
    kind,
    text,
  ]);
  if (json) printJson({ cluster: clusterName(stack), ...found });
  else
    print(
      rows.length === 0 ? `no events in ${period}` : table(["TIME", "BY", "KIND", "EVENT"], rows),
    );
  for (const problem of found.problems) tell(`INCOMPLETE: ${problem}`);
  return exitCodes.ok;
}
