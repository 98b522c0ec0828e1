/**
 * Tells a restore whether access control in its data counts only with the agents' marker role. The
 * data cannot tell: access control that a client has turned on looks like that of an older agent.
 * A backup's metadata says so, and is passed on to the sources that are made from it.
 */

import { join } from "node:path";

import { ignoreNotFound } from "../adapters/aws/objectStore.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { readStoredAuthState } from "../adapters/datadir/authBuckets.ts";
import { paths } from "../adapters/os/paths.ts";
import { markNewData, readUnenforcedMarker } from "../adapters/volume/unenforcedMarker.ts";
import { deriveMarkerRole, markerRolePrefix } from "../decisions/upkeep/accessReset.ts";

const markerRoleField = "marker-role";

export type AccessMetadata = Readonly<Record<string, string>>;

const requiresMarkerRole: AccessMetadata = { [markerRoleField]: "required" };

/** The metadata for a snapshot of this member's own data. */
export async function buildAccessMetadata(file: string): Promise<AccessMetadata> {
  const { roles } = await readStoredAuthState(file);
  const isMarked = roles.some((role) => role.startsWith(markerRolePrefix));
  const isRequired = isMarked || (await readUnenforcedMarker()) === "wasOff";
  return isRequired ? requiresMarkerRole : {};
}

export async function readAccessMetadata(bucket: Bucket, key: string): Promise<AccessMetadata> {
  return markerRoleField in (await bucket.head(key)).metadata ? requiresMarkerRole : {};
}

/** Marks the data that this member has restored from a source. */
export async function markRestoredData(
  bucket: Bucket,
  sourceKey: string,
  clusterUid: string,
): Promise<void> {
  const { enabled, roles } = await readStoredAuthState(join(paths.restoring, "member/snap/db"));
  if (!enabled) return markNewData("wasOff");
  if (roles.includes(deriveMarkerRole(clusterUid))) return markNewData("newData");
  // The data is here already, so a source that is gone since must not keep etcd down.
  const metadata = (await readAccessMetadata(bucket, sourceKey).catch(ignoreNotFound)) ?? {};
  await markNewData(markerRoleField in metadata ? "wasOff" : "newData");
}
