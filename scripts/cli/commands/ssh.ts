/** Opens a shell or runs a command on a member's machine or the bastion. */

import { bastion } from "../remote/sshFiles.ts";
import { remoteCommand, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack } from "../stack/outputs.ts";

/** Runs the command `ssh`; returns its exit code. */
export async function ssh(member: string, rest: readonly string[]): Promise<number> {
  const stack = await readStack();
  const host = member === bastion ? bastion : memberNamed(stack, member).name;
  return new SshSession(stack).interactive(
    host,
    rest.length === 0 ? undefined : remoteCommand(rest),
    "raw",
  );
}
