/** Removes from another cluster's snapshot what was meant for that cluster alone. */

import { rename } from "node:fs/promises";

import {
  etcdAdminUsers,
  etcdRootUser,
} from "../../../../components/contract/access/accessControl.ts";
import { readStoredAuthState, type StoredAuthState } from "./authBuckets.ts";
import { BboltReader, readBucketItems } from "./bbolt.ts";
import { writeBboltDatabase, type SortedKeyValues } from "./bboltWriter.ts";
import { hasMoveAlarm, isMoveAlarmItem } from "./moveAlarm.ts";
import { appendSnapshotHash } from "./snapshotFile.ts";

/**
 * Rewrites the snapshot without its users and roles, and without the alarm of `migrate out`, if it
 * has any. Access control is off in the result, and the agents turn it on if it is configured.
 *
 * @param isOwn whether it is this cluster's own data, from the second region, which keeps its users
 */
export async function cleanImportedSnapshot<Snapshot extends { file: string; sha256: string }>(
  snapshot: Snapshot,
  isOwn: boolean,
  log: (line: string) => void,
): Promise<Snapshot> {
  const { file } = snapshot;
  const isReadOnly = await hasMoveAlarm(file);
  const hasUsers = !isOwn && hasAccessSettings(await readStoredAuthState(file));
  if (!isReadOnly && !hasUsers) return snapshot;
  if (isReadOnly) {
    log(
      "`migrate out` had made the other cluster read-only, so another etcd may have newer data. The copy accepts writes",
    );
  }
  if (hasUsers) log("the copy leaves out the other cluster's users and roles");
  const rewritten = `${file}.cleaned`;
  await BboltReader.with(file, async (bolt) => {
    const buckets = new Map<string, SortedKeyValues>();
    for (const name of await bolt.names()) {
      buckets.set(name, (await bolt.bucket(name))?.from(Buffer.of()) ?? []);
    }
    for (const name of hasUsers ? ["auth", "authUsers", "authRoles"] : []) buckets.set(name, []);
    const alarms = (await readBucketItems(bolt, "alarm")).filter((item) => !isMoveAlarmItem(item));
    await writeBboltDatabase(rewritten, buckets.set("alarm", alarms));
  });
  await rename(rewritten, file);
  return { ...snapshot, sha256: await appendSnapshotHash(file) };
}

/** Every cluster has the administrators, which allow nothing while access control is off. */
function hasAccessSettings({ enabled, users, roles }: StoredAuthState): boolean {
  return (
    enabled ||
    users.some((user) => !etcdAdminUsers.includes(user)) ||
    roles.some((role) => role !== etcdRootUser)
  );
}
