/** Has a member verify itself. */

import { setTimeout as sleep } from "node:timers/promises";
import type { z } from "zod";
import { verifyAnswer } from "../../../components/contract/agentAnswers.ts";
import { answerOf, explain, sshFailed, SshSession, type RemoteOutcome } from "./sshSession.ts";

/** Seconds beyond the agent's own time: for connections, its start, and calls that end at its deadline. */
const graceSeconds = 20;

const verifiedSchema = verifyAnswer.omit({ name: true, checkedAt: true });

/** The result of one member's verify. */
export type Verdict =
  | { readonly member: string; readonly verified: z.infer<typeof verifiedSchema> }
  | { readonly member: string; readonly failure: string };

/** Reads the output of a member's verify. */
export function verdict(member: string, outcome: RemoteOutcome): Verdict {
  if (outcome.timedOut) return { member, failure: "verify did not answer in time" };
  if (outcome.code === sshFailed) {
    return { member, failure: `cannot be reached by SSH: ${explain(outcome)}` };
  }
  const verified = answerOf(outcome, verifiedSchema);
  return typeof verified === "string" ? { member, failure: verified } : { member, verified };
}

/** Runs a member's verify, which waits until its member is healthy. If the machine refuses the login, this waits for that. */
export async function askToVerify(
  session: SshSession,
  member: string,
  seconds: number,
): Promise<Verdict> {
  const end = performance.now() + seconds * 1000;
  for (;;) {
    const left = Math.max(1, Math.ceil((end - performance.now()) / 1000));
    const outcome = await session.agent(
      member,
      "verify",
      { "timeout-seconds": left },
      left + graceSeconds,
    );
    if (outcome.code !== sshFailed || performance.now() >= end) return verdict(member, outcome);
    await sleep(1000);
  }
}

/** Problems that only all verdicts together show. */
export function disagreement(verdicts: readonly Verdict[]): string | undefined {
  const ids = new Set(
    verdicts.flatMap((each) => ("verified" in each ? [each.verified.clusterId] : [])),
  );
  return ids.size > 1 ? `members are in different clusters: ${[...ids].join(", ")}` : undefined;
}
