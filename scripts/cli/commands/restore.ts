/** `restore`: restores the cluster from a copy of its data, as its next generation. */

import { S3 } from "@aws-sdk/client-s3";
import { nameFailedHead } from "../../../components/contract/util/unreadableObject.ts";
import {
  maxQuotaBytes,
  memberRestorePasses,
  scaleTimeoutSeconds,
} from "../../../components/contract/limits/dataTimeout.ts";
import { readRecordSummary } from "../aws/backups.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";
import { fenceMembers, unfenceMembers, listFencingProblems } from "../aws/fencing.ts";
import {
  findPlanDrift,
  planClusterRestore,
  describeRestoreSteps,
  type ClusterRestorePlan,
  type MemberRestoreReport,
} from "../recovery/plan.ts";
import {
  findRestoreSource,
  isSourceChosenAfterStop,
  hasRestoreSource,
  type RestoreSourceChoice,
  type RestoreSourceOptions,
} from "../recovery/source.ts";
import { queryRestoreReports } from "../recovery/survey.ts";
import { takePreRestoreBackup, switchGeneration } from "../recovery/switch.ts";
import { formatRollCallReport, restoreWithoutQuorum } from "../recovery/withoutQuorum.ts";
import { SshSession } from "../remote/sshSession.ts";
import { callAgentVerify, detectClusterIdMismatch } from "../remote/verification.ts";
import {
  getClusterName,
  resolveMemberNames,
  readStackOutputs,
  requireBackupBucket,
  type ClusterStackOutputs,
} from "../stack/outputs.ts";
import { pickFollowerOrAny } from "../status/members.ts";
import { confirmByClusterName, type OperatorConfirmation } from "../stack/confirmation.ts";
import { restartCachingClientsAdvice } from "../terminal/advice.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { formatCliCommand, addStackFlagsToCommands } from "../stack/suggestedCommands.ts";
import { callAgent } from "../remote/agentCalls.ts";
import {
  describeLogCut,
  listAppliedBeyondCut,
  prepareLogCut,
  type LogCut,
} from "../recovery/badEntry.ts";

export interface RestoreCommandOptions extends RestoreSourceOptions {
  readonly fence?: readonly string[] | undefined;
  readonly confirm?: string | undefined;
  readonly json?: boolean | undefined;
  /** Applies twice: to fencing, and to waiting for the members to come back. */
  readonly timeoutSeconds: number;
  /** The default timeout grows with the restored data; one that the operator has set does not. */
  readonly hasDefaultTimeout: boolean;
}

interface RestoreContext {
  readonly stack: ClusterStackOutputs;
  readonly session: SshSession;
  readonly options: RestoreCommandOptions;
  readonly confirmation: OperatorConfirmation;
  /** The members named by `--fence`. */
  readonly named: readonly string[];
}

export async function runRestoreCommand(options: RestoreCommandOptions): Promise<number> {
  const hasSource = hasRestoreSource(options);
  const stack = await readStackOutputs();
  const confirmation = confirmByClusterName(options.confirm);
  confirmation.check(getClusterName(stack));
  const named = resolveMemberNames(stack, options.fence ?? []).map(({ name }) => name);
  const session = new SshSession(stack);
  const run = { stack, session, options, confirmation, named };
  const members = await queryRestoreReports(run);
  if (members.some(({ tooOld }) => tooOld)) return restoreWithOlderAgents(members, options);
  const plan = planClusterRestore(members, named);
  if (plan.isRestoring && options.again !== true && isSourceChosenAfterStop(options)) {
    return resumeRestore(run, plan, `generation ${plan.generation} has begun already`);
  }
  if (!hasSource && plan.hasQuorum) {
    throw new Error(
      `${getClusterName(stack)} serves, so say what to go back to: --at TIME or --before-revision N (see \`etcd-cluster history\`), --copy KEY (see \`etcd-cluster backup list\`), or --from BUCKET`,
    );
  }
  process.once("SIGINT", () => {
    printProgress("\ninterrupted. Run the same command again to continue");
    process.exit(130);
  });
  return executeRestorePlan(run, plan, members);
}

