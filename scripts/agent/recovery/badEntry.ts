/** Finds the first entry of a member's log on which etcd crashes. */

import { readLastApplied } from "../adapters/datadir/database.ts";
import { readWalOrEmpty } from "../adapters/datadir/wal/log.ts";
import { SandboxExitError } from "../adapters/etcd/sandbox.ts";
import { isInputFailure } from "../adapters/os/process.ts";
import { isDamageMessage } from "../adapters/volume/corruption.ts";
import { rehearseWalReplay, type SurvivorRecoveryOptions } from "../backup/snapshotFromWal.ts";

export interface BadEntry {
  readonly index: bigint;
  /** etcd's fatal line, without clients' data. */
  readonly cause: string;
  readonly lastIndex: bigint;
}

/** Returns undefined if the whole log can be applied. Throws if etcd fails for another reason. */
export async function findBadEntry(
  options: SurvivorRecoveryOptions,
): Promise<BadEntry | undefined> {
  const { index: lastIndex, snapshotIndex } = await readWalOrEmpty(options.dataDirectory);
  const applied = (await readLastApplied(options.dataDirectory))?.index ?? 0n;
  const first = applied > snapshotIndex ? applied : snapshotIndex;
  return bisectLog(first, lastIndex, (upTo) =>
    rehearseWalReplay({ ...options, upTo }).then(() => undefined, requireCrashCause),
  );
}

/**
 * An entry is bad only if the log can be applied up to the one before it, and not with it, twice.
 *
 * @param replay applies the log up to an index, and returns the cause if etcd crashes
 */
export async function bisectLog(
  applied: bigint,
  lastIndex: bigint,
  replay: (upTo: bigint) => Promise<string | undefined>,
): Promise<BadEntry | undefined> {
  const cause = lastIndex > applied ? await replay(lastIndex) : undefined;
  if (cause === undefined) return undefined;
  let [good, bad] = [applied, lastIndex];
  while (bad - good > 1n) {
    const middle = (good + bad) / 2n;
    if ((await replay(middle)) === undefined) good = middle;
    else bad = middle;
  }
  if ((await replay(bad)) !== cause || (await replay(good)) !== undefined) {
    throw new Error(`etcd crashes, but not at one entry of its log: ${cause}`);
  }
  return { index: bad, cause, lastIndex };
}

/** Throws the error again if it is a kill, a timeout, a failure of the machine, or damage. */
export function requireCrashCause(error: unknown): string {
  const exit = error instanceof Error ? error.cause : undefined;
  if (!(exit instanceof SandboxExitError) || exit.fatal === undefined) throw error;
  if (!isInputFailure(exit.ran) || isDamageMessage(exit.ran.stderr)) throw error;
  // etcd gets past a vanished key at its next start.
  if (exit.fatal.vanishedRevision !== undefined) throw error;
  return exit.fatal.text;
}
