/** Finds out when the first of the clients' certificates expires. Pulumi keeps an object for each, named after that time. */

import { storage } from "../../../components/contract/storage.ts";
import type { Bucket } from "../adapters/aws/s3.ts";

/** Milliseconds for which a listing counts: the alarm ends that long after a renewal. */
const freshMs = 600_000;

let last: { readonly at: number; readonly end: number | undefined } | undefined;

/** In milliseconds since 1970; undefined if there is none, or that was never read. */
export async function clientCertificatesEnd(
  bucket: Pick<Bucket, "keys">,
): Promise<number | undefined> {
  if (last === undefined || performance.now() - last.at > freshMs) {
    const keys = await bucket.keys(storage.certificates).catch(() => undefined);
    if (keys === undefined) return last?.end;
    const ends = keys
      .map((key) => Date.parse(key.slice(storage.certificates.length).split("/")[0] ?? ""))
      .filter(Number.isFinite);
    last = { at: performance.now(), end: ends.length === 0 ? undefined : Math.min(...ends) };
  }
  return last.end;
}
