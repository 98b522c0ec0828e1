/** The claim of the machine that uses the volume. The volume must be mounted. */

import { rm } from "node:fs/promises";

import { volumeClaimSchema, type VolumeClaim } from "../../cluster/volumeMarker.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";

/** A damaged claim counts as none, so that the next one replaces it. */
export async function readVolumeClaim(): Promise<VolumeClaim | undefined> {
  const text = await readFileIfExists(paths.claim);
  if (text === undefined) return undefined;
  try {
    return volumeClaimSchema.parse(JSON.parse(text));
  } catch (error) {
    logLine(`${paths.claim} is damaged, and will be replaced: ${describeError(error)}`);
    return undefined;
  }
}

export async function writeVolumeClaim(claim: VolumeClaim): Promise<void> {
  await writeFileDurably(paths.claim, JSON.stringify(claim));
}

/** Tells the next machine that this one was not lost. Never throws: it only saves a false alarm. */
export async function removeVolumeClaim(): Promise<void> {
  await rm(paths.claim, { force: true }).catch((error: unknown) => {
    logLine(`the next machine will report this one as lost: ${describeError(error)}`);
  });
}
