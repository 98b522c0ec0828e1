/** Backups for the agent's tests. */

import { backupKey, type Backup } from "../../../scripts/agent/cluster/backupKey.ts";

/** A minute, and a fixed noon, in milliseconds. */
export const minute = 60_000;
export const noon = Date.UTC(2026, 0, 2, 12, 0, 0);

/** A backup of m1, taken at noon, with a test's overrides. */
export function backup(changes: Partial<Omit<Backup, "key">> = {}): Backup {
  const parts = {
    member: "m1",
    rank: { generation: 1, term: 2, index: 42 },
    revision: 17,
    takenAt: noon,
    sha256: "a".repeat(64),
    ...changes,
  };
  return { key: backupKey(parts), ...parts };
}