/** Chooses the data, and the member that prepares it. */
async function chooseRestoreData(
  { stack, session, options, confirmation }: RestoreContext,
  plan: ClusterRestorePlan,
  members: readonly MemberRestoreReport[],
): Promise<RestoreSourceChoice & { readonly worker: string; readonly cut?: LogCut }> {
  const wanted = { copy: options.copy, uploads: confirmation.isPossible };
  const found = isSourceChosenAfterStop(options)
    ? await prepareLogCut(session, members, plan, wanted)
    : undefined;
  if (found !== undefined) {
    const { cut } = found;
    const description = describeLogCut(members, cut);
    return { cut, worker: cut.holder, description, prepare: () => Promise.resolve(found) };
  }
  const { present } = plan;
  const worker = await pickFollowerOrAny(session, resolveMemberNames(stack, present));
  printProgress(`finding the data, on ${worker}`);
  return {
    worker,
    ...(await findRestoreSource(session, stack, { worker, present, members }, options)),
  };
}

/** Throws if a member has applied more of what the cut leaves out than the plan said. */
async function assertCutStillHolds(
  run: RestoreContext,
  shown: readonly MemberRestoreReport[],
  cut: LogCut,
): Promise<void> {
  const known = listAppliedBeyondCut(shown, cut);
  const now = listAppliedBeyondCut(await queryRestoreReports(run), cut);
  const change = now.find((each) => !known.includes(each));
  if (change !== undefined) throw new Error(`nothing was restored, because meanwhile ${change}`);
}

async function executeRestorePlan(
  run: RestoreContext,
  plan: ClusterRestorePlan,
  members: readonly MemberRestoreReport[],
): Promise<number> {
  const { stack, session, options, confirmation } = run;
  const cluster = getClusterName(stack);
  const show = options.json === true ? printProgress : printResult;
  const { description, prepare, worker, cut, ...found } = await chooseRestoreData(
    run,
    plan,
    members,
  );
  const isPrepared = prepare !== undefined && confirmation.isPossible;
  if (isPrepared) printProgress("preparing the data; the cluster is not disturbed");
  const prepared = isPrepared ? await prepare() : {};
  const { source, replayMismatch = found.replayMismatch } = prepared;
  if (isPrepared && source === undefined) {
    return resumeRestore(run, plan, `generation ${plan.generation} began with this very data`);
  }
  if (prepare === undefined && !plan.hasQuorum) {
    show(`${formatRollCallReport(await callAgent(session, worker, "restore", {}, 60))}\n`);
  }
  const steps = describeRestoreSteps(plan).map((each, at) => `  ${at + 1}. ${each}`);
  const warning = replayMismatch === undefined ? [] : [formatMismatchWarning(replayMismatch)];
  show([`${cluster} ${description}`, ...warning, "", ...steps].join("\n"));
  show(`\n${restartCachingClientsAdvice}`);
  if (plan.obstacles.length > 0) throw new Error(plan.obstacles.join("\n"));
  if (plan.proposed.length > 0 && !confirmation.isInteractive) {
    printProgress(
      `\nnothing was changed; only members that you name are fenced. To restore: --fence ${[...plan.named, ...plan.proposed].join()} --confirm ${cluster}`,
    );
    return exitCodes.notConfirmed;
  }
  if (!(await confirmation.ask(cluster, "restore"))) return exitCodes.notConfirmed;
  const change = findPlanDrift(plan, planClusterRestore(await queryRestoreReports(run), run.named));
  if (change !== undefined) {
    throw new Error(`nothing was changed, because meanwhile ${change}. Run this again`);
  }
  await fenceForRestore(run, plan, worker);
  const checkStopped = cut && (() => assertCutStillHolds(run, members, cut));
  const request = { cluster, plan, worker, source, copy: options.copy, checkStopped };
  const generation = await switchGeneration(session, request);
  printProgress(`generation ${generation} has begun; the members restore its data`);
  return unfenceAndVerify(run, plan, generation);
}

