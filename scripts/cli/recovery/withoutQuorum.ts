/**
 * Restores a cluster that has no quorum and whose unresponsive members are fenced. This protocol
 * works with the agents of every release.
 */

import type {
  AgentResponse,
  AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import { checkMemberFenced } from "../aws/fencing.ts";
import { callAgent, isAgentRefusal } from "../remote/agentCalls.ts";
import { pickFollowerOrAny } from "../status/members.ts";
import { requireMember, type ClusterStackOutputs } from "../stack/outputs.ts";
import { restartCachingClientsAdvice } from "../terminal/advice.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { printProgress } from "../terminal/output.ts";
import { formatTable } from "../terminal/table.ts";
import { isRelativeTime } from "../terminal/time.ts";
import { describeRepeat } from "./interruptedRestore.ts";
import { listMoveWarnings } from "./moveWarning.ts";
import { RestoreNotes } from "./restoreNotes.ts";
import { describeRestorePoint, parseRestorePointOptions } from "./restorePoint.ts";
import { openCluster } from "../remote/openCluster.ts";
import { commandContext } from "../stack/context.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { describeLogBeyondBucket } from "./volumes.ts";

export type RollCallReport = AgentResponse<"restore">;

/** Formats the roll call: each member's data, the candidate copies, and the chosen copy. */
export function formatRollCallReport(answer: RollCallReport): string {
  const { cluster, generation, phase, epoch, attested, unaccounted, candidates, chosen } = answer;
  const lines = [`cluster ${cluster}, generation ${generation}, ${phase}, epoch ${epoch}`, ""];
  if (attested.length > 0) {
    const rows = attested.map(({ member, data, setAside }) => [
      member,
      data === undefined ? "blank" : `${data.term}/${data.index}`,
      data?.damage ?? (data === undefined ? "-" : "intact"),
      String(setAside.length),
    ]);
    lines.push(formatTable(["MEMBER", "TERM/INDEX", "DATA", "SET ASIDE"], rows), "");
  }
  if (candidates.length === 0) lines.push("there is no copy of the data");
  else {
    const rows = candidates.map(({ name, rank, damage }) => [
      name === chosen?.name ? "->" : "",
      String(rank.generation),
      String(rank.term),
      String(rank.index),
      name,
      damage ?? "",
    ]);
    lines.push(formatTable(["", "GENERATION", "TERM", "INDEX", "COPY", "DAMAGE"], rows));
  }
  if (unaccounted.length > 0) {
    const who = unaccounted.join(", ");
    lines.push(
      "",
      `${who}: ${phase === "open" ? "will have to report its data" : "has not reported its data yet"}; fence a member that cannot answer`,
    );
  }
  return lines.join("\n");
}

async function assertMembersFenced(
  stack: ClusterStackOutputs,
  names: readonly string[],
): Promise<void> {
  for (const name of names) {
    const problem = await checkMemberFenced(requireMember(stack, name));
    if (problem !== undefined) throw new Error(`${name} is not fenced: ${problem}`);
  }
}

async function assertNotRepeated(notes: RestoreNotes, generation: number): Promise<void> {
  const interrupted = await notes.findRestoreToFinish(generation);
  if (interrupted === undefined) return;
  throw new CommandRefusedError(
    `not restored again: ${describeRepeat(interrupted, generation)}. ${restartCachingClientsAdvice} To restore anew: ${notes.formatCommand("--again")}`,
  );
}

export interface NoQuorumRestoreOptions {
  readonly copy?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly at?: string | undefined;
  /** The fenced members' names, separated by commas. */
  readonly fenced?: string | undefined;
  /** The cluster's name, as confirmation; without it nothing is changed. */
  readonly confirm?: string | undefined;
  readonly timeoutSeconds: number;
}

/** Prints the copies, and begins the next generation. Returns undefined if not confirmed. */
export async function restoreWithoutQuorum(
  values: NoQuorumRestoreOptions,
): Promise<RollCallReport | undefined> {
  const { fenced, confirm, timeoutSeconds: seconds } = values;
  const wanted = parseRestorePointOptions(values);
  let source: AgentCommandOptions<"restore", string | number> = { copy: values.copy };
  const { stack, session } = await openCluster();
  const off = fenced?.split(",") ?? [];
  await assertMembersFenced(stack, off);
  const members = stack.members.filter(({ name }) => !off.includes(name));
  const notes = new RestoreNotes(stack, values);
  if (wanted !== undefined) {
    const worker = await pickFollowerOrAny(session, members);
    if (confirm !== undefined && isRelativeTime(values.at)) {
      // The search can take long, and a repeated `--at 10m` would have moved on by then.
      const { generation } = await callAgent(session, worker, "restore", { fenced }, 60);
      await assertNotRepeated(notes, generation);
      await notes.open(generation);
    }
    const restorePoint = await callAgent(session, worker, "moment", wanted).catch(
      async (error: unknown) => {
        if (isAgentRefusal(error)) await notes.withdraw();
        throw error;
      },
    );
    const beyond = describeLogBeyondBucket([], restorePoint);
    process.stdout.write(`${describeRestorePoint(restorePoint, wanted.at, beyond)}\n`);
    if (confirm === undefined) {
      const how = `stop the clients, fence all members but one, and add --confirm ${restorePoint.cluster}`;
      process.stdout.write(`\n${restartCachingClientsAdvice}\n`);
      process.stdout.write(`\nnothing was changed; to restore: ${how}\n`);
      return undefined;
    }
    const { copy, upTo, revision } = restorePoint;
    source = { copy, "up-to": upTo, revision };
  }
  const host = await session.reachable(members.map(({ name }) => name));
  const common = { ...source, fenced };
  const before = await callAgent(session, host, "restore", common, 60);
  process.stdout.write(`${formatRollCallReport(before)}\n\n${restartCachingClientsAdvice}\n`);
  for (const line of listMoveWarnings({ hasQuorum: false }, {})) process.stdout.write(`${line}\n`);
  if (confirm === undefined) {
    process.stdout.write(`\nnothing was changed; to restore: --confirm ${before.cluster}\n`);
    return undefined;
  }
  commandContext.isConfirmed = true;
  await assertNotRepeated(notes, before.generation);
  await notes.open(before.generation, { fenced: [] });
  setInterruptionReport({
    known: "the member goes on with the restore without this command",
    unknown: `whether generation ${before.generation + 1} has begun. If so: ${restartCachingClientsAdvice}`,
    next: `\`${formatCliCommand("events")}\` shows whether it has`,
  });
  // Only the member that has a copy on its volume can upload it.
  const holder = before.chosen?.holder ?? host;
  const requested = { ...common, confirm, "timeout-seconds": seconds };
  const after = await callAgent(session, holder, "restore", requested);
  process.stdout.write(`\n${formatRollCallReport(after)}\n\n`);
  printProgress(restartCachingClientsAdvice);
  await notes.close();
  return after;
}
