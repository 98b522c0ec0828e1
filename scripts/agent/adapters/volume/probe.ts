/** Finds out whether the data volume answers. Every call here may hang for good, so the caller must not wait for it. */

import { constants, open } from "node:fs/promises";
import { join } from "node:path";

import { paths } from "../os/paths.ts";
import { run } from "../os/process.ts";
import { devicePath, isAttached, isMounted, mountUnderWay } from "./device.ts";

/**
 * Returns when the volume has answered, with an error too: a write if it is mounted, otherwise a read that bypasses the cache. A mount that
 * is under way writes, and is waited for.
 */
export async function probeVolume(volumeId: string): Promise<void> {
  try {
    await mountUnderWay();
    if (await isMounted(volumeId)) {
      const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC;
      const file = await open(join(paths.mount, "lost+found", "probe"), flags, 0o600);
      await file.write("\n").finally(async () => file.close());
    } else if (await isAttached(volumeId)) {
      const input = `if=${devicePath(volumeId)}`;
      await run("dd", [input, "of=/dev/null", "bs=4096", "count=1", "iflag=direct"]);
    }
  } catch {
    // A volume that fails is the main loop's business.
  }
}