function formatMismatchWarning(mismatch: string): string {
  return `WARNING: ${mismatch}. Acknowledged writes may be missing, and refused ones present. A backup alone (--copy) is not replayed`;
}

/**
 * Fences the plan's members. If the command exits early, it warns that they may still be fenced.
 */
async function fenceForRestore(
  { stack, session, options }: RestoreContext,
  plan: ClusterRestorePlan,
  worker: string,
): Promise<void> {
  const off = [...plan.named, ...plan.proposed];
  // Back up before fencing: fencing these members may cost the quorum, and a backup needs one.
  if (plan.hasQuorum && !plan.isMajority) await takePreRestoreBackup(session, worker);
  if (off.length > 0) {
    process.once("exit", (code) => {
      if (code === exitCodes.ok || code === exitCodes.unhealthy) return;
      printProgress(
        `${off.join(", ")} may be fenced. To continue, run this command with --fence ${off.join()}; to give up, \`${formatCliCommand("unfence", ...off)}\``,
      );
    });
  }
  await fenceMembers(resolveMemberNames(stack, [...off, ...plan.fenced]), options.timeoutSeconds);
}

/** Finishes an interrupted restore that had already begun the new generation. */
async function resumeRestore(
  run: RestoreContext,
  plan: ClusterRestorePlan,
  reason: string,
): Promise<number> {
  const { stack, confirmation } = run;
  const running = await listFencingProblems(resolveMemberNames(stack, plan.named));
  if (running.length > 0) {
    throw new Error(
      `${reason}, so nobody is fenced for it: --again restores anew, and \`etcd-cluster replace\` gives a member another machine`,
    );
  }
  const verb = `give ${plan.named.join(", ")} new machines`;
  if (plan.named.length > 0 && !(await confirmation.ask(getClusterName(stack), verb))) {
    return exitCodes.notConfirmed;
  }
  printProgress(`${reason}; verifying its members`);
  return unfenceAndVerify(run, { ...plan, proposed: [] }, plan.generation, reason);
}

/** The size of the data from which the running generation is restored. */
async function readSourceBytes(stack: ClusterStackOutputs): Promise<number> {
  const [client, Bucket] = [new S3(getAwsClientConfig()), requireBackupBucket(stack)];
  const { key: Key } = (await readRecordSummary(client, Bucket)).source;
  if (Key === undefined) return 0;
  const head = await client.headObject({ Bucket, Key }).catch(nameFailedHead(Bucket, Key));
  return head.ContentLength ?? 0;
}

/**
 * Unfences the plan's members, and verifies the cluster. `skipped` says why nothing was restored.
 */
async function unfenceAndVerify(
  { stack, session, options }: RestoreContext,
  plan: ClusterRestorePlan,
  generation: number,
  skipped?: string,
): Promise<number> {
  await unfenceMembers(resolveMemberNames(stack, [...plan.named, ...plan.proposed]));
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
  return verified ? exitCodes.ok : exitCodes.unhealthy;
}

async function restoreWithOlderAgents(
  members: readonly MemberRestoreReport[],
  options: RestoreCommandOptions,
): Promise<number> {
  const { from, fence } = options;
  const rule =
    "the members' agents are of an earlier release, which restores only without a quorum; `pulumi up` updates them. Until then: `etcd-cluster fence` all members but one, restore, and `etcd-cluster unfence` them";
  if ((from ?? fence ?? options.json ?? options.again) !== undefined) {
    throw new Error(
      `${rule}. Leave out --fence, --json and --again. In place of --from, use \`etcd-cluster backup import\` and --copy`,
    );
  }
  printProgress(addStackFlagsToCommands(rule));
  const fenced =
    members.flatMap(({ name, isFenced }) => (isFenced ? [name] : [])).join() || undefined;
  const answer = await restoreWithoutQuorum({ ...options, fenced });
  if (answer === undefined) return exitCodes.notConfirmed;
  printResult(
    `generation ${String(answer.begun)} is starting; \`${formatCliCommand("status")}\` shows its progress`,
  );
  return exitCodes.ok;
}
