/** The S3 lifecycle rules of the backup bucket and of its replica in a second region. */

import {
  backupExpiryTag,
  allMemberNames,
  bucketKeys,
  thinnedBackupTag,
} from "../contract/names/storage.ts";

/** How long S3 keeps the old version of an overwritten or deleted backup. */
const supersededVersionDays = 30;

/** How long S3 keeps the old version of a backup that expired because newer ones passed a drill. */
const expiredBackupVersionDays = 7;

/**
 * How long S3 keeps the old version of a thinned-out backup. A weekend is enough: a member tags
 * only its own backups, the others keep a daily one each, and a backup deleted by hand has no tag.
 */
const thinnedBackupVersionDays = 3;

const eventRetentionDays = 90;

const logRetentionDays = 14;

/**
 * @param keepDays the age at which a backup expires once its member has tagged it for expiry
 * @param removedMembers former members, whose objects expire by age because no one may tag them
 */
export function buildBucketLifecycleRules(
  keepDays: number,
  removedMembers: readonly string[] = [],
) {
  return [
    {
      id: "superseded-backups",
      status: "Enabled",
      // Limited to backups/, because a rule for the whole bucket would also expire the cluster
      // record.
      filter: { prefix: "backups/" },
      noncurrentVersionExpiration: { noncurrentDays: supersededVersionDays },
      // Removes an expired backup's delete marker once its last version is gone.
      expiration: { expiredObjectDeleteMarker: true },
      abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
    },
    {
      id: "marked-backups",
      status: "Enabled",
      // A backup expires only once its member has tagged it, never by age alone, so an idle or
      // stopped cluster keeps its last backups.
      filter: {
        and: { prefix: "backups/", tags: { [backupExpiryTag.key]: backupExpiryTag.value } },
      },
      expiration: { days: keepDays },
      noncurrentVersionExpiration: { noncurrentDays: expiredBackupVersionDays },
    },
    {
      id: "thinned-backups",
      status: "Enabled",
      filter: {
        and: { prefix: "backups/", tags: { [thinnedBackupTag.key]: thinnedBackupTag.value } },
      },
      // S3 counts days from creation, and only older backups get this tag, so they expire at the
      // next midnight.
      expiration: { days: 1 },
      noncurrentVersionExpiration: { noncurrentDays: thinnedBackupVersionDays },
    },
    {
      id: "superseded-reports",
      status: "Enabled",
      // Every member overwrites its report once a minute, so old versions would pile up.
      filter: { prefix: "control/reports/" },
      noncurrentVersionExpiration: { noncurrentDays: 1 },
    },
    {
      id: "unfinished-sources",
      status: "Enabled",
      filter: { prefix: "control/sources/" },
      expiration: { expiredObjectDeleteMarker: true },
      abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
    },
    {
      id: "marked-sources",
      status: "Enabled",
      // Never by age alone: until its first backup, a generation has no other base.
      filter: {
        and: { prefix: "control/sources/", tags: { [backupExpiryTag.key]: backupExpiryTag.value } },
      },
      expiration: { days: keepDays },
      noncurrentVersionExpiration: { noncurrentDays: expiredBackupVersionDays },
    },
    {
      id: "superseded-journal",
      status: "Enabled",
      filter: { prefix: "journal/" },
      noncurrentVersionExpiration: { noncurrentDays: supersededVersionDays },
      expiration: { expiredObjectDeleteMarker: true },
    },
    {
      id: "thinned-journal",
      status: "Enabled",
      // Log objects are tagged only after a later backup has passed a restore drill, so a stopped
      // cluster keeps its newest writes.
      filter: {
        and: { prefix: "journal/", tags: { [thinnedBackupTag.key]: thinnedBackupTag.value } },
      },
      expiration: { days: 1 },
      noncurrentVersionExpiration: { noncurrentDays: thinnedBackupVersionDays },
    },
    {
      id: "old-events",
      status: "Enabled",
      filter: { prefix: "events/" },
      expiration: { days: eventRetentionDays },
      // The original of an overwritten event is a noncurrent version.
      noncurrentVersionExpiration: { noncurrentDays: eventRetentionDays },
    },
    {
      id: "old-logs",
      status: "Enabled",
      filter: { prefix: "logs/" },
      // A rule with `days` also removes a delete marker once its last version is gone.
      expiration: { days: logRetentionDays },
      noncurrentVersionExpiration: { noncurrentDays: 1 },
    },
    // The log archive's per-second objects expire by age alone, because its per-minute objects hold
    // the same entries.
    ...allMemberNames.map((member) => ({
      id: `recent-journal-${member}`,
      status: "Enabled",
      filter: { prefix: bucketKeys.recentArchive(member) },
      expiration: { days: keepDays },
      noncurrentVersionExpiration: { noncurrentDays: thinnedBackupVersionDays },
    })),
    ...removedMembers.flatMap((member) => [
      {
        id: `removed-backups-${member}`,
        status: "Enabled",
        filter: { prefix: bucketKeys.backups(member) },
        expiration: { days: keepDays },
        noncurrentVersionExpiration: { noncurrentDays: expiredBackupVersionDays },
      },
      {
        id: `removed-journal-${member}`,
        status: "Enabled",
        filter: { prefix: bucketKeys.journal(member) },
        expiration: { days: keepDays },
        noncurrentVersionExpiration: { noncurrentDays: thinnedBackupVersionDays },
      },
    ]),
  ];
}

/**
 * The replica bucket needs its own rules, because S3 replicates tags but not deletions. It holds no
 * reports, events or logs.
 */
export function buildReplicaLifecycleRules(keepDays: number, removedMembers?: readonly string[]) {
  return buildBucketLifecycleRules(keepDays, removedMembers).filter(
    ({ id }) => !/^(superseded-reports|old-events|old-logs)$/.test(id),
  );
}
