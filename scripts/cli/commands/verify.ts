/** Checks that all members are healthy and agree. */

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { word } from "../terminal/untrustedText.ts";
import { main, options, secondsOf } from "../terminal/errors.ts";
import { answerOf, explain, sshFailed, Way, type RemoteOutcome } from "../remote/sshSession.ts";
import { readStack } from "../stack/outputs.ts";
import { bytes, table } from "../terminal/table.ts";

const usage = `verify.ts [--timeout-seconds 20]
Checks every member at once: member list, one cluster, one leader, no learner, no alarm, a linearizable read and a
write, raft progress, equal data. Fails if any check fails, and says which and why.`;

/** Seconds beyond the agent's own time: for connections, its start, and calls that end at its deadline. */
const graceSeconds = 20;

const verifiedSchema = z.object({
  id: word,
  clusterId: word,
  role: word,
  version: word,
  revision: z.number(),
  dbSizeBytes: z.number(),
});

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
export async function askToVerify(way: Way, member: string, seconds: number): Promise<Verdict> {
  const end = performance.now() + seconds * 1000;
  for (;;) {
    const left = Math.max(1, Math.ceil((end - performance.now()) / 1000));
    const argv = ["verify", "--timeout-seconds", String(left)];
    const outcome = await way.agent(member, argv, left + graceSeconds);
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

async function verify(): Promise<number> {
  const { values } = options(usage, {
    "timeout-seconds": { type: "string", default: "20" },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const seconds = secondsOf(values["timeout-seconds"]);
  const stack = await readStack();
  const way = new Way(stack);
  const verdicts = await Promise.all(
    stack.members.map(({ name }) => askToVerify(way, name, seconds)),
  );
  const good = verdicts.filter((each) => "verified" in each);
  if (good.length > 0) {
    const rows = good.map(({ member, verified }) => [
      member,
      verified.role,
      verified.id,
      verified.version,
      String(verified.revision),
      bytes(verified.dbSizeBytes),
    ]);
    process.stdout.write(
      `${table(["MEMBER", "ROLE", "ID", "VERSION", "REVISION", "SIZE"], rows)}\n`,
    );
  }
  for (const each of verdicts) {
    if ("failure" in each)
      process.stderr.write(`verify on ${each.member} failed: ${each.failure}\n`);
  }
  const split = disagreement(verdicts);
  if (split !== undefined) process.stderr.write(`verify failed: ${split}\n`);
  const healthy = good.length === stack.members.length && split === undefined;
  if (healthy) process.stdout.write(`all ${good.length} members verified\n`);
  return healthy ? 0 : 1;
}

if (import.meta.main) await main("verify", verify);
