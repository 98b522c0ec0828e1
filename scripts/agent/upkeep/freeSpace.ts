/**
 * Checks that a member's volume has room for the copy that a defragmentation writes. A member that
 * is short of space reports that in the bucket, because etcd accepts no writes during NOSPACE.
 */

import { readdir, statfs } from "node:fs/promises";

import { z } from "zod";

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { replaceOwnObject } from "../adapters/aws/reportStore.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { withTimeout } from "../adapters/os/timeout.ts";
import { formatMebibytes } from "../decisions/space/noSpace.ts";

const freeSpaceReportSchema = z.object({ spareBytes: z.number().min(0), at: z.number() });

/** The interval between free space reports, and how long a report stays valid. */
const freeSpaceReportTimingMs = { every: 4000, valid: 20_000 } as const;

/** The volume's free bytes, less a reserve for one WAL file, or for a running backup or drill. */
async function measureSpareBytes(): Promise<number> {
  const { bavail, bsize } = await statfs(paths.mount);
  const names = await readdir(paths.upkeep).catch(() => []);
  // The temporary copy of a small file has a suffix after ".json".
  const isBusy = names.some((name) => !name.includes(".json"));
  return Math.max(0, bavail * bsize - (isBusy ? 512 : 64) * 2 ** 20);
}

/** Reports this member's free space while a copy of its database may not fit. */
export class FreeSpaceReporter {
  readonly #machine: Machine;
  #nextAt = 0;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Writes a free space report to the bucket if one is due and space is short. Never throws. */
  async report(dbBytes: number): Promise<void> {
    if (performance.now() < this.#nextAt) return;
    this.#nextAt = Infinity;
    const { bucket, member } = this.#machine;
    try {
      const spareBytes = await measureSpareBytes();
      if (spareBytes >= dbBytes) return;
      const text = `${JSON.stringify({ spareBytes, at: Date.now() })}\n`;
      await replaceOwnObject(bucket, bucketKeys.freeSpace(member), text);
    } catch (error) {
      logLine(`cannot report the volume's free space: ${describeError(error)}`);
    } finally {
      this.#nextAt = performance.now() + freeSpaceReportTimingMs.every;
    }
  }
}

async function readSpareBytes({ bucket }: Machine, member: string): Promise<number> {
  const object = await withTimeout(2, "reading a report", bucket.get(bucketKeys.freeSpace(member)));
  const { spareBytes, at } = freeSpaceReportSchema.parse(JSON.parse(object?.text ?? "null"));
  return Math.abs(Date.now() - at) < freeSpaceReportTimingMs.valid ? spareBytes : Infinity;
}

/**
 * Throws if a member is known to lack the space to defragment. An unreadable report does not block
 * it, so that clearing NOSPACE never waits for S3.
 */
export async function requireSpaceToDefragment(
  machine: Machine,
  member: string,
  inUseBytes: number,
): Promise<void> {
  const spareBytes =
    member === machine.member
      ? await measureSpareBytes()
      : await readSpareBytes(machine, member).catch(() => Infinity);
  if (spareBytes < inUseBytes) {
    throw new Error(
      `defragmenting ${member} needs ${formatMebibytes(inUseBytes)}, but its volume has ${formatMebibytes(spareBytes)} to spare. Remedy: wait for its backup or drill to end, or raise volumeSizeGiB`,
    );
  }
}
