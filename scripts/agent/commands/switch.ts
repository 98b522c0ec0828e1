/**
 * The commands with which an operator ends a generation that may still serve: `survey`,
 * `request-restore`, `stage` and `switch`.
 */

import { mkdir } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { isMoveAlarm } from "../../../components/contract/api/moveAlarm.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { requireClusterRecord, writeClusterRecord } from "../adapters/aws/recordStore.ts";
import { readAttestations } from "../adapters/aws/reportStore.ts";
import { hasClientWritesAfter } from "../adapters/datadir/wal/clientWrites.ts";
import { readAgentTls, withEtcdClient } from "../adapters/etcd/client.ts";
import { readAgentState } from "../adapters/machine/agentState.ts";
import { loadCachedApprovedState, loadMachineIdentity } from "../adapters/machine/desiredState.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import {
  readRestoreRequest,
  restoreRequestTtlSeconds,
  writeRestoreRequest,
} from "../adapters/machine/restoreRequest.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { withLock } from "../adapters/os/lock.ts";
import { paths } from "../adapters/os/paths.ts";
import { isVolumeAttached, readVolumeIdInUse } from "../adapters/volume/device.ts";
import { assertFreeSpace } from "../adapters/volume/scratch.ts";
import { listBackupFacts } from "../backup/store.ts";
import { nextGeneration, withRollCallOpened } from "../cluster/recordChanges.ts";
import { planOperatorRestoreStep } from "../decisions/recovery/operatorRestore.ts";
import { queryPeerMemberLists, isAnyEtcdListening } from "../consistency/peers.ts";
import { queryMayRaiseLog } from "../recovery/raisedLog.ts";
import { addRevisionBump } from "../recovery/source.ts";
import { readPreparedSource } from "./prepare.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readCrashHistory } from "../adapters/machine/crashes.ts";
import { findCrashLoop } from "../cluster/crashHistory.ts";
import { readOwnLogEnd } from "../recovery/ownLog.ts";
import { startDeadline } from "../adapters/os/timeout.ts";
import { hashFile } from "../adapters/os/files.ts";
import { removeStagedSource } from "../adapters/volume/stagedSource.ts";

/** Reports the cluster's state as this machine sees it before a restore. Changes nothing. */
export async function surveyCluster(): Promise<AgentResponse<"survey">> {
  const machine = await loadMachineIdentity();
  const { bucket, cluster } = machine;
  const config = (await loadCachedApprovedState(machine).catch(() => undefined))?.config;
  const { record } = await requireClusterRecord(bucket);
  const { generation, roster, phase, formed, source } = record;
  const addresses = roster.map(({ address }) => address);
  const [lists, answers, volume, agent, status] = await Promise.all([
    queryPeerMemberLists(addresses, await readAgentTls()),
    Promise.all(addresses.map(async (address) => isAnyEtcdListening([address]))),
    readVolumeIdInUse(),
    readAgentState(),
    config && withEtcdClient(config.address, 2000, (etcd) => etcd.status()).catch(() => undefined),
  ]);
  const names = roster.map(({ name }) => name);
  const canAttest =
    volume !== undefined &&
    (await isVolumeAttached(volume)) &&
    agent?.state !== "refused" &&
    agent?.wait !== "volumeHangs";
  const log = canAttest && config ? startDeadline(18)(readOwnLogEnd(config.address)) : undefined;
  return {
    cluster,
    generation,
    roster: names,
    hasQuorum: lists.length > 0,
    isRestoring: phase === "open" && source.kind === "snapshot" && !formed,
    sees: names.filter((_, at) => answers[at]),
    unexpected: lists[0]?.members
      .filter(
        ({ peerUrls }) =>
          !peerUrls.some((url) => addresses.includes(URL.parse(url)?.hostname ?? "")),
      )
      .map(({ id }) => id),
    canAttest,
    log: await log?.catch(() => undefined),
    isCrashing: findCrashLoop(await readCrashHistory()) !== undefined || agent?.wait === "survivor",
    isReplayWrong: agent?.wait === "replayDiffers",
    etcdVersion: config?.artifacts.etcd.version,
    isMovedOut: status?.errors.some(isMoveAlarm) ?? false,
  };
}

/**
 * Registers an operator's restore request, prints a line, and renews the request while lines arrive
 * on stdin. So the request expires with the operator's command, even if that is killed.
 */
