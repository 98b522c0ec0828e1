/**
 * Detects damaged data: a log that cannot be decoded or that ends before what was committed, a
 * database with broken pages, and keys that differ from the other members'. The damage is noted
 * beside the data, so that no later process starts etcd on it.
 */

import { z } from "zod";

import { listJournalErrors } from "../../cluster/etcdOutput.ts";
import { explainWalBehindDatabase } from "../../cluster/logPosition.ts";
import { detectStaleVolume, type ReachedLogIndex } from "../../cluster/memberReports.ts";
import { checkDatabase, readLastApplied } from "../datadir/database.ts";
import { readWal, type WalFacts } from "../datadir/wal/log.ts";
import { describeFolderVersion, readFileIfExists, writeFileDurably } from "../os/files.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { runProgram } from "../os/process.ts";
import { stopEtcd } from "../os/systemd.ts";

/** Number of crashes of etcd after which its files are checked. */
export const crashesBeforeDataCheck = 3;

/** Caches the facts of the volume's WAL until its files change. */
export class CachedWalFacts {
  #seen: { readonly signature: string; readonly facts: WalFacts | undefined } | undefined;

  /** The facts of the log; undefined when it cannot be read at all. */
  async facts(): Promise<WalFacts | undefined> {
    const signature = await describeFolderVersion(paths.writeAheadLog);
    if (this.#seen?.signature !== signature) {
      let facts: WalFacts | undefined;
      try {
        facts = await readWal(paths.data);
      } catch (error) {
        // A read error is not damage: the disk may just be unresponsive. etcd will fail on it too,
        // and report that.
        logLine(`cannot read the log: ${describeError(error)}`);
      }
      this.#seen = { signature, facts };
    }
    return this.#seen.facts;
  }

  /** Call this when etcd has stopped: a file's time may not show a write just after the reading. */
  forget(): void {
    this.#seen = undefined;
  }
}

/**
 * Finds damage in a stopped etcd's WAL. `reached` is the position that the member last reported to
 * the bucket.
 */
export async function findWalDamage(
  log: Pick<CachedWalFacts, "facts">,
  reached?: ReachedLogIndex,
): Promise<string | undefined> {
  const facts = await log.facts();
  if (facts === undefined) {
    return undefined;
  }
  if (facts.damage !== undefined) {
    return `the write-ahead log: ${facts.damage}`;
  }
  const text = await readFileIfExists(paths.commit);
  const committed = text !== undefined && /^\d{1,19}\n?$/.test(text) ? BigInt(text.trim()) : 0n;
  if (facts.index < committed) {
    return `the write-ahead log ends at entry ${facts.index}, but entry ${committed} was committed`;
  }
  // If the database cannot be read, etcd fails on it when it starts, and the files are checked
  // then.
  const applied = await readLastApplied(paths.data).catch(() => undefined);
  // One case only looks like a log that lost its end: the machine lost power while it was still
  // writing an entry that the others had already committed (etcd 3.6 and 3.7 apply such entries at
  // once). Then an intact member re-joins needlessly; the opposite mistake could lose an
  // acknowledged write.
  return explainWalBehindDatabase(facts, applied) ?? detectStaleVolume(facts, reached);
}

/** Records on the volume why etcd must not start on this data. */
export async function recordDataDamage(reason: string): Promise<void> {
  const line = reason.replaceAll(/[^\x20-\x7e]+/g, " ").slice(0, 500);
  await writeFileDurably(paths.damage, `${line}\n`);
}

/**
 * etcd's last message when its initial corruption check finds other keys on a peer. Either member
 * may be the wrong one.
 */
const hashMismatchPattern = /found data inconsistency with peers?|checkInitialHashKV failed/;

/**
 * etcd's last messages when its files are damaged. Any other message may be due to its settings or
 * surroundings.
 */
const damageLogPatterns: readonly RegExp[] = [
  /crc mismatch/i,
  /checksum (error|mismatch)/i,
  /invalid database/,
  /file size too small/,
  /failed to (open database|unmarshal mvccpb|recover v3 backend|find database snapshot file)/,
  /walpb: /,
  /wal: (file not found|slice bounds|max entry size)/,
  /page \d+ already freed|unexpected fault address|assertion failed/,
  // This panic means that the leader knows of entries that this member has lost.
  /tocommit\(\d+\) is out of range \[lastIndex\(\d+\)\]/,
];

/** @param message an error of etcd, without the data that it quotes */
export function isDamageMessage(message: string): boolean {
  return damageLogPatterns.some((pattern) => pattern.test(message));
}

/**
 * Finds the newest error in etcd's output that shows damaged data. Warnings do not count, because
 * etcd repaired those problems.
 */
export function findDamageLogLine(lines: readonly string[]): string | undefined {
  return listJournalErrors(lines).find(isDamageMessage);
}

/** Why etcd keeps crashing: its files are damaged, or its keys differ from a peer's. */
export type CrashCause =
  { readonly kind: "damage"; readonly reason: string } | { readonly kind: "mismatch" };

/**
 * Stops an etcd that keeps crashing, and checks its files and its last output. Undefined when they
 * show no cause, and then etcd is started again.
 */
export async function diagnoseCrashLoop(log: CachedWalFacts): Promise<CrashCause | undefined> {
  const output = await readCrashOutput();
  await stopEtcd();
  const reason =
    (await findWalDamage(log)) ??
    (await checkDatabase(paths.database, paths.etcdFolder)) ??
    findDamageLogLine(output);
  if (reason !== undefined) return { kind: "damage", reason };
  const hasMismatch = listJournalErrors(output).some((line) => hashMismatchPattern.test(line));
  return hasMismatch ? { kind: "mismatch" } : undefined;
}

/**
 * An entry of systemd's journal. Each start of a unit has an id, which systemd's own lines have in
 * one field and etcd's in another.
 */
const journalEntrySchema = z.object({
  MESSAGE: z.string().catch(""),
  INVOCATION_ID: z.string().optional(),
  _SYSTEMD_INVOCATION_ID: z.string().optional(),
});

/**
 * etcd's output in the runs that have just crashed, the newest line first. systemd counts restarts
 * from the agent's last start, so these runs were on the present data; an earlier one may have been
 * on data that was set aside, or on a disk that has recovered.
 */
async function readCrashOutput(): Promise<string[]> {
  // Read many lines, because stack traces are long.
  const { stdout } = await runProgram("journalctl", [
    "--unit=etcd.service",
    "--boot",
    "--lines=1000",
    "--no-pager",
    "--reverse",
    "--all",
    "--output=json",
    `--output-fields=${Object.keys(journalEntrySchema.shape).join(",")}`,
  ]);
  const runs = new Set<string>();
  const lines: string[] = [];
  for (const text of stdout.split("\n").filter((each) => each.startsWith("{"))) {
    const entry = journalEntrySchema.parse(JSON.parse(text));
    const id = entry._SYSTEMD_INVOCATION_ID ?? entry.INVOCATION_ID;
    if (id !== undefined && runs.add(id).size > crashesBeforeDataCheck) break;
    lines.push(entry.MESSAGE);
  }
  return lines;
}
