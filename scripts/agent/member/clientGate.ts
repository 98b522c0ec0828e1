/**
 * Blocks clients while this member's etcd does not enforce access control, and admits them once it
 * does. Neither needs AWS.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { queryAuthStatus, withEtcdClient } from "../adapters/etcd/client.ts";
import { admitClients, areClientsBlocked, blockClients } from "../adapters/machine/clientBlock.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { fetchWantedStateJson, loadCachedWantedAccess } from "../adapters/machine/wantedState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { startDeadline } from "../adapters/os/timeout.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import {
  readUnenforcedMarker,
  removeUnenforcedMarker,
  writeUnenforcedMarker,
} from "../adapters/volume/unenforcedMarker.ts";
import type { ClusterRecord } from "../cluster/record.ts";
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
  if (enabled) await withLock(() => closeGate(config, record), 60, paths.accessLock);
}

/**
 * Admits the clients if etcd enforces the settings. On the leader, it first makes etcd do so, except
 * for the gateway's logins, whose keys are in AWS. The caller holds `paths.accessLock`.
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
  const goal = { machine, desired, logins: undefined };
  await withEtcdClient(config.address, etcdCallTimeoutMs, async (etcd) => {
    const { id, leader, isLearner } = (await etcd.status().catch(() => undefined)) ?? {};
    // etcd is starting, or catching up.
    if (leader === undefined || isLearner === true) return;
    // A cluster that has been open so far serves on until the leader acts, unless a client has turned
    // access control on itself, or has disturbed the leader's attempt.
    const { enabled } = await queryAuthStatus(etcd.access);
    const plan = enabled ? await readAuthSyncPlan(etcd.access, goal) : undefined;
    if (plan?.isReset === true) await closeGate(config, undefined);
    if (plan?.actions.length !== 0) {
      if (id !== leader) return;
      logLine((await syncUsersAndRoles(etcd.access, goal)).join("; "));
    }
    await removeUnenforcedMarker();
    await openGate(config, "etcd enforces access control");
    if (id === leader && desired.passwordKeys !== undefined) {
      // Upkeep adds the gateway's logins, and would otherwise begin up to a minute later.
      await runOrThrow("systemctl", ["start", "--no-block", "etcd-upkeep.service"]);
    }
  });
}

/** Blocks the clients if etcd has access control off, though it had enforced it, and still should. */
export async function blockClientsIfTurnedOff(
  machine: Machine,
  config: MemberConfig,
): Promise<void> {
  const isWanted = async (): Promise<boolean> =>
    (await loadCachedWantedAccess(machine, config)).enabled;
  if (!(await isWanted()) || (await readUnenforcedMarker()) !== undefined) return;
  // The leader may have newer settings.
  await startDeadline(2)(fetchWantedStateJson(machine)).catch((error: unknown) => {
    logLine(`cannot fetch the access settings, using the last ones: ${describeError(error)}`);
  });
  if (!(await isWanted())) return;
  await closeGate(config, undefined);
  await writeUnenforcedMarker("wasOff");
}

async function closeGate(config: MemberConfig, record: ClusterRecord | undefined): Promise<void> {
  const marker = await readVolumeMarker();
  const known = record ?? (marker && (await readLastGoodRecord(marker)));
  const wasBlocked = areClientsBlocked();
  await blockClients(config.address, known?.roster ?? config.initialMembers);
  if (!wasBlocked) logLine("blocked clients until etcd enforces access control");
}

async function openGate({ address }: MemberConfig, because: string): Promise<void> {
  if (!areClientsBlocked()) return;
  await admitClients(address);
  logLine(`admitted clients, because ${because}`);
}
