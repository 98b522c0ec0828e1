/** Stops the members for a restore, and begins the next generation. */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { switchAnswer } from "../../../components/contract/agentAnswers.ts";
import { agentArguments, type AgentAnswer } from "../../../components/contract/agentApi.ts";
import { takeBackup } from "../remote/agentCalls.ts";
import { answerOf, type SshSession } from "../remote/sshSession.ts";
import { tell } from "../terminal/output.ts";
import type { Plan } from "./plan.ts";
import { askToRestore } from "./withoutQuorum.ts";

/** Seconds for the members to stop and read their logs. */
const stopSeconds = 180;

/** Milliseconds until a member's agent, which is slow while all is well, has noticed a request. */
const noticeMs = 5500;

/** A confirmed restore. Every member that is not present is fenced by now. */
export interface Switch {
  readonly cluster: string;
  readonly plan: Plan;
  /** The member that calls the roll. */
  readonly worker: string;
  /** The source that the worker has prepared. Without one, the copy is chosen when all have stopped. */
  readonly source: AgentAnswer<"prepare">["source"];
  readonly copy: string | undefined;
}

/**
 * Returns the generation that was begun. The members stay stopped only while this process lives: if it fails or is killed before the
 * record names the next generation, they start again as they were.
 */
export async function switchGeneration(session: SshSession, request: Switch): Promise<number> {
  const { plan, worker, source } = request;
  const token = randomUUID();
  const standing = new AbortController();
  try {
    const args = agentArguments("request-restore", { generation: plan.generation, token });
    await Promise.all(plan.present.map(async (name) => session.keep(name, args, standing.signal)));
    const serves = plan.hasQuorum && plan.isMajority;
    if (serves && source !== undefined) {
      // A member that fails here fetches it later.
      await Promise.all(
        plan.present.map(async (name) => session.agent(name, "stage", source, 1900)),
      );
    }
    if (serves) await Promise.all([lastBackup(session, worker), sleep(noticeMs)]);
    tell(`stopping etcd on ${plan.present.join(", ")}`);
    const fenced = [...plan.named, ...plan.proposed, ...plan.fenced].join() || undefined;
    const options = { token, source: source?.sha256, fenced, "timeout-seconds": stopSeconds };
    const outcome = await session.agent(worker, "switch", options, stopSeconds + 90);
    const answer = answerOf(outcome, switchAnswer);
    if (typeof answer === "string") throw new Error(`${worker}: ${answer}`);
    return answer.begun ?? (await fromAttested(session, request, fenced));
  } finally {
    standing.abort();
  }
}

/** Takes a backup with which the restore can be undone; says so if that fails. */
export async function lastBackup(session: SshSession, member: string): Promise<void> {
  tell("taking a backup of the present data");
  try {
    tell(`the present data is in ${(await takeBackup(session, member, "beforeRestore")).key}`);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    tell(`no backup could be taken (${reason}); the present data stays on the volumes`);
  }
}

/** Only the member that has a copy on its volume can upload it. */
async function fromAttested(
  session: SshSession,
  { cluster, worker, copy }: Switch,
  fenced: string | undefined,
): Promise<number> {
  const { chosen } = await askToRestore(session, worker, { copy, fenced }, 120);
  if (chosen === undefined) {
    throw new Error("there is no copy of the data: bring back a backup or a volume, or use --from");
  }
  tell(`restoring ${chosen.name}`);
  const request = { copy, fenced, confirm: cluster, "timeout-seconds": stopSeconds };
  const after = await askToRestore(session, chosen.holder ?? worker, request, stopSeconds + 1800);
  return after.generation + 1;
}
