/**
 * Repairs an unmounted ext4 file system. After a failed write its superblock records errors until
 * e2fsck has run, and the kernel refuses to grow it.
 */

import { open } from "node:fs/promises";

import { logLine } from "../os/log.ts";
import { runProgram } from "../os/process.ts";
import { recordEvent } from "../machine/eventSpool.ts";

/** Where the superblock has the file system's state, and the bit for errors. */
const superblockState = { offset: 1024 + 58, errors: 2 } as const;

/** e2fsck's highest exit code for a repair, and the one for a device that it cannot use. */
const e2fsckExitCodes = { repaired: 3, notRun: 8 } as const;

/** Long enough for the largest volume: the time depends on its size, not on the data. */
const e2fsckTimeoutSeconds = 3600;

/**
 * Replays the journal, which may hold the only record of an error. A device cannot be checked while
 * a file from before a lazy unmount is open, but it can be mounted.
 */
export async function replayExt4Journal(
  device: string,
): Promise<"clean" | "hasErrors" | "unchecked"> {
  const { code } = await runProgram("e2fsck", ["-p", "-E", "journal_only", device], {
    timeoutSeconds: e2fsckTimeoutSeconds,
  });
  if (code === e2fsckExitCodes.notRun) return "unchecked";
  const file = await open(device);
  const { buffer } = await file
    .read(Buffer.alloc(2), 0, 2, superblockState.offset)
    .finally(() => file.close());
  return code === 0 && (buffer.readUInt16LE() & superblockState.errors) === 0
    ? "clean"
    : "hasErrors";
}

/**
 * Makes the repairs that are safe without an operator, and reports errors that remain. Those do not
 * keep the volume from being mounted: it may have the newest data, and etcd's files are checked anyway.
 */
export async function repairFileSystem(device: string): Promise<void> {
  const { code, stdout, stderr } = await runProgram("e2fsck", ["-p", device], {
    timeoutSeconds: e2fsckTimeoutSeconds,
  });
  const output = `${stdout} ${stderr}`
    .replaceAll(`${device}: `, "")
    .replaceAll(/\s+/g, " ")
    .trim()
    .slice(-300);
  const message =
    code < 0 || code > e2fsckExitCodes.repaired
      ? `the file system has errors that \`e2fsck -p\` cannot repair; see \`etcd-cluster runbook a-file-system-has-errors\`. It ended with ${code}: ${output}`
      : `repaired the file system: ${output}`;
  logLine(message);
  recordEvent("machine", message);
}
