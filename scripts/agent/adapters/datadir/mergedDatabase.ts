/**
 * Merges another etcd's keys and leases with everything else from this cluster's database: users,
 * roles, versions and alarms. Restoring the other etcd's file as it is would lock the agents out
 * and let its own users in. All versions of etcd 3 store keys and leases alike.
 */

import { stat } from "node:fs/promises";

import {
  KeyspaceFingerprint,
  sampleNames,
  agentKeyPrefix,
  KeyspaceStatsCounter,
  type DatabaseFileSummary,
} from "../../../../components/contract/api/migrationData.ts";
import { BboltReader, MalformedDatabase, readBucketItems } from "./bbolt.ts";
import { writeBboltDatabase, type BboltKeyValue, type SortedKeyValues } from "./bboltWriter.ts";
import { readDatabase, parseRevisionKey } from "./database.ts";
import { parseKeyValue, tombstoneKeyBytes } from "./revisions.ts";
import { encodeVarintFields, readVarintFields } from "./wal/wireFormat.ts";

/** These meta keys refer to revisions of this cluster that the merged database does not have. */
const compactionMetaKeys: readonly string[] = ["finishedCompactRev", "scheduledCompactRev"];

/** The paths of the two input databases and the merged one. None may be in use. */
export interface DatabaseMergePaths {
  readonly theirs: string;
  readonly own: string;
  /** The output file, which must not exist yet. */
  readonly merged: string;
}

/**
 * Writes the merged database, and describes the other etcd's data. Only each key's newest value is
 * taken, with its revisions, because a restore marks all history as compacted.
 *
 * @param progress periodically receives the number of revisions read so far
 */
export async function mergeDatabases(
  files: DatabaseMergePaths,
  progress: (revisions: number) => void,
): Promise<DatabaseFileSummary> {
  const { revision = 1n } = await readDatabase(files.theirs);
  return BboltReader.with(files.theirs, async (theirs) => {
    const places = await indexLatestChanges(theirs, progress);
    const ownKeys = [...places.keys()].filter((key) => key.startsWith(agentKeyPrefix)).sort();
    // A restore that raises revisions leaves a record without a key.
    for (const key of ["", ...ownKeys]) places.delete(key);
    const leases = (await readBucketItems(theirs, "lease")).map(({ key, value }) => {
      const [id = 0n, seconds = 0n] = readVarintFields(value, 1, 2);
      // Drop the lease's remaining TTL, which etcd may have checkpointed as a third field.
      return { key, value: encodeVarintFields(id, seconds), id: BigInt.asIntN(64, id), seconds };
    });
    const leaseIds = new Set([0n, ...leases.map(({ id }) => id)]);
    const orphans: string[] = [];
    const [tally, fingerprint] = [new KeyspaceStatsCounter(), new KeyspaceFingerprint()];
    let newest = 0n;
    async function* keys(): AsyncGenerator<BboltKeyValue> {
      for await (const [place, pair] of enumerateKeyChanges(theirs, progress)) {
        const { key, value, lease, created, changed, version } = parseKeyValue(pair.value);
        if (places.get(key) !== place) continue;
        const name = Buffer.from(key, "latin1");
        tally.add(name, value);
        if (!leaseIds.has(BigInt.asIntN(64, lease))) orphans.push(key);
        fingerprint.add(name, value, [BigInt.asIntN(64, lease), created, changed, version]);
        newest = parseRevisionKey(pair.key);
        yield pair;
      }
    }
    const buckets = await readNonKeyBuckets(files.own);
    buckets.set("key", keys()).set(
      "lease",
      leases.map(({ key, value }) => ({ key, value })),
    );
    await writeBboltDatabase(files.merged, buckets);
    const version = await (await theirs.bucket("cluster"))?.get("clusterVersion");
    return {
      version: version?.toString("latin1") ?? "",
      revision: Number(revision),
      newest: Number(newest),
      contents: { ...tally.contents, bytes: (await stat(files.merged)).size },
      fingerprint: fingerprint.value,
      leases: leases.map(({ id, seconds }) => ({ id: id.toString(), seconds: Number(seconds) })),
      users: sampleNames((await readBucketItems(theirs, "authUsers")).map(({ key }) => key)),
      roles: sampleNames((await readBucketItems(theirs, "authRoles")).map(({ key }) => key)),
      ownKeys: sampleNames(ownKeys.map((key) => Buffer.from(key, "latin1"))),
      orphans: sampleNames(orphans),
      corruptMembers: await listCorruptMembers(theirs),
    };
  });
}

/** The keys of the bucket `alarm` are `AlarmMember` messages: a member's id, and a type. */
async function listCorruptMembers(bolt: BboltReader): Promise<string[]> {
  const corruptAlarmType = 2n;
  return (await readBucketItems(bolt, "alarm"))
    .map(({ key }) => readVarintFields(key, 1, 2))
    .flatMap(([id = 0n, type]) => (type === corruptAlarmType ? [id.toString()] : []));
}

/** Yields all key changes, oldest first, each with its sequence number. */
async function* enumerateKeyChanges(
  bolt: BboltReader,
  progress: (revisions: number) => void,
): AsyncGenerator<[number, BboltKeyValue]> {
  const bucket = await bolt.bucket("key");
  if (bucket === undefined)
    throw new MalformedDatabase("a database, but not one of etcd: it has no bucket key");
  let place = 0;
  for await (const pair of bucket.from(Buffer.alloc(0))) {
    yield [(place += 1), pair];
    if (place % 200_000 === 0) progress(place);
  }
}

/**
 * Maps each live key to the sequence number of its last change. The map takes less memory than
 * etcd's own index of the same keys.
 */
async function indexLatestChanges(
  bolt: BboltReader,
  progress: (revisions: number) => void,
): Promise<Map<string, number>> {
  const places = new Map<string, number>();
  for await (const [place, pair] of enumerateKeyChanges(bolt, progress)) {
    const { key } = parseKeyValue(pair.value);
    if (pair.key.length === tombstoneKeyBytes) places.delete(key);
    else places.set(key, place);
  }
  return places;
}

async function readNonKeyBuckets(own: string): Promise<Map<string, SortedKeyValues>> {
  return BboltReader.with(own, async (bolt) => {
    const buckets = new Map<string, SortedKeyValues>();
    for (const name of await bolt.names()) {
      if (name === "key" || name === "lease") continue;
      const items = await readBucketItems(bolt, name);
      buckets.set(
        name,
        items.filter(({ key }) => name !== "meta" || !compactionMetaKeys.includes(key.toString())),
      );
    }
    return buckets;
  });
}
