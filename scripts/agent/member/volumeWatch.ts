/**
 * Watches for a data volume that hangs. It runs beside the main loop and takes no lock, because the
 * loop may be stuck on that volume while it holds the lock.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { publishVolumeHang, readVolumeHangSeconds } from "../adapters/machine/agentState.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { getPendingVolume, type PendingVolume } from "../adapters/volume/attach.ts";
import { isVolumeAttached, readVolumeIdInUse } from "../adapters/volume/device.ts";
import { tagVolumeAsHung, readHangHistory } from "../adapters/volume/hungTags.ts";
import { probeVolume } from "../adapters/volume/probe.ts";
import {
  describeVolumeHang,
  chooseHangAction,
  hangThresholdSeconds,
  type VolumeHangAction,
} from "../decisions/member/hangingVolume.ts";
import { publishHangMetric } from "../upkeep/metrics.ts";
import { abandonVolume, finishAbandoningVolume, terminateHungMachine } from "./abandonVolume.ts";
import { canPeersCommit } from "./peersCanCommit.ts";

/** Interval between polls of a probe that has not returned. */
const hangPollMs = 2000;

/** Seconds that EC2 may take to attach or detach a healthy volume. They do not count as a hang. */
const attachGraceSeconds = 30;

/** One access to the volume that has not returned. */
interface HangingVolumeProbe {
  readonly volumeId: string;
  /** When the hang began, and since when the other members serve, by the monotonic clock. */
  readonly since: number;
  servingSince?: number | undefined;
  readonly answered: Promise<true>;
}

const secondsSince = (ms: number): number => (performance.now() - ms) / 1000;

/**
 * Waits while a volume is attaching or detaching: Linux shows no device for a volume that answers
 * no read. Each of the two phases is timed separately.
 */
async function waitForDevice(pending: PendingVolume): Promise<void> {
  while (
    isDeepStrictEqual(getPendingVolume(), pending) &&
    !(await isVolumeAttached(pending.volumeId))
  ) {
    await sleep(1000);
  }
}

/** Runs one probe to its end, however long: each hanging probe occupies one of Node's threads. */
export async function probeVolumeOnce(machine: Machine): Promise<void> {
  await finishAbandoningVolume(machine);
  const pending = getPendingVolume();
  const volumeId = pending?.volumeId ?? (await readVolumeIdInUse());
  if (volumeId === undefined) return;
  // Continue the count of an earlier agent process, if the hang began before this one started.
  const counted =
    (await readVolumeHangSeconds()) - (pending === undefined ? 0 : attachGraceSeconds);
  const probe = pending === undefined ? probeVolume(volumeId) : waitForDevice(pending);
  const since = performance.now() - 1000 * counted;
  const hang: HangingVolumeProbe = { volumeId, since, answered: probe.then(() => true) };
  let action: VolumeHangAction = "wait";
  while (!(await Promise.race([hang.answered, sleep(hangPollMs, false)]))) {
    const seconds = secondsSince(since);
    if (seconds < hangThresholdSeconds.reported) continue;
    const reason = describeVolumeHang(machine.member, volumeId, action);
    await publishVolumeHang({ seconds, reason }).catch(() => undefined);
    try {
      action = await handleVolumeHang(machine, hang);
    } catch (error) {
      logLine(`volume ${volumeId} hangs, and nothing can be done now: ${describeError(error)}`);
    }
    await Promise.race([hang.answered, sleep(hangPollMs)]);
  }
  await publishVolumeHang(undefined);
}

/**
 * Seconds for which the other members have served without a break. The cluster record must be
 * readable too, because a replacement machine boots from the bucket.
 */
async function measurePeerUptime(
  { bucket, member }: Machine,
  hang: HangingVolumeProbe,
): Promise<number | undefined> {
  const view = await requireClusterRecord(bucket).catch(() => undefined);
  const isServing = view !== undefined && (await canPeersCommit(member, view.record.roster));
  hang.servingSince = isServing ? (hang.servingSince ?? performance.now()) : undefined;
  return hang.servingSince === undefined ? undefined : secondsSince(hang.servingSince);
}

async function handleVolumeHang(
  machine: Machine,
  hang: HangingVolumeProbe,
): Promise<VolumeHangAction> {
  const { volumeId } = hang;
  const servingSeconds = await measurePeerUptime(machine, hang);
  const seconds = secondsSince(hang.since);
  if (seconds < hangThresholdSeconds.serious) return "wait";
  publishHangMetric(machine.clients, machine.cluster).catch((error: unknown) => {
    logLine(`cannot raise the alarm: ${describeError(error)}`);
  });
  if (await finishAbandoningVolume(machine)) return "abandon";
  const history = await readHangHistory(machine, volumeId);
  // The volume is abandoned and detached already; the main loop will replace it.
  if (history.isAbandoned && !history.isAttachedHere) return "abandon";
  const hasStarted = (await readFileIfExists(paths.applied)) !== undefined;
  const action = chooseHangAction({ ...history, seconds, servingSeconds, hasStarted });
  if (action !== "abandon" && action !== "replaceMachine") return action;
  if (action === "replaceMachine" && !history.isAbandoned) {
    await withFailpoints("hang:tag", () => tagVolumeAsHung(machine, volumeId));
  }
  // Check again before acting, because the calls to EC2 may have taken long.
  const isServing = (await measurePeerUptime(machine, hang)) !== undefined;
  if (!isServing || (await Promise.race([hang.answered, sleep(0, false)]))) return "wait";
  const text = describeVolumeHang(machine.member, volumeId, action);
  logLine(text);
  recordEvent("volume", text);
  if (action === "abandon" && !history.isAbandoned) await abandonVolume(machine, volumeId);
  else await terminateHungMachine(machine, volumeId);
  return action;
}
