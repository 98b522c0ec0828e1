/** A view of imported objects that lists what the other bucket had, whatever else lies beside them. */

import type { ImportListing } from "../../../../components/contract/stored/importListing.ts";
import type { ObjectKeyRange, ObjectListing } from "./listing.ts";
import { Bucket } from "./s3.ts";

/** An object is in the listing, but this import has not copied it. */
export class NotCopiedError extends Error {}

export function viewThroughListing(bucket: Bucket, listing: ImportListing): Bucket {
  const sorted = listing.toSorted((a, b) => (a.key < b.key ? -1 : 1));
  const copied = new Set(listing.flatMap(({ key, isCopied }) => (isCopied ? [key] : [])));
  // An earlier import's copy may be there, but it may be damaged, or expire at any time.
  const assertCopied = (key: string): void => {
    if (!copied.has(key)) throw new NotCopiedError(`${key} was not copied`);
  };
  class ListedBucket extends Bucket {
    override list(prefix: string, range: ObjectKeyRange = {}): Promise<ObjectListing> {
      const { after = "", isPast } = range;
      const all = sorted.filter(({ key }) => key.startsWith(prefix) && key > after);
      const past = all.findIndex(({ key }) => isPast?.(key) === true);
      const objects = past === -1 ? all : all.slice(0, past + 1);
      return Promise.resolve({ objects, isTruncated: false, hasMore: objects.length < all.length });
    }

    override async head(key: string): ReturnType<Bucket["head"]> {
      assertCopied(key);
      return super.head(key);
    }

    override async download(...request: Parameters<Bucket["download"]>): Promise<void> {
      assertCopied(request[0]);
      return super.download(...request);
    }

    override async downloadToMemory(
      key: string,
      sha256: string,
      maxBytes: number,
    ): Promise<Buffer> {
      assertCopied(key);
      return super.downloadToMemory(key, sha256, maxBytes);
    }
  }
  return bucket.within("", ListedBucket);
}
