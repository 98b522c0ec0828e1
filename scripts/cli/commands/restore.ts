/** `restore`: restores the cluster from a copy of its data, as its next generation. */

import { fenceMembers } from "../aws/fencing.ts";
import {
  resumeRestore,
  unfenceAndVerify,
  type RestoreCommandOptions,
  type RestoreContext,
} from "../recovery/finish.ts";
import { describeRepeat } from "../recovery/interruptedRestore.ts";
import { listMoveWarnings } from "../recovery/moveWarning.ts";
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
} from "../recovery/source.ts";
import { buildFenceFlags, RestoreNotes } from "../recovery/restoreNotes.ts";
import { formatRollCallReport } from "../recovery/rollCallReport.ts";
import { queryRestoreReports } from "../recovery/survey.ts";
import { takePreRestoreBackup, switchGeneration } from "../recovery/switch.ts";
import { SshSession } from "../remote/sshSession.ts";
import { getClusterName, resolveMemberNames, readStackOutputs } from "../stack/outputs.ts";
import { pickFollowerOrAny } from "../status/members.ts";
import { confirmByClusterName } from "../stack/confirmation.ts";
import { restartCachingClientsAdvice } from "../terminal/advice.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { addReportToError, setInterruptionReport } from "../terminal/interruption.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import { isRelativeTime } from "../terminal/time.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { callAgent, isAgentRefusal } from "../remote/agentCalls.ts";
import {
  describeLogCut,
  listAppliedBeyondCut,
  prepareLogCut,
  type LogCut,
} from "../recovery/badEntry.ts";

export async function runRestoreCommand(options: RestoreCommandOptions): Promise<number> {
  const hasSource = hasRestoreSource(options);
  const stack = await readStackOutputs();
  const confirmation = confirmByClusterName(options.confirm);
  confirmation.check(getClusterName(stack));
  const named = resolveMemberNames(stack, options.fence ?? []).map(({ name }) => name);
  const session = new SshSession(stack);
  const notes = new RestoreNotes(stack, options);
  const run = { stack, session, options, confirmation, named, notes };
  const members = await queryRestoreReports(run);
  const plan = planClusterRestore(members, named);
  const note = await notes.findRestoreToFinish(plan.generation);
  if (note !== undefined) {
    const fenced = members.flatMap(({ name, isFenced }) =>
      isFenced && note.switching?.fenced.includes(name) === true ? [name] : [],
    );
    const reason = describeRepeat(note, plan.generation);
    return resumeRestore(run, planClusterRestore(members, fenced), reason);
  }
  if (plan.isRestoring && options.again !== true && isSourceChosenAfterStop(options)) {
    return resumeRestore(run, plan, `generation ${plan.generation} has begun already`);
  }
  if (!hasSource && plan.hasQuorum) {
    throw new Error(
      `${getClusterName(stack)} serves, so say what to go back to: --at TIME or --before-revision N (see \`etcd-cluster history\`), --copy KEY (see \`etcd-cluster backup list\`), or --from BUCKET`,
    );
  }
  reportNotRestored(run, named);
  // Without a prompt, no plan would show the operator that a repeated `--at 10m` has moved on.
  const isRelative = isRelativeTime(options.at);
  if (isRelative && options.confirm !== undefined) await notes.open(plan.generation);
  const printFixedCommand = (): void => {
    const command = formatRetryCommand(run, [...plan.named, ...plan.proposed]);
    printProgress(`--at will mean a later time; for the same time: ${command}`);
  };
  const stop = { isUnderWay: false };
  const code = await executeRestorePlan(run, plan, members, stop).catch(async (error: unknown) => {
    const isRefused = isAgentRefusal(error) || error instanceof CommandRefusedError;
    if (isRelative && isRefused && (await notes.withdraw())) printFixedCommand();
    else if (isRelative || stop.isUnderWay) addReportToError(error);
    throw error;
  });
  if (isRelative && code === exitCodes.notConfirmed) printFixedCommand();
  return code;
}

/** Formats the command that carries out this restore, if this run turns out not to have. */
function formatRetryCommand({ options, notes }: RestoreContext, fenced: readonly string[]): string {
  const again = options.again === true ? ["--again"] : [];
  return notes.formatCommand(...buildFenceFlags(fenced), ...again);
}

function reportNotRestored(run: RestoreContext, fenced: readonly string[]): void {
  setInterruptionReport({ known: "nothing was restored", next: formatRetryCommand(run, fenced) });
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
  const place = { worker, present, members, isPreview: !confirmation.isPossible };
  return { worker, ...(await findRestoreSource(session, stack, place, options)) };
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

/** Sets `stop.isUnderWay` while an error leaves open whether the next generation has begun. */
async function executeRestorePlan(
  run: RestoreContext,
  plan: ClusterRestorePlan,
  members: readonly MemberRestoreReport[],
  stop: { isUnderWay: boolean },
): Promise<number> {
  const { stack, session, options, confirmation, notes } = run;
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
  const moved = listMoveWarnings(plan, { ...prepared, isPreview: !confirmation.isPossible });
  show([`${cluster} ${description}`, ...warning, ...moved, "", ...steps].join("\n"));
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
    throw new Error(
      `nothing was changed, because meanwhile ${change}. For a new plan: ${formatRetryCommand(run, run.named)}`,
    );
  }
  const fenced = [...plan.named, ...plan.proposed];
  await notes.open(plan.generation, { sourceKey: source?.key, fenced });
  reportNotRestored(run, fenced);
  await fenceForRestore(run, plan, worker);
  const checkStopped = cut && (() => assertCutStillHolds(run, members, cut));
  const request = { cluster, plan, worker, source, copy: options.copy, checkStopped };
  const onStop = (): void => {
    setInterruptionReport({
      known: "within a minute, the members either restore the data or go on as they were",
      unknown: `whether generation ${plan.generation + 1} has begun. If so: ${restartCachingClientsAdvice}`,
      next:
        notes.isGuarded && options.again !== true
          ? `${formatRetryCommand(run, fenced)} completes this restore in either case, and does not repeat it`
          : `after a minute, \`${formatCliCommand("events")}\` shows whether it has. Only if not: ${formatRetryCommand(run, fenced)}`,
    });
    stop.isUnderWay = true;
  };
  const generation = await switchGeneration(session, { ...request, onStop });
  stop.isUnderWay = false;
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
  { stack, session, options, notes }: RestoreContext,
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
        `${off.join(", ")} may be fenced. To continue, ${notes.formatCommand(...buildFenceFlags(off))}; to give up, \`${formatCliCommand("unfence", ...off)}\``,
      );
    });
  }
  await fenceMembers(resolveMemberNames(stack, [...off, ...plan.fenced]), options.timeoutSeconds);
}
