/** Rewrites a stopped etcd's log as recovery does. */

import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { copyWalAsCommitted } from "../../../scripts/agent/adapters/datadir/wal/copy.ts";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";

/** Replaces the log with a copy in which every entry is committed. */
export async function commitAllWalEntries(dataDirectory: string): Promise<void> {
  const { memberId = "" } = await readWal(dataDirectory);
  const copy = join(dataDirectory, "copy");
  const wal = join("member", "wal");
  await copyWalAsCommitted(dataDirectory, copy, BigInt(`0x${memberId}`));
  rmSync(join(dataDirectory, wal), { recursive: true });
  renameSync(join(copy, wal), join(dataDirectory, wal));
  rmSync(copy, { recursive: true });
}
