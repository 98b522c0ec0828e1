/**
 * Collects the evidence that lets the data expire which an operator's restore replaces: when the
 * source is fetched, when etcd stops, and when the data is set aside. A step that fails only means
 * that the data is kept, so none throws.
 */

import { readAgentTls, withEtcdClient } from "../adapters/etcd/client.ts";
import { readRestoreEvidence, writeRestoreEvidence } from "../adapters/machine/restoreEvidence.ts";
import { readRestoreRequest } from "../adapters/machine/restoreRequest.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { withTimeout } from "../adapters/os/timeout.ts";
import { compareVoterKeys } from "../consistency/peers.ts";
import { hasCorruptAlarm } from "../decisions/consistency/alarms.ts";
import type { AgentFacts } from "../decisions/facts.ts";
import {
  areKeysUndisputed,
  isCleanStopForRestore,
  isReplacedByOperator,
} from "../decisions/recovery/setAsideExpiry.ts";
import type { ActionContext } from "./context.ts";

const etcdCallTimeoutMs = 3000;

/** The restore waits for the comparison, and is more urgent than it. */
const comparisonTimeoutSeconds = 120;

async function tryCollecting(step: () => Promise<void>): Promise<void> {
  try {
    await step();
  } catch (error) {
    logLine(`the present data will stay until you delete it: ${describeError(error)}`);
  }
}

/** Compares the keys for a restore from this source. The process must exit afterwards. */
export async function noteServingBeforeRestore(source: string): Promise<void> {
  await tryCollecting(async () => {
    const request = await readRestoreRequest();
    if (request === undefined) return;
    await withTimeout(comparisonTimeoutSeconds, "comparing the keys", assertKeysAgree());
    await writeRestoreEvidence({ token: request.token, source });
  });
}

async function assertKeysAgree(): Promise<void> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  const { roster } = (await requireClusterRecord(machine.bucket)).record;
  // Listing the members needs a quorum.
  const [list, status] = await withEtcdClient(config.address, etcdCallTimeoutMs, (etcd) =>
    Promise.all([etcd.memberList(), etcd.status()]),
  );
  if (hasCorruptAlarm(status)) throw new Error("CORRUPT is raised");
  const keys = await compareVoterKeys(roster, list, await readAgentTls(), { ownId: status.id });
  if (!areKeysUndisputed(keys, status.id)) {
    throw new Error(keys.mismatch ?? "no majority has confirmed its keys");
  }
}

/** Call this once etcd has stopped for a roll call, with the context from before the stop. */
export async function noteStopForRestore(context: ActionContext, epoch: number): Promise<void> {
  await tryCollecting(async () => {
    const evidence = await readRestoreEvidence();
    if (evidence !== undefined && isCleanStopForRestore(evidence, context.facts, context.status)) {
      await writeRestoreEvidence({ ...evidence, epoch });
    }
  });
}

/**
 * Marks the data before it becomes this folder, if the evidence is complete. The mark has the
 * folder's name, so that one which a crash leaves in the data counts for no later folder.
 */
export async function markReplacedData(facts: AgentFacts, folder: string): Promise<void> {
  await tryCollecting(async () => {
    const evidence = await readRestoreEvidence();
    if (evidence !== undefined && isReplacedByOperator(evidence, facts)) {
      await withFailpoints("setAside:mark", () => writeFileDurably(paths.expires, `${folder}\n`));
    }
  });
}
