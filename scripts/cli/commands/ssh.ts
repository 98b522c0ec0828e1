/** Opens a shell or runs a command on a member's machine or the bastion. */

import { options, splitOwn } from "../terminal/errors.ts";
import { bastion, remoteCommand, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack } from "../stack/outputs.ts";

const usage = `ssh.ts --member m1 [COMMAND ARGUMENTS]
Opens a shell on a member's machine (or on the bastion: --member bastion), or runs one command there. No remote shell interprets the
arguments. Output reaches your terminal unchanged.`;

/** Runs the command `ssh`; returns its exit code. */
export async function ssh(): Promise<number> {
  const { own, rest } = splitOwn(process.argv.slice(2), ["--member"], ["--help"]);
  const { values } = options(
    usage,
    { member: { type: "string" }, help: { type: "boolean" } } as const,
    own,
  );
  if (values.help === true || values.member === undefined) {
    process.stdout.write(`${usage}\n`);
    return values.help === true ? 0 : 2;
  }
  const stack = await readStack();
  const host = values.member === bastion ? bastion : memberNamed(stack, values.member).name;
  return new SshSession(stack).interactive(
    host,
    rest.length === 0 ? undefined : remoteCommand(rest),
    "raw",
  );
}
