/** The agent's bucket over a list of keys, which pages as S3 does. */

import type { AwsClients } from "../../../scripts/agent/adapters/aws/clients.ts";
import { Bucket } from "../../../scripts/agent/adapters/aws/s3.ts";

interface ListInput {
  readonly Prefix: string;
  readonly StartAfter?: string;
  readonly ContinuationToken?: string;
}

/** A bucket that can only be listed. `keys` is read at the first page of every listing. */
export function listedBucket(keys: Iterable<string>, pageKeys = 1000): Bucket {
  const listings = new Map<string, string[]>();
  const send = ({ input }: { readonly input: ListInput }) => {
    const { Prefix, StartAfter = "", ContinuationToken } = input;
    const name = `${Prefix} ${StartAfter}`;
    if (ContinuationToken === undefined) {
      const found = [...keys].filter((key) => key.startsWith(Prefix) && key > StartAfter);
      listings.set(name, found.sort());
    }
    const all = listings.get(name) ?? [];
    const to = Number(ContinuationToken ?? 0) + pageKeys;
    return Promise.resolve({
      Contents: all.slice(to - pageKeys, to).map((Key) => ({ Key, Size: 100 })),
      NextContinuationToken: to < all.length ? String(to) : undefined,
    });
  };
  return new Bucket({ s3: () => Promise.resolve({ send }) } as unknown as AwsClients, "bucket");
}
