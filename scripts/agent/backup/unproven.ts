/** Remembers, on the data volume, this member's backups whose check did not finish. */

import { z } from "zod";

import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";

const unprovenBackupSchema = z.object({ key: z.string(), reason: z.string() });

type UnprovenBackup = z.infer<typeof unprovenBackupSchema>;

/** A damaged list counts as empty, because it must not stop backups or metrics. */
export async function listUnprovenBackups(): Promise<UnprovenBackup[]> {
  try {
    const text = await readFileIfExists(paths.unprovenBackups);
    return z.array(unprovenBackupSchema).parse(JSON.parse(text ?? "[]"));
  } catch {
    return [];
  }
}

/**
 * The caller holds the backup lock. No key is forgotten, because that backup would then count as
 * checked, and let proven ones expire. Only the newest one's reason is ever shown.
 */
export async function noteUnprovenBackup(backup: UnprovenBackup): Promise<void> {
  const earlier = (await listUnprovenBackups()).map(({ key }) => ({ key, reason: "" }));
  await writeFileDurably(paths.unprovenBackups, JSON.stringify([...earlier, backup]));
}
