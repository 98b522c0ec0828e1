/** The end of a restore, also of an interrupted one: gives back fenced members, and verifies. */

import {
  maxQuotaBytes,
  memberRestorePasses,
  scaleTimeoutSeconds,
} from "../../../components/contract/limits/dataTimeout.ts";
import { parseRaisedIndex } from "../../../components/contract/stored/raisedLog.ts";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";
import { readRecordSummary } from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { getAwsApiConfig } from "../aws/credentials.ts";
import { listFencingProblems, unfenceMembers } from "../aws/fencing.ts";
import type { SshSession } from "../remote/sshSession.ts";
import { callAgentVerify, detectClusterIdMismatch } from "../remote/verification.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import {
  getClusterName,
  requireBackupBucket,
  resolveMemberNames,
  type ClusterStackOutputs,
} from "../stack/outputs.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { restartCachingClientsAdvice, restartPasswordClientsAdvice } from "../terminal/advice.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { exitCodes, printJson, printProgress, printResult } from "../terminal/output.ts";
import type { ClusterRestorePlan } from "./plan.ts";
import { buildFenceFlags, formatCheckCommands, type RestoreNotes } from "./restoreNotes.ts";
import type { RestoreSourceOptions } from "./source.ts";

export interface RestoreCommandOptions extends RestoreSourceOptions {
  readonly fence?: readonly string[] | undefined;
  readonly confirm?: string | undefined;
  readonly json?: boolean | undefined;
  /** Applies twice: to fencing, and to waiting for the members to come back. */
  readonly timeoutSeconds: number;
  /** The default timeout grows with the restored data; one that the operator has set does not. */
  readonly hasDefaultTimeout: boolean;
}

export interface RestoreContext {
  readonly stack: ClusterStackOutputs;
  readonly session: SshSession;
  readonly options: RestoreCommandOptions;
  readonly confirmation: OperatorConfirmation;
  /** The members named by `--fence`. */
  readonly named: readonly string[];
  readonly notes: RestoreNotes;
}

/** Finishes an interrupted restore that had already begun the new generation. */
export async function resumeRestore(
  run: RestoreContext,
  plan: ClusterRestorePlan,
  reason: string,
): Promise<number> {
  const { stack, confirmation, notes } = run;
  setInterruptionReport(undefined);
  const running = await listFencingProblems(resolveMemberNames(stack, plan.named));
  if (running.length > 0) {
    throw new Error(
      `${reason}, so this command does not fence ${plan.named.join(", ")}: --again restores anew, and \`etcd-cluster replace\` gives a member another machine`,
    );
  }
  const verb = `give ${plan.named.join(", ")} new machines`;
  if (plan.named.length > 0 && !(await confirmation.ask(getClusterName(stack), verb))) {
    return exitCodes.notConfirmed;
  }
  printProgress(`${reason}; verifying its members`);
  if (plan.named.length === 0) printProgress(`to restore anew: ${notes.formatCommand("--again")}`);
  return unfenceAndVerify(run, { ...plan, proposed: [] }, plan.generation, reason);
}

/** The size of the data from which the running generation is restored. */
async function readSourceBytes(stack: ClusterStackOutputs): Promise<number> {
  const [client, Bucket] = [createS3Client(getAwsApiConfig()), requireBackupBucket(stack)];
  const { key: Key } = (await readRecordSummary(client, Bucket)).source;
  if (Key === undefined) return 0;
  const head = await client.headObject({ Bucket, Key }).catch(nameFailedHead(Bucket, Key));
  return head.ContentLength ?? 0;
}

/** Whether clients may hold tokens that the running generation neither accepts nor refuses. */
async function mayHaveHangingLogins(stack: ClusterStackOutputs): Promise<boolean> {
  if (stack.hasAccessControl !== true) return false;
  const client = createS3Client(getAwsApiConfig());
  const { token = "" } = await readRecordSummary(client, requireBackupBucket(stack));
  return parseRaisedIndex(token) === undefined;
}

/**
 * Unfences the plan's members, and verifies the cluster. `skipped` says why nothing was restored.
 */
export async function unfenceAndVerify(
  { stack, session, options, confirmation, notes }: RestoreContext,
  plan: ClusterRestorePlan,
  generation: number,
  skipped?: string,
): Promise<number> {
  const fenced = [...plan.named, ...plan.proposed];
  setInterruptionReport({
    known: `the cluster is switched to generation ${generation}, and the members restore its data without this command. ${restartCachingClientsAdvice}`,
    unknown: "whether all members serve again",
    next: notes.isGuarded
      ? `${notes.formatCommand(...buildFenceFlags(fenced))} finishes this restore`
      : formatCheckCommands(fenced),
  });
  await unfenceMembers(resolveMemberNames(stack, fenced));
  const bytes = options.hasDefaultTimeout
    ? await readSourceBytes(stack).catch(() => maxQuotaBytes)
    : 0;
  const seconds = scaleTimeoutSeconds(options.timeoutSeconds, bytes, memberRestorePasses);
  // Skip verification while members stay fenced, because it fails if any member is missing.
  const verdicts = await Promise.all(
    (plan.fenced.length > 0 ? [] : stack.members).map(async ({ name }) =>
      callAgentVerify(session, name, seconds),
    ),
  );
  const problems = [
    ...plan.fenced.map(
      (name) => `${name} stays fenced until \`${formatCliCommand("unfence", name)}\``,
    ),
    ...verdicts.flatMap((each) => ("failure" in each ? [`${each.member}: ${each.failure}`] : [])),
    ...[detectClusterIdMismatch(verdicts) ?? []].flat(),
  ];
  const cluster = getClusterName(stack);
  const verified = problems.length === 0;
  const result = verified
    ? `all ${verdicts.length} members verified`
    : `not verified:\n  ${problems.join("\n  ")}`;
  const restored = skipped === undefined;
  const done = restored
    ? `${cluster} is restored, as generation ${generation}`
    : `${cluster} was not restored again: ${skipped} (--again discards the writes since)`;
  if (options.json === true) printJson({ cluster, generation, restored, verified, problems });
  else printResult(`${done}; ${result}`);
  // A run that restores nothing may be finishing one that was interrupted before this advice.
  printProgress(restartCachingClientsAdvice);
  if (await mayHaveHangingLogins(stack).catch(() => true))
    printProgress(restartPasswordClientsAdvice);
  setInterruptionReport(undefined);
  if (confirmation.isPossible) await (verified ? notes.close() : notes.markUnverified());
  return verified ? exitCodes.ok : exitCodes.unhealthy;
}
