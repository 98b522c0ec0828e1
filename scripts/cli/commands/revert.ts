/** `get` and `revert`: show or put back a key or a prefix as it was at a restore point. */

import { isUtf8 } from "node:buffer";
import { constants } from "node:os";
import type {
  AgentResponse,
  AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import { describePointMismatch } from "../../../components/contract/api/pastKeys.ts";
import { FailoverEtcdClient } from "../migration/failoverClient.ts";
import {
  describeRestoreBoundary,
  describeUncertainTime,
  parseKeySelection,
  parseRestorePointOptions,
  type KeySelectionOptions,
} from "../recovery/restorePoint.ts";
import { callAgent, isAgentRefusal } from "../remote/agentCalls.ts";
import { SshSession } from "../remote/sshSession.ts";
import { openClusterConnection } from "../migration/ownCluster.ts";
import {
  applyRevertWrites,
  planRevertFromLiveKeys,
  type RevertWriteResult,
} from "../revert/live.ts";
import { explainIrreversibleRevert, type RevertWrite } from "../revert/plan.ts";
import {
  describeLateDeletes,
  describeSkippedKeys,
  describeRevertedKeys,
  describeRevertPlan,
  formatRevertCommand,
} from "../revert/report.ts";
import { describeLaterChanges } from "../revert/laterChanges.ts";
import { RevertNotes } from "../revert/revertNotes.ts";
import { getClusterName, readStackOutputs, type ClusterStackOutputs } from "../stack/outputs.ts";
import { pickFollowerOrAny } from "../status/members.ts";
import { confirmByClusterName } from "../stack/confirmation.ts";
import { commandContext } from "../stack/context.ts";
import { restartCachingClientsAdvice } from "../terminal/advice.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { addReportToError, setInterruptionReport } from "../terminal/interruption.ts";
import { formatIsoTime, isRelativeTime } from "../terminal/time.ts";
import { formatKeyOrValue, escapeControlCharacters } from "../terminal/untrustedText.ts";
import { openCluster } from "../remote/openCluster.ts";

export interface GetOrRevertOptions extends KeySelectionOptions {
  readonly at?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly onlyMissing?: boolean | undefined;
  readonly json?: boolean | undefined;
  readonly confirm?: string | undefined;
}

/** Validates the options, and converts them to those of the agent's `keys` command. */
function parsePastKeysOptions(options: GetOrRevertOptions): AgentCommandOptions<"keys"> {
  const { at, beforeRevision } = options;
  const selection = parseKeySelection(options);
  const restorePoint = parseRestorePointOptions({ at, beforeRevision });
  if (restorePoint === undefined) {
    throw new UsageError("say when: --at TIME or --before-revision N (see `etcd-cluster history`)");
  }
  if (Number(restorePoint.at ?? 0) > Date.now()) {
    throw new UsageError(`--at ${at ?? ""} is in the future; it is ${formatIsoTime(Date.now())}`);
  }
  return { ...restorePoint, ...selection };
}

async function queryPastKeys(
  session: SshSession,
  stack: ClusterStackOutputs,
  wanted: AgentCommandOptions<"keys">,
): Promise<AgentResponse<"keys">> {
  const member = await pickFollowerOrAny(session, stack.members);
  return callAgent(session, member, "keys", wanted);
}

export async function runGetCommand(options: GetOrRevertOptions): Promise<number> {
  const wanted = parsePastKeysOptions(options);
  const { stack, session } = await openCluster();
  setInterruptionReport({ known: "this command changes nothing", next: "it is safe to repeat" });
  const past = await queryPastKeys(session, stack, wanted);
  setInterruptionReport(undefined);
  printProgress(
    `${past.keys.length} keys at revision ${past.revision} of generation ${past.generation}`,
  );
  for (const line of describeUncertainTime(past.boundary, wanted.at)) printProgress(line);
  if (past.mismatch) printProgress(`WARNING: ${describePointMismatch(past.mismatch)}`);
  if (options.json === true) {
    const keys = past.keys.map(({ key, value, lease }) => ({
      key,
      keyBase64: key,
      lease,
      ...(options.keysOnly ? {} : { value, valueBase64: value }),
    }));
    const { generation, revision, mismatch } = past;
    printJson({ generation, revision, keys, mismatch });
    return exitCodes.ok;
  }
  for (const { key, value } of past.keys) {
    for (const [place, part] of (options.keysOnly ? [key] : [key, value]).entries()) {
      const bytes = Buffer.from(part, "base64");
      // Print a plain-text value with its line breaks, not escaped.
      const isText = place > 0 && isUtf8(bytes) && !bytes.includes("\r");
      if (!process.stdout.isTTY) process.stdout.write(Buffer.concat([bytes, Buffer.from("\n")]));
      else
        printResult(
          isText ? escapeControlCharacters(bytes.toString()) : formatKeyOrValue(bytes, Infinity),
        );
    }
  }
  return exitCodes.ok;
}

export async function runRevertCommand(options: GetOrRevertOptions): Promise<number> {
  const { at, onlyMissing = false, json = false } = options;
  if (options.prefix === "") {
    throw new UsageError("--prefix is empty: `etcd-cluster restore` takes all keys back");
  }
  const typed = parsePastKeysOptions(options);
  const stack = await readStackOutputs();
  const cluster = getClusterName(stack);
  const confirmation = confirmByClusterName(options.confirm);
  confirmation.check(cluster);
  const session = new SshSession(stack);
  const selection = parseKeySelection(options);
  const request = { ...selection, at, beforeRevision: options.beforeRevision, onlyMissing };
  const notes = new RevertNotes(stack, request);
  const resumed = await notes.findRevertToFinish();
  const wanted = resumed ? { ...typed, at: String(Date.parse(resumed.words.at)) } : typed;
  // Without a prompt, no plan would show the operator that a repeated `--at 10m` has moved on.
  if (options.confirm !== undefined) await notes.open();
  const resume = notes.formatCommand();
  setInterruptionReport({ known: "nothing was changed", next: `\`${resume}\`` });
  // Connect first: a replay takes minutes, and makes other commands on its member wait.
  const access = await progressReporter.during("connecting", async () =>
    openClusterConnection(session, stack),
  );
  const query = { ...wanted, plan: "yes" };
  const past = await queryPastKeys(session, stack, query).catch(async (error: unknown) => {
    if (isAgentRefusal(error)) await notes.withdraw();
    throw error;
  });
  const { revision, generation } = past;
  const interruption = new AbortController();
  const etcd = new FailoverEtcdClient(access, interruption.signal);
  try {
    let step = "reading the live keys";
    const plan = await progressReporter.during(
      () => step,
      async () =>
        planRevertFromLiveKeys(etcd, selection, past.keys, onlyMissing, (now) => (step = now)),
    );
    const firstRevision = BigInt(resumed?.planRevision ?? plan.revision);
    const changes = await progressReporter.during(
      "looking for changes since the first run",
      async () => resumed && describeLaterChanges(etcd, plan, firstRevision),
    );
    if (resumed && changes !== undefined) throw notes.buildRefusal(resumed, changes);
    const goal = `${describeRevertedKeys(request)} as it was at revision ${revision} of generation ${generation}`;
    const boundary = describeRestoreBoundary(past.boundary, wanted.at, !onlyMissing);
    const hasWrites = plan.writes.length > 0;
    (json ? printProgress : printResult)(
      [goal, ...boundary, ...describeRevertPlan(plan)].join("\n"),
    );
    if (hasWrites) printProgress(restartCachingClientsAdvice);
    const undoObstacle = explainIrreversibleRevert(plan.writes, plan.present, past);
    const beforeRevision = String(firstRevision + 1n);
    const undo = undoObstacle ? undefined : formatRevertCommand({ ...selection, beforeRevision });
    if (hasWrites && undoObstacle) {
      printProgress(`WARNING: another revert cannot undo this one, because ${undoObstacle}`);
    }
    const isConfirmed = !hasWrites || (await confirmation.ask(cluster, "revert"));
    if (!isConfirmed && isRelativeTime(at)) {
      printProgress(`--at will mean a later time; for the same time: \`${resume}\``);
    }
    if (isConfirmed && hasWrites) await notes.open(Number(plan.revision));
    setInterruptionReport(undefined);
    if (isConfirmed && hasWrites && undo) printProgress(`to undo this: ${undo}`);
    const late = await applyUntilInterrupted(etcd, isConfirmed ? plan.writes : [], interruption);
    const skipped = new Set(late.leftAlone.map(({ key }) => key));
    const deleted = new Set(late.deleted);
    const writes = plan.writes
      .filter(({ key }) => !skipped.has(key))
      .map(({ kind, key }) => ({ kind: deleted.has(key) ? "delete" : kind, key }));
    const isFinished = late.leftAlone.every(
      ({ reason }) => reason === "changedMeanwhile" || reason === "leaseEnded",
    );
    if (json) {
      printJson({
        cluster,
        revision,
        generation,
        reverted: isConfirmed && isFinished,
        writes: writes.map(({ kind, key }) => ({ kind, key: Buffer.from(key, "latin1") })),
        leftAlone: [...plan.leftAlone, ...late.leftAlone].map(({ key, reason }) => ({
          key: Buffer.from(key, "latin1"),
          reason,
        })),
        undo,
        undoObstacle,
      });
    } else if (isConfirmed) {
      const ofAll = isFinished ? "" : ` of ${plan.writes.length}`;
      const result = hasWrites ? `reverted ${writes.length}${ofAll} keys` : "nothing to revert";
      const unplanned = [
        ...describeLateDeletes(late.deleted),
        ...describeSkippedKeys(late.leftAlone),
      ];
      printResult([...unplanned, result].join("\n"));
    }
    const mayHaveWritten =
      writes.length > 0 || late.leftAlone.some(({ reason }) => reason === "unconfirmed");
    if (isConfirmed && mayHaveWritten) printProgress(restartCachingClientsAdvice);
    if (isFinished && isConfirmed && confirmation.isPossible) await notes.close();
    if (isFinished) return isConfirmed ? exitCodes.ok : exitCodes.notConfirmed;
    const signal = interruption.signal.reason as NodeJS.Signals | undefined;
    const cause = signal ? "interrupted" : (late.failure ?? "raise the setting maxRequestMiB");
    printProgress(`${cause}. To finish: ${resume}`);
    if (undo) printProgress(`to undo all of it, also after a second run: ${undo}`);
    return signal ? 128 + constants.signals[signal] : exitCodes.failed;
  } catch (error) {
    if (isRelativeTime(at) && !(error instanceof CommandRefusedError)) addReportToError(error);
    throw error;
  } finally {
    etcd.close();
  }
}

/**
 * The first signal stops the writes after the current transaction; a second one exits the process.
 */
async function applyUntilInterrupted(
  etcd: FailoverEtcdClient,
  writes: readonly RevertWrite[],
  interruption: AbortController,
): Promise<RevertWriteResult> {
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(name, () => {
      if (interruption.signal.aborted) process.exit(128 + constants.signals[name]);
      interruption.abort(name);
    });
  }
  const showCount = createProgressCounter(writes.length);
  return applyRevertWrites(etcd, writes, showCount, interruption.signal, (revision) => {
    commandContext.revisions.push(revision);
  });
}

/** Returns a callback that prints the number of written keys, at most every two seconds. */
function createProgressCounter(all: number): (count: number) => void {
  let last = performance.now();
  return (count) => {
    if (performance.now() - last < 2000) return;
    last = performance.now();
    printProgress(`${count} of ${all} keys`);
  };
}
