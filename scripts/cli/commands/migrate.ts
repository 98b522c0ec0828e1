/** `migrate in` and `migrate out`: copy all keys between this cluster and another etcd. */

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { migrationRevisionBump } from "../../../components/contract/api/migrationData.ts";
import { TakeoverError } from "../migration/destinationWriter.ts";
import { FailoverEtcdClient, type EtcdConnectionConfig } from "../migration/failoverClient.ts";
import {
  buildMigrationReport,
  explainMigrationError,
  type MigrationStep,
} from "../migration/interruptionReports.ts";
import { UnconfirmedHandOverError } from "../migration/switchover.ts";
import {
  assertMoveIsNotDone,
  inspectMigrationDestination,
  isRevisionCompacted,
  inspectMigrationSource,
} from "../migration/inspect.ts";
import { describeTakenFile, findEtcdDatabase } from "../migration/snapshotFile.ts";
import {
  migrateKeys,
  verifyMigration,
  type MigrationVerification,
  type MigrationReporter,
} from "../migration/migrate.ts";
import {
  parseConnectionConfig,
  looksLikeEndpoints,
  connectToExternalEtcd,
} from "../migration/externalEtcd.ts";
import { openClusterConnection } from "../migration/ownCluster.ts";
import {
  formatMigrationPlan,
  assertNoMigrationProblems,
  listMigrationProblems,
  type MigrationDestination,
  type MigrationSource,
} from "../migration/preflight.ts";
import type { RevisionHandling } from "../migration/revisions.ts";
import { inspectFileSource, verifyRestoredFile } from "../migration/verifyRestored.ts";
import { formatCount } from "../migration/format.ts";
import {
  applyMigrationRestore,
  prepareMigrationRestore,
  type ClusterSshContext,
  type PreparedMigrationRestore,
} from "../recovery/migrateIn.ts";
import { SshSession } from "../remote/sshSession.ts";
import { getClusterName, readStackOutputs } from "../stack/outputs.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { UsageError } from "../terminal/errors.ts";
import { describeInterruption, setInterruptionReport } from "../terminal/interruption.ts";
import { ProgressLine } from "../terminal/progressLine.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";

/** Reports progress on stderr: ten times a second in a terminal, else every ten seconds. */
function createMigrationReporter(line: ProgressLine): MigrationReporter {
  let shown = 0;
  return {
    now: (text) => {
      const now = performance.now();
      if (shown !== 0 && now - shown < (line.isTerminal ? 100 : 10_000)) return;
      shown = now;
      line.show(escapeControlCharacters(text));
    },
    say: (text) => {
      line.clear();
      printProgress(text);
      shown = 0;
    },
  };
}

/** Returns a function that tells whether the user has pressed Enter since this call. */
function watchForEnterKey(): () => boolean {
  let isPressed = false;
  process.stdin.once("data", () => {
    isPressed = true;
    process.stdin.pause();
  });
  // An earlier confirmation prompt may have paused standard input.
  process.stdin.resume().unref();
  return () => isPressed;
}

export interface MigrateCommandOptions {
  readonly direction: "in" | "out";
  /** The other etcd's endpoints, or the path of a snapshot file. */
  readonly there: string;
  readonly switch?: boolean | undefined;
  readonly revisionsGoBack?: boolean | undefined;
  /** Only check source and destination for problems; copy nothing. */
  readonly check?: boolean | undefined;
}

interface MigrateContext extends ClusterSshContext {
  readonly options: MigrateCommandOptions;
  /** The etcd client for this stack's cluster. */
  readonly own: FailoverEtcdClient;
  readonly report: MigrationReporter;
  readonly interruption: InterruptHandler;
  /** Sets what an interruption reports from now on. */
  readonly enterStep: (step: MigrationStep) => void;
}

/** Handles Ctrl-C. Until `defer` is called it exits at once, which is safe during a restore. */
class InterruptHandler {
  readonly #controller = new AbortController();
  readonly signal = this.#controller.signal;
  #isDeferred = false;

  constructor() {
    for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(name, () => {
        this.#controller.abort(new Error("interrupted"));
        if (this.#isDeferred) return;
        printProgress(`\n${describeInterruption("interrupted")}`);
        process.exit(exitCodes.failed);
      });
    }
  }

