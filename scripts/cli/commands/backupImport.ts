/** `backup import`: imports another cluster's data as a backup of this cluster. */

import type { ClusterRecordSummary } from "../aws/backups.ts";
import { readClusterNameTag, checkMemberFenced } from "../aws/fencing.ts";
import {
  copyImportObjects,
  describeImportObjects,
  findImportObjects,
} from "../recovery/otherCluster.ts";
import { callAgent } from "../remote/agentCalls.ts";
import { SshSession } from "../remote/sshSession.ts";
import { requireBackupBucket, readStackOutputs } from "../stack/outputs.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";

/** `alive` is the reason why the member may still be running; undefined when it is fenced. */
export interface MemberFencingState {
  readonly name: string;
  readonly alive: string | undefined;
}

/**
 * Throws unless the cluster is new and has no quorum, because a roll call could mistake the
 * imported backup for the cluster's own newest data.
 */
export function assertReadyForImport(
  own: ClusterRecordSummary,
  members: readonly MemberFencingState[],
): void {
  if (own.generation !== 1 || own.source.kind !== "new") {
    throw new Error(
      `this cluster is at generation ${own.generation}, from a ${own.source.kind} source: another cluster's data can be imported only into a new cluster; \`etcd-cluster restore --from\` works on any`,
    );
  }
  const off = members.filter(({ alive }) => alive === undefined).length;
  const needed = Math.ceil(members.length / 2);
  if (off < needed || members.length === off) {
    const alive = members.flatMap(({ name, alive: why }) =>
      why === undefined ? [] : [`${name}: ${why}`],
    );
    throw new Error(
      `${off} of ${members.length} members are fenced; ${needed} must be, so that there is no quorum, and one must stay to do the restore (so a cluster of one cannot import): ${alive.join("; ")}. \`etcd-cluster restore --from\` needs no fencing`,
    );
  }
}

export interface BackupImportOptions {
  readonly from: string;
  readonly key?: string | undefined;
}

export async function runBackupImportCommand(
  { from, key }: BackupImportOptions,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const stack = await readStackOutputs();
  const cluster = await readClusterNameTag(stack.members);
  confirmation.check(cluster);
  const found = await findImportObjects({ from, to: requireBackupBucket(stack), key });
  const states = await Promise.all(
    stack.members.map(async (each) => ({ name: each.name, alive: await checkMemberFenced(each) })),
  );
  assertReadyForImport(found.own, states);
  printResult(describeImportObjects(found));
  if (!(await confirmation.ask(cluster, "import it"))) return exitCodes.notConfirmed;
  await copyImportObjects(found);
  const session = new SshSession(stack);
  const running = states.flatMap(({ name, alive }) => (alive === undefined ? [] : [name]));
  const member = await session.reachable(running);
  const backup = await callAgent(session, member, "import", { uid: found.uid, key });
  printProgress(
    `revision ${backup.revision}; continue with \`${formatCliCommand("restore", "--copy", backup.key)}\`, or delete this backup: while ${cluster} is at generation 1, a roll call may choose it`,
  );
  // Scripts read the backup's key from the last line of output.
  printResult(backup.key);
  return exitCodes.ok;
}
