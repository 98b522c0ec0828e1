/**
 * Blocks clients while this member's etcd does not enforce access control, and admits them once it
 * does. Neither needs AWS.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { isAccessDenied, queryAuthStatus, withEtcdClient } from "../adapters/etcd/client.ts";
import { disconnectClients } from "../adapters/etcd/connections.ts";
import { admitClients, areClientsBlocked, blockClients } from "../adapters/machine/clientBlock.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { loadCachedWantedAccess, tryFetchWantedState } from "../adapters/machine/wantedState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { startDeadline } from "../adapters/os/timeout.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import {
  readUnenforcedMarker,
  removeUnenforcedMarker,
  writeUnenforcedMarker,
} from "../adapters/volume/unenforcedMarker.ts";
import type { ClusterRecord, RosterMember } from "../cluster/record.ts";
import type { ActionContext } from "../recovery/context.ts";
import { readAuthSyncPlan, syncUsersAndRoles } from "../upkeep/accessControl.ts";

/** Short, because a call that a starting etcd drops delays the clients by this long. */
const etcdCallTimeoutMs = 2000;

/** etcd must not start if this throws. */
export async function blockClientsBeforeStart(
  { machine, desired: { config } }: ActionContext,
  record: ClusterRecord | undefined,
): Promise<void> {
  if ((await readUnenforcedMarker()) === undefined) return;
  // Settings that only a newer agent understands must not keep etcd down.
  const { enabled } = await loadCachedWantedAccess(machine, config).catch(() => config.access);
  if (!enabled) return;
  const roster = record?.roster ?? (await readLocalRoster(config));
  await withLock(() => closeGate(config, roster), 60, paths.accessLock);
}

/**
 * Blocks or admits the clients, by whether etcd enforces the settings. On the leader, it makes etcd
 * do so, except for the gateway's logins, whose keys are in AWS. The caller holds
 * `paths.accessLock`.
 */
export async function updateClientGate(machine: Machine, config: MemberConfig): Promise<void> {
  const desired = await loadCachedWantedAccess(machine, config);
  if (!desired.enabled) {
    await openGate(config, "access control is off");
    // The volume may not be mounted yet.
    if ((await readVolumeMarker()) !== undefined) await writeUnenforcedMarker("wasOff");
    return;
  }
  if (!areClientsBlocked() && (await readUnenforcedMarker()) === undefined) return;
  if (!areClientsBlocked()) await closeGateWhileServing(config);
  const goal = { machine, desired, logins: undefined };
  await withEtcdClient(config.address, etcdCallTimeoutMs, async (etcd) => {
    const status = await etcd.status().catch((error: unknown) => {
      if (isAccessDenied(error)) throw error;
    });
    // etcd is starting, or catching up.
    if (status?.leader === undefined || status.isLearner) return;
    const isLeader = status.id === status.leader;
    const isEnforced =
      (await queryAuthStatus(etcd.access)).enabled &&
      (await readAuthSyncPlan(etcd.access, goal)).actions.length === 0;
    if (!isEnforced) {
      if (!isLeader) return;
      logLine((await syncUsersAndRoles(etcd.access, goal)).join("; "));
    }
    await removeUnenforcedMarker();
    await openGate(config, "etcd enforces access control");
    if (isLeader && desired.passwordKeys !== undefined) {
      // Upkeep adds the gateway's logins, and would otherwise begin up to a minute later.
      await runOrThrow("systemctl", ["start", "--no-block", "etcd-upkeep.service"]);
    }
  });
}

/**
 * Blocks the clients if etcd has access control off, though it had enforced it, and still should.
 */
export async function blockClientsIfTurnedOff(
  machine: Machine,
  config: MemberConfig,
): Promise<void> {
  const isWanted = async (): Promise<boolean> =>
    (await loadCachedWantedAccess(machine, config)).enabled;
  if (!(await isWanted()) || (await readUnenforcedMarker()) !== undefined) return;
  // The leader may have newer settings.
  await startDeadline(2)(tryFetchWantedState(machine)).catch(() => undefined);
  if (!(await isWanted())) return;
  await writeUnenforcedMarker("wasOff");
  await closeGateWhileServing(config);
}

async function readLocalRoster(config: MemberConfig): Promise<readonly RosterMember[]> {
  const marker = await readVolumeMarker();
  return (marker && (await readLastGoodRecord(marker)))?.roster ?? config.initialMembers;
}

/**
 * The block drops only etcd's answers, so an open connection could still send requests. It drops
 * the resets of closed connections too, so they are also closed before it begins.
 */
async function closeGateWhileServing(config: MemberConfig): Promise<void> {
  const roster = await readLocalRoster(config);
  await disconnectClients(config.address, roster).finally(() => closeGate(config, roster));
  await disconnectClients(config.address, roster);
}

async function closeGate(config: MemberConfig, roster: readonly RosterMember[]): Promise<void> {
  const wasBlocked = areClientsBlocked();
  await blockClients(config.address, roster);
  if (!wasBlocked) logLine("blocked clients until etcd enforces access control");
}

async function openGate({ address }: MemberConfig, because: string): Promise<void> {
  if (!areClientsBlocked()) return;
  await admitClients(address);
  logLine(`admitted clients, because ${because}`);
}
