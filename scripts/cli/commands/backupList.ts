/** `backup list`: lists the backups in a bucket. */

import { readBackupReasons } from "../aws/backupReasons.ts";
import { listBucketBackups, readRecordSummary } from "../aws/backups.ts";
import { getAwsApiConfig } from "../aws/credentials.ts";
import { openBucket } from "../aws/namedBucket.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatByteSize, formatTable } from "../terminal/table.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";

/** `from` names a bucket; the default is the selected cluster's. */
export async function runBackupListCommand(
  from: string | undefined,
  json: boolean,
): Promise<number> {
  const bucket = await openBucket(from);
  const client = createS3Client();
  const listed = await progressReporter.during(bucket, async () =>
    listBucketBackups(client, bucket, (await readRecordSummary(client, bucket)).generation),
  );
  const keys = listed.map(({ key }) => key);
  let done = 0;
  const { reasons, problem } = await progressReporter.during(
    () => `reading the reasons, ${done} of ${keys.length}`,
    async () =>
      readBackupReasons(createS3Client(getAwsApiConfig("quick")), bucket, keys, (count) => {
        done = count;
      }),
  );
  const backups = listed.map((each) => ({ ...each, reason: reasons.get(each.key) }));
  const rows = backups.map((each) => [
    each.takenAt,
    String(each.generation),
    String(each.revision),
    formatByteSize(each.bytes),
    each.reason === undefined ? "?" : (each.reason ?? "-"),
    each.key,
  ]);
  if (json) printJson({ bucket, backups });
  else if (rows.length > 0)
    printResult(formatTable(["TAKEN", "GENERATION", "REVISION", "SIZE", "REASON", "KEY"], rows));
  else if (from !== undefined) printProgress(`${bucket} has no backup`);
  else
    printProgress(
      `${bucket} has no backup yet; \`${formatCliCommand("backup", "create")}\` takes one`,
    );
  if (problem !== undefined) printProgress(`reasons are left out: ${problem}`);
  return exitCodes.ok;
}
