/** `backup download`: downloads a backup, and verifies it against the hash in its S3 key. */

import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { GetObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import {
  formatPercent,
  parseListedBackup,
  listBucketBackups,
  readRecordSummary,
} from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { explainFailedRead } from "../aws/failedRead.ts";
import { openBucket } from "../aws/namedBucket.ts";
import { getClusterSelection } from "../stack/selection.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { withPartialFile } from "../terminal/partialFile.ts";
import { progressReporter } from "../terminal/progress.ts";
import { copyObjectParts } from "../../../components/contract/util/objectParts.ts";
import { isObjectUnreadable } from "../../../components/contract/util/unreadableObject.ts";

export interface BackupDownloadOptions {
  readonly output?: string | undefined;
  readonly from?: string | undefined;
  readonly json?: boolean | undefined;
}

function formatListCommand(): string {
  const { bucket } = getClusterSelection();
  return `\`etcd-cluster backup list${bucket === undefined ? "" : ` --from ${bucket}`}\``;
}

function assertFileIsNew(file: string): void {
  if (existsSync(file)) throw new UsageError(`${file} exists: name a new file with --output`);
}

/** Saves a backup in a file that only this user can read. The file appears once it is verified. */
export async function saveVerifiedBackup(
  client: S3Client,
  bucket: string,
  key: string,
  file: string,
  onPart?: (bytes: number) => void,
): Promise<void> {
  assertFileIsNew(file);
  const object = { Bucket: bucket, Key: key };
  await withPartialFile(file, async (partial) => {
    await pipeline(
      copyObjectParts((range) => client.send(new GetObjectCommand({ ...object, ...range }))),
      async function* (parts: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
        for await (const part of parts) {
          onPart?.(part.length);
          yield part;
        }
      },
      createWriteStream(partial, { flags: "r+", flush: true }),
    ).catch(async (error: unknown) => {
      throw isObjectUnreadable(error) ? await explainFailedRead(client, object, error) : error;
    });
    const hash = createHash("sha256");
    await pipeline(createReadStream(partial), hash);
    if (!key.endsWith(`-${hash.digest("hex")}.db`)) {
      throw new Error(
        `${key} is damaged: its hash is wrong. ${formatListCommand()} shows the others`,
      );
    }
    // Another download may have taken the name meanwhile.
    assertFileIsNew(file);
    await rename(partial, file);
  });
}

/** Downloads the newest backup if no S3 key is given. */
export async function runBackupDownloadCommand(
  key: string | undefined,
  options: BackupDownloadOptions,
): Promise<number> {
  if (key !== undefined && parseListedBackup(key) === undefined) {
    throw new UsageError(`${key} is not a key of ${formatListCommand()}; --output names the file`);
  }
  const bucket = await openBucket(options.from);
  const client = createS3Client();
  const backups = await progressReporter.during(bucket, async () =>
    listBucketBackups(client, bucket, (await readRecordSummary(client, bucket)).generation),
  );
  const backup = backups.find((each) => key === undefined || each.key === key);
  if (backup === undefined) throw new Error(`${bucket} has no backup ${key ?? "yet"}`);
  const file = options.output ?? `etcd-backup-${backup.takenAt.replace(/[-:]/g, "")}.db`;
  let saved = 0;
  await progressReporter.during(
    () => `downloading, ${formatPercent(saved, backup.bytes)}`,
    () => saveVerifiedBackup(client, bucket, backup.key, file, (bytes) => (saved += bytes)),
  );
  printProgress(`verified the backup of ${backup.takenAt}, at revision ${backup.revision}`);
  if (options.json === true) printJson({ ...backup, bucket, file });
  else printResult(file);
  return exitCodes.ok;
}
