/** Begins the next generation after a roll call: its source is uploaded and verified before the record names it. */

import { randomBytes } from "node:crypto";
import { rm, stat } from "node:fs/promises";
import { join } from "node:path";

import { storage } from "../../../components/contract/storage.ts";
import { retryWhileThrottled } from "../adapters/aws/throttling.ts";
import { WrongContent } from "../adapters/aws/objectStore.ts";
import { lastKeyRevision } from "../adapters/datadir/database.ts";
import { restoreSnapshot } from "../adapters/etcd/snapshot.ts";
import { step } from "../adapters/os/failpoint.ts";
import { say } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { withScratch } from "../adapters/volume/scratch.ts";
import { fetchBackup, fetchVerified } from "../backup/store.ts";
import { compareRanks, type Rank } from "../cluster/logPosition.ts";
import { peerUrlOf } from "../cluster/memberList.ts";
import { formatRefusal, type ClusterRecord, type NamedSource } from "../cluster/record.ts";
import { nextGeneration, type NextSource } from "../cluster/recordChanges.ts";
import type { Source } from "../decisions/facts.ts";
import { revisionBump, type Evidence } from "../decisions/revisionBump.ts";
import { putRecord, type Context } from "./context.ts";
import { recoverFromArchive } from "./fromArchive.ts";
import { atWork } from "./rollCall.ts";
import { recoverSurvivor, SurvivorRefusal } from "./snapshotFromWal.ts";

/**
 * Writes the next generation into the record. Another member may do the same at the same time; the conditional put decides. A damaged copy
 * is used, as far as it can be read, only when an operator has chosen it.
 *
 * @returns "lost" when another agent changed the record first: nothing was begun here. "unusable" when the source cannot be used, which is
 * remembered
 */
export async function propose(
  context: Context,
  record: ClusterRecord,
  source: Source,
  acceptDamage = false,
): Promise<"done" | "lost" | "unusable"> {
  const named =
    source.kind === "new"
      ? "new"
      : await atWork(context, record, () => prepare(context, record, source, acceptDamage));
  if (named === undefined) {
    return "unusable";
  }
  const { roll } = context.facts;
  const next = nextGeneration(
    record,
    roll.attestations,
    named === "new" ? named : bumped(named, record, roll),
  );
  say(
    `beginning generation ${next.generation} ${named === "new" ? "without data" : `from ${source.kind} ${named.sha256}`}`,
  );
  return step("propose:put", () => putRecord(context, next));
}

/** A source that is in the bucket and was restored once, and its last key's revision. */
type Proven = NamedSource & { readonly revision: number };

function bumped(
  { revision, ...named }: Proven,
  record: ClusterRecord,
  evidence: Evidence,
): NextSource {
  return { ...named, bump: revisionBump(revision, record, evidence, Date.now()) };
}

/** Uploads the source, fetches it back and restores it once. Undefined when it cannot be used, which is remembered. */
async function prepare(
  context: Context,
  record: ClusterRecord,
  source: Exclude<Source, { kind: "new" }>,
  acceptDamage: boolean,
): Promise<Proven | undefined> {
  const { disk, self } = context.facts;
  if (disk.kind !== "blank" && disk.kind !== "data") {
    // A blank volume is formatted now; nothing else is touched.
    throw new Error(`cannot test-restore a copy here: volume ${self.volumeId} is ${disk.kind}`);
  }
  // An operator may start a restore whatever state the volume is in.
  const refusal =
    disk.kind === "blank" && !disk.formatted ? formatRefusal(record, self) : undefined;
  if (refusal !== undefined) {
    throw new Error(refusal);
  }
  await stopEtcd();
  return withScratch(self.volumeId, async (folder) => {
    try {
      switch (source.kind) {
        case "own":
          return await ownCopy(context, source, folder, acceptDamage);
        case "backup":
          return source.upTo === undefined && source.cut === undefined
            ? await copyOf(context, source.backup, folder)
            : await withLog(context, source, folder);
        case "named":
          return await proven(context, source, folder);
      }
    } catch (error) {
      if (error instanceof WrongContent && source.kind !== "own") {
        const { sha256 } = source.kind === "backup" ? source.backup : source;
        say(`this copy cannot be used: ${error.message}`);
        context.processState.unreadable.add(sha256);
        return undefined;
      }
      if (error instanceof SurvivorRefusal) {
        say(`this member's copy cannot be recovered: ${error.message}`);
        context.processState.notRecoverable.set(record.epoch, `${error.reason}: ${error.message}`);
        return undefined;
      }
      throw error;
    }
  });
}

