/**
 * Backups in the bucket: lists them, verifies them, and marks old ones for expiry. A member can
 * write anything under its own name, and must not be able to hide the others' backups.
 */

import { z } from "zod";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import { BadObjectError } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { checkDatabase, readDatabase } from "../adapters/datadir/database.ts";
import { hashFile } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import {
  compareBackupsNewestFirst,
  parseBackupKey,
  type BackupInfo,
} from "../cluster/backupKey.ts";
import type { KeyCountAndHash } from "../cluster/memberList.ts";
import type { BackupCandidate } from "../decisions/facts.ts";
import { selectExpirableBackups, type BackupThinningInputs } from "../decisions/backup/thinning.ts";

/** All backups up to a generation, newest first. */
export async function listBackups(bucket: Bucket, generation: number): Promise<BackupInfo[]> {
  const all = await Promise.all(
    allMemberNames.map((member) => listMemberBackups(bucket, member, generation)),
  );
  return all.flat().sort(compareBackupsNewestFirst);
}

/**
 * Lists a member's backups, optionally only the keys after `after`. Ignores objects that are not
 * named like a backup, and backups of a later generation than the cluster's.
 */
async function listMemberBackups(
  bucket: Bucket,
  member: string,
  generation: number,
  after?: string,
  distrusted?: Set<string>,
): Promise<BackupInfo[]> {
  const backups: BackupInfo[] = [];
  try {
    for (const key of await bucket.keys(bucketKeys.backups(member), after)) {
      const backup = parseBackupKey(key);
      if (backup !== undefined && backup.rank.generation <= generation) {
        backups.push(backup);
      } else {
        distrusted?.add(member);
        warnUntrustedBackups(
          member,
          `${key} is not a backup of generation ${generation} or before`,
        );
      }
    }
  } catch (error) {
    if (!(error instanceof BadObjectError)) {
      throw error;
    }
    distrusted?.add(member);
    warnUntrustedBackups(member, error.message);
  }
  return backups;
}

const warnedMembers = new Set<string>();

/**
 * Logs once per member that some of its objects were ignored; backups are listed every minute, and
 * in a roll call every second.
 */
function warnUntrustedBackups(member: string, because: string): void {
  if (!warnedMembers.has(member)) {
    warnedMembers.add(member);
    logLine(`not all backups of ${member} count: ${because}`);
  }
}

/**
 * Finds the newest backup of some members, up to a generation. `seen` caches the result, so that
 * the next call lists only newer keys. `distrusted` collects the members that have other objects
 * under their backup prefix.
 */
export async function findNewestBackup(
  bucket: Bucket,
  members: readonly string[],
  seen: Record<string, string>,
  generation: number,
  distrusted?: Set<string>,
): Promise<BackupInfo | undefined> {
  const newest = await Promise.all(
    members.map(async (member) => {
      // Start just before the last known key, so that the listing includes that backup.
      const since = seen[member]?.slice(0, -1) ?? "";
      let found =
        since === "" ? [] : await listMemberBackups(bucket, member, generation, since, distrusted);
      if (found.length === 0) {
        found = await listMemberBackups(bucket, member, generation, undefined, distrusted);
      }
      seen[member] = found.at(-1)?.key ?? "";
      return found.slice(-1);
    }),
  );
  return newest.flat().sort(compareBackupsNewestFirst).at(0);
}

/**
 * Fetches a backup to a file and verifies it: its hash, every page of the database, and that it
 * holds what its key says. Throws BadObjectError for one that is permanently bad.
 */
export async function fetchBackup(
  bucket: Bucket,
  backup: BackupCandidate & { readonly revision?: number },
  file: string,
  etcdFolder: string,
): Promise<void> {
  const { key, rank } = backup;
  await fetchVerifiedSnapshot(bucket, backup, file, etcdFolder, async () => {
    const { term, consistentIndex, revision = 1n } = await readDatabase(file);
    if (
      Number(term) !== rank.term ||
      Number(consistentIndex) !== rank.index ||
      Number(revision) !== (backup.revision ?? Number(revision))
    ) {
      throw new BadObjectError(
        `${key} holds ${term}/${consistentIndex} at revision ${revision}, which does not match its name`,
      );
    }
  });
}

export interface CorruptBackup {
  readonly key: string;
  readonly reason: string;
}

/** At most this many backups per member are tried. If all are bad, an operator must investigate. */
const maxBackupTriesPerMember = 5;

/**
 * Finds the newest backup that passes `attempt`, and lists those that failed. Only permanently bad
 * backups are skipped: an unreachable bucket throws, because an older backup would be the wrong
 * answer.
 */
export async function findNewestRestorableBackup<T>(
  backups: readonly BackupInfo[],
  attempt: (backup: BackupInfo) => Promise<T>,
): Promise<{
  readonly found?: { readonly backup: BackupInfo; readonly result: T };
  readonly corrupt: readonly CorruptBackup[];
}> {
  const corrupt: CorruptBackup[] = [];
  const tries: Record<string, number> = {};
  for (const backup of backups) {
    const before = tries[backup.member] ?? 0;
    if (before === maxBackupTriesPerMember) {
      continue;
    }
    tries[backup.member] = before + 1;
    try {
      return { found: { backup, result: await attempt(backup) }, corrupt };
    } catch (error) {
      if (!(error instanceof BadObjectError)) {
        throw error;
      }
      corrupt.push({ key: backup.key, reason: describeError(error) });
    }
  }
  return { corrupt };
}

