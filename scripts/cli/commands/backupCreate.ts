/** `backup create`: takes a backup now. */

import { backupReasonPattern } from "../../../components/contract/api/agentApi.ts";
import { resolveMemberOrLeader } from "../status/leader.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printResult } from "../terminal/output.ts";
import { takeBackupOnMember } from "../remote/agentCalls.ts";
import { openCluster } from "../remote/openCluster.ts";

export interface BackupCreateOptions {
  readonly member?: string | undefined;
  readonly reason: string;
  readonly json?: boolean | undefined;
}

export async function runBackupCreateCommand({
  member,
  reason,
  json,
}: BackupCreateOptions): Promise<number> {
  if (!backupReasonPattern.test(reason)) {
    throw new UsageError(
      `--reason ${reason}: expected at most 32 letters, digits and hyphens, and no hyphen first, such as release-42`,
    );
  }
  const { stack, session } = await openCluster();
  const name = await resolveMemberOrLeader(session, stack, member ?? "leader");
  setInterruptionReport({
    known: "no key was changed",
    unknown: `whether ${name} has finished the backup`,
    next: `\`${formatCliCommand("backup", "list")}\` shows it if so; another backup does no harm`,
  });
  const taken = await takeBackupOnMember(session, name, reason);
  printResult(json === true ? JSON.stringify(taken) : taken.key);
  return exitCodes.ok;
}
