/** What `migrate` says if it is interrupted or loses its connection, step by step. */

import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { describeInterruption, type InterruptionReport } from "../terminal/interruption.ts";
import { TakeoverError } from "./destinationWriter.ts";
import { explainEtcdError } from "./externalEtcd.ts";
import { endpointByError, type EtcdConnectionConfig } from "./failoverClient.ts";
import { UnconfirmedHandOverError } from "./switchover.ts";

export type MigrationStep =
  | "checking"
  | "raisingRevisions"
  | "copying"
  | "handingOver"
  | "takenOver"
  | "switched"
  | "restoringFile"
  | "restoredFile";

interface MigrationCommands {
  /** This run's command. Typed again, it continues the move, or refuses because that is done. */
  readonly repeat: string;
  readonly status: string;
}

export function buildMigrationReport(
  step: MigrationStep,
  { repeat, status }: MigrationCommands,
): InterruptionReport {
  const finish = `\`${repeat}\` finishes the move, or says that it is done. Do not disarm the old etcd's alarm before that`;
  const whenHealthy = `when \`${status}\` shows every member healthy`;
  const reports: Readonly<Record<MigrationStep, InterruptionReport>> = {
    checking: { known: "this run has changed nothing", next: `\`${repeat}\`` },
    raisingRevisions: {
      known: "this run has copied no key, and has not changed the old etcd",
      unknown: "whether the cluster has restarted with higher revisions",
      next: `${whenHealthy}, \`${repeat}\``,
    },
    copying: {
      known: "this run has not handed the new etcd over",
      next: `\`${repeat}\` continues, and copies only the differences`,
    },
    handingOver: {
      known: "all keys are copied, and the old etcd is read-only",
      unknown: "whether the new etcd has been handed over",
      next: finish,
    },
    takenOver: {
      known: "this run has left both etcds to the other one",
      unknown: "whether the old etcd is read-only, and whether the other run has switched",
      next: `if the other run has ended, ${finish}`,
    },
    switched: {
      known: "the move is done, and the old etcd is read-only",
      unknown: "whether the last comparison would have found a difference",
      next: `give your clients the new endpoints; \`${repeat}\` moves nothing twice`,
    },
    restoringFile: {
      known: "the cluster had no keys before",
      unknown: "whether the file has been restored",
      next: `${whenHealthy}, \`${repeat}\` restores it, or refuses because the cluster has its keys`,
    },
    restoredFile: {
      known: "the members have been switched to the file's data",
      unknown: "whether all of them serve it, and whether its keys equal the file's",
      next: `${whenHealthy}, give your clients the new endpoints`,
    },
  };
  return reports[step];
}

interface FailedMigration {
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  /** The other etcd; undefined if the source is a file. */
  readonly access: EtcdConnectionConfig | undefined;
  readonly enterStep: (step: MigrationStep) => void;
}

/** Adds the step's report to a failed request or an interruption. Refusals stay as they are. */
export function explainMigrationError(
  error: unknown,
  { signal, access, enterStep }: FailedMigration,
): unknown {
  const isUnconfirmed = error instanceof UnconfirmedHandOverError;
  const isTakenOver = error instanceof TakeoverError;
  if (isUnconfirmed) enterStep("handingOver");
  if (isTakenOver) enterStep("takenOver");
  const cause = isUnconfirmed ? error.cause : error;
  // Ctrl-C during the pause between two attempts is the cause of an AbortError.
  const isInterrupted = signal.aborted && [cause, (cause as Error).cause].includes(signal.reason);
  if (!isUnconfirmed && !isTakenOver && !isInterrupted && !endpointByError.has(cause as object))
    return error;
  const message = isInterrupted ? "interrupted" : errorMessage(explainEtcdError(cause, access));
  return new Error(describeInterruption(message), { cause: error });
}
