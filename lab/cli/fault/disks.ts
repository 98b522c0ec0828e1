/** Disk faults that keep the synced data: stalls, write errors, full disks, power cuts. */

import { execa } from "execa";
import { killMachines } from "./actions.ts";
import { lastingly } from "./inside.ts";
import { folderIn, machineOf, type Member } from "./members.ts";

/** The disks of a machine that can be filled, each with a folder for the file. */
export const Full = { data: "var/lib/etcd/lost+found", root: "var/tmp" } as const;

/** Starts something on each of some members, and returns how to end it on all of them. */
async function withEach(
  members: readonly Member[],
  begin: (member: Member) => Promise<() => Promise<void>>,
): Promise<() => Promise<void>> {
  const ends = await Promise.all(members.map(begin));
  return async () => {
    await Promise.all(ends.map((end) => end()));
  };
}

/**
 * Blocks writes to the members' data volumes. A writing process waits, and cannot be killed meanwhile; cached data can still be read. The
 * open folder leads to the file system even after the machine has unmounted it.
 */
export function stallVolumes(members: readonly Member[]): Promise<() => Promise<void>> {
  return withEach(members, (member) =>
    lastingly(
      'exec 3<"$1"; fsfreeze --freeze /dev/fd/3',
      "fsfreeze --unfreeze /dev/fd/3",
      folderIn(member, "var/lib/etcd"),
    ),
  );
}

/** Every write to the members' data volumes fails with an I/O error; they can be read. */
export function failWrites(members: readonly Member[]): Promise<() => Promise<void>> {
  return withEach(members, (member) => {
    const { volumeFile } = machineOf(member);
    if (volumeFile === undefined) throw new Error(`${member.name}: no data volume is attached`);
    return lastingly('chattr +i "$1"', 'chattr -i "$1"', volumeFile);
  });
}

/** A disk of the members' machines is full. */
export function fillDisks(
  members: readonly Member[],
  disk: keyof typeof Full,
): Promise<() => Promise<void>> {
  return withEach(members, (member) =>
    lastingly(
      // What was deleted becomes free when it is synced. Most is reserved at once, which costs the host nothing; then the rest is written.
      `sync -f "$1"
       free=$(($(stat -f -c '%a * %S' "$1") >> 20))
       [ "$free" -lt 17 ] || fallocate --length $((free - 16))M "$1/most"
       # Writing back frees blocks that ext4 had reserved for it.
       for pass in 1 2 3; do
         sync -f "$1"
         dd if=/dev/zero of="$1/rest" bs=4k oflag=append conv=notrunc status=none 2>/dev/null || :
       done`,
      'rm -f "$1/most" "$1/rest"',
      folderIn(member, Full[disk]),
    ),
  );
}

/** Ends a file system as a power cut does: data that was not synced is lost, and nothing more is written (EXT4_IOC_SHUTDOWN). */
const shutdown = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))`;

/** Drops what the members' data volumes have not synced, as a power failure does. Processes that use them get errors. */
export async function loseUnsynced(members: readonly Member[]): Promise<void> {
  const folders = members.map((member) => folderIn(member, "var/lib/etcd"));
  await Promise.all(folders.map((folder) => execa("python3", ["-c", shutdown, folder])));
}

/** Cuts the power of the members' machines, all at once. Returns the ids of the machines. */
export async function cutPower(members: readonly Member[]): Promise<string[]> {
  await loseUnsynced(members);
  return killMachines(members);
}