  /** From now on Ctrl-C only aborts the signal, so that the source can be made writable again. */
  defer(): void {
    this.#isDeferred = true;
  }
}

/** Builds this run's command, with a file's absolute path. */
function formatRepeatCommand(options: MigrateCommandOptions, isFile: boolean): string {
  const flags = [
    ...(options.switch === true ? ["--switch"] : []),
    ...(options.revisionsGoBack === true ? ["--revisions-go-back"] : []),
    ...(options.check === true ? ["--check"] : []),
  ];
  const there = isFile ? resolve(options.there) : options.there;
  return formatCliCommand("migrate", options.direction, there, ...flags);
}

export async function runMigrateCommand(
  options: MigrateCommandOptions,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const { direction, there } = options;
  const isFile = direction === "in" && (existsSync(there) || !looksLikeEndpoints(there));
  if (isFile && options.revisionsGoBack === true) {
    printProgress(
      "--revisions-go-back has no effect with a file: a restore always raises the revisions",
    );
  }
  const access = isFile ? undefined : parseConnectionConfig(there, process.env);
  if (!isFile && options.switch !== true && options.check !== true && !process.stdin.isTTY) {
    throw new UsageError("there is no terminal to press Enter in: add --switch");
  }
  const stack = await readStackOutputs();
  if (direction === "out" && options.check !== true) {
    const cluster = getClusterName(stack);
    confirmation.check(cluster);
    printProgress(
      `copies every key of ${cluster} to ${there}; after the switch, ${cluster} accepts no writes`,
    );
    if (!(await confirmation.ask(cluster, "move out"))) return exitCodes.notConfirmed;
  }
  const commands = {
    repeat: formatRepeatCommand(options, isFile),
    status: formatCliCommand("status"),
  };
  const enterStep = (step: MigrationStep): void => {
    setInterruptionReport(buildMigrationReport(step, commands));
  };
  enterStep("checking");
  const interruption = new InterruptHandler();
  const session = new SshSession(stack);
  const own = new FailoverEtcdClient(
    await progressReporter.during("connecting", async () => openClusterConnection(session, stack)),
    interruption.signal,
  );
  const report = createMigrationReporter(new ProgressLine(process.stderr));
  const run = { stack, session, options, own, report, interruption, enterStep };
  try {
    const verified = await (access === undefined
      ? migrateFromFile(run)
      : migrateLiveEtcd(run, access));
    report.say(
      verified === undefined ? "No problems; nothing was moved." : formatMigrationSummary(verified),
    );
  } catch (error) {
    throw explainMigrationError(error, { signal: interruption.signal, access, enterStep });
  } finally {
    own.close();
  }
  return exitCodes.ok;
}

function formatMigrationSummary({ keys, leases, ended }: MigrationVerification): string {
  const since = ended === 0 ? "" : ` ${formatCount(ended, "lease")} ended since the switch.`;
  return `Compared again: all keys are the same (${formatCount(keys, "key")}, ${formatCount(leases, "lease")}).${since}`;
}

/**
 * Restores the prepared data. Refuses if the key count has changed: client writes would be lost.
 */
async function restoreIfUnchanged(
  run: MigrateContext,
  prepared: PreparedMigrationRestore,
  { keys }: MigrationDestination,
): Promise<bigint> {
  if ((await run.own.count()) !== keys) {
    throw new Error(
      "nothing was moved, because a client is writing to the cluster: stop it, and run this again",
    );
  }
  return applyMigrationRestore(run, prepared, (step) => {
    if (prepared.file === undefined) run.enterStep("raisingRevisions");
    else run.enterStep(step === "switching" ? "restoringFile" : "restoredFile");
  });
}

