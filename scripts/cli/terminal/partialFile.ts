/** The temporary file of a download, which gets its final name only once it is checked. */

import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { onExit } from "signal-exit";

/**
 * Passes `use` an empty file beside `file` that only this user can read, and that no other run
 * writes to. Unless `use` renames it, it is removed afterwards, also after Ctrl-C.
 */
export async function withPartialFile<T>(
  file: string,
  use: (partial: string) => Promise<T>,
): Promise<T> {
  const partial = `${file}.${randomBytes(4).toString("hex")}.part`;
  writeFileSync(partial, "", { flag: "wx", mode: 0o600 });
  const remove = (): undefined => {
    rmSync(partial, { force: true });
  };
  const cancelRemovalAtExit = onExit(remove);
  try {
    return await use(partial);
  } finally {
    cancelRemovalAtExit();
    remove();
  }
}
