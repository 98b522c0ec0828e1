/**
 * Makes one database of another etcd's keys and leases, and of everything else in this cluster's: its users and roles, its versions, and no
 * alarm of the other. Restored as it is, the other's file would lock the agents out and let its own users in. Keys and leases are stored alike
 * in all versions of etcd 3.
 */

import { stat } from "node:fs/promises";

import {
  Fingerprint,
  named,
  ownPrefix,
  Tally,
  type MovedFile,
} from "../../../../components/contract/movedData.ts";
import { Bolt, MalformedDatabase } from "./bbolt.ts";
import { writeBolt, type Pair, type Pairs } from "./bboltWriter.ts";
import { readDatabase, revisionIn } from "./database.ts";
import { keyValueOf, tombstoneLength } from "./revisions.ts";
import { numberFields, numbers } from "./wal/protobuf.ts";

/** These are about revisions of this cluster that the new database does not have. */
const compactions: readonly string[] = ["finishedCompactRev", "scheduledCompactRev"];

/** The three files; none may be in use. */
export interface Merge {
  readonly theirs: string;
  readonly own: string;
  /** Must not exist yet. */
  readonly merged: string;
}

/**
 * Writes the merged database, and says what the other's holds. Only the newest value of each key is taken, with its revisions: a restore marks
 * all history as compacted.
 *
 * @param progress gets the number of revisions read so far, now and then
 */
export async function mergeDatabases(
  files: Merge,
  progress: (revisions: number) => void,
): Promise<MovedFile> {
  const { revision = 1n } = await readDatabase(files.theirs);
  return Bolt.with(files.theirs, async (theirs) => {
    const places = await newestPlaces(theirs, progress);
    const ownKeys = [...places.keys()].filter((key) => key.startsWith(ownPrefix)).sort();
    // A restore that raises revisions leaves a record without a key.
    for (const key of ["", ...ownKeys]) places.delete(key);
    const [tally, fingerprint] = [new Tally(), new Fingerprint()];
    let newest = 0n;
    async function* keys(): AsyncGenerator<Pair> {
      for await (const [place, pair] of numbered(theirs, progress)) {
        const { key, value, lease, created, changed, version } = keyValueOf(pair.value);
        if (places.get(key) !== place) continue;
        const name = Buffer.from(key, "latin1");
        tally.add(name, value);
        fingerprint.add(name, value, [BigInt.asIntN(64, lease), created, changed, version]);
        newest = revisionIn(pair.key);
        yield pair;
      }
    }
    const leases = (await itemsOf(theirs, "lease")).map(({ key, value }) => {
      const [id = 0n, seconds = 0n] = numbers(value, 1, 2);
      // Without the time that remains, which etcd may have saved as a third field.
      return { key, value: numberFields(id, seconds), id: BigInt.asIntN(64, id), seconds };
    });
    const buckets = await otherBuckets(files.own);
    buckets.set("key", keys()).set(
      "lease",
      leases.map(({ key, value }) => ({ key, value })),
    );
    await writeBolt(files.merged, buckets);
    const version = await (await theirs.bucket("cluster"))?.get("clusterVersion");
    return {
      version: version?.toString("latin1") ?? "",
      revision: Number(revision),
      newest: Number(newest),
      contents: { ...tally.contents, bytes: (await stat(files.merged)).size },
      fingerprint: fingerprint.value,
      leases: leases.map(({ id, seconds }) => ({ id: id.toString(), seconds: Number(seconds) })),
      users: named((await itemsOf(theirs, "authUsers")).map(({ key }) => key)),
      roles: named((await itemsOf(theirs, "authRoles")).map(({ key }) => key)),
      ownKeys: named(ownKeys.map((key) => Buffer.from(key, "latin1"))),
    };
  });
}

async function itemsOf(bolt: Bolt, name: string): Promise<Pair[]> {
  return (await (await bolt.bucket(name))?.items()) ?? [];
}

/** All changes of keys, oldest first, with their places in that order. */
async function* numbered(
  bolt: Bolt,
  progress: (revisions: number) => void,
): AsyncGenerator<[number, Pair]> {
  const bucket = await bolt.bucket("key");
  if (bucket === undefined)
    throw new MalformedDatabase("a database, but not one of etcd: it has no bucket key");
  let place = 0;
  for await (const pair of bucket.from(Buffer.alloc(0))) {
    yield [(place += 1), pair];
    if (place % 200_000 === 0) progress(place);
  }
}

/** The place of each existing key's last change. It takes less memory than the index that etcd will keep of the same keys. */
async function newestPlaces(
  bolt: Bolt,
  progress: (revisions: number) => void,
): Promise<Map<string, number>> {
  const places = new Map<string, number>();
  for await (const [place, pair] of numbered(bolt, progress)) {
    const { key } = keyValueOf(pair.value);
    if (pair.key.length === tombstoneLength) places.delete(key);
    else places.set(key, place);
  }
  return places;
}

async function otherBuckets(own: string): Promise<Map<string, Pairs>> {
  return Bolt.with(own, async (bolt) => {
    const buckets = new Map<string, Pairs>();
    for (const name of await bolt.names()) {
      if (name === "key" || name === "lease") continue;
      const items = await itemsOf(bolt, name);
      buckets.set(
        name,
        items.filter(({ key }) => name !== "meta" || !compactions.includes(key.toString())),
      );
    }
    return buckets;
  });
}
