/** Checks that all members are healthy and agree. */

import { type Verdict, askToVerify } from "../remote/verification.ts";
import { options, secondsOf } from "../terminal/errors.ts";
import { SshSession } from "../remote/sshSession.ts";
import { readStack } from "../stack/outputs.ts";
import { bytes, table } from "../terminal/table.ts";

const usage = `verify.ts [--timeout-seconds 20]
Checks every member at once: member list, one cluster, one leader, no learner, no alarm, a linearizable read and a
write, raft progress, equal data. Fails if any check fails, and says which and why.`;

/** Problems that only all verdicts together show. */
export function disagreement(verdicts: readonly Verdict[]): string | undefined {
  const ids = new Set(
    verdicts.flatMap((each) => ("verified" in each ? [each.verified.clusterId] : [])),
  );
  return ids.size > 1 ? `members are in different clusters: ${[...ids].join(", ")}` : undefined;
}

/** Runs the command `verify`; returns its exit code. */
export async function verify(): Promise<number> {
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
  const session = new SshSession(stack);
  const verdicts = await Promise.all(
    stack.members.map(({ name }) => askToVerify(session, name, seconds)),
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
