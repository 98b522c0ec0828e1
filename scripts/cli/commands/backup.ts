/** Takes a backup now. */

import { backupAnswer } from "../../../components/contract/agentAnswers.ts";
import type { AgentAnswer } from "../../../components/contract/agentApi.ts";
import { storage } from "../../../components/contract/storage.ts";
import { askAgent } from "../status/members.ts";
import { options } from "../terminal/errors.ts";
import { answerOf, SshSession, type RemoteOutcome } from "../remote/sshSession.ts";
import { memberNamed, readStack, type Stack } from "../stack/outputs.ts";

const usage = `backup.ts [--member m1] [--reason asked] [--json]
Takes a backup now, on the leader unless a member is named, and prints its key. The backup is verified before and after the upload.`;

/** Seconds for the largest database; the agent's own limit is lower. */
const timeoutSeconds = 1900;

/** Reads a member's answer, which must be about a backup of its own. */
export function readBackup(member: string, outcome: RemoteOutcome): AgentAnswer<"backup"> {
  const taken = answerOf(outcome, backupAnswer);
  if (typeof taken === "string") throw new Error(`${member}: ${taken}`);
  if (taken.member === member && taken.key.startsWith(storage.backups(member))) return taken;
  throw new Error(`${member} reports a backup that is not its own: ${taken.key}`);
}

/** The leader, as the members report it. */
async function leaderOf(session: SshSession, stack: Stack): Promise<string> {
  const rows = await Promise.all(stack.members.map((member) => askAgent(session, member)));
  const [leader, ...others] = rows.flatMap(({ name, role }) => (role === "leader" ? [name] : []));
  if (others.length > 0) {
    throw new Error(
      `${leader} and ${others.join()} both report that they are the leader; choose one with --member`,
    );
  }
  if (leader === undefined) {
    const output = rows.map(({ name, health }) => `${name}: ${health}`);
    throw new Error(`no member is the leader\n  ${output.join("\n  ")}`);
  }
  return leader;
}

/** Runs the command `backup`; returns its exit code. */
export async function backup(): Promise<number> {
  const { values } = options(usage, {
    member: { type: "string" },
    reason: { type: "string", default: "asked" },
    json: { type: "boolean", default: false },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const stack = await readStack();
  const session = new SshSession(stack);
  const member =
    values.member === undefined
      ? await leaderOf(session, stack)
      : memberNamed(stack, values.member).name;
  const outcome = await session.agent(member, "backup", { reason: values.reason }, timeoutSeconds);
  const taken = readBackup(member, outcome);
  process.stdout.write(values.json ? `${JSON.stringify(taken)}\n` : `${taken.key}\n`);
  return 0;
}