async function migrateFromFile(run: MigrateContext): Promise<MigrationVerification | undefined> {
  const { options, own, report } = run;
  const scratch = mkdtempSync(join(tmpdir(), "etcd-move-"));
  process.once("exit", () => {
    rmSync(scratch, { recursive: true, force: true });
  });
  const database = await progressReporter.during(`reading ${options.there}`, async () =>
    findEtcdDatabase(options.there, scratch),
  );
  const taken = describeTakenFile(options.there, database);
  if (taken !== undefined) report.say(taken);
  if (!database.hasHash) {
    report.say(
      `${options.there} has no hash, as a member's own database has none: its structure is checked, but a damaged value would go unnoticed. It lacks writes that the member had not applied and saved.`,
    );
  }
  assertNoMigrationProblems(
    listMigrationProblems(undefined, await inspectMigrationDestination(own, 0), "raised"),
  );
  report.say("preparing the file's data on a member");
  const prepared = await prepareMigrationRestore(run, database);
  const { file } = prepared;
  if (file === undefined) throw new Error(`${prepared.worker} has not said what the file holds`);
  const [from, to] = [
    await inspectFileSource(file, database.path, report.say.bind(report)),
    await inspectMigrationDestination(own, file.contents.largest.bytes),
  ];
  assertNoMigrationProblems(listMigrationProblems(from, to, "raised"));
  report.say(formatMigrationPlan(from, to, "raised"));
  if (options.check === true) return undefined;
  const before = performance.now();
  const revision = BigInt(file.newest) + (await restoreIfUnchanged(run, prepared, to));
  return verifyRestoredFile(own, file, { revision, before }, report);
}

async function migrateLiveEtcd(
  run: MigrateContext,
  access: EtcdConnectionConfig,
): Promise<MigrationVerification | undefined> {
  const { options, own, report, interruption } = run;
  const other = await progressReporter.during("connecting", async () =>
    connectToExternalEtcd(access, interruption.signal, printProgress),
  );
  try {
    const [from, to] = options.direction === "out" ? [own, other] : [other, own];
    await assertMoveIsNotDone(from, to);
    const origin = await inspectMigrationSource(from, report);
    const destination = await inspectMigrationDestination(to, origin.contents?.largest.bytes ?? 0);
    const revisions = await decideRevisionHandling(options, to, origin, destination);
    const problems = listMigrationProblems(origin, destination, revisions);
    report.say(problems.length > 0 ? "" : formatMigrationPlan(origin, destination, revisions));
    assertNoMigrationProblems(problems);
    if (options.check === true) return undefined;
    if (revisions === "raised") {
      report.say("raising the cluster's revisions");
      await restoreIfUnchanged(
        run,
        await prepareMigrationRestore(run, origin.revision),
        destination,
      );
    }
    return await replicateAndSwitch(run, from, to, origin.alarms.includes("moved"));
  } finally {
    other.close();
  }
}

/**
 * Decides how revisions change. Only this stack's cluster can have its revision raised. A tenth of
 * the margin counts as raised, so that a second run does not restart the cluster again.
 */
async function decideRevisionHandling(
  options: MigrateCommandOptions,
  to: FailoverEtcdClient,
  { revision }: MigrationSource,
  { write }: MigrationDestination,
): Promise<RevisionHandling> {
  const margin = options.direction === "in" ? BigInt(migrationRevisionBump / 10) : 0n;
  if (write !== "denied" && (await isRevisionCompacted(to, revision + margin))) return "higher";
  if (options.revisionsGoBack === true) return "lowerAsAsked";
  return options.direction === "in" ? "raised" : "lower";
}

async function replicateAndSwitch(
  { options, report, interruption, enterStep }: MigrateContext,
  from: FailoverEtcdClient,
  to: FailoverEtcdClient,
  wasStopped: boolean,
): Promise<MigrationVerification> {
  const isWanted = options.switch === true ? () => true : watchForEnterKey();
  const hint = isWanted() ? "" : ". Press Enter to switch";
  const beforeHandOver = async (revision: bigint): Promise<void> => {
    if (options.revisionsGoBack === true) return;
    if (await isRevisionCompacted(to, revision)) return;
    throw new Error(
      `the old etcd's revision ${revision} has overtaken the new etcd's, so a watch that resumes would miss changes: run this again, which raises the new etcd's revisions or says how to`,
    );
  };
  const request = { from, to, isWanted, hint, report, beforeHandOver };
  enterStep("copying");
  interruption.defer();
  const moved = await migrateKeys(request).catch((error: unknown) => {
    if (error instanceof UnconfirmedHandOverError || error instanceof TakeoverError) throw error;
    report.say("Not switched: another run continues from here.");
    if (wasStopped) {
      report.say(
        "An earlier run has made the old etcd read-only. To go back to it, run `etcdctl alarm disarm` there.",
      );
    }
    throw error;
  });
  enterStep("switched");
  report.say(
    `Switched: writes stopped for ${moved.stopMilliseconds} ms. Give your clients the new endpoints now.`,
  );
  return verifyMigration(request, moved);
}
