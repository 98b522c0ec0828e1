/** Runs the agent's `verify` command on a member. */

import type { z } from "zod";
import { verifyResponseSchema } from "../../../components/contract/api/agentResponses.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";
import {
  explainRemoteFailure,
  sshFailureExitCode,
  SshSession,
  type RemoteCommandResult,
} from "./sshSession.ts";
import { parseAgentAnswer, sendAgentCommand } from "./agentCalls.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";

const verifiedMemberSchema = verifyResponseSchema.omit({ name: true, checkedAt: true });

export type MemberVerifyResult =
  | { readonly member: string; readonly verified: z.infer<typeof verifiedMemberSchema> }
  | { readonly member: string; readonly failure: string };

export function parseVerifyResult(
  member: string,
  outcome: RemoteCommandResult,
): MemberVerifyResult {
  if (outcome.timedOut) return { member, failure: "verify did not answer in time" };
  if (outcome.code === sshFailureExitCode) {
    return { member, failure: `cannot be reached by SSH: ${explainRemoteFailure(outcome)}` };
  }
  const verified = parseAgentAnswer(outcome, verifiedMemberSchema);
  return typeof verified === "string" ? { member, failure: verified } : { member, verified };
}

const countSecondsLeft = (end: number): number =>
  Math.max(1, Math.ceil((end - performance.now()) / 1000));

/** Waits until the member verifies as healthy, and retries while SSH fails, up to `seconds`. */
export async function callAgentVerify(
  session: SshSession,
  member: string,
  seconds: number,
  hashes?: "no" | "fresh",
): Promise<MemberVerifyResult> {
  const end = performance.now() + seconds * 1000;
  const isPending = ({ code, isConnectionLost }: RemoteCommandResult): boolean =>
    (code === sshFailureExitCode || isConnectionLost === true) &&
    session.refusals.findReasonForAll() === undefined;
  const policy = { timeoutSeconds: seconds, pauseMs: 1000, isPending };
  const outcome = await withRetries(policy, async () => {
    const sent = await sendAgentCommand(session, member, "verify", {
      "timeout-seconds": countSecondsLeft(end),
      hashes,
    });
    if (sent.isConnectionLost === true && isPending(sent)) {
      printProgress(`${member}: ${explainRemoteFailure(sent)}; connecting again`);
    }
    return sent;
  });
  // An older agent refuses the option.
  if (outcome.code === exitCodes.usage && hashes !== undefined)
    return callAgentVerify(session, member, seconds);
  return parseVerifyResult(member, outcome);
}

/**
 * Verifies all members at once. An agent that compares keys makes every member hash its database,
 * so only the first does, and it must not reuse an earlier result. If that one fails, the others
 * count as verified only after their own comparison, which they try at least once.
 */
export async function verifyAllMembers(
  session: SshSession,
  members: readonly string[],
  seconds: number,
): Promise<MemberVerifyResult[]> {
  const end = performance.now() + seconds * 1000;
  const verdicts = await Promise.all(
    members.map((name, at) => callAgentVerify(session, name, seconds, at > 0 ? "no" : "fresh")),
  );
  const [first] = verdicts;
  if (first !== undefined && "verified" in first) return verdicts;
  return Promise.all(
    verdicts.map(async (each) =>
      "verified" in each ? callAgentVerify(session, each.member, countSecondsLeft(end)) : each,
    ),
  );
}

/** Returns an error message if the verified members report different etcd cluster ids. */
export function detectClusterIdMismatch(
  verdicts: readonly MemberVerifyResult[],
): string | undefined {
  const ids = new Set(
    verdicts.flatMap((each) => ("verified" in each ? [each.verified.clusterId] : [])),
  );
  return ids.size > 1 ? `members are in different clusters: ${[...ids].join(", ")}` : undefined;
}
