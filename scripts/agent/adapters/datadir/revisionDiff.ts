/** Compares the revisions that two databases both have. */

import { BboltReader } from "./bbolt.ts";
import { parseRevisionKey } from "./database.ts";
import { parseKeyValue } from "./revisions.ts";

/** A change of a key that two databases store differently. Keys are Latin-1 byte strings. */
export interface DifferingChange {
  readonly revision: number;
  readonly expectedKey: string;
  /** Another than `expectedKey` if the damage is in the key's name. */
  readonly actualKey: string;
}

export interface RevisionDifferences {
  readonly count: number;
  /** The first of them. */
  readonly listed: readonly DifferingChange[];
}

const maxListedChanges = 100;

/**
 * A change that only one database has is no difference: the other may have compacted it, or end
 * before it. Revisions after `upTo` are left out too.
 */
export async function compareSharedRevisions(
  expected: string,
  actual: string,
  upTo: number,
): Promise<RevisionDifferences> {
  return BboltReader.with(expected, (expectedBolt) =>
    BboltReader.with(actual, async (actualBolt) => {
      const listed: DifferingChange[] = [];
      let count = 0;
      const others = streamChanges(actualBolt);
      let other = (await others.next()).value;
      for await (const { key, value } of streamChanges(expectedBolt)) {
        while (other !== undefined && other.key.compare(key) < 0) {
          other = (await others.next()).value;
        }
        if (other?.key.equals(key) !== true || other.value.equals(value)) continue;
        const revision = Number(parseRevisionKey(key));
        if (revision > upTo) break;
        count += 1;
        if (count > maxListedChanges) continue;
        const expectedKey = parseKeyValue(value).key;
        listed.push({ revision, expectedKey, actualKey: parseKeyValue(other.value).key });
      }
      return { count, listed };
    }),
  );
}

async function* streamChanges(
  bolt: BboltReader,
): AsyncGenerator<{ readonly key: Buffer; readonly value: Buffer }, undefined> {
  for await (const page of (await bolt.bucket("key"))?.pagesFrom(Buffer.of()) ?? []) yield* page;
}
