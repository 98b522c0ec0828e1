/**
 * Finds when the first client certificate expires. Pulumi keeps an S3 object for each certificate,
 * named after its expiry time.
 */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import {
  parseExpiryMarkers,
  type ExpiryMarker,
} from "../../../components/contract/stored/expiryMarker.ts";
import { dayMs } from "../../../components/contract/util/dayMs.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { describeError, logLine } from "../adapters/os/log.ts";

/** How long the listing is cached; the expiry alarm clears up to this long after a renewal. */
const expiryCacheTtlMs = 600_000;

let cachedListing: { readonly at: number; readonly markers: ExpiryMarker[] } | undefined;

/**
 * No member can tell whether a client has its renewed certificate, so the replaced one counts only
 * twice, for a day: with 28 and 7 days left, if the threshold is 30. A threshold below three days
 * has no room for that and a pause, so each reminder takes a third of it.
 */
function isReminderDue(leftMs: number, thresholdDays: number): boolean {
  const lengthMs = Math.min(dayMs, (thresholdDays * dayMs) / 3);
  const first = Math.max(2, Math.floor(thresholdDays) - 2);
  return [first, Math.floor(first / 4)].includes(Math.floor(leftMs / lengthMs));
}

/** The earliest expiry that counts at `now`, in ms since 1970; undefined without certificates. */
export function findClientCertificateExpiry(
  markers: readonly ExpiryMarker[],
  now: number,
): number | undefined {
  const ends = markers.flatMap(({ day, replacedDays, remindWithinDays: within }) => [
    Date.parse(day),
    ...replacedDays
      .map((each) => Date.parse(each))
      .filter((end) => within !== undefined && isReminderDue(end - now, within)),
  ]);
  return ends.length === 0 ? undefined : Math.min(...ends);
}

/** Uses the last successful listing while the bucket cannot be read. */
export async function readClientCertificateExpiry(
  bucket: Pick<Bucket, "keys">,
  now: number,
): Promise<number | undefined> {
  if (cachedListing === undefined || performance.now() - cachedListing.at > expiryCacheTtlMs) {
    const keys = await bucket.keys(bucketKeys.certificates).catch((error: unknown): undefined => {
      logLine(`cannot list when the clients' certificates expire: ${describeError(error)}`);
    });
    if (keys) cachedListing = { at: performance.now(), markers: parseExpiryMarkers(keys) };
  }
  return findClientCertificateExpiry(cachedListing?.markers ?? [], now);
}
