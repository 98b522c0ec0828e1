/** `verify`: checks that all members are healthy and belong to the same cluster. */

import { detectClusterIdMismatch, verifyAllMembers } from "../remote/verification.ts";
import { getClusterName } from "../stack/outputs.ts";
import { formatByteSize, formatTable } from "../terminal/table.ts";
import { exitCodes, printResult, printJson, printProgress } from "../terminal/output.ts";
import { openCluster } from "../remote/openCluster.ts";

export async function runVerifyCommand(seconds: number, json = false): Promise<number> {
  const { stack, session } = await openCluster();
  const names = stack.members.map(({ name }) => name);
  const verdicts = await verifyAllMembers(session, names, seconds);
  const good = verdicts.filter((each) => "verified" in each);
  const split = detectClusterIdMismatch(verdicts);
  const healthy = good.length === stack.members.length && split === undefined;
  const code = healthy ? exitCodes.ok : exitCodes.unhealthy;
  if (json) {
    printJson({ cluster: getClusterName(stack), healthy, members: verdicts, problem: split });
    return code;
  }
  if (good.length > 0) {
    const rows = good.map(({ member, verified }) => [
      member,
      verified.role,
      verified.id,
      verified.version,
      String(verified.revision),
      formatByteSize(verified.dbSizeBytes),
    ]);
    process.stdout.write(
      `${formatTable(["MEMBER", "ROLE", "ID", "VERSION", "REVISION", "SIZE"], rows)}\n`,
    );
  }
  for (const each of verdicts) {
    if ("failure" in each)
      process.stderr.write(`verify on ${each.member} failed: ${each.failure}\n`);
  }
  if (split !== undefined) printProgress(`verify failed: ${split}`);
  if (healthy) printResult(`all ${good.length} members verified`);
  return code;
}
