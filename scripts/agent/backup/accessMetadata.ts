/**
 * Tells a restore whether access control in its data counts only with the agents' marker role. The
 * data cannot tell: access control that a client has turned on looks like that of an older agent.
 * A backup's metadata says so, and is passed on to the sources that are made from it.
 */

import { getHttpStatus } from "../../../components/contract/util/httpStatus.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import { BboltReader, readBucketItems } from "../adapters/datadir/bbolt.ts";
import { markNewData, readUnenforcedMarker } from "../adapters/volume/unenforcedMarker.ts";
import { markerRolePrefix } from "../decisions/upkeep/accessReset.ts";

const markerRoleField = "marker-role";

type AccessMetadata = Readonly<Record<string, string>>;

const requiresMarkerRole: AccessMetadata = { [markerRoleField]: "required" };

/** The metadata for a snapshot that this member has just taken. */
export async function buildAccessMetadata(file: string): Promise<AccessMetadata> {
  const roles = await BboltReader.with(file, (bolt) => readBucketItems(bolt, "authRoles"));
  const isMarked = roles.some(({ key }) => key.toString().startsWith(markerRolePrefix));
  return isMarked || (await readUnenforcedMarker()) === "wasOff" ? requiresMarkerRole : {};
}

export async function readAccessMetadata(bucket: Bucket, key: string): Promise<AccessMetadata> {
  return markerRoleField in (await bucket.head(key)).metadata ? requiresMarkerRole : {};
}

/** Marks the data that this member has restored from a source. */
export async function markRestoredData(bucket: Bucket, sourceKey: string): Promise<void> {
  const metadata = await readAccessMetadata(bucket, sourceKey).catch((error: unknown) => {
    // The data is here already, so a source that is gone since must not keep etcd down.
    if (getHttpStatus(error) === 404) return {};
    throw error;
  });
  await markNewData(markerRoleField in metadata ? "wasOff" : "newData");
}
