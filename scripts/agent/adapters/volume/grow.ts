/** Grows the data volume's file system after EC2 has grown the volume. */

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { isOperationalError, withRetries } from "../../../../components/contract/util/retry.ts";
import { getDevicePath, isVolumeMounted, readVolumeIdInUse } from "./device.ts";
import { runOrThrow } from "../os/process.ts";
import { logLine } from "../os/log.ts";

/** How long a device may take to show a size that EC2 has already accepted. */
const deviceResizeTimeoutSeconds = 120;

async function readDeviceBytes(device: string): Promise<number> {
  const text = await runOrThrow("blockdev", ["--getsize64", device]);
  return Number(text.trim());
}

/** Grows a mounted file system to the size of its volume. Does nothing if it fits already. */
export async function growFileSystem({ volume }: MemberConfig): Promise<void> {
  const volumeId = (await readVolumeIdInUse()) ?? volume.id;
  if (await isVolumeMounted(volumeId)) {
    await runOrThrow("resize2fs", [getDevicePath(volumeId)], { timeoutSeconds: 600 });
  }
}

/**
 * Waits until the volume has the desired size, which Pulumi has requested from EC2, and grows the
 * file system. A replacement for a lost volume that is not configured yet may stay smaller.
 */
export async function growToDesiredSize(config: MemberConfig): Promise<void> {
  const { volume } = config;
  const volumeId = (await readVolumeIdInUse()) ?? volume.id;
  if (volumeId === volume.id) {
    const seen = async (): Promise<void> => {
      const gib = (await readDeviceBytes(getDevicePath(volumeId))) / 2 ** 30;
      if (gib < volume.sizeGiB) {
        throw new Error(`${volumeId} has ${gib} GiB here, but should have ${volume.sizeGiB}`);
      }
    };
    await withRetries(
      {
        timeoutSeconds: deviceResizeTimeoutSeconds,
        pauseMs: 1000,
        isTransient: isOperationalError,
      },
      seen,
    );
  } else {
    logLine(`${volumeId} is used instead of ${volume.id}, and keeps its size`);
  }
  await growFileSystem(config);
}
