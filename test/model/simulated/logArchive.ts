/** Simulates recovery from the log archive. */

import type { BackupCandidate } from "../../../scripts/agent/decisions/facts.ts";
import type { LogPosition } from "../../../scripts/agent/cluster/logPosition.ts";
import { acting, done, gone } from "../coroutines.ts";
import { assembled } from "../logArchive.ts";
import { read } from "../store.ts";
import { BadObjectError } from "./bucket.ts";

/**
 * Stands for `archive/download.ts`. test/integration/agent/archive/logArchive.test.ts has the real
 * one.
 */
export async function buildDataDirFromArchive(
  _bucket: unknown,
  backup: BackupCandidate,
  { dataDirectory }: { readonly dataDirectory: string },
): Promise<{
  readonly end: LogPosition;
  readonly problems: string[];
  readonly unreadable: string[];
}> {
  const { world, machine } = acting();
  await gone(read(world, machine.member, backup.key));
  if (world.contents.get(backup.sha256)?.readable !== true) {
    throw new BadObjectError(`${backup.key} is not what it was`);
  }
  const { end, writes } = assembled(world, backup);
  const sha256 = world.unique("sha");
  world.contents.set(sha256, { writes, readable: true });
  machine.files.set(dataDirectory, sha256);
  return { end, problems: [], unreadable: [] };
}

// The model has no revisions. test/integration/agent/archive/replayMismatch.test.ts compares them.
export const readNearbyBackupReadings = (): Promise<never[]> => done([]);
export const checkSurvivorAgainstArchive = (): Promise<undefined> => done(undefined);