async function ownCopy(
  context: Context,
  { folder: aside, rank }: Extract<Source, { kind: "own" }>,
  folder: string,
  acceptDamage: boolean,
): Promise<Proven> {
  const recovered = await step("propose:recover", () =>
    recoverSurvivor({
      dataDirectory: aside === undefined ? paths.data : join(paths.mount, aside),
      workFolder: join(folder, "survivor"),
      etcdFolder: paths.etcdFolder,
      log: say,
      acceptDamage,
    }),
  );
  const { term, index } = recovered;
  const reached: Rank = { generation: rank.generation, term: Number(term), index: Number(index) };
  if (compareRanks(reached, rank) < 0) {
    throw new Error(
      `the copy ends at ${term}/${index}, but ${rank.term}/${rank.index} was attested`,
    );
  }
  return stored(context, recovered, rank, folder);
}

async function copyOf(
  context: Context,
  backup: Extract<Source, { kind: "backup" }>["backup"],
  folder: string,
): Promise<Proven> {
  const file = join(folder, "backup.db");
  await step("propose:fetch", () =>
    fetchBackup(context.machine.bucket, backup, file, paths.etcdFolder),
  );
  return stored(context, { file, sha256: backup.sha256 }, backup.rank, folder);
}

/** Restores from a backup and the log after it. Damaged objects are remembered, so that the next round ranks the shorter log. */
async function withLog(
  context: Context,
  { backup, upTo = backup.rank, cut }: Extract<Source, { kind: "backup" }>,
  folder: string,
): Promise<Proven | undefined> {
  const { end, unreadable, recovered } = await step("propose:recover", () =>
    recoverFromArchive(
      context.machine.bucket,
      backup,
      upTo,
      { folder, etcdFolder: paths.etcdFolder, log: say },
      cut === undefined ? {} : { upTo: cut.index },
    ),
  );
  for (const sha256 of unreadable) context.processState.unreadable.add(sha256);
  if (cut !== undefined && recovered !== undefined && Number(recovered.revision) !== cut.revision) {
    throw new Error(
      `the log up to entry ${cut.index} leads to revision ${recovered.revision}, not ${cut.revision}: nothing was restored`,
    );
  }
  return recovered === undefined ? undefined : stored(context, recovered, end, folder);
}

/** Uploads a file as a source, fetches it back, and test-restores it. */
async function stored(
  context: Context,
  { file, sha256 }: { readonly file: string; readonly sha256: string },
  rank: Rank,
  folder: string,
): Promise<Proven> {
  const named: NamedSource = { key: await put(context, file, sha256), sha256, rank };
  // Frees the space that the fetched file needs.
  await rm(file);
  // A failure here would repeat the replay and the upload.
  return retryWhileThrottled(() => proven(context, named, folder));
}

/**
 * The key is the file's hash, so that a second attempt finds what the first one uploaded. Every member may create keys here, but none may
 * change one. If another member has put other content there, a random key is used, which it cannot predict.
 */
async function put({ machine }: Context, file: string, sha256: string): Promise<string> {
  const { bucket } = machine;
  const key = sourceKey(sha256);
  const upload = (to: string) => step("propose:upload", () => bucket.upload(to, file, { sha256 }));
  // The size is checked first, because the object could be endless.
  const isThere = async (): Promise<boolean> =>
    (await bucket.head(key)).bytes === (await stat(file)).size &&
    (await bucket.hashOf(key)) === sha256;
  if ((await upload(key)) === "done" || (await retryWhileThrottled(isThere))) {
    return key;
  }
  const other = sourceKey(randomBytes(32).toString("hex"));
  say(`${key} already holds other data; the source is stored as ${other}`);
  await upload(other);
  return other;
}

async function proven(
  context: Context,
  { key, sha256, rank }: NamedSource,
  folder: string,
): Promise<Proven> {
  const file = join(folder, "fetched.db");
  await step("propose:verify", () =>
    fetchVerified(context.machine.bucket, { key, sha256 }, file, paths.etcdFolder, () =>
      tryRestore(file, folder, paths.etcdFolder),
    ),
  );
  return { key, sha256, rank, revision: Number(await lastKeyRevision(file)) };
}

/** Test-restores the source before the new generation depends on it. */
async function tryRestore(file: string, folder: string, etcdFolder: string): Promise<void> {
  const dataDirectory = join(folder, "tried");
  const peerUrl = peerUrlOf("127.0.0.1");
  try {
    await restoreSnapshot({
      file,
      dataDirectory,
      etcdFolder,
      bump: 1,
      peerUrl,
      token: "tried",
      member: "m1",
      initialCluster: `m1=${peerUrl}`,
    });
  } finally {
    await rm(dataDirectory, { recursive: true, force: true });
  }
}

/** Key of a source. */
const sourceKey = (sha256: string): string => storage.source(sha256);
