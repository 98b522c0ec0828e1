/**
 * Abandons a hanging volume, in steps that survive a crash or a failed call. A file on the root
 * disk blocks etcd's start; it is written before the volume is tagged, and removed once the outcome
 * is known.
 */

import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import type { Machine } from "../adapters/machine/desiredState.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { tagVolumeAsAbandoned, readHangHistory } from "../adapters/volume/hungTags.ts";
import { planAbandonResume } from "../decisions/member/hangingVolume.ts";
import { terminateThisMachine } from "../rollout/replaceMachine.ts";

/** When tagging the volume was last attempted, by the monotonic clock; 0 is process start. */
let tagRequestedAtMs = 0;

/** Terminates the machine without an OS shutdown, which would block on the hanging volume. */
export async function terminateHungMachine(machine: Machine, volumeId: string): Promise<void> {
  await withFailpoints("hang:terminate", () =>
    terminateThisMachine(machine, `volume ${volumeId} hangs`, { SkipOsShutdown: true }),
  );
}

/** Tags the volume as abandoned, and terminates the machine if the volume is attached to it. */
export async function abandonVolume(machine: Machine, volumeId: string): Promise<void> {
  await withFailpoints("hang:note", () => writeFileDurably(paths.abandoning, volumeId));
  // Do not wait for etcd to stop: a process that is blocked on the volume cannot exit.
  await Promise.race([stopEtcd(0).catch(() => undefined), sleep(1000)]);
  try {
    await withFailpoints("hang:tag", () => tagVolumeAsAbandoned(machine, volumeId));
  } finally {
    tagRequestedAtMs = performance.now();
  }
  // Record the tag locally too, because EC2 may describe the volume without it for a while.
  await writeFileDurably(paths.abandoning, `${volumeId} tagged`);
  await finishAbandoningVolume(machine);
}

/**
 * Continues what `abandonVolume` has begun, if anything. Returns whether the volume is abandoned.
 */
export async function finishAbandoningVolume(machine: Machine): Promise<boolean> {
  const [volumeId, tagged] = (await readFileIfExists(paths.abandoning))?.split(" ") ?? [];
  if (volumeId === undefined) return false;
  const requestSecondsAgo = (performance.now() - tagRequestedAtMs) / 1000;
  const history = await readHangHistory(machine, volumeId);
  const wasTagged = tagged !== undefined;
  const next = planAbandonResume({ ...history, wasTagged, requestSecondsAgo });
  if (next === "terminate") await terminateHungMachine(machine, volumeId);
  if (next === "done") await rm(paths.abandoning);
  return wasTagged || history.isAbandoned;
}
