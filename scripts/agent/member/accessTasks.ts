/** Keeps the clients' access to this member as configured: regularly, and at once for `verify`. */

import { existsSync } from "node:fs";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { queryAuthStatus, withEtcdClient } from "../adapters/etcd/client.ts";
import { areClientsBlocked } from "../adapters/machine/clientBlock.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { loadCachedWantedAccess } from "../adapters/machine/wantedState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { queryEtcdServiceState } from "../adapters/os/systemd.ts";
import {
  fetchGatewayLogins,
  formatAuthAction,
  readAuthSyncPlan,
  syncUsersAndRoles,
} from "../upkeep/accessControl.ts";
import { watchAccess } from "./accessWatch.ts";
import { blockClientsIfTurnedOff, updateClientGate } from "./clientGate.ts";

export const accessCheckIntervalMs = 10_000;

/** Until the permissions were read once, a change would go unnoticed, so that is retried soon. */
const firstReadRetryMs = 1000;

const etcdCallTimeoutMs = 5000;

export async function tickAccessCheck(
  machine: Machine,
  setPauseMs: (ms: number) => void,
): Promise<void> {
  try {
    if (!areClientsBlocked()) await checkAccess(machine);
  } catch (error) {
    // An etcd that is down or starting cannot answer, and has no clients either.
    if (["active", "unknown"].includes(await queryEtcdServiceState())) throw error;
  } finally {
    // Members check at the same moments, or a client that moves to another would be cut off again.
    const pauseMs = accessCheckIntervalMs - (Date.now() % accessCheckIntervalMs);
    setPauseMs(existsSync(paths.enforcedPermissions) ? pauseMs : firstReadRetryMs);
  }
}

/** Takes the place of the regular check while clients are blocked, at a much shorter interval. */
export async function tickAdmission(machine: Machine): Promise<void> {
  if (areClientsBlocked()) await checkAccess(machine);
}

async function checkAccess(machine: Machine): Promise<void> {
  const { config } = await loadCachedApprovedState(machine);
  const check = async (): Promise<void> => {
    try {
      await updateClientGate(machine, config);
    } finally {
      // A revocation must not wait for the gate, which needs a quorum. Blocked clients would not
      // learn that their connections were closed.
      if (!areClientsBlocked() && (await watchAccess(machine, config)) === "off") {
        await blockClientsIfTurnedOff(machine, config);
      }
    }
  };
  await withLock(check, 60, paths.accessLock);
}

/**
 * Throws unless this member enforces the newest permissions and revocations, also on connections
 * that were open before. What this member can do for that, it does now.
 */
export async function requireConfiguredAccess(machine: Machine): Promise<void> {
  const { config } = await loadCachedApprovedState(machine);
  // The first check blocks the clients if need be, and the second acts on the changed users.
  await checkAccess(machine);
  await requireConfiguredUsers(machine, config);
  await checkAccess(machine);
  if (areClientsBlocked()) throw new Error("clients are still blocked");
}

async function requireConfiguredUsers(machine: Machine, config: MemberConfig): Promise<void> {
  const desired = await loadCachedWantedAccess(machine, config);
  const goal = { machine, desired, logins: await fetchGatewayLogins(machine, desired) };
  await withEtcdClient(config.address, etcdCallTimeoutMs, async (etcd) => {
    const { enabled } = await queryAuthStatus(etcd.access);
    if (!desired.enabled && !enabled) return;
    const { id, leader } = await etcd.status();
    if (id === leader) {
      const done = await withLock(() => syncUsersAndRoles(etcd.access, goal), 60, paths.accessLock);
      if (done.length > 0) logLine(done.join("; "));
      return;
    }
    const plan = enabled ? await readAuthSyncPlan(etcd.access, goal) : undefined;
    if (plan?.actions.length === 0) return;
    const first = plan?.isReset === false ? plan.actions[0] : undefined;
    const task = first ? `make a change (${formatAuthAction(first)})` : "turn access control on";
    throw new Error(`the leader's agent has yet to ${task}, which takes it up to a minute`);
  });
}