export async function holdRestoreRequest(generation: number, token: string): Promise<object> {
  const request = { generation, token, isAbandoned: false };
  const { bucket } = await loadMachineIdentity();
  const acquire = async (): Promise<void> => {
    if ((await readRestoreRequest())?.isAbandoned === false) {
      throw new NonRetryableError(
        `another restore is under way; if its command has ended, try again in ${restoreRequestTtlSeconds} s`,
      );
    }
    const now = (await requireClusterRecord(bucket)).record.generation;
    if (now !== generation) {
      throw new NonRetryableError(`generation ${now} has begun since the restore was planned`);
    }
    await writeRestoreRequest(request);
  };
  await withLock(acquire, 60, `${paths.restoreRequest}.lock`);
  process.stdout.write("requested\n");
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const silence = async (): Promise<{ done: true }> =>
    sleep(restoreRequestTtlSeconds * 1000, { done: true });
  while ((await Promise.race([lines.next(), silence()])).done !== true) {
    await writeRestoreRequest(request);
  }
  await writeRestoreRequest({ ...request, isAbandoned: true });
  return {};
}

/**
 * Downloads a prepared source while etcd still serves, to shorten the outage. The member that
 * prepared the source has already checked its pages.
 */
export async function stageRestoreSource(key: string, sha256: string): Promise<object> {
  const isStaged = (await hashFile(paths.staged).catch(() => undefined)) === sha256;
  if (!isStaged) await removeStagedSource();
  const machine = await loadMachineIdentity();
  const quotaBytes = getQuotaBytes((await loadCachedApprovedState(machine)).config);
  const dbBytes = (await machine.bucket.head(key)).bytes;
  // A staged source still needs room for the data directory that is restored from it.
  await assertFreeSpace({ dbBytes, quotaBytes, copies: isStaged ? 1 : 2 });
  if (isStaged) return {};
  await mkdir(paths.upkeep, { recursive: true, mode: 0o700 });
  await machine.bucket.download(key, sha256, paths.staged);
  return {};
}

export interface SwitchGenerationRequest {
  /** Token of the restore request that must be active on this machine. */
  readonly token: string;
  /** Members that the operator's command has found to be fenced. */
  readonly fenced: readonly string[];
  /** Hash of the source that was prepared here. Without it, the members are only stopped. */
  readonly source: string | undefined;
  /**
   * A log index: the switch is refused if this member's WAL has a client write after it once all
   * members have stopped.
   */
  readonly unchangedSince: string | undefined;
  readonly timeoutSeconds: number;
}

/**
 * Calls the roll, waits until every member has stopped or is fenced, and begins the next generation
 * from the prepared source.
 */
export async function switchGeneration(
  request: SwitchGenerationRequest,
): Promise<AgentResponse<"switch">> {
  const { bucket } = await loadMachineIdentity();
  const source =
    request.source === undefined ? undefined : await readPreparedSource(request.source);
  const backups = await listBackupFacts(
    bucket,
    (await requireClusterRecord(bucket)).record.generation,
  );
  const end = performance.now() + request.timeoutSeconds * 1000;
  for (;;) {
    const { record, etag } = await requireClusterRecord(bucket);
    const attestations = await readAttestations(bucket, record, record.epoch);
    const standing = await readRestoreRequest();
    const own = standing?.token === request.token ? standing : undefined;
    const next = planOperatorRestoreStep(record, attestations, request.fenced, own);
    if (next.kind === "refuse") throw new NonRetryableError(next.reason);
    if (next.kind === "callRoll") {
      await withFailpoints("switch:callRoll", () =>
        writeClusterRecord(bucket, withRollCallOpened(record), { ifMatch: etag }),
      );
    } else if (next.kind === "begin") {
      const since = request.unchangedSince;
      if (since !== undefined && (await hasClientWritesAfter(paths.writeAheadLog, BigInt(since)))) {
        throw new NonRetryableError(
          "a client is writing to the cluster: stop it, and run this again",
        );
      }
      if (source === undefined) return {};
      const raisesLog = await queryMayRaiseLog(bucket, record, attestations);
      const named = addRevisionBump(source, record, { attestations, backups, raisesLog });
      const begun = nextGeneration(record, attestations, named);
      const put = await withFailpoints("switch:put", () =>
        writeClusterRecord(bucket, begun, { ifMatch: etag }),
      );
      if (put === "done") {
        recordEvent("restore", `began generation ${begun.generation} for an operator`);
        return { begun: begun.generation };
      }
    }
    if (performance.now() > end) {
      const who = next.kind === "wait" ? next.members.join(", ") : "the members";
      throw new Error(`${who} did not stop for the restore within ${request.timeoutSeconds} s`);
    }
    await sleep(100);
  }
}
