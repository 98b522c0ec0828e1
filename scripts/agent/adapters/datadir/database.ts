/** Reads and checks etcd's database file. */

import { stat } from "node:fs/promises";
import { join } from "node:path";

import { z } from "zod";

import { extractErrorOutput } from "../../cluster/etcdOutput.ts";
import type { RaftEntryId } from "../../cluster/logPosition.ts";
import { BboltReader, MalformedDatabase, type BboltBucket } from "./bbolt.ts";
import { isErrno } from "../os/files.ts";
import { isInputFailure, runProgram } from "../os/process.ts";
import {
  etcdDataPasses,
  scaleTimeoutSeconds,
} from "../../../../components/contract/limits/dataTimeout.ts";
import { withReadAhead } from "./preload.ts";

/** The metadata of an etcd database file. */
export interface DatabaseFacts {
  /** Term of the last entry applied. */
  readonly term: bigint;
  /** Index of the last entry applied. */
  readonly consistentIndex: bigint;
  /** The revision at which etcd would start; undefined when the file has none. */
  readonly revision: bigint | undefined;
  /** Format of the file: "3.6.0" and so on; undefined before etcd 3.6, which does not write it. */
  readonly storageVersion: string | undefined;
  /**
   * raft's configuration after the last entry that changed it, hexadecimal; undefined if the file
   * has none.
   */
  readonly conf: { readonly voters: string[]; readonly learners: string[] } | undefined;
  /**
   * What is wrong with one of the two meta pages. bbolt uses the other, which may be one
   * transaction older.
   */
  readonly damagedMeta: string | undefined;
}

/**
 * Reads an etcd database (`member/snap/db`, or a backup) without changing it. Throws when it is
 * malformed. No process may be writing to the file.
 */
export async function readDatabase(file: string): Promise<DatabaseFacts> {
  return BboltReader.with(file, async (bolt) => {
    const meta = await bolt.bucket("meta");
    if (meta === undefined) {
      throw new MalformedDatabase("a database, but not one of etcd: it has no bucket meta");
    }
    const storageVersion = await meta.get("storageVersion");
    return {
      term: (await readUint64Value(meta, "term")) ?? 0n,
      consistentIndex: (await readUint64Value(meta, "consistent_index")) ?? 0n,
      revision: await readHighestRevision(bolt),
      storageVersion: storageVersion?.toString("latin1"),
      conf: parseConfStateJson(await meta.get("confState")),
      damagedMeta: bolt.damagedMeta,
    };
  });
}

/**
 * The last entry in the database of a data directory; undefined if the database is missing or
 * malformed. Throws if it cannot be read now, which says nothing about its content.
 */
export async function readLastApplied(dataDirectory: string): Promise<RaftEntryId | undefined> {
  try {
    const { term, consistentIndex } = await readDatabase(
      join(dataDirectory, "member", "snap", "db"),
    );
    return { term, index: consistentIndex };
  } catch (error) {
    const isOfDisk = typeof error === "object" && error !== null && "syscall" in error;
    if (isOfDisk && !isErrno(error, "ENOENT")) throw error;
    return undefined;
  }
}

/**
 * The revision to which etcdutl adds a bump: the last key's, even if a compaction's is higher, and
 * 0 without keys.
 */
export async function readLastKeyRevision(file: string): Promise<bigint> {
  const key = await BboltReader.with(file, async (bolt) => (await bolt.bucket("key"))?.lastKey());
  return key === undefined ? 0n : parseRevisionKey(key);
}

/** Index of the last entry applied, from an open database. */
export async function readConsistentIndex(bolt: BboltReader): Promise<bigint> {
  const meta = await bolt.bucket("meta");
  return (meta && (await readUint64Value(meta, "consistent_index"))) ?? 0n;
}

/** The revisions of the last compaction that has finished, and of the last that has begun. */
export async function readCompaction(
  bolt: BboltReader,
): Promise<{ readonly finished: number; readonly compactRevision: number }> {
  const readRevision = async (name: string): Promise<number> => {
    const stored = await (await bolt.bucket("meta"))?.get(name);
    return stored === undefined ? 0 : Number(parseRevisionKey(stored));
  };
  const finished = await readRevision("finishedCompactRev");
  return {
    finished,
    compactRevision: Math.max(finished, await readRevision("scheduledCompactRev")),
  };
}

async function readUint64Value(bucket: BboltBucket, key: string): Promise<bigint | undefined> {
  const value = await bucket.get(key);
  if (value !== undefined && value.length !== 8) {
    throw new MalformedDatabase(`${key} is not a number`);
  }
  return value?.readBigUInt64BE();
}

/**
 * The higher of the last key's revision and the compaction's: compaction removes the last key if
 * that is a tombstone.
 */
export async function readHighestRevision(bolt: BboltReader): Promise<bigint | undefined> {
  const meta = await bolt.bucket("meta");
  const found = [
    await (await bolt.bucket("key"))?.lastKey(),
    await meta?.get("finishedCompactRev"),
    await meta?.get("scheduledCompactRev"),
  ].flatMap((each) => (each === undefined ? [] : [parseRevisionKey(each)]));
  return found.reduce<bigint | undefined>(
    (highest, each) => (highest === undefined || each > highest ? each : highest),
    undefined,
  );
}

/**
 * The revision in a key of the database: the number of the transaction, an underscore, the position
 * in the transaction, and a `t` for a deletion.
 *
 * @throws MalformedDatabase for any other bytes
 */
export function parseRevisionKey(bytes: Buffer): bigint {
  if ((bytes.length !== 17 && bytes.length !== 18) || bytes[8] !== 0x5f) {
    throw new MalformedDatabase("a key that is not a revision");
  }
  return bytes.readBigInt64BE();
}

