/**
 * Finds when the first client certificate expires. Pulumi keeps an S3 object for each certificate,
 * named after its expiry time.
 */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { Bucket } from "../adapters/aws/s3.ts";

/** How long the listing is cached; the expiry alarm clears up to this long after a renewal. */
const expiryCacheTtlMs = 600_000;

let cachedEarliestExpiry: { readonly at: number; readonly end: number | undefined } | undefined;

/** The earliest expiry in ms since 1970; undefined without certificates or a successful listing. */
export async function readClientCertificateExpiry(
  bucket: Pick<Bucket, "keys">,
): Promise<number | undefined> {
  if (
    cachedEarliestExpiry === undefined ||
    performance.now() - cachedEarliestExpiry.at > expiryCacheTtlMs
  ) {
    const keys = await bucket.keys(bucketKeys.certificates).catch(() => undefined);
    if (keys === undefined) return cachedEarliestExpiry?.end;
    const ends = keys
      .map((key) => Date.parse(key.slice(bucketKeys.certificates.length).split("/")[0] ?? ""))
      .filter(Number.isFinite);
    cachedEarliestExpiry = {
      at: performance.now(),
      end: ends.length === 0 ? undefined : Math.min(...ends),
    };
  }
  return cachedEarliestExpiry.end;
}
