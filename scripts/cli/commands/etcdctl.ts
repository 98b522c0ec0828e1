/** `etcdctl`: runs etcdctl on a member, forwarding local input, signals, files and programs. */

import { existsSync } from "node:fs";
import { parseEtcdctlArguments } from "../remote/etcdctlArguments.ts";
import { runEtcdctlOnMember } from "../remote/etcdctlModes.ts";
import { warnIfLockTtlIsRaised } from "../remote/lockedProgram.ts";
import { openCluster } from "../remote/openCluster.ts";
import { commandContext } from "../stack/context.ts";
import { requireMember } from "../stack/outputs.ts";
import { UsageError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";

/** Uses the first reachable member unless one is named. Returns etcdctl's exit code. */
export async function runEtcdctlCommand(
  rest: readonly string[],
  member: string | undefined,
): Promise<number> {
  // Node replaces invalid UTF-8 with U+FFFD, so etcd would get another key or value than was typed.
  const damaged = rest.findIndex((word) => word.includes("\uFFFD"));
  if (damaged >= 0) {
    throw new UsageError(
      `argument ${damaged + 1} is not UTF-8, or contains U+FFFD: give a binary value on standard input (put KEY < FILE), and use a binary key from a shell on a member (etcd-cluster ssh)`,
    );
  }
  const call = parseEtcdctlArguments(rest);
  if (call.offlinePath !== undefined && existsSync(call.offlinePath)) {
    throw new UsageError(`a member's etcdctl cannot read ${call.offlinePath}: run etcdutl here`);
  }
  warnIfLockTtlIsRaised(call);
  commandContext.verb = call.verb;
  const { stack, session } = await openCluster();
  const candidates =
    member === undefined
      ? stack.members.map(({ name }) => name)
      : [requireMember(stack, member).name];
  for (const host of candidates) {
    const code = await runEtcdctlOnMember({ session, stack, host, call });
    if (code === 0 && call.enablesAuth && stack.hasAccessControl !== true) {
      printProgress(
        "warning: the leader's agent turns authentication off again within about a minute, unless accessControl.enabled is true: set it in the program, and run `pulumi up`",
      );
    }
    if (code !== undefined) return code;
    if (session.refusals.findReasonForAll() !== undefined) break;
  }
  // `interactive` has printed why no login is tried, and `status` could only repeat it.
  if (candidates.every((host) => session.refusals.findReason(host) !== undefined))
    throw new Error("etcdctl was not run");
  throw new Error(
    `no machine can be reached by SSH (${candidates.join(", ")}); \`etcd-cluster status\` says more`,
  );
}
