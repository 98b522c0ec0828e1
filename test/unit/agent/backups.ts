/** Backups for the agent's tests. */

import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import type { BackupInfo } from "../../../scripts/agent/cluster/backupKey.ts";

/** A minute, and a fixed noon, in milliseconds. */
export const minute = 60_000;
export const noon = Date.UTC(2026, 0, 2, 12, 0, 0);

/** A backup of m1, taken at noon, with a test's overrides. */
export function backup(changes: Partial<Omit<BackupInfo, "key">> = {}): BackupInfo {
  const parts = {
    member: "m1",
    rank: { generation: 1, term: 2, index: 42 },
    revision: 17,
    takenAt: noon,
    sha256: "a".repeat(64),
    ...changes,
  };
  return { key: buildBackupKey(parts), ...parts };
}
