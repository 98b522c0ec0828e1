/**
 * The restore step of `migrate in`: from a file, or from the cluster's own data to raise revisions.
 */

import { createReadStream, statSync } from "node:fs";
import {
  maxQuotaBytes,
  memberRestorePasses,
  scaleTimeoutSeconds,
} from "../../../components/contract/limits/dataTimeout.ts";
import type {
  AgentResponse,
  AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { formatPercent, readRecordSummary } from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import type { SnapshotFileInfo } from "../migration/snapshotFile.ts";
import { callAgent } from "../remote/agentCalls.ts";
import type { SshSession } from "../remote/sshSession.ts";
import { callAgentVerify, detectClusterIdMismatch } from "../remote/verification.ts";
import { requireBackupBucket, getClusterName, type ClusterStackOutputs } from "../stack/outputs.ts";
import { pickFollowerOrAny } from "../status/members.ts";
import { describeInterruption } from "../terminal/interruption.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { readBucketKmsKey, putExpiringObject } from "./importCopy.ts";
import { findPlanDrift, planClusterRestore, type ClusterRestorePlan } from "./plan.ts";
import { queryRestoreReports } from "./survey.ts";
import { switchGeneration } from "./switch.ts";

/** Long enough for the members to restore the largest database. */
const restoreVerifyTimeoutSeconds = scaleTimeoutSeconds(900, maxQuotaBytes, memberRestorePasses);

export interface ClusterSshContext {
  readonly stack: ClusterStackOutputs;
  readonly session: SshSession;
}

/** The data that a member has prepared for the migration's restore. */
export interface PreparedMigrationRestore extends AgentResponse<"move-in"> {
  readonly plan: ClusterRestorePlan;
  readonly worker: string;
}

/** Plans the restore. A migration does not fence members, so all of them must be serving. */
async function planMigrationRestore(cluster: ClusterSshContext): Promise<ClusterRestorePlan> {
  const members = await queryRestoreReports(cluster);
  const plan = planClusterRestore(members, []);
  if (plan.hasQuorum && plan.present.length === members.length) return plan;
  throw new Error(
    "the cluster restarts for a move, so every member has to serve: see `etcd-cluster status`, and run this again when all are healthy",
  );
}

/**
 * Prepares the next generation's data while the cluster serves: a file's data, or the cluster's own
 * with its revision raised above `from`.
 */
export async function prepareMigrationRestore(
  cluster: ClusterSshContext,
  from: SnapshotFileInfo | bigint,
): Promise<PreparedMigrationRestore> {
  const { stack, session } = cluster;
  const plan = await planMigrationRestore(cluster);
  const worker = await pickFollowerOrAny(session, stack.members);
  const options: AgentCommandOptions<"move-in"> =
    typeof from === "bigint"
      ? { above: from.toString() }
      : { file: await uploadDatabaseFile(stack, from) };
  return { ...(await callAgent(session, worker, "move-in", options)), plan, worker };
}

async function uploadDatabaseFile(
  stack: ClusterStackOutputs,
  { path, sha256 }: SnapshotFileInfo,
): Promise<string> {
  const [client, bucket] = [createS3Client(), requireBackupBucket(stack)];
  const place = {
    bucket,
    keyArn: await readBucketKmsKey(client, bucket),
    key: bucketKeys.movedFile(sha256),
  };
  const { size } = statSync(path);
  let sent = 0;
  await progressReporter.during(
    () => `uploading, ${formatPercent(sent, size)}`,
    async () => putExpiringObject(client, place, createReadStream(path), (bytes) => (sent = bytes)),
  );
  return sha256;
}

/**
 * Starts the next generation from the prepared data, and waits until every member serves it.
 * Returns the amount by which the revision was bumped.
 *
 * @param onStep is told when the switch may begin, and when it has been made
 */
export async function applyMigrationRestore(
  cluster: ClusterSshContext,
  { plan, worker, source, index }: PreparedMigrationRestore,
  onStep: (step: "switching" | "switched") => void,
): Promise<bigint> {
  const { stack, session } = cluster;
  if (source === undefined)
    throw new Error("the data is larger than the quota: raise backendQuotaGiB");
  const change = findPlanDrift(plan, await planMigrationRestore(cluster));
  if (change !== undefined)
    throw new Error(`nothing was changed, because meanwhile ${change}. Run this again`);
  const request = { cluster: getClusterName(stack), plan, worker, source, copy: undefined };
  onStep("switching");
  const generation = await switchGeneration(session, { ...request, unchangedSince: index });
  onStep("switched");
  printProgress(`generation ${generation} has begun; the members restore its data`);
  const record = await readRecordSummary(createS3Client(), requireBackupBucket(stack));
  const verdicts = await Promise.all(
    stack.members.map(async ({ name }) =>
      callAgentVerify(session, name, restoreVerifyTimeoutSeconds),
    ),
  );
  const problems = [
    ...verdicts.flatMap((each) => ("failure" in each ? [`${each.member}: ${each.failure}`] : [])),
    ...[detectClusterIdMismatch(verdicts) ?? []].flat(),
  ];
  if (problems.length > 0) {
    const failure = `generation ${generation} is not verified:\n  ${problems.join("\n  ")}`;
    throw new Error(describeInterruption(failure));
  }
  return BigInt(record.source.bump ?? 0);
}
