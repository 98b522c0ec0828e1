/**
 * The member's volume as a block device: its content, mounting, and formatting. Nothing here
 * deletes data.
 */

import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

import type { VolumeContents } from "../../cluster/volumeMarker.ts";
import { isErrno, readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow, runProgram } from "../os/process.ts";
import { stopEtcd } from "../os/systemd.ts";
import { classifyVolumeContent } from "./filesystem.ts";
import { repairFileSystem, replayExt4Journal } from "./fsck.ts";

/**
 * The path under which udev shows a volume (by the EBS controller's serial number), whatever the
 * order in which devices came up. Newer versions of udev add a link with the NVMe namespace, and
 * call the one without it obsolete.
 */
export function getDevicePath(volumeId: string): string {
  const link = `${paths.devices}/nvme-Amazon_Elastic_Block_Store_${volumeId.replace("-", "")}`;
  return existsSync(`${link}_1`) ? `${link}_1` : link;
}

/**
 * Id of the volume that this machine uses for its member, which may differ from the configured one;
 * undefined before there is one.
 */
export async function readVolumeIdInUse(): Promise<string | undefined> {
  return (await readFileIfExists(paths.volume))?.trim();
}

/** Whether the volume is attached, as the machine sees it. */
export async function isVolumeAttached(volumeId: string): Promise<boolean> {
  return (await readVolumeDeviceNumber(volumeId)) !== undefined;
}

async function readVolumeDeviceNumber(volumeId: string): Promise<number | undefined> {
  return readBlockDeviceNumber(getDevicePath(volumeId));
}

/** Number of a block device; undefined when there is none. */
async function readBlockDeviceNumber(path: string): Promise<number | undefined> {
  try {
    const found = await stat(path);
    return found.isBlockDevice() ? found.rdev : undefined;
  } catch {
    return undefined;
  }
}

/**
 * What is mounted at the mount point: this volume, nothing, another device, or a device that is
 * gone. If EC2 detaches a volume from a running machine, its mount remains, and the same volume
 * comes back as another device.
 */
async function classifyMountPoint(
  volumeId: string,
): Promise<"volume" | "nothing" | "other" | "gone"> {
  await mkdir(paths.mount, { recursive: true });
  const shown = (await stat(paths.mount)).dev;
  if (shown === (await readVolumeDeviceNumber(volumeId))) {
    return "volume";
  }
  if (shown === (await stat(dirname(paths.mount))).dev) {
    return "nothing";
  }
  // A file system without a device, such as a tmpfs, has major number 0.
  const hasDevice = (shown & 0xfff00) !== 0;
  return hasDevice && !(await listAttachedDeviceNumbers()).includes(shown) ? "gone" : "other";
}

/**
 * Lists the device numbers of all attached disks that have an id, including the root disk and its
 * partitions.
 */
async function listAttachedDeviceNumbers(): Promise<(number | undefined)[]> {
  const names = await readdir(paths.devices);
  return Promise.all(names.map((name) => readBlockDeviceNumber(join(paths.devices, name))));
}

export async function isVolumeMounted(volumeId: string): Promise<boolean> {
  return (await classifyMountPoint(volumeId)) === "volume";
}

/**
 * Stops etcd, which has files open on the volume, and unmounts even if the device no longer
 * responds.
 */
async function stopEtcdAndUnmount(): Promise<void> {
  await stopEtcd();
  await runOrThrow("umount", ["--lazy", paths.mount]);
}

/** Makes sure that nothing on this machine uses a volume before it is detached. */
export async function releaseVolume(volumeId: string): Promise<void> {
  if (await isVolumeMounted(volumeId)) {
    await stopEtcdAndUnmount();
  }
}

/**
 * Whether the mounted file system can be written to. After a failed write it stays read-only until
 * it is mounted again, even if the disk works again.
 */
async function isMountWritable(): Promise<boolean> {
  try {
    await rmdir(await mkdtemp(join(paths.mount, "lost+found", "probe-")));
    return true;
  } catch (error) {
    return !isErrno(error, "EROFS") && !isErrno(error, "EIO");
  }
}

/**
 * Mounts an attached ext4 volume and classifies its content; undefined if it has no file system.
 *
 * @param doubtful whether etcd keeps failing on the volume
 */
