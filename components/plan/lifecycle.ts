/** The lifecycle rules of the bucket and its copy. */

import { expiryTag, memberNames, storage, thinnedTag } from "../contract/storage.ts";

/** Days after which an overwritten or deleted backup is gone for good. */
const noncurrentDays = 30;

/** The same for one that its member has marked for expiry: newer ones were proven. */
const markedDays = 7;

/**
 * The same for a backup that was thinned out: a weekend. That is enough because a member marks only its own, every other member keeps a daily one of
 * its own, and a backup deleted by hand has no such tag and stays for 30 days.
 */
const thinnedDays = 3;

/** Days for which events are kept. */
const eventDays = 90;

/** The bucket's lifecycle rules. `keepDays`: age in days at which a backup that its member has marked expires. */
export function lifecycleRules(keepDays: number) {
  return [
    {
      id: "superseded-backups",
      status: "Enabled",
      // Only for this prefix: a rule for the whole bucket would also expire the cluster record.
      filter: { prefix: "backups/" },
      noncurrentVersionExpiration: { noncurrentDays },
      // Removes an expired backup's delete marker once its last version is gone.
      expiration: { expiredObjectDeleteMarker: true },
      abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
    },
    {
      id: "marked-backups",
      status: "Enabled",
      // Only backups that their own member has marked expire, never by age alone: an idle or stopped cluster keeps its last ones.
      filter: { and: { prefix: "backups/", tags: { [expiryTag.key]: expiryTag.value } } },
      expiration: { days: keepDays },
      noncurrentVersionExpiration: { noncurrentDays: markedDays },
    },
    {
      id: "thinned-backups",
      status: "Enabled",
      filter: { and: { prefix: "backups/", tags: { [thinnedTag.key]: thinnedTag.value } } },
      // Counted from creation. Only older backups are marked, so they expire at the next midnight.
      expiration: { days: 1 },
      noncurrentVersionExpiration: { noncurrentDays: thinnedDays },
    },
    {
      id: "superseded-reports",
      status: "Enabled",
      // Every member replaces its own each minute.
      filter: { prefix: "control/reports/" },
      noncurrentVersionExpiration: { noncurrentDays: 1 },
    },
    {
      id: "unfinished-sources",
      status: "Enabled",
      filter: { prefix: "control/sources/" },
      abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
    },
    {
      id: "superseded-journal",
      status: "Enabled",
      filter: { prefix: "journal/" },
      noncurrentVersionExpiration: { noncurrentDays },
      expiration: { expiredObjectDeleteMarker: true },
    },
    {
      id: "thinned-journal",
      status: "Enabled",
      // Marked once a later backup was restored in a drill: the newest writes of a stopped cluster stay.
      filter: { and: { prefix: "journal/", tags: { [thinnedTag.key]: thinnedTag.value } } },
      expiration: { days: 1 },
      noncurrentVersionExpiration: { noncurrentDays: thinnedDays },
    },
    {
      id: "old-events",
      status: "Enabled",
      filter: { prefix: "events/" },
      expiration: { days: eventDays },
      noncurrentVersionExpiration: { noncurrentDays: 1 },
    },
    // By age alone, because the lasting objects have the same entries.
    ...memberNames.map((member) => ({
      id: `recent-journal-${member}`,
      status: "Enabled",
      filter: { prefix: storage.recentArchive(member) },
      expiration: { days: keepDays },
      noncurrentVersionExpiration: { noncurrentDays: thinnedDays },
    })),
  ];
}

/** The same for the copy, which has no reports, events or uploads of members. S3 copies tags, but no deletions. */
export function copyLifecycleRules(keepDays: number) {
  return lifecycleRules(keepDays).filter(
    ({ id }) => !/^(superseded-reports|unfinished-sources|old-events)$/.test(id),
  );
}