const memberIdsSchema = z.array(z.string().regex(/^\d{1,20}$/)).nullish();
const confStateSchema = z.object({ voters: memberIdsSchema, learners: memberIdsSchema });

/**
 * Go writes 64-bit member ids as JSON numbers, which a double would round, so they are quoted
 * before parsing.
 */
function parseConfStateJson(value: Buffer | undefined): DatabaseFacts["conf"] {
  if (value === undefined) {
    return undefined;
  }
  try {
    const conf = confStateSchema.parse(JSON.parse(value.toString().replace(/\d+/g, '"$&"')));
    const hexadecimal = (list: readonly string[] | null | undefined): string[] =>
      (list ?? []).map((id) => BigInt(id).toString(16)).sort();
    return { voters: hexadecimal(conf.voters), learners: hexadecimal(conf.learners) };
  } catch {
    throw new MalformedDatabase("the configuration cannot be read");
  }
}

/** The CPU limit for checking a database. A check takes about one second per 100 MiB. */
function getCheckCpuLimitSeconds(bytes: number): number {
  return 3 + Math.ceil(bytes / (8 * 2 ** 20));
}

/**
 * Returns the version of etcdutl, which is also that of the etcd next to it. Throws unless the
 * program runs and is etcdutl: a damaged program, or one for another architecture, would be run as
 * a shell script and exit with any code.
 */
export async function readEtcdutlVersion(program: string): Promise<string> {
  const { stdout, stderr } = await runProgram(program, ["version"]);
  const version = /^etcdutl version: (\d\S*)/.exec(stdout)?.[1];
  if (version === undefined) {
    throw new Error(`${program} cannot be run: ${(stderr || stdout).trim().slice(0, 200)}`);
  }
  return version;
}

/**
 * Checks a whole database, with bbolt's check of all pages and a walk over all keys and values:
 * what `etcdutl snapshot status` does before it prints. A flipped byte inside a value is not found,
 * because bbolt has no checksum there.
 *
 * On a damaged file the check may never end (a page that claims a billion more pages keeps it busy
 * for hours), so its CPU time is limited; a slow disk does not use any.
 * @param passes how many passes over the file to wait for
 * @returns undefined, or why the file is damaged
 * @throws when the check could not be made, which says nothing about the file: it was killed, ran
 * out of time, or the machine failed
 */
export async function checkDatabase(
  file: string,
  etcdFolder: string,
  passes?: number,
): Promise<string | undefined> {
  return (await checkAndHashDatabase(file, etcdFolder, passes)).damage;
}

/** Like `checkDatabase`. An intact file has etcdutl's hash of all its buckets' keys and values. */
export async function checkAndHashDatabase(
  file: string,
  etcdFolder: string,
  passes: number = etcdDataPasses.check,
): Promise<{ readonly damage?: string; readonly hash?: string | undefined }> {
  const { size } = await stat(file);
  const seconds = getCheckCpuLimitSeconds(size);
  const timeoutSeconds = scaleTimeoutSeconds(60 + seconds, size, passes);
  const program = join(etcdFolder, "etcdutl");
  await readEtcdutlVersion(program);
  const check = runProgram(
    "sh",
    ["-c", cpuLimitedSnapshotStatusScript, "sh", String(seconds), program, file],
    {
      timeoutSeconds,
    },
  );
  const ran = await withReadAhead(file, check);
  if (ran.code === 0) {
    return { hash: /"hash":(\d+)/.exec(ran.stdout)?.[1] };
  }
  if (ran.code === sigkillExitCode && parseCpuSeconds(ran.stdout) >= seconds - 1) {
    return { damage: "etcdutl did not reach the end of its pages" };
  }
  const stderr = extractErrorOutput(ran.stderr);
  // A page that leads outside of the file makes etcdutl panic, with a stack of many lines.
  const output = stderr.trim().split("\n").slice(0, 3).join("; ").slice(0, 500);
  if (!isInputFailure({ code: ran.code, stderr })) {
    const malformed = await findMalformedPage(file).catch(() => undefined);
    if (malformed !== undefined) return { damage: malformed };
    throw new Error(`${file} could not be checked: etcdutl ended with ${ran.code}: ${output}`);
  }
  return { damage: output === "" ? `etcdutl ended with ${ran.code}` : output };
}

/**
 * Walks every bucket with little memory. etcdutl's endless check of a damaged page also fills the
 * memory, and on a large file that ends it before its CPU limit does.
 */
async function findMalformedPage(file: string): Promise<string | undefined> {
  return BboltReader.with(file, async (bolt) => {
    try {
      for (const name of await bolt.names()) {
        const pages = (await bolt.bucket(name))?.backwards()[Symbol.asyncIterator]();
        while ((await pages?.next())?.done === false);
      }
      return undefined;
    } catch (error) {
      if (error instanceof MalformedDatabase) return error.message;
      throw error;
    }
  });
}

/**
 * Runs etcdutl under a CPU limit, and prints the CPU time used. That tells a kill by the limit (the
 * file is damaged) from a kill for lack of memory.
 */
const cpuLimitedSnapshotStatusScript =
  'setpriv --pdeathsig KILL -- prlimit --cpu="$1" -- "$2" snapshot status "$3" -w json; code=$?; times; exit "$code"';

/** The exit code that a shell reports for a killed program. */
const sigkillExitCode = 128 + 9;

/** Adds up user and system time from the shell's `times`, as in `0m1.230000s 0m0.120000s`. */
function parseCpuSeconds(printed: string): number {
  const last = printed.trim().split("\n").at(-1) ?? "";
  return [...last.matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
    0,
  );
}
