/** Resets the permissions that member/accessWatch.ts compares etcd's with. */

import { writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** A new or restored etcd cluster may serve clients before its access control is as configured. */
export async function resetEnforcedPermissions(): Promise<void> {
  await writeFileDurably(paths.enforcedPermissions, JSON.stringify("off"));
}
