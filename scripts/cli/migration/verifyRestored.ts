/** Compares a cluster with the file that it was restored from. */

import {
  KeyspaceFingerprint,
  sampleNames,
  type DatabaseFileSummary,
} from "../../../components/contract/api/migrationData.ts";
import type { FailoverEtcdClient } from "./failoverClient.ts";
import { verifyLeaseTtls } from "./leases.ts";
import type { MigrationVerification, MigrationReporter } from "./migrate.ts";
import type { MigrationSource } from "./preflight.ts";
import { formatCountWithExamples } from "./format.ts";
import { classifyEtcdAlarm } from "./readOnly.ts";
import { listStoredV2Keys, mayHaveV2Keys } from "./v2Keys.ts";

/**
 * Describes a snapshot file as the source of a migration.
 *
 * @param database the path of the database that `file` sums up
 */
export async function inspectFileSource(
  file: DatabaseFileSummary,
  database: string,
  say: (text: string) => void,
): Promise<MigrationSource> {
  const { contents, users, roles, ownKeys, orphans = sampleNames([]) } = file;
  const version = file.version.split(".").slice(0, 2).join(".") || undefined;
  return {
    version,
    revision: BigInt(file.revision),
    contents,
    leases: file.leases.length,
    users,
    roles,
    ownKeys,
    v2Keys: mayHaveV2Keys(version) ? await listStoredV2Keys(database, say) : sampleNames([]),
    orphans: { ...orphans, some: orphans.some.map((key) => Buffer.from(key, "latin1")) },
    alarms: (file.corruptMembers ?? []).map((id) => classifyEtcdAlarm(id, "Corrupt")),
  };
}

/** The revision and time at which the restored generation started. */
export interface RestoredGenerationStart {
  readonly revision: bigint;
  /** A `performance.now()` from before the restore, which bounds how long leases have run. */
  readonly before: number;
}

/**
 * Compares every key with its value, lease, revisions and version, and every lease. Throws if any
 * differs.
 */
export async function verifyRestoredFile(
  etcd: FailoverEtcdClient,
  file: DatabaseFileSummary,
  start: RestoredGenerationStart,
  report: MigrationReporter,
): Promise<MigrationVerification> {
  const ended = await verifyLeaseTtls(etcd, file.leases);
  const early = ended.filter(({ seconds }) => seconds * 1000 > performance.now() - start.before);
  if (early.length > 0) {
    const ids = sampleNames(early.map(({ id }) => BigInt(id).toString(16)));
    throw new Error(
      `in the file, but not in the cluster: ${formatCountWithExamples(ids, "lease")}`,
    );
  }
  // Invite clients only after the lease check: a lease that a client revokes would look lost.
  report.say("Restored. Give your clients the new endpoints now.");
  const fingerprint = new KeyspaceFingerprint();
  let keys = 0;
  for await (const page of etcd.pages(start.revision)) {
    report.now(`comparing: ${keys} of ${file.contents.keys} keys`);
    keys += page.length;
    for (const { key, value, lease, create_revision, mod_revision, version } of page) {
      fingerprint.add(key, value, [lease, create_revision, mod_revision, version]);
    }
  }
  if (keys !== file.contents.keys || fingerprint.value !== file.fingerprint) {
    throw new Error(
      `the cluster's ${keys} keys are not the same as the file's ${file.contents.keys}`,
    );
  }
  return { keys, leases: file.leases.length - ended.length, ended: ended.length };
}
