/** Takes a backup now. */

import { reasonPattern } from "../../../components/contract/agentApi.ts";
import { askAgent } from "../status/members.ts";
import { UsageError } from "../terminal/errors.ts";
import { SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack, type Stack } from "../stack/outputs.ts";
import { exitCodes, print } from "../terminal/output.ts";
import { takeBackup } from "../remote/agentCalls.ts";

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

/** The options of `backup create`. */
export interface BackupOptions {
  readonly member?: string | undefined;
  readonly reason: string;
  readonly json?: boolean | undefined;
}

/** Runs the command `backup create`; returns its exit code. */
export async function backup({ member, reason, json }: BackupOptions): Promise<number> {
  if (!reasonPattern.test(reason)) {
    throw new UsageError(
      `--reason ${reason}: expected one word of at most 32 letters that begins in lower case, such as beforeUpgrade`,
    );
  }
  const stack = await readStack();
  const session = new SshSession(stack);
  const name =
    member === undefined ? await leaderOf(session, stack) : memberNamed(stack, member).name;
  const taken = await takeBackup(session, name, reason);
  print(json === true ? JSON.stringify(taken) : taken.key);
  return exitCodes.ok;
}