export async function mountAndInspectVolume(
  volumeId: string,
  doubtful = false,
): Promise<VolumeContents | undefined> {
  const state = await classifyMountPoint(volumeId);
  const refuses = state === "volume" && doubtful && !(await isMountWritable());
  if (state === "gone" || refuses) {
    await stopEtcdAndUnmount();
    const what = refuses ? "the file system is read-only" : "the mounted device is gone";
    return { kind: "notAttachable", reason: `${what}; mounts ${volumeId}` };
  }
  if (state === "other") {
    return {
      kind: "unknown",
      reason: `a device other than ${volumeId} is mounted on ${paths.mount}`,
    };
  }
  if (state === "nothing") {
    const device = getDevicePath(volumeId);
    const content = await probeDeviceContent(device);
    if (content === undefined) {
      return undefined;
    }
    if (content !== "ext4") {
      return { kind: "unknown", reason: `${device} holds ${content}` };
    }
    // The replay writes, so it may hang like a mount. The repair's time grows with the volume, and
    // must not count as a hang.
    const replay = replayExt4Journal(device);
    mountInProgress = replay;
    if ((await replay) === "hasErrors") await repairFileSystem(device);
    await mountDataVolume(device);
  }
  return classifyVolumeContent(paths.mount);
}

/**
 * Signatures that blkid sometimes finds in random bytes: 40 times in 507,905 samples (util-linux
 * 2.38.1). They are two bytes long, and none belongs to a format in which a Linux machine keeps
 * data.
 */
const weakBlkidSignatures = {
  types: ["hfsplus", "jbd", "jmicron_raid_member", "ext4dev"],
  partitionTables: ["PMBR"],
};

/**
 * The content of a device, by its signatures: the type of a file system, of a volume group, a RAID
 * or swap, or a partition table; undefined without any. Bytes without a signature count as nothing,
 * because an encrypted volume may read as random bytes where it was never written.
 */
export async function probeDeviceContent(device: string): Promise<string | undefined> {
  const probe = await runProgram("blkid", [
    "-p",
    "--match-types",
    `no${weakBlkidSignatures.types.join(",")}`,
    "-o",
    "export",
    "-s",
    "TYPE",
    "-s",
    "PTTYPE",
    device,
  ]);
  const value = (key: string): string | undefined =>
    new RegExp(`^${key}=(.+)$`, "m").exec(probe.stdout)?.[1];
  switch (probe.code) {
    case 0: {
      const table = value("PTTYPE");
      const isTable = table !== undefined && !weakBlkidSignatures.partitionTables.includes(table);
      return value("TYPE") ?? (isTable ? `partitions (${table})` : undefined);
    }
    case 2:
      // blkid also exits with 2 if it cannot read the device. Reading both ends throws in that
      // case.
      await runOrThrow("head", ["--bytes=64K", device]);
      await runOrThrow("tail", ["--bytes=64K", device]);
      return undefined;
    default:
      return `something that blkid cannot identify (exit code ${probe.code})`;
  }
}

/**
 * With data_err=abort, ext4 stops after a failed write until it is mounted again. In Debian 13's
 * kernel that covers neither overwrites nor preallocated space, which is how etcd writes; for
 * those, etcd.service drops the cached pages.
 */
async function mountDataVolume(device: string): Promise<void> {
  const options = "noatime,nodev,nosuid,noexec,data_err=abort";
  mountInProgress = runOrThrow("mount", ["-t", "ext4", "-o", options, device, paths.mount]);
  await mountInProgress;
}

let mountInProgress: Promise<unknown> = Promise.resolve();

/** Waits for a mount that this process has started, if any. */
export async function waitForPendingMount(): Promise<void> {
  await mountInProgress.catch(() => undefined);
}

/**
 * Formats a blank volume, unless it has a file system, and mounts it. The caller knows that the
 * volume was never recorded as used and that EC2 created it blank. Just before formatting, this
 * checks once more that it is empty.
 */
export async function formatAndMountBlankVolume(volumeId: string): Promise<void> {
  if ((await classifyMountPoint(volumeId)) === "volume") {
    return;
  }
  const device = getDevicePath(volumeId);
  const content = await probeDeviceContent(device);
  if (content !== undefined) {
    throw new Error(`${device} is not blank: it holds ${content} and is not formatted`);
  }
  // No discard: a new EBS volume does not need it, and on a large one it takes time. etcd's files
  // are few and large.
  await runOrThrow("mkfs.ext4", ["-q", "-E", "nodiscard", "-m", "0", device], {
    timeoutSeconds: 120,
  });
  await mountDataVolume(device);
}
