/** The command `restore`: begins the next generation at an operator's request. */

import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import { readAttestations, readMemberReports } from "../adapters/aws/reportStore.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { loadMachineIdentity, type Machine } from "../adapters/machine/desiredState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import type { RollCallAttestation } from "../cluster/memberReports.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { withRollCallOpened } from "../cluster/recordChanges.ts";
import {
  explainAmbiguousCopy,
  listNeededReporters,
} from "../decisions/consistency/keysInRollCall.ts";
import type { RestoreCandidate } from "../decisions/recovery/restoreSources.ts";
import { updateClusterRecord, type ActionContext } from "../recovery/context.ts";
import { listRestoreCandidates, type CopyChoice } from "../recovery/copies.ts";
import { proposeNextGeneration } from "../recovery/newGeneration.ts";
import { FactGatherer } from "../member/observe.ts";
import { queryPeerMemberLists } from "../consistency/peers.ts";

export interface OperatorRestoreOptions extends CopyChoice {
  /** The cluster's name, typed as confirmation. Without it, the restore is a dry run. */
  readonly confirm: string | undefined;
  /**
   * Members that cannot answer. `etcd-cluster restore` has checked, with the operator's
   * credentials, that they are fenced: no machine, volume detached.
   */
  readonly fenced: readonly string[];
  readonly timeoutSeconds: number;
}

/** The output of the agent's `restore` command. */
export interface RestoreAnswer {
  readonly cluster: string;
  readonly generation: number;
  readonly phase: ClusterRecord["phase"];
  readonly epoch: number;
  readonly attested: readonly Pick<RollCallAttestation, "member" | "data" | "setAside">[];
  /** Members of the roster that have not attested this epoch and are not fenced. */
  readonly unaccounted: readonly string[];
  /** The copies that could be restored, newest first. */
  readonly candidates: readonly RestoreCandidate[];
  readonly chosen: RestoreCandidate | undefined;
  /** The generation that was begun; absent in a dry run. */
  readonly begun?: number;
}

/**
 * Restores a cluster without a quorum for an operator. Like any roll call, this needs every
 * unfenced member to stop etcd and attest its data. Without `confirm` it is a dry run.
 */
export async function runOperatorRestore(request: OperatorRestoreOptions): Promise<RestoreAnswer> {
  const machine = await loadMachineIdentity();
  const gatherer = new FactGatherer(machine);
  if (request.confirm !== undefined && request.confirm !== machine.cluster) {
    throw new NonRetryableError(`this is the cluster ${machine.cluster}, not ${request.confirm}`);
  }
  const { timeoutSeconds } = request;
  const isPending = (answer: unknown): boolean => answer === "waiting";
  const answer = await withRetries({ timeoutSeconds, pauseMs: 1000, isPending }, () =>
    withLock(() => attemptRestore(machine, gatherer, request), timeoutSeconds),
  );
  if (answer !== "waiting") return answer;
  throw new Error(
    `not all members answered the roll call within ${timeoutSeconds} s; fence those that cannot, or try again`,
  );
}

async function attemptRestore(
  machine: Machine,
  gatherer: FactGatherer,
  request: OperatorRestoreOptions,
): Promise<RestoreAnswer | "waiting"> {
  const gathered = await gatherer.gather(await gatherer.readStartState());
  const { facts, desired, live } = gathered;
  const view = facts.record;
  if (view.kind !== "present") {
    throw new NonRetryableError(
      view.kind === "absent" ? "there is no cluster record, and nothing to restore" : view.reason,
    );
  }
  const { record } = view;
  if (facts.live.quorum || (await othersHaveQuorum(machine, record))) {
    throw new NonRetryableError(
      "the cluster has a quorum, and nothing is restored while it serves",
    );
  }
  const context: ActionContext = {
    machine,
    desired,
    facts,
    processState: gatherer.processState,
    status: live.status,
  };
  const answer = await planRestore(context, record, request);
  if (request.confirm === undefined) {
    return answer;
  }
  if (record.phase === "open") {
    logLine(`calling the roll: epoch ${record.epoch + 1}`);
    await updateClusterRecord(context, withRollCallOpened(record));
    return "waiting";
  }
  if (answer.unaccounted.length > 0) {
    logLine(`waiting for ${answer.unaccounted.join(", ")} to attest epoch ${record.epoch}`);
    return "waiting";
  }
  return beginRestoredGeneration(context, record, answer, request.copy !== undefined);
}

/**
 * Queries the other members directly: while this member waits for its volume, its facts lack their
 * state.
 */
async function othersHaveQuorum({ member }: Machine, { roster }: ClusterRecord): Promise<boolean> {
  const others = roster.filter(({ name }) => name !== member).map(({ address }) => address);
  return (await queryPeerMemberLists(others, await readAgentTls())).length > 0;
}

/** Begins the next generation with the chosen copy. Throws the reason when it was not begun. */
export async function beginRestoredGeneration(
  context: ActionContext,
  record: ClusterRecord,
  answer: RestoreAnswer,
  acceptDamage: boolean,
): Promise<RestoreAnswer> {
  const { chosen } = answer;
  const { member } = context.facts.self;
  if (chosen === undefined) {
    throw new NonRetryableError("there is no copy of the data to begin with");
  }
  if (chosen.holder !== undefined && chosen.holder !== member) {
    throw new NonRetryableError(
      `the newest copy is on ${chosen.holder}: run this there, or choose another copy with --copy`,
    );
  }
  const attestations = answer.attested as readonly RollCallAttestation[];
  if (!acceptDamage) {
    const needed = listNeededReporters(attestations, record);
    const reports = await readMemberReports(context.machine.bucket, record, needed);
    const reason = explainAmbiguousCopy({ attestations, reports }, record);
    if (reason !== undefined) throw new NonRetryableError(`nothing was restored: ${reason}`);
  }
  // With fenced members the roll call never completes, so the facts list no backups. Add the
  // backups here, because the revision bump depends on them.
  const backups = answer.candidates.flatMap(({ source }) =>
    source.kind === "backup" ? [source.backup] : [],
  );
  const roll = { ...context.facts.roll, attestations, backups };
  const rolled = { ...context, facts: { ...context.facts, roll } };
  const outcome = await proposeNextGeneration(rolled, record, chosen.source, acceptDamage);
  if (outcome === "unusable") {
    const refusal = context.processState.notRecoverable.get(record.epoch);
    throw new Error(
      `${chosen.name} cannot be restored${refusal === undefined ? "" : `: ${refusal}`}`,
    );
  }
  if (outcome === "lost") {
    throw new Error(
      `${chosen.name} may not have been restored: another member changed the cluster record meanwhile. Run \`etcd-cluster restore\` again to see what there is now`,
    );
  }
  return { ...answer, begun: record.generation + 1 };
}

async function planRestore(
  context: ActionContext,
  record: ClusterRecord,
  request: OperatorRestoreOptions,
): Promise<RestoreAnswer> {
  const { machine } = context;
  const attestations =
    record.phase === "rollCall" ? await readAttestations(machine.bucket, record, record.epoch) : [];
  const { candidates, chosen } = await listRestoreCandidates(
    context,
    record,
    attestations,
    request,
  );
  return {
    cluster: machine.cluster,
    generation: record.generation,
    phase: record.phase,
    epoch: record.epoch,
    attested: attestations,
    unaccounted: record.roster
      .map(({ name }) => name)
      .filter(
        (name) =>
          !request.fenced.includes(name) && !attestations.some(({ member }) => member === name),
      ),
    candidates,
    chosen,
  };
}