/**
 * Tags this member's backups that may expire; the bucket's lifecycle deletes them. `last` has the
 * inputs of the last complete run, whose backups are not tagged again.
 */
export async function tagBackupsForExpiry(
  bucket: Pick<Bucket, "keys" | "tag">,
  member: string,
  now: BackupThinningInputs,
  last: BackupThinningInputs | undefined,
  unproven?: ReadonlySet<string>,
): Promise<void> {
  const own = (await bucket.keys(bucketKeys.backups(member))).flatMap(
    (key) => parseBackupKey(key) ?? [],
  );
  const done = new Map(
    last === undefined
      ? []
      : selectExpirableBackups(own, last, unproven).map(({ key, tag }) => [key, tag]),
  );
  for (const { key, tag } of selectExpirableBackups(own, now, unproven)) {
    if (done.get(key) !== tag) {
      await bucket.tag(key, tag);
    }
  }
}

const countSchema = z.coerce.number().int().min(0);

const backupMetadataSchema = z.object({
  "etcd-version": z.string().max(32),
  "cluster-uid": z.uuid(),
  reason: z.string().max(64),
  /**
   * Key count, hash of all keys, and the hash's compaction revision, all at the backup's revision.
   */
  keys: countSchema.optional(),
  hash: z
    .string()
    .regex(/^\d{1,10}$/)
    .optional(),
  "compact-revision": z
    .string()
    .regex(/^-?\d{1,19}$/)
    .optional(),
});

/** The S3 metadata that was stored with a backup. */
export type BackupMetadata = z.infer<typeof backupMetadataSchema>;

/** Returns undefined if the backup's metadata is missing or does not match the schema. */
export async function readBackupMetadata(
  bucket: Bucket,
  key: string,
): Promise<BackupMetadata | undefined> {
  const parsed = backupMetadataSchema.safeParse((await bucket.head(key)).metadata);
  return parsed.success ? parsed.data : undefined;
}

const copyDestinationsField = "copy-destinations";

/** The metadata that says where S3 is replicating to when a backup is stored. */
export function buildCopyMetadata({ backup }: MemberConfig): Record<string, string> {
  const { copyDestinations } = backup;
  return copyDestinations ? { [copyDestinationsField]: copyDestinations.join(" ") } : {};
}

/**
 * Whether a backup has reached all these copies. S3's status alone does not tell: it stays
 * "completed" when the destinations change. Backups that record none predate `backup.copyTo`.
 */
export async function hasReachedCopies(
  bucket: Bucket,
  key: string,
  destinations: readonly string[],
): Promise<boolean> {
  if (!(await bucket.isReplicated(key))) return false;
  const recorded = (await bucket.head(key)).metadata[copyDestinationsField]?.split(" ");
  return destinations.every((each) => recorded?.includes(each) ?? !each.startsWith("arn:"));
}

/** A backup that cannot be asked about counts as not copied, so the alarm reports it. */
export async function isBackupCopied(
  bucket: Bucket,
  key: string,
  destinations: readonly string[],
): Promise<boolean> {
  try {
    return await hasReachedCopies(bucket, key, destinations);
  } catch (error) {
    logLine(`cannot tell whether a backup is copied: ${describeError(error)}`);
    return false;
  }
}

/**
 * Lists the backups for ranking in a roll call, optionally up to a generation. They are not
 * verified yet.
 */
export async function listBackupFacts(
  bucket: Bucket,
  generation = Infinity,
): Promise<BackupCandidate[]> {
  const all = await listBackups(bucket, generation);
  return all.map(({ key, sha256, rank }) => ({ key, sha256, rank }));
}

/**
 * Fetches a source or backup and verifies it: its hash, every page of the database, and `trial`.
 * Throws BadObjectError if it is bad.
 */
export async function fetchVerifiedSnapshot(
  bucket: Bucket,
  { key, sha256 }: { readonly key: string; readonly sha256: string },
  file: string,
  etcdFolder: string,
  trial: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  await bucket.download(key, sha256, file);
  await checkDownloadedFile(file, sha256, async () => {
    const damage = await checkDatabase(file, etcdFolder);
    if (damage !== undefined) {
      throw new BadObjectError(`${key} cannot be restored: ${damage}`);
    }
    await trial();
  });
}

/**
 * Runs a check on a downloaded file. The checking programs cannot tell a bad copy from a bad disk,
 * so BadObjectError is thrown only if the file still has its hash and fails a second time.
 * Otherwise an ordinary error is thrown.
 */
export async function checkDownloadedFile<T>(
  file: string,
  sha256: string,
  trial: () => Promise<T>,
): Promise<T> {
  try {
    return await trial();
  } catch (error) {
    if (!(error instanceof BadObjectError)) {
      throw error;
    }
    const actual = await hashFile(file);
    if (actual !== sha256) {
      const message = `${file} could not be tried: it was written with the hash ${sha256}, but reads back as ${actual}`;
      throw new Error(message, { cause: error });
    }
    return trial();
  }
}

/** The key count and hash stored with a backup; undefined if they are incomplete. */
export function getRecordedKeyHash(
  metadata: BackupMetadata | undefined,
): KeyCountAndHash | undefined {
  const { keys, hash, "compact-revision": compactRevision } = metadata ?? {};
  return keys === undefined || hash === undefined || compactRevision === undefined
    ? undefined
    : { keys, hash, compactRevision };
}
